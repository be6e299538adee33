// Which managers vote, what waits for their vote, and when rows lose their positions again.
import test from 'ava'
import { TWO_MANAGERS, TWO_NODES } from '../../../cluster/agreement/advice.ts'
import { ENTRY_BYTES_MAX, VOTERS_MAX } from '../../../cluster/agreement/messages.ts'
import { encodeMark } from '../../../cluster/tables/rows.ts'
import { MANAGER, put, putRole, putSettings, putVoters, recordsOf } from '../../store/records/records.test-kit.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { replicaIn } from '../../store/replica/replica.test-kit.ts'
import { electorateOf } from './electorate.ts'
import { partitionAdvice } from './partition-advice.ts'
import { roleWrite } from './role-decisions.ts'
import { mustUnmark, unmarkRows } from './unmark.ts'
import { untilVoting } from './voting.ts'

const MAJORITY = { onPartition: 'majority' }
const managers = (count: number) => Array(count).fill(MANAGER)

function clusterOf(settings, ...nodes) {
  const records = recordsOf(...nodes)
  putSettings(records, settings)
  return records
}

test('demoted and removed managers do not vote, also if that is about to be written', t => {
  const records = clusterOf(MAJORITY, ...managers(4), {})
  putRole(records, 'n2', 'worker')
  put(records, 'cluster', 'removed/n3', { id: 'n3', name: 'node3', at: 1 })
  const excluded = (...writes) => ['n1', 'n2', 'n3', 'n4', 'n5'].filter(electorateOf(records, writes).isExcluded)
  t.deepEqual([electorateOf(records, []).managers, excluded()], [['n1', 'n4'], ['n2', 'n3']])
  const removal = { table: 'cluster', key: 'removed/n4', value: encodeRow({}) }
  t.deepEqual(excluded(roleWrite('n1', { role: 'worker' }), roleWrite('n2', MANAGER), removal), ['n1', 'n3', 'n4'])
  t.deepEqual(excluded({ ...removal, table: 'service' }), ['n2', 'n3'])
})

for (const [what, settings, nodes, isEnabled, allowsPositions] of [
  ['current nodes', MAJORITY, [MANAGER], true, true],
  ['the setting "continue"', {}, [MANAGER], false, true],
  ['a hold at level 3', { ...MAJORITY, maxLevel: 3 }, [MANAGER], false, false],
  ['a hold at level 4', { ...MAJORITY, maxLevel: 4 }, [MANAGER], true, false],
  ['a hold at level 6', { ...MAJORITY, maxLevel: 6 }, [{ ...MANAGER, level: 6 }], true, true],
  ['an old manager', MAJORITY, [MANAGER, { ...MANAGER, level: 3 }], false, false],
  ['an old worker', MAJORITY, [MANAGER, { level: 3 }], true, false],
]) {
  test(`with ${what}, voting is ${isEnabled} and positions are ${allowsPositions}`, t => {
    const write = { table: 'cluster', key: 'settings',
      value: encodeRow({ version: 2, updatedAt: 0, labels: {}, ...settings }) }
    t.like(electorateOf(clusterOf(settings, ...nodes), []), { isEnabled, allowsPositions })
    t.like(electorateOf(recordsOf(...nodes), [write]), { isEnabled, allowsPositions })
  })
}

test('positions are undecided while gossip knows a node whose row has not arrived', t => {
  t.deepEqual([['n1'], ['n1', 'n2']].map(ids => electorateOf(recordsOf({}), [], ids).allowsPositions), [true, null])
})

test('a cluster is advised to use a majority if it can, and then to avoid two nodes or managers', t => {
  t.regex(partitionAdvice(clusterOf({}, { level: 4 }))[0], /--on-partition majority/)
  t.deepEqual(partitionAdvice(clusterOf({}, { level: 3 })), [])
  t.deepEqual(
    [[MANAGER, {}], [...managers(2), {}], managers(3)].map(nodes => partitionAdvice(clusterOf(MAJORITY, ...nodes))),
    [[TWO_NODES], [TWO_MANAGERS], []],
  )
})

test('a command waits for the vote of a new manager only if that is about to come', async t => {
  const waits = async (records, voters: string[], nodeId = 'n1') => {
    const found = []
    await untilVoting({ nodeId, records, agreement: { voters: voters.map(node => ({ node })) },
      replica: { until: async purpose => found.push(purpose) },
      node: { until: async holds => holds() || found.push('vote') } }, 'n3')
    return found.join()
  }
  const three = clusterOf(MAJORITY, ...managers(3))
  const oneDown = clusterOf(MAJORITY, MANAGER, { ...MANAGER, hidden: true }, MANAGER)
  t.deepEqual([await waits(three, []), await waits(oneDown, ['n1']), await waits(three, [], 'n3')],
    ['vote', 'vote', 'allocate,vote'])
  for (const [records, voters] of [[three, ['n3']], [three, Array(VOTERS_MAX).fill('n1')], [oneDown, []],
    [clusterOf({}, ...managers(3)), []], [clusterOf(MAJORITY, MANAGER, {}, MANAGER), []],
    [clusterOf(MAJORITY, ...managers(2), {}), ['n1']]]) t.is(await waits(records, voters), '')
})

test('rows lose their positions only below level 6, after the log has ended, and on a trusted copy', t => {
  const must = ({ hasMarkedRows = true, maxLevel = 5, starts, state }) => {
    const records = clusterOf({ maxLevel }, MANAGER)
    putVoters(records, [], { starts })
    return mustUnmark({ records, replica: replicaIn(state) }, { hasMarkedRows })
  }
  t.deepEqual([{}, { hasMarkedRows: false }, { maxLevel: 6 }, { starts: [] }, { state: 'unconfirmed' }].map(must),
    [true, false, false, false, false])
})

test('marked rows are written again in batches, through the agreement if they need it', async t => {
  const proof = encodeMark({ isAgreed: true, position: 1 })
  const stamp = { ms: 1, counter: 0, node: 'n1', epoch: 1 }
  const large = new Uint8Array(ENTRY_BYTES_MAX / 8)
  const rows = [['rollout', 'a', large], ['rollout', 'b', large], ['rollout', 'c', null], ['lease', 'd', large],
    ['lease', 'e', large], ['lease', 'f', large], ['lease', 'g', large], ['lease', 'h', large]]
    .map(([table, key, value]) => ({ table, key, value, proof, stamp }))
  rows.push({ table: 'rollout', key: 'plain', value: null, stamp })
  const tables = { hasMarkedRows: true, tableNames: () => ['rollout', 'lease'],
    allRows: name => rows.filter(({ table }) => table === name).map(row => ({ row })) }
  const batches = []
  const write = (how: string, writes): void => {
    for (const { isRewrite, key } of writes) if (isRewrite) delete rows.find(row => row.key === key).proof
    if (writes.length > 0) batches.push(`${how} ${writes.map(({ key }) => key).join('')}`)
  }
  await unmarkRows({ records: clusterOf({ maxLevel: 4 }), replica: replicaIn(),
    write: writes => write('direct', writes),
    async change(plan) {
      const { result, writes } = plan()
      write('agreed', writes)
      return result()
    } }, tables)
  t.deepEqual(batches, ['agreed ab', 'direct de', 'agreed c', 'direct fg', 'direct h'])
})
