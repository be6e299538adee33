// Requests for features above the level of the cluster.
import test from 'ava'
import { policySpec } from '../../cluster/policy/spec.ts'
import { TABLE_SERVICE } from '../../cluster/services/rows.ts'
import { KubernetesObjects } from '../network/policy-tables/kubernetes.ts'
import { Networks } from '../network/networks/networks.ts'
import { Secrets } from '../runtime/secrets/secrets.ts'
import { memoryState } from '../store/node-state.test-kit.ts'
import { Policies } from './policies/policies.ts'
import { bench, input, port, putNode, WEB } from './services/services.test-kit.ts'

const REFUSAL = { message: /needs feature level [23], but the cluster has level 1; upgrade or remove node node3$/ }
const POLICY = policySpec.parse({ name: 'db', targets: [{ service: 'db' }], ingress: [] })
const PORTS = { hostIp: '127.0.0.1', family: 'ipv6', allow: ['192.0.2.0/24'] }

function setUp() {
  const all = bench(true, 3)
  const link = Object.assign(all.parts.state.link, { identity: { cluster: { id: 'cluster' } } })
  const parts = {
    ...all.parts,
    state: memoryState({ link }),
    clock: { ...all.parts.clock, after: () => () => {} },
    handlers: { observe: () => {} },
    kubernetes: new KubernetesObjects(),
    enforced: async () => {},
    markerOf: () => ({ mark: async () => [] }),
    guestWarnings: { ofPolicy: () => [] },
  }
  return {
    ...all,
    networks: new Networks(parts, { dump: async () => [] }, async () => {}),
    policies: new Policies(parts),
    secrets: new Secrets(parts),
    /** It is down, and still counts. */
    downgrade: (level = 1) => putNode(all.put, 3, false, level),
  }
}

test('networks, policies, templates and rebalancing are refused before anything is written', async t => {
  const { downgrade, networks, policies, secrets, services, writes } = setUp()
  await services.create(input())
  downgrade()
  for (const option of ['encrypted', 'ipv6', 'defaultDeny', 'expose'])
    await t.throwsAsync(networks.create({ name: 'new', [option]: true }), REFUSAL, option)
  await t.throwsAsync(policies.create(POLICY), REFUSAL)
  await t.throwsAsync(secrets.create('config', { name: 'a', content: Buffer.from('a'), templateDriver: 'golang' }),
    REFUSAL)
  await t.throwsAsync(services.update('web', { envAdd: ['A={{.Service.Labels}}'] }), REFUSAL)
  await t.throwsAsync(services.rebalance('web'), REFUSAL)
  t.is(writes.length, 1)
})

for (const [option, value] of Object.entries(PORTS)) {
  test(`a port with ${option} is refused, and a service that has one stays updatable`, async t => {
    const { downgrade, services } = setUp()
    await services.create(input({ ports: [port(9001, 80, { [option]: value })] }))
    downgrade()
    await services.create(input({ name: 'plain', ports: [port(9002, 80)] }))
    await t.throwsAsync(services.update('plain', { portsAdd: [port(9003, 80, { [option]: value })] }), REFUSAL)
    t.is((await services.update('web', { envAdd: ['A=1'] })).service.generation, 2)
  })
}

test('a policy stays updatable and removable, and the node that cannot confirm it is named', async t => {
  const { downgrade, policies } = setUp()
  await policies.create(POLICY)
  downgrade()
  const { pending, policy } = await policies.replace('db', { ...POLICY, audit: true })
  t.is(policy.version, 2)
  t.regex(pending.join(), /node3/)
  const peers = Array.from({ length: 300 }, () => ({ service: crypto.randomUUID() }))
  await t.throwsAsync(policies.replace('db', { ...POLICY, ingress: [{ peers, ports: [] }] }), REFUSAL)
  await policies.remove('db')
  t.deepEqual(policies.list(), [])
})

test("a service of level 2 that mounts Docker's socket stays updatable", async t => {
  const { downgrade, put, services, writes } = setUp()
  await services.create(input({ mounts: [{ type: 'bind', source: '/other.sock', target: '/s' }] }))
  put(TABLE_SERVICE, WEB, JSON.parse(Buffer.from(writes[0]![0]!.value!).toString().replace('/other', '/run/docker')))
  downgrade(2)
  t.is((await services.update('web', { replicas: 3 })).service.generation, 1)
  t.is((await services.update('web', { envAdd: ['A=1'] })).service.generation, 2)
})
