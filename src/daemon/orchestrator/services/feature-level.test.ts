// Holding the cluster at the level of the previous release.
import test from 'ava'
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import { previousKey } from '../../../cluster/services/rows.ts'
import { isCurrent, templateOf } from '../../../cluster/services/templates.ts'
import { levelProblems } from '../../diagnostics/doctor/checks/versions.ts'
import { levelInUse } from '../../store/records/facts.ts'
import { TABLE_NETWORK } from '../../store/records/shapes.ts'
import { bench, input, putNode, WEB } from './services.test-kit.ts'
import { directWrites } from '../../store/records/link.test-kit.ts'

/** The two versions differ only in a field that level 3 does not hash. */
async function updated() {
  const lab = bench()
  await lab.services.create(input({ init: true, resources: { limitPids: 5 } }))
  await lab.services.update('web', { resources: { limitPids: 6 } })
  return { ...lab, rows: () => [WEB, previousKey(WEB)].map(key => lab.records.facts.rows.get(key)!) }
}

test('services return to level 3 with their tasks, versions and rollback', async t => {
  const { records, rows, services } = await updated()
  const [before, shown] = [rows(), services.get('web')]
  t.like(await services.setMaxLevel(3), { level: 3, max: 3, warnings: [] })
  t.is(levelInUse(records), 3)
  // Level 3 counts a change of the limits in `force`.
  const spec = { ...shown.spec, task: { ...shown.spec.task, force: 1 } }
  t.like(services.get('web'), { version: shown.version, generation: shown.generation, spec })
  t.deepEqual(before.map(old => rows().map(row => isCurrent({ template: templateOf(old) }, row))),
    [[true, false], [false, true]])
  t.not(templateOf(rows()[0]!), templateOf(rows()[1]!))
  await services.update('web', { replicas: 2 })
  t.is(levelInUse(records), 3)
  t.regex(levelProblems(records)[0]!.text, /held at feature level 3/)

  t.like(await services.setMaxLevel(null), { level: FEATURE_LEVEL, max: null })
  t.is((await services.update('web', { replicas: 3 })).service.generation, shown.generation)
  t.true(isCurrent({ template: templateOf(before[0]!) }, rows()[0]!))
  t.deepEqual([levelInUse(records), levelProblems(records)], [4, []])
})

test('a node that has only some of the converted rows keeps the tasks, and the command can be repeated', async t => {
  for (const kept of [0, 1, 2]) {
    const { parts, records, rows, services } = await updated()
    const [{ link }, ids] = [parts.state, rows().map(templateOf)]
    const { write } = link
    let left = kept
    Object.assign(link, directWrites(writes => write(writes.filter(() => left-- > 0))))
    await services.setMaxLevel(3)
    t.true(rows().every((row, n) => isCurrent({ template: ids[n]! }, row)))
    Object.assign(link, directWrites(write))
    await services.setMaxLevel(3)
    t.is(levelInUse(records), 3)
    t.not(templateOf(rows()[0]!), templateOf(rows()[1]!))
  }
})

test('a job prevents it, because it would run again, and nothing is written', async t => {
  const { services, writes } = await updated()
  await services.create(input({ name: 'batch', mode: 'replicated-job' }))
  const count = writes.length
  await t.throwsAsync(services.setMaxLevel(3), { message: /cannot return to feature level 3: batch \(a job\); remove/ })
  t.is(writes.length, count)
  await services.remove('batch')
  t.is((await services.setMaxLevel(3)).level, 3)
})

test('a node that went back too early gets no task, and the doctor names it', async t => {
  const { put, records, services } = await updated()
  for (const n of [1, 2, 3]) putNode(put, n, true, 3)
  t.regex(services.tasks('web')[0]!.error, /feature level below 4 on 3 nodes/)
  t.like(levelProblems(records)[0], { node: 'node1', severity: 'error' })
})

/** A manager with the networks app0 to app128. */
function withNetworks(level?: number) {
  const lab = bench(true, level)
  const all = Array.from({ length: 129 }, (_, n) => {
    lab.put(TABLE_NETWORK, `id${n}`, { name: `app${n}`, subnet: `10.1.${n}.0/24`, gateway: `10.1.${n}.1`, vni: 5000 + n,
      mtu: null, labels: {}, createdAt: '2026-01-01' })
    return { network: `app${n}`, aliases: [] }
  })
  return { ...lab, networks: (count: number) => all.slice(0, count) }
}

const PORTS = [{ protocol: 'tcp', mode: 'ingress', published: 8080, target: 80, source: 'node' } as const]

test('a service has up to 128 networks besides ingress', async t => {
  const { networks, records, services } = withNetworks()
  await t.throwsAsync(services.create(input({ networks: networks(129) })), {
    message: /129 networks; the limit is 128/,
  })
  await services.create(input({ networks: networks(128), ports: PORTS }))
  t.is(records.facts.rows.get(WEB)!.spec.task.networks.length, 129)
})

test('level 4 has 8 networks, including ingress', async t => {
  const { networks, services } = withNetworks(4)
  await services.create(input({ networks: networks(8) }))
  for (const change of [{ networksAdd: networks(9).slice(8) }, { portsAdd: PORTS }]) {
    await t.throwsAsync(services.update('web', change), { message: /"more than 8 networks" .* needs feature level 5/ })
  }
})

test('only a service with more networks has level 5, and it keeps the cluster there', async t => {
  const { networks, records, services } = withNetworks()
  await services.create(input({ networks: networks(8) }))
  await services.create(input({ name: 'batch', mode: 'replicated-job' }))
  t.is(levelInUse(records), 4)
  const id = templateOf(records.facts.rows.get(WEB)!)
  await services.update('web', { networksAdd: networks(9).slice(8) })
  t.is(levelInUse(records), 5)
  for (const level of [3, 4] as const) {
    await t.throwsAsync(services.setMaxLevel(level), { message: /web \(more than 8 networks\); remove/ })
  }
  await services.update('web', { networksRemove: ['app8'] })
  t.like(await services.setMaxLevel(4), { level: 4, max: 4 })
  t.deepEqual([levelInUse(records), templateOf(records.facts.rows.get(WEB)!)], [4, id])
  t.regex(levelProblems(records)[0]!.text, /held at feature level 4/)
  await t.throwsAsync(services.update('web', { networksAdd: networks(9).slice(8) }), { message: /--max none/ })
})

test('level 4 drops a previous specification with more networks', async t => {
  const { networks, records, services } = withNetworks()
  await services.create(input({ networks: networks(9) }))
  await services.update('web', { networksRemove: ['app8'] })
  t.is(levelInUse(records), 5)
  t.regex((await services.setMaxLevel(4)).warnings.join(), /web can no longer be rolled back/)
  t.is(levelInUse(records), 4)
})

test('a worker cannot hold the level', async t => {
  await t.throwsAsync(bench(false).services.setMaxLevel(3), { message: /only managers/ })
})
