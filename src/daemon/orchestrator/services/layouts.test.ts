// Services at each feature level, against the rows and hashes of release 77db80c0.
import { readFileSync } from 'node:fs'
import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import { LEGACY_OPTIONS } from '../../../cluster/legacy/capabilities.ts'
import { withNextIteration } from '../../../cluster/services/identity.ts'
import { type ServiceSpec } from '../../../cluster/services/rows.ts'
import { firstVersion } from '../../../cluster/services/versions.ts'
import { encodeService, hasFields, serviceRow } from '../../../cluster/services/service-codec.ts'
import { nodeOf } from '../../../cluster/services/services.test-kit.ts'
import { shownSpec } from '../../../cluster/services/shown-spec.ts'
import { fits } from '../../../cluster/services/spec/constraints.ts'
import { hasSameEffect } from '../../../cluster/services/spec/effect.ts'
import { serviceInput } from '../../../cluster/services/spec/requests.ts'
import { isCurrent, templateOf } from '../../../cluster/services/templates.ts'
import { changeService, planService } from './plan.ts'

const { facts, services } = JSON.parse(
  readFileSync(new URL('../../../cluster/legacy/vectors/level-3.json', import.meta.url), 'utf8'),
)
const [, FULL] = services
const at = (...levels: number[]) => ({ ...facts, services: new ServiceIndex(),
  nodes: levels.map((level, n) => nodeOf(`node${n + 1}`, { level })) })
const plan = (input, level: number, before?: ServiceSpec, name = 'full') =>
  planService(name, {
    ...serviceInput.parse(input),
    image: input.image && { name: input.image, reference: `registry.example/${input.image}` },
  }, at(level, 4), before)
const rowOf = (spec: ServiceSpec) => JSON.parse(new TextDecoder().decode(encodeService(firstVersion(spec, 1000))))
const keepsTasks = (before: ServiceSpec, spec: ServiceSpec) =>
  isCurrent({ template: templateOf({ spec: before }) }, serviceRow.parse(rowOf(spec)))

test('the vectors use every option of level 3', t => {
  const tasks = services.map(({ row }) => serviceRow.parse(row).spec.task)
  t.deepEqual(LEGACY_OPTIONS.filter(name => tasks.every(task => task[name] === undefined)), [])
})

for (const { hash, input, name, row, shown } of services) {
  const { spec } = serviceRow.parse(row)

  test(`${name}: a released row keeps its hash, is shown alike and is written back unchanged`, t => {
    t.is(templateOf({ spec }), hash)
    t.deepEqual(shownSpec(spec), shown)
    t.deepEqual(rowOf(spec), row)
  })

  test(`${name}: at level 3, a manager writes the row that the release would`, t => {
    t.deepEqual(rowOf(withNextIteration(plan(input, 3, undefined, name), undefined, 1000)), row)
    t.deepEqual(rowOf(plan(input, 3, spec, name)), row)
  })

  test(`${name}: at level 4, the options become fields and the tasks keep their hash`, t => {
    const next = changeService(spec, {}, at(4))
    t.true(hasFields(encodeService(firstVersion(next, 1))))
    t.notRegex(JSON.stringify(rowOf(next)), /tapmesh\.(?:value|option|task-parts)/)
    t.is(rowOf(next).spec, undefined, 'an older node cannot mistake it for a service without options')
    t.deepEqual(serviceRow.parse(rowOf(next)).spec, next)
    t.is(templateOf({ spec: next }), hash)
    t.deepEqual(shownSpec(next), shown)
  })

  test(`${name}: back at level 3, the row is that of the release, and tasks of level 4 stay`, t => {
    const fields = withNextIteration(plan(input, 4, undefined, name), undefined, 1000)
    const back = changeService(fields, {}, at(3))
    t.like(rowOf(back), row)
    t.true(keepsTasks(fields, back))
    t.true(keepsTasks(fields, changeService(back, {}, at(4))))
  })
}

const RESPELLED = {
  name: 'full',
  orImage: true,
  env: ['A=2', 'B=1'],
  stopSignal: 'SIGINT',
  capAdd: ['cap_net_admin', 'NET_ADMIN'],
  secrets: [{ name: 'key', target: '/run/secrets/key', uid: 0, gid: 0, mode: 0o444 }],
  mounts: FULL.input.mounts.map(mount => ({ ...mount, readOnly: false })).reverse(),
  constraints: ['node.role==manager', 'node.platform.os == linux'],
  networks: [{ network: 'plain' }, { network: 'private', aliases: ['a', 'b'] }],
  sysctls: { 'kernel.sem': '1 2 3 4', 'net.core.somaxconn': '9' },
  ports: FULL.input.ports.toReversed(),
}
const CHANGES = {
  env: ['A=2'],
  entrypoint: [],
  image: 'app:2',
  tty: false,
  init: false,
  dnsSearch: ['example', 'other'],
  secrets: [{ name: 'key', mode: 0 }],
  health: { command: ['true'] },
  resources: {},
  stopGraceMs: 1,
}

for (const level of [3, 4]) {
  test(`level ${level}: the tasks are replaced exactly when the effect changes`, t => {
    const before = plan(FULL.input, level)
    for (const [field, value] of Object.entries(RESPELLED)) {
      const spec = plan({ ...FULL.input, [field]: value }, level, before)
      t.true(hasSameEffect(spec, before), field)
      t.is(templateOf({ spec }), templateOf({ spec: before }), field)
    }
    for (const [field, value] of Object.entries(CHANGES)) {
      const spec = plan({ ...FULL.input, [field]: value }, level, before)
      t.false(hasSameEffect(spec, before) || keepsTasks(before, spec), field)
    }
    t.false(keepsTasks(before, changeService(before, { force: true }, at(level))))
  })

  test(`level ${level}: a node needs the level and the cipher`, t => {
    const { task } = plan({ command: ['true'], init: true, networks: [{ network: 'private' }] }, level)
    const node = (has: number, cipher: string) => nodeOf('n', { level: has, labels: { 'tapmesh.sealing': cipher } })
    t.deepEqual([node(level, '1'), node(level - 1, '1'), node(level, '0')].map(one => fits(task, one)), [true, false,
      false])
  })
}

test('at level 4, a specification comes back in the order in which it was written', t => {
  t.deepEqual(plan({ ...FULL.input, env: RESPELLED.env }, 4, plan(FULL.input, 4)).task.env, RESPELLED.env)
})

test('a feature above the level is refused with the nodes to upgrade, unless the service has it already', t => {
  const plain = plan({ command: ['true'] }, 1)
  t.throws(() => changeService(plain, { init: true }, at(2, 4, 1)), {
    message: '"init" in service "full" needs feature level 3, but the cluster has level 1; '
      + 'upgrade or remove nodes node1, node3',
  })
  t.is(changeService(plan({ command: ['true'], init: true }, 3), { replicas: 2 }, at(2, 4)).replicas, 2)
})

test('a row with a damaged option, or of a later level, is not understood', t => {
  const damaged = structuredClone(FULL.row)
  damaged.spec.task.constraints.push('node.labels.tapmesh.value.init.1!=x')
  const later = rowOf(plan(FULL.input, 4))
  later.service.task.identity.level = FEATURE_LEVEL + 1
  t.deepEqual([damaged, later].map(row => serviceRow.safeParse(row).success), [false, false])
})

test('an option that is longer than a constraint survives the layout of level 3', t => {
  const containerLabels = { note: `a\nb${' '.repeat(2000)}` }
  const row = rowOf(plan({ command: ['true'], containerLabels }, 3))
  t.true(row.spec.task.constraints.every((one: string) => one.length <= 4096))
  t.deepEqual(serviceRow.parse(row).spec.task.containerLabels, containerLabels)
})
