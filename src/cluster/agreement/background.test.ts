// Background writes as a compare-and-set, and their retries.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { BackgroundWrites } from './background.ts'
import { notChanged } from './errors.ts'

function setUp() {
  const [clock, closing, rows, entries, errors] = [new FakeClock(), new AbortController(), new Map(), [], []]
  const run = async plan => entries.push(plan().writes.map(({ key }) => key).join(''))
  const change = plan => (faults.shift() ?? run)(plan)
  const faults = []
  const background = new BackgroundWrites({ agreement: { change }, clock, closing: closing.signal,
    rows: { current: ({ key }) => rows.get(key) }, onError: ({ message }) => errors.push(message) })
  const add = (keys, length = 1) => background.add(Array.from(keys, key => ({ table: 't', key, value: { length } })))
  return { add, background, clock, closing, entries, errors, faults, rows }
}

test('a group is dropped as a whole if one of its rows changes, or a newer group has one of them', async t => {
  const { add, entries, rows } = setUp()
  for (const keys of ['ab', 'cd', 'e', 'bf']) add(keys)
  rows.set('d', 'changed')
  await nextTurn()
  t.deepEqual(entries, ['ebf'])
})

test('groups fill half an entry, and a larger one goes alone', async t => {
  const { add, entries } = setUp()
  for (const key of 'abc') add(key, 511 * 1024)
  add('d', 1500 * 1024)
  await nextTurn()
  t.deepEqual(entries, ['ab', 'c', 'd'])
})

test('without a majority, groups are tried again after a second, until the daemon stops', async t => {
  const { add, clock, closing, entries, errors, faults } = setUp()
  faults.push(() => Promise.reject(notChanged('alone')))
  for (const [act, expected] of [[() => add('a'), []], [() => add('b'), []], [() => clock.advance(1000), ['ab']], [
    () => add('c'),
    ['ab', 'c'],
  ]]) {
    act()
    await nextTurn()
    t.deepEqual(entries, expected)
  }
  closing.abort()
  add('d')
  await nextTurn()
  t.deepEqual([entries, errors], [['ab', 'c'], []])
})

test('another error drops the groups of its entry, or all if no plan has run', async t => {
  for (const hasPlanned of [true, false]) {
    const { add, background, entries, errors, faults } = setUp()
    faults.push(async plan => {
      if (hasPlanned) plan()
      add('a')
      throw new Error('refused')
    })
    for (const key of 'ab') add(key)
    await background.flush()
    t.deepEqual([entries, errors], [hasPlanned ? ['a'] : [], ['refused']])
  }
})
