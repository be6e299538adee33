import test from 'ava'
import { portRanges } from './port-ranges.ts'
import { legacySpecOf } from '../../legacy/service-layout.ts'
import { serviceRow } from '../service-codec.ts'

const port = (published, target, more = {}) =>
  ({ protocol: 'udp', mode: 'ingress', published, target, source: 'node', ...more })
const ports = (length, published = 30_000, target = published) =>
  Array.from({ length }, (_, n) => port(published + n, target + n))

const rows = [
  ['neighbours', ports(3), [3]],
  ['another target', [port(80, 80), port(81, 8081)], [1, 1]],
  ['a gap', [port(80, 80), port(82, 82)], [1, 1]],
  ['another protocol', [port(80, 80), port(81, 81, { protocol: 'tcp' })], [1, 1]],
  ['another mode', [port(80, 80), port(81, 81, { mode: 'host' })], [1, 1]],
  ['another source', [port(80, 80), port(81, 81, { source: 'preserve' })], [1, 1]],
  ['none', [], []],
]
for (const [name, some, counts] of rows) {
  test(`port ranges: ${name}`, t => t.deepEqual(portRanges(some).map(one => one.count), counts))
}

const POLICY = { parallelism: 1, delayMs: 0, order: 'stop-first', failureAction: 'pause', monitorMs: 0 }
const SPEC = {
  name: 'sip', labels: {}, mode: 'replicated', replicas: 1, endpointMode: 'vip', update: POLICY,
  rollback: POLICY, scheduler: 'rr', weights: {},
  task: { command: ['x'], env: [], workdir: null, user: null, hostname: null, runtime: 'process',
    rootfs: null, networks: [], stopGraceMs: 0, constraints: [], force: 0,
    restart: { condition: 'any', delayMs: 0, maxAttempts: null } },
}
const ROW = { version: 1, generation: 1, createdAt: 0, updatedAt: 0 }
const stored = some => JSON.parse(JSON.stringify(legacySpecOf({ ...SPEC, ports: some })))

test('a thousand ports fit into a row, and expand to single ports again', t => {
  const all = ports(1000, 30_000, 10_000)
  t.true(JSON.stringify(stored(all)).length < 1000)
  t.deepEqual(serviceRow.parse({ ...ROW, spec: stored(all) }).spec.ports, all)
})

test('a few ports are stored in the form that older nodes read', t => {
  t.deepEqual(stored(ports(32)).ports, ports(32))
})

for (const [name, range] of [
  ['more ports than a service may have', { ...port(1, 1), count: 1025 }],
  ['ports behind the last one', { ...port(65_000, 1), count: 1000 }],
  ['targets behind the last one', { ...port(1, 65_000), count: 1000 }],
]) {
  test(`a row is refused: ${name}`, t => {
    t.false(serviceRow.safeParse({ ...ROW, spec: { ...SPEC, ports: [range] } }).success)
  })
}
