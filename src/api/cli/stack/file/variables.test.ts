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

test('an unset variable is empty, with a warning', t => {
  const missed: string[] = []
  t.is(interpolate('x$B${C}', VARIABLES, name => void missed.push(name)), 'x')
  t.deepEqual(missed, ['B', 'C'].map(name => `the variable ${name} is not set; defaulting to a blank string`))
})

test('a variable without braces in a default stays as written, with a warning if it is set', t => {
  const warnings: string[] = []
  t.is(interpolate('${B:-$A}', VARIABLES, line => void warnings.push(line)), '$A')
  t.deepEqual(warnings, ['$A in a default value is not interpolated; use ${A} for the variable'])
})

for (const [text, why] of [
  ['${B:?say b}', /^required variable B is missing a value: say b; set it/],
  ['${EMPTY:?}', /variable EMPTY is missing a value; set it/],
  ['a $ b', /use \$\$ for a literal/], ['${A', /use \$\$ for a literal/], ['${A!b}', /invalid interpolation format "/],
  ['${1}', /use \$\$/],
] as const) {
  test(`"${text}" is refused`, t => void t.throws(() => interpolate(text, VARIABLES, () => {}), { message: why }))
}
