import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import fc from '../../base/fast-check.test-kit.ts'
import { compileNamePattern } from './name-pattern.ts'

const textOf = (...parts: string[]) => fc.array(fc.constantFrom(...parts), { maxLength: 8 }).map(all => all.join(''))

test('a pattern is refused, or matches what a regular expression matches', async t => {
  const patterns = textOf('a', 'b', '1', '.', '\\.', '\\d', '[ab]', '[^a]', '*', '+', '?', '^', '$', '|', '(', ')', '(a|b1)', '[', '\\')
  await fc.assert(fc.property(patterns, textOf('a', 'b', '1', '.'), (pattern, name) => {
    try {
      return compileNamePattern(pattern)(name) === new RegExp(pattern).test(name)
    } catch (error) {
      return error instanceof UsageError
    }
  }), { numRuns: 5000 })
  t.true(compileNamePattern('^/(web|db)_[a-z]+\\.\\d+\\..*$')('/web_app.12.x'))
})

test('a pattern that makes a backtracking engine run for years is matched', t => {
  t.false(compileNamePattern(`${'.*a?'.repeat(200)}!`)('a'.repeat(120)))
})
