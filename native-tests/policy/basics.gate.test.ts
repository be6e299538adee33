// A policy between tasks on different nodes, directly and through a VIP. matrix.long.test.ts covers the variations.
// job: basics 1
import { untilEqual } from '../harness/cluster.ts'
import { deployNetwork, untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { curl, ping } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from '../networking/converged.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['busybox', 'curl', 'nft', 'ping'] } })
const ALLOWED = 'node1/allowed'
const OTHER = 'node1/other'
let addresses: string[]

const get = (from: string, address: string) => curl(lab, from, `http://${address}/hostname`)

async function denials(): Promise<number> {
  const { drops } = await lab.status('node2')
  return Object.entries(drops).reduce((sum, [reason, count]) => sum + (reason.includes('policy') ? count : 0), 0)
}

/** Repeats `attempt`, which must never succeed, until the server's node has counted a denial. */
async function untilDenied(what: string, attempt: () => Promise<boolean>): Promise<void> {
  const before = await denials()
  await until(`${what} is denied`, async () => {
    if (await attempt()) throw new Error(`${what} was allowed`)
    return await denials() > before
  })
}

const connects = async (from: string, address: string) =>
  (await lab.run(from, 'curl', '-sm', '0.3', `http://${address}/hostname`)).code === 0

lab.test('without a policy, every task reaches the service', async t => {
  await deployNetwork(lab, 'net')
  await deployStable(lab, {
    name: 'db',
    networks: [{ network: 'net' }],
    constraints: ['node.hostname==node2'],
    command: ['busybox', 'httpd', '-f', '-h', '/etc'],
  }, 80)
  await lab.bareTask('node1', 'allowed', 'net', { labels: { role: 'app' } })
  await lab.bareTask('node1', 'other', 'net')
  const [task] = await lab.client('node2').tasks()
  addresses = [task!.endpoints[0]!.address, await untilBalanced(lab, 'db', 'net', 1)]
  await untilEqual(lab)
  for (const address of addresses) t.ok(await get(OTHER, address), address)
})

lab.test('a policy admits only its peers and ports, and its removal admits all again', async t => {
  await lab.tapmesh('node1', 'policy', 'create', 'db', '--to', 'service=db', '--from', 'label=role=app', '--port', '80')
  for (const address of addresses) {
    t.ok(await get(ALLOWED, address), address)
    await untilDenied(`another task's connection to ${address}`, () => connects(OTHER, address))
  }
  await untilDenied('ping', async () => (await ping(lab, ALLOWED, addresses[0]!, '-c1', '-W0.3')).received > 0)
  await lab.client('node1').removePolicy('db')
  for (const address of addresses) t.ok(await get(OTHER, address), address)
})
