// What a manager writes or refuses when it updates, removes or demotes nodes, and when it changes the settings.
import test from 'ava'
import { MANAGER, putNode, putRole, putSettings, putVoters, recordsOf } from '../../store/records/records.test-kit.ts'
import { memberOf } from './members.test-kit.ts'
import { planNewCluster, planNodeRemoval, planNodeUpdate } from './node-decisions.ts'
import { checkLabels, CLUSTER_LABELS_BYTES_MAX, settingsView, updateSettings, writeFirstSettings } from './settings.ts'
import { nodeViews } from './show.ts'
import { manager } from './trust-parts.test-kit.ts'

const DOWN = { hidden: true }
const keysOf = ({ writes }): string[] => writes.map(({ key }) => key)

/** The manager n1, and these other nodes. */
function setUp(...others) {
  const records = recordsOf(MANAGER, ...others)
  const [expelled, written] = [[], []]
  const members = [...records.nodes].slice(1).map(([id, { hidden }]) => memberOf(id, hidden ? { state: 'dead' } : {}))
  const write = writes => {
    written.push(...keysOf({ writes }))
    for (const one of writes) records.apply(one)
  }
  const life = { nodeId: 'n1', identity: manager, records, write, changeKeys: async plan => write(plan().writes),
    trust: {
      keys: { rotateSecrets: roles => ({ key: `token of ${roles}` }) },
      revocations: { find: which => ({ gone: { id: 'n9', role: 'worker' }, left: { id: 'n8' } })[which] ?? null,
        hasLeft: id => id === 'n8' },
      revocation: ({ id, role }) => [{ key: `revoke ${role} ${id}` }],
      expel: ({ id }, epoch) => expelled.push([id, epoch]),
    } }
  const nodes = () => nodeViews({ records, nodeId: 'n1', epoch: 1, members, restarts: new Map() })
  return { expelled, life, members, records, written,
    update: (id: string, change) => planNodeUpdate(life, nodes(), nodes().find(node => node.id === id), change),
    remove: (which: string, force = false) => planNodeRemoval(life, nodes(), which, force),
    force: () => planNewCluster(life, nodes()) }
}

test('an update needs the current version, if it names one', t => {
  const { life, update } = setUp({})
  life.write(update('n2', { specVersion: 0 }).writes)
  t.throws(() => update('n2', { specVersion: 0 }), { message: /is at spec version 1, not 0/ })
  t.is(update('n2', { specVersion: 1 }).spec.version, 2)
})

test('a role is written only if it is new, and the demotion of another manager rotates its token', t => {
  const { records, update } = setUp(MANAGER, {}, {})
  putRole(records, 'n4', 'manager')
  for (const [id, role, keys] of [['n2', 'manager', ['n2']], ['n4', 'manager', ['n4']], ['n3', undefined, ['n3']],
    ['n3', 'manager', ['n3', 'role/n3']], ['n1', 'worker', ['n1', 'role/n1']],
    ['n2', 'worker', ['token of manager', 'n2', 'role/n2']], ['n4', 'worker', ['token of manager', 'n4', 'role/n4']]]) {
    const planned = update(id, { role })
    t.deepEqual([keysOf(planned), planned.isNewRole], [keys, keys.length > 1], `${id} ${role}`)
  }
})

test('a demotion needs another manager that is up', t => {
  const demote = (...others) => () => setUp(...others).update('n1', { role: 'worker' })
  const down = count => Array(count).fill({ ...MANAGER, ...DOWN })
  t.throws(demote({}), { message: /it is the last manager/ })
  t.throws(demote(...down(5)), { message: /start node2, .*node6, or promote/ })
  t.throws(demote(...down(6)), { message: /node6 and 1 more, or promote/ })
  t.notThrows(demote(...down(1), MANAGER))
})

test('a node that is up, or whose tasks still run, is removed only by force, and this node never', t => {
  const { members, remove } = setUp({}, {})
  members[1] = memberOf('n3', { diskFault: 'hung' })
  t.throws(() => remove('node1', true), { message: /cannot remove itself/ })
  t.throws(() => remove('node2'), { message: /is not down/ })
  t.throws(() => remove('node3'), { message: /does not work, but its tasks still run/ })
  for (const n of [2, 3]) t.deepEqual(keysOf(remove(`node${n}`, true)), [`n${n}`, `revoke worker n${n}`])
})

test('a node is expelled only after its revocation, and as a manager while its role changes', t => {
  const { expelled, records, remove } = setUp(DOWN)
  putRole(records, 'n2', 'manager')
  const planned = remove('node2')
  t.deepEqual([keysOf(planned), expelled], [['n2', 'revoke manager n2'], []])
  planned.result()
  t.deepEqual(expelled, [['n2', 1]])
})

test('a node that is no longer listed is revoked by force, by its old name or by any ID', t => {
  const { expelled, records, remove } = setUp({}, {})
  const id = 'x'.repeat(25)
  t.throws(() => remove('gone'), { message: /no longer in the cluster; use --force/ })
  t.throws(() => remove('typo', true), { message: /not found/ })
  t.deepEqual([keysOf(remove('gone', true)), keysOf(remove(id, true))], [['revoke worker n9'], [`revoke null ${id}`]])
  remove('gone', true).result()
  t.deepEqual(expelled, [['n9', undefined]])
  for (const other of ['n2', 'n3']) putNode(records, other, { name: 'gone' })
  t.throws(() => remove('gone', true), { message: /ambiguous/ })
})

test('removing a node that has left succeeds, and changes nothing', t => {
  t.deepEqual(setUp({}).remove('left'), { writes: [] })
})

test('a forced new cluster demotes all other managers and voters, and reports what may be lost', t => {
  const alone = setUp({})
  putVoters(alone.records, ['n1'], { starts: [] })
  t.deepEqual([alone.force().writes, alone.force().result()], [[], []])
  const { force, records } = setUp({ ...MANAGER, ...DOWN }, {}, {})
  putRole(records, 'n3', 'manager')
  putVoters(records, ['n1', 'n2', 'n9'])
  t.deepEqual(keysOf(force()), ['token of manager', 'role/n2', 'role/n3', 'role/n9'])
  const notices = () => force().result().map(text => text.split(/[;,]/)[0])
  t.deepEqual(notices(), ['demoted 3 managers: n9', 'these nodes are down: node2'])
  putVoters(records, ['n1'], { starts: [] })
  t.is(notices()[1], 'changes that only unreachable nodes have are discarded')
})

test('an update of the settings keeps what it does not name, and needs the current version', async t => {
  const { life, records, written } = setUp()
  t.like(settingsView(life), { version: 1, updatedAt: settingsView(life).createdAt })
  const pool = { ranges: ['10.0.0.0/8'], subnetSize: 24 }
  writeFirstSettings(life, { labels: { a: 'b' } }, pool, 1)
  await updateSettings(life, { version: 1, rotateTokens: ['worker'] }, 2)
  t.like(records.settings.get('settings'), { version: 2, updatedAt: 2, labels: { a: 'b' }, onPartition: 'majority',
    pool })
  await t.throwsAsync(updateSettings(life, { version: 1, rotateTokens: [] }, 3), { message: /at version 2, not 1/ })
  await updateSettings(life, { labels: { c: 'd' }, onPartition: 'continue', rotateTokens: [] }, 3)
  t.deepEqual([settingsView(life).labels, records.settings.get('settings').onPartition], [{ c: 'd' }, 'continue'])
  t.deepEqual(written, ['settings', 'settings', 'token of worker', 'settings'])
})

test('the labels of the cluster are limited', async t => {
  const labels = (bytes: number) => ({ a: 'x'.repeat(bytes - '{"a":""}'.length) })
  t.notThrows(() => checkLabels(labels(CLUSTER_LABELS_BYTES_MAX)))
  await t.throwsAsync(
    updateSettings(setUp().life, { labels: labels(CLUSTER_LABELS_BYTES_MAX + 1), rotateTokens: [] }, 1),
    { code: 'TM_USAGE' },
  )
})

test('the switch to a majority needs all managers, and a release that has it on every node', async t => {
  const change = ({ life }, onPartition = 'majority') => updateSettings(life, { onPartition, rotateTokens: [] }, 1)
  await t.throwsAsync(change(setUp({ level: 3 })), { message: /needs feature level 4/ })
  await change(setUp(MANAGER, DOWN))
  const parts = setUp({ ...MANAGER, ...DOWN })
  await change(parts, 'continue')
  await t.throwsAsync(change(parts), { message: /these are down: node2;/ })
  putSettings(parts.records, { onPartition: 'majority' })
  await t.notThrowsAsync(change(parts))
})
