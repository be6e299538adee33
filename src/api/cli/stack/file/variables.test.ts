import test from 'ava'
import { interpolate } from './variables.ts'

const VARIABLES = { A: 'a', EMPTY: '', PORT: '80' }

for (const [text, value] of [
  ['$A-${A}', 'a-a'], ['$$A $$$A', '$A $a'], ['${B:-b}', 'b'], ['${B-b}', 'b'], ['${EMPTY:-b}', 'b'], ['${EMPTY-b}', ''],
  ['${B:-x${A}y}', 'xay'], ['${A:+set}${B:+set}${EMPTY+set}', 'setset'], ['${A:?why}', 'a'], ['$A$PORT/x', 'a80/x'], ['no', 'no'],
  ['${B:-$2a$10$word}', '$2a$10$word'], ['${B:-a$$b$}', 'a$$b$'], ['${constructor-x}', 'x'],
] as const) {
  test(`"${text}" is "${value}"`, t => t.is(interpolate(text, VARIABLES, name => t.fail(name)), value))
}

test('one that is not set is empty, and told', t => {
  const missed: string[] = []
  t.is(interpolate('x$B${C}', VARIABLES, name => void missed.push(name)), 'x')
  t.deepEqual(missed, ['B', 'C'].map(name => `the variable ${name} is not set, and counts as empty`))
})

test('a variable without braces in a default stays as written, with a warning if it is set', t => {
  const warnings: string[] = []
  t.is(interpolate('${B:-$A}', VARIABLES, line => void warnings.push(line)), '$A')
  t.deepEqual(warnings, ['$A in a default value is kept as written; write ${A} for the variable'])
})

for (const [text, why] of [
  ['${B:?say b}', /^the variable B is missing: say b; set it/], ['${EMPTY:?}', /variable EMPTY is missing; set it/],
  ['a $ b', /write \$\$ for a dollar/], ['${A', /write \$\$ for a dollar/], ['${A!b}', /no variable/], ['${1}', /write \$\$/],
] as const) {
  test(`"${text}" is refused`, t => void t.throws(() => interpolate(text, VARIABLES, () => {}), { message: why }))
}
