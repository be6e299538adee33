// What a manager records about the slots of a service when its replicas or its placement change.
import test from 'ava'
import { mayHave } from '../../../cluster/secrets/rights.ts'
import { tombstoneKey } from '../../../cluster/services/removals.ts'
import { type ServiceTaskRow, TABLE_NODE_SPEC, TABLE_SERVICE, TABLE_TASK } from '../../../cluster/services/rows.ts'
import { encodeService, levelOfRow } from '../../../cluster/services/service-codec.ts'
import { wantedSlots } from '../../../cluster/services/slots.ts'
import { isCurrent, templateOf } from '../../../cluster/services/templates.ts'
import { TABLE_VOLUME, volumeKey } from '../../../cluster/services/volume-rows.ts'
import { levelInUse, rightsFacts } from '../../store/records/facts.ts'
import { bench, input, NOW, putNode, WEB } from './services.test-kit.ts'
import type { ServiceChange, ServiceInput } from './views.ts'

const DATA = { mounts: [{ type: 'volume', source: 'data', target: '/data' }] } satisfies Partial<ServiceInput>

/** @param places for each slot, the number of its node; "-": it has no task; a trailing "?": its task is starting */
async function web(places: string, more: Partial<ServiceInput> = {}, level?: number) {
  const lab = bench(true, level)
  const { put, records, services, task } = lab
  const row = () => records.facts.rows.get(WEB)!
  for (const [n, zone] of ['a', 'a', 'b'].entries()) {
    put(TABLE_NODE_SPEC, `n${n + 1}`, { availability: 'active', labels: { zone } })
  }
  const start = (slot: number, node: string, fields: Partial<ServiceTaskRow> = {}) =>
    task(String(slot), `n${node}`, `t${slot}`, { template: templateOf(row()), ...fields })
  await services.create(input({ replicas: places.split(' ').length, ...more }))
  for (const [n, place] of places.split(' ').entries()) {
    if (place !== '-') start(n + 1, place[0]!, { state: place.endsWith('?') ? 'starting' : 'running' })
  }
  const slots = () => wantedSlots(row(), []).join(' ')
  const scale = (replicas: number) => services.update('web', { replicas }).then(slots)
  const outdated = () =>
    [...records.facts.tasks.values()].flatMap(one => isCurrent(one, row()) ? [] : one.slot).join(' ')
  return { ...lab, outdated, row, scale, slots, start }
}

const BY_ZONE = { placementPrefs: ['spread=node.labels.zone'] }

for (const [what, places, replicas, left, more] of [
  ['the highest among equals', '1 2 3', 1, '1', {}],
  ['a pending slot before a running one', '- 2 3', 2, '2 3', { maxReplicasPerNode: 1 }],
  ['a pending slot with a volume', '- 2 3', 1, '2', DATA],
  ['a pending slot before a starting one', '- 2? 3', 2, '2 3', {}],
  ['a starting task before one on a full node', '1? 2 2', 2, '2 3', {}],
  ['a task of the fullest node', '1 1 2 3', 2, '1 3', {}],
  ['tasks of all nodes in turn', '1 1 1 2 2 3', 3, '1 4 6', {}],
  ['a task of the fullest zone', '1 2 3', 2, '1 3', BY_ZONE],
  ['the highest if the environment names the slot', '- 2 3', 2, '1 2', { env: ['ID={{ .Task.Slot }}'] }],
  ['the highest if the host name does', '1 1 2', 2, '1 2', { hostname: 'db-{{with .Task}}{{.Slot}}{{end}}' }],
  ['the highest if a volume does', '- 2', 1, '1', { mounts: [{ ...DATA.mounts[0]!, source: 'data-{{.Task.Slot}}' }] }],
  ['the highest if slots have weights', '- 2', 1, '1', { weights: { 1: 5 } }],
  ['the highest of a job', '- 2', 1, '1', { mode: 'replicated-job' }],
  ['a pending slot despite other placeholders', '- 2', 1, '2', { env: ['Slot={{.Node.ID}}'] }],
] satisfies [string, string, number, string, Partial<ServiceInput>][]) {
  test(`scaling down removes ${what}`, async t => {
    t.is(await (await web(places, more)).scale(replicas), left)
  })
}

test('a task that is lost, crashes or must leave its node goes before a healthy one', async t => {
  const lost = await web('- 2')
  lost.task('1', 'n1', 't1', {}, true)
  t.is(await lost.scale(1), '2')
  const crashing = await web('1 2')
  crashing.task('1', 'n1', 'old', { state: 'failed', exitCode: 1, createdAt: NOW - 1,
    template: templateOf(crashing.row()) })
  t.is(await crashing.scale(1), '2')
  const drained = await web('1 2')
  drained.put(TABLE_NODE_SPEC, 'n1', { availability: 'drain', labels: {} })
  t.is(await drained.scale(1), '2')
  const pinned = await web('1 2')
  await pinned.services.update('web', { replicas: 1, constraintsAdd: ['node.hostname==node2'] })
  t.is(pinned.slots(), '2')
})

test('a replacement and a rollback choose alike, other updates keep the slots, and growth fills the gaps', async t => {
  const { row, scale, services, slots } = await web('- - 3 1')
  t.like((await services.replace('web', input({ replicas: 2 }))).service, { wanted: 2, slots: [3, 4] })
  await services.rollback('web')
  t.deepEqual([slots(), row().slots], ['1 2 3 4', undefined])
  await services.rollback('web')
  await services.update('web', { envAdd: ['A=1'] })
  t.is(slots(), '3 4')
  t.deepEqual([await scale(3), await scale(0), await scale(1)], ['1 3 4', '', '1'])
})

test('a service with a volume returns to the slot that had its data', async t => {
  const { put, scale, services, start } = await web('- - 3', DATA)
  for (const n of [1, 3])
    put(TABLE_VOLUME, volumeKey(`n${n}`, 'data'), { name: 'data', uses: { [`${WEB}/${n}`]: NOW } })
  t.regex((await services.update('web', { replicas: 1 })).pending.join(),
    /continues without slot 1: its volume "data" stays on node1/)
  t.deepEqual([await scale(0), await scale(1), await scale(3)], ['', '3', '1 2 3'])
  start(1, '1')
  start(2, '2')
  t.deepEqual([await scale(2), await scale(1)], ['1 3', '3'])
})

test('scaling down removes the highest slot while the running version depends on its slots', async t => {
  const { services, slots } = await web('- 2', { env: ['ID={{.Task.Slot}}'] })
  await services.replace('web', input({ replicas: 1 }))
  t.is(slots(), '1')
})

/** Slot 2 on node2 has outlasted slot 1 on node1, and the service was removed. @param usedMs by slot */
async function removed(usedMs: readonly [number, number]) {
  const lab = await web('- 2', DATA)
  const { put, scale, services, slots } = lab
  const use = (node: string, uses: Record<string, number>) => put(TABLE_VOLUME, volumeKey(node, 'data'), { uses })
  for (const [n, atMs] of usedMs.entries()) use(`n${n + 1}`, { [`${WEB}/${n + 1}`]: atMs })
  await scale(1)
  await services.remove('web')
  const create = async (more: Partial<ServiceInput> = {}) => {
    const { pending } = await services.create(input({ replicas: 1, ...DATA, ...more }))
    return { slots: slots(), warning: pending.filter(text => text.includes('without its data')).join() }
  }
  return { ...lab, create, expire: () => put(TABLE_SERVICE, tombstoneKey(WEB), null), use }
}

test('a service that is created again resumes its last slot, even if another has started later', async t => {
  t.deepEqual(await (await removed([NOW, NOW - 1])).create(), { slots: '2', warning: '' })
})

test('without the tombstone, it resumes the slot whose copy was used last', async t => {
  for (const [usedMs, slots] of [[[NOW - 1, NOW], '2'], [[NOW, NOW - 1], '1']] as const) {
    const { create, expire } = await removed(usedMs)
    expire()
    t.deepEqual(await create(), { slots, warning: '' })
  }
})

test('it also resumes that slot after it was created with no replicas, or with more', async t => {
  for (const replicas of [0, 2]) {
    const { create, scale } = await removed([NOW, NOW])
    await create({ replicas })
    t.is(await scale(1), '2')
  }
})

test('of the slots that were removed together, it resumes one that its constraints permit', async t => {
  const { put, services, slots } = await web('1 2', DATA)
  for (const n of [1, 2]) put(TABLE_VOLUME, volumeKey(`n${n}`, 'data'), { uses: { [`${WEB}/${n}`]: NOW - n } })
  await services.remove('web')
  const { pending } = await services.create(input({ replicas: 1, ...DATA, constraints: ['node.hostname==node2'] }))
  t.is(slots(), '2')
  t.regex(pending.join(), /^warning: if service web is scaled up, slot 1 starts without its data[^;]*$/)
})

test('a new service without that volume starts with slot 1', async t => {
  for (const mounts of [[], [{ ...DATA.mounts[0]!, source: 'other' }]]) {
    t.deepEqual(await (await removed([NOW, NOW])).create({ mounts }), { slots: '1', warning: '' })
  }
})

test('a new service that gets an outdated copy is warned', async t => {
  const warning = 'warning: service web returns to the older copy of volume "data" on node1, without its data on node2'
  const excluded = await removed([NOW - 1, NOW])
  t.like(await excluded.create({ constraints: ['node.hostname==node1'] }), { warning })
  const numbered = await removed([NOW - 1, NOW])
  t.deepEqual(await numbered.create({ env: ['ID={{.Task.Slot}}'] }),
    { slots: '1', warning: `${warning}; to use that data, add the constraint node.hostname==node2` })
  const superseded = await removed([NOW - 2, NOW - 1])
  superseded.use('n3', { 'other/1': NOW })
  t.regex((await superseded.create()).warning, /older copy of volume "data" on node2, without its data on node3; /)
})

test('a service with gaps that starts to use its slot numbers keeps them, with a warning', async t => {
  const { scale, services, slots } = await web('- 2 3')
  await scale(2)
  t.regex((await services.update('web', { envAdd: ['ID={{.Task.Slot}}'] })).pending.join(), /scale it to 3 and back/)
  t.deepEqual([slots(), await scale(3), await scale(2)], ['2 3', '1 2 3', '1 2'])
})

test('a worker gets the secrets of a slot above the number of replicas, and not of a removed one', async t => {
  const { records, row, scale, start } = await web('- 2')
  await scale(1)
  start(1, '1')
  const { spec } = row()
  const services = new Map([[WEB, { ...row(), spec: { ...spec, task: { ...spec.task, secrets: [{ name: 'key' }] } } }]])
  const gets = (nodeId: string) =>
    mayHave({ nodeId, nodeName: nodeId, role: 'worker' }, 'secret', 'key', { ...rightsFacts(records, nodeId),
      services })
  t.deepEqual([gets('n1'), gets('n2')], [false, true])
})

test('gaps need feature level 8, and keep the cluster there until they are closed', async t => {
  t.is(await (await web('- 2 3', {}, 7)).scale(2), '1 2')
  const { records, row, scale, services } = await web('- 2 3', DATA)
  await scale(2)
  t.deepEqual([levelInUse(records), levelOfRow(encodeService(row()))], [8, 8])
  await t.throwsAsync(services.setMaxLevel(7), { message: /`tapmesh service scale web=3`/ })
  t.is(services.featureLevel().max, null)
  await scale(3)
  await services.setMaxLevel(7)
  t.deepEqual([levelInUse(records), levelOfRow(encodeService(row())), await scale(2)], [4, 4, '1 2'])
})

for (const [what, change, replaced] of [
  ['a constraint that all meet', { constraintsAdd: ['node.role==manager'] }, ''],
  ['a constraint that one node does not meet', { constraintsAdd: ['node.labels.zone==a'] }, '4'],
  ['an address', { constraintsAdd: ['node.ip!=192.168.56.11'] }, '1 2'],
  ['a preference', { placementPrefsAdd: BY_ZONE.placementPrefs }, ''],
  ['a limit that all meet', { maxReplicasPerNode: 2 }, ''],
  ['a limit that one node exceeds', { maxReplicasPerNode: 1 }, '2'],
  ['a constraint and a variable', { constraintsAdd: ['node.role==manager'], envAdd: ['A=1'] }, '1 2 3 4'],
  ['a constraint and --force', { constraintsAdd: ['node.role==manager'], force: true }, '1 2 3 4'],
] satisfies [string, ServiceChange, string][]) {
  test(`${what} replaces ${replaced === '' ? 'no task' : `the tasks of slots ${replaced}`}`, async t => {
    const { outdated, services } = await web('1 1 2 3')
    await services.update('web', change)
    t.is(outdated(), replaced)
    await services.update('web', { labelsAdd: { a: 'b' } })
    t.is(outdated(), replaced)
  })
}

test('tasks are kept through changes of placement that their nodes have not yet seen, and through a rollback', async t => {
  const { outdated, put, services, start } = await web('1 2 3')
  await services.update('web', { constraintsAdd: ['node.role==manager'] })
  await services.update('web', { maxReplicasPerNode: 3 })
  await services.update('web', { constraintsAdd: ['node.labels.zone==a'] })
  t.is(outdated(), '3')
  put(TABLE_TASK, 'n3/t3', null)
  start(3, '1')
  await services.rollback('web')
  t.is(outdated(), '')
})

test('below feature level 8, a change of placement replaces every task, and node.ip is refused', async t => {
  const { outdated, services } = await web('1 2', {}, 7)
  await services.update('web', { constraintsAdd: ['node.role==manager'] })
  t.is(outdated(), '1 2')
  await t.throwsAsync(services.update('web', { constraintsAdd: ['node.ip==10.0.0.0/8'] }),
    { message: /"node.ip" in service "web" needs feature level 8/ })
})

test('a constraint on node.ip keeps the cluster at level 8', async t => {
  const { records, services } = await web('1', { constraints: ['node.ip==192.168.56.0/24'] })
  t.is(levelInUse(records), 8)
  await t.throwsAsync(services.setMaxLevel(7), { message: /web \(node.ip\)/ })
})

test('a change of placement also keeps tasks that were started at feature level 3', async t => {
  const { outdated, put, services } = await web('1 2', { ...BY_ZONE, constraints: ['node.role==manager'] }, 3)
  for (const n of [1, 2, 3]) putNode(put, n, true)
  await services.update('web', { constraintsAdd: ['node.ip==192.168.56.11'], maxReplicasPerNode: 2 })
  t.is(outdated(), '2')
})
