// Assertions that cannot fail. In the patterns of node-tap, `[]` matches every array and `{}` every object.
import test from 'ava'
import { filesIn, read } from './files.ts'
import { isMark, type Token, tokensOf } from './tokens.test-kit.ts'

/** The assertions whose second argument is a pattern. */
const LOOSE = new Set(['match', 'matchStrict', 'has', 'hasStrict', 'rejects', 'throws'])
const CLOSING: ReadonlyMap<string, string> = new Map([['(', ')'], ['[', ']'], ['{', '}']])

/** The empty literals in the second argument of a call, except inside its own calls. @param from after its parenthesis */
function* emptyLiterals(tokens: readonly Token[], from: number): Iterable<Token> {
  const open = [')']
  let argument = 0
  for (let at = from; open.length > 0 && at < tokens.length; at += 1) {
    const token = tokens[at]!
    if (token.kind !== 'mark') continue
    const closing = CLOSING.get(token.text)
    const isInPattern = argument === 1 && open.lastIndexOf(')') === 0
    if (isInPattern && closing !== undefined && closing !== ')' && isMark(tokens[at + 1], closing)) yield token
    if (closing !== undefined) open.push(closing)
    else if (token.text === open.at(-1)) open.pop()
    else if (token.text === ',' && open.length === 1) argument += 1
  }
}

/** Their line numbers. */
function emptyPatterns(text: string): number[] {
  const tokens = tokensOf(text)
  return tokens.flatMap((token, at) => {
    const isCall = token.kind === 'word' && isMark(tokens[at - 1], '.') && isMark(tokens[at + 1], '(')
    return isCall && LOOSE.has(token.text) ? [...emptyLiterals(tokens, at + 2)].map(({ line }) => line) : []
  })
}

test('no native test matches against an empty array or object', t => {
  const paths = filesIn().filter(path => /^native-tests\/.*\.ts$/.test(path))
  t.true(paths.includes('native-tests/tasks/lifecycle.gate.test.ts'))
  const faults = paths.flatMap(path => emptyPatterns(read(path)).map(line => `${path}:${line}`))
  t.deepEqual(faults, [], 'use t.same() for what must be empty, and Array or Object for any value of that type')
})

test('an empty pattern is found at any depth, and nowhere else', t => {
  const vacuous = ['t.match(a, [])', 't.has(f(a, b), {})', 't.match(a,\n  { b: [{ c: [] }] })',
    'await t.rejects(a, { b: {} })', 't.match(`${a}`, { b: /[(]/, c: [] }, "d")']
  t.deepEqual(vacuous.filter(code => emptyPatterns(code).length === 1), vacuous)
  const sound = ['t.same(a, [])', 't.match(f({}, []), [1])', 't.match(a, { b: f([]) })', 't.match(a, "[]", {})',
    'a.match(/b/g) ?? []', 'set.has(a) ? [] : [a]']
  t.deepEqual(sound.filter(code => emptyPatterns(code).length > 0), [])
})

test('every test waits for its properties', t => {
  const unawaited = /(?<!await |[tT]hrowsAsync\()\bfc\.(?:assert|sample)\(/
  t.deepEqual(filesIn().filter(path => path.endsWith('.ts') && unawaited.test(read(path))), [])
})
