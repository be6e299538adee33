// The server's part of the service map: shared flows, and the command that allows a denied one.
import { execFileSync } from 'node:child_process'
import test from 'ava'
import { NotFoundError } from '../../base/errors.ts'
import { allowanceFor } from './map-allow.ts'
import { makeFlow } from './map.test-kit.ts'
import { makeFlowReader, MAP_FLOWS_MAX } from './map.ts'

const DENIED = { verdict: 'denied', direction: 'ingress' } as const
const DB = { name: 'db', targets: [{ service: 'db' }], ingress: [] }
const API = { name: 'api', targets: [{ service: 'api' }], egress: [] }
const LABEL = "it's $(echo x); <b>"

const daemonWith = (...policies: object[]) =>
  ({
    policies: async () => policies.map(spec => ({ spec: { labels: {}, audit: false, ...spec } })),
    services: async () =>
      ['api', 'db'].map(name => ({ name, networks: [], spec: { name, labels: {}, task: { networks: [] } } })),
    networks: async () => [],
    connections: async () => ({ connections: [{ target: {}, peer: { task: 'job', labels: { role: LABEL } } }] }),
  }) as never

test('pages share one request, and failures survive the limit', async t => {
  let [nowMs, requests] = [0, 0]
  const flows = [...Array.from({ length: MAP_FLOWS_MAX }, (_, n) => makeFlow('a', 'b', n)),
    makeFlow('a', 'c', 1, DENIED)]
  const read = makeFlowReader({ clusterFlows: async () => ({ flows, nodes: [], notes: [String(++requests)] }) }, {
    nowMs: () => nowMs,
  })
  await Promise.all([read(), read()])
  t.like(await read(), { omitted: 1, notes: ['1'] })
  nowMs += 1000
  t.is((await read()).flows.at(-1), flows.at(-1))
  t.is(requests, 2)
})

test('a daemon without flows is reported as too old', async t => {
  const read = makeFlowReader({ clusterFlows: () => Promise.reject(new NotFoundError('no route')) }, { nowMs: () => 0 })
  await t.throwsAsync(read, { message: /too old/ })
})

test('the command has a policy for each end that is restricted, and none for the other', async t => {
  const commandWith = async (...policies: object[]) =>
    (await allowanceFor(daemonWith(...policies), makeFlow('api', 'db', 5432, DENIED), false)).command
  t.is(await commandWith(DB, { ...API, audit: true }),
    'tapmesh policy create allow-api-to-db --to service=db --from service=api --port 5432/tcp')
  t.is(await commandWith(DB, API),
    'tapmesh policy create allow-api-to-db --egress --from service=api --to service=db --port 5432/tcp && '
      + 'tapmesh policy create allow-api-to-db-2 --to service=db --from service=api --port 5432/tcp')
  t.is(await commandWith(), null)
  await t.throwsAsync(allowanceFor(daemonWith(DB), undefined, false), { instanceOf: NotFoundError })
})

test('labels reach the shell unchanged, and are shown only with the token', async t => {
  const flow = makeFlow('task:job', 'db', 5432, DENIED)
  const { command } = await allowanceFor(daemonWith(DB), flow, true)
  t.is(execFileSync('sh', ['-c', `tapmesh() { printf %s "$7"; }; ${command}`], { encoding: 'utf8' }),
    `label=role=${LABEL}`)
  t.deepEqual(await allowanceFor(daemonWith(DB), flow, false),
    { isByAddress: true,
      command: 'tapmesh policy create allow-job-to-db --to service=db --from cidr=10.0.1.2/32 --port 5432/tcp' })
})

test('an outside destination is allowed by its name', async t => {
  const flow = makeFlow('api', 'outside:example.com', 443, { ...DENIED, direction: 'egress', network: null })
  flow.destination.dnsName = 'example.com'
  flow.latest.destination.address = '192.0.2.7'
  t.regex((await allowanceFor(daemonWith(API), flow, false)).command!,
    /--egress --from service=api --to fqdn=example.com --port 443\/tcp$/)
})
