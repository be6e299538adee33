// How waiting commands become entries.
import test from 'ava'
import { CHANGES_WAITING_MAX, Commands } from './commands.ts'
import { writeOf } from './managers.test-kit.ts'
import { decodeRows } from './rows.ts'
import { Group, votersOf } from './voters.test-kit.ts'

const fail = () => {
  throw new Error('invalid')
}

function setUp(nextRow = () => null) {
  const { a } = new Group('a')
  const commands = new Commands(a, nextRow)
  const add = (key, mayShare, claims) => void commands.add(() => ({ writes: [writeOf(key, 1)], claims }), { mayShare })
  /** The keys of each entry, until no command is left. */
  const entries = () => {
    const proposal = commands.propose(a.head)
    if (proposal === null) return []
    commands.complete(proposal)
    return [decodeRows(proposal.entry.rows).map(({ row }) => row.key), ...entries()]
  }
  return { a, add, commands, entries }
}

test('a refusal or a read waits for a confirmation that started after the command', async t => {
  const { commands, entries } = setUp()
  const earlier = commands.confirmation()
  const results = Promise.allSettled(
    [fail, () => ({ writes: [], result: () => 7 }), () => ({ writes: [], result: fail })].map(plan =>
      commands.add(plan, {})
    ),
  )
  void commands.add(() => ({ writes: [], isPreliminary: true }), {})
  earlier()
  t.deepEqual([entries(), commands.size], [[], 3])
  commands.confirmation()()
  earlier()
  t.deepEqual([entries(), commands.size, commands.ended], [[], 0, 4])
  t.deepEqual((await results).map(({ reason, value }) => value ?? reason.message), ['invalid', 7, 'invalid'])
})

test('commands share an entry only if they allow it, and have no common row or claim', t => {
  const { add, entries } = setUp()
  for (const command of [['a'], ['b', true], ['c'], ['d', true], ['d', true, ['ports']], ['e', true, ['ports']]])
    add(...command)
  t.deepEqual(entries(), [['a'], ['b', 'd'], ['c'], ['d'], ['e']])
})

test('a change of the voters goes with one command', t => {
  const { a, add, commands, entries } = setUp(() => ({ position: 2, voters: votersOf('abc') }))
  for (const key of 'xy') add(key, true)
  t.deepEqual(commands.propose(a.head).entry.voters, votersOf('abc'))
  t.deepEqual(entries(), [['voters', 'x'], ['voters', 'y']])
})

test('a demoted manager can read, but not write', async t => {
  const { a, commands, entries } = setUp()
  const results = Promise.allSettled([[], [writeOf('x', 1)]].map(writes => commands.add(() => ({ writes }), {})))
  a.isManager = () => false
  commands.confirmation()()
  t.deepEqual(entries(), [])
  t.like(await results, [{ status: 'fulfilled' }, { status: 'rejected' }])
})

test('the queue and the commands of one entry are limited', async t => {
  const { a, add, commands } = setUp()
  for (let n = 0; n < CHANGES_WAITING_MAX; n += 1) add(`k${n}`, true)
  await t.throwsAsync(commands.add(fail, {}), { code: 'TM_LIMIT' })
  t.is(commands.propose(a.head).plans.size, 64)
  t.deepEqual([commands.take().length, commands.size], [CHANGES_WAITING_MAX, 0])
})

test('commands share an entry up to its size limit', t => {
  const { a, commands } = setUp()
  // Each deletion counts as 1 KiB.
  const writesOf = (key, count) => [writeOf(key, ''), ...Array(count).fill(writeOf(`no ${key}`, null))]
  for (const key of 'xyz') void commands.add(() => ({ writes: writesOf(key, 1000) }), { mayShare: true })
  t.is(commands.propose(a.head).plans.size, 2)
})
