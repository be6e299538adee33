// A client of a Redis Cluster reaches the same tasks through the service's VIP and by their addresses.
import { join } from 'node:path'
import { untilEqual } from '../harness/cluster.ts'
import { deploy, deployNetwork, untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf, taskOutput, untilConverged } from '../harness/services.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'

const MEMBERS = 3
const POOLED_CLIENTS = 30
const SHORT_CLIENTS = 120
const EPHEMERAL_PORTS = '40000 40299'
/** A member that other tests starve of CPU must not be declared failed. */
const REDIS = `cd "$(mktemp -d /run/redis.XXXXXX)"
  exec redis-server --cluster-enabled yes --cluster-node-timeout 120000 --protected-mode no --save ''`

/** The ID and address of a client's connection to each member. */
type Identities = Record<string, [number, string]>

const lab = useLab({
  nodes: 2,
  peers: 'cluster',
  needs: { tools: ['redis-server', 'redis-cli', 'ss'], files: ['/usr/lib/python3/dist-packages/redis'] },
})
const members: string[] = []

lab.test('the tasks of a service form a Redis Cluster', async t => {
  await deployNetwork(lab, 'data')
  const service = { name: 'redis', replicas: MEMBERS, networks: [{ network: 'data' }], command: ['sh', '-c', REDIS] }
  await deploy(lab, service, 6379)
  const places = await Promise.all((await untilConverged(lab, 'redis', MEMBERS)).map(task => placeOf(lab, task)))
  await untilBalanced(lab, 'redis', 'data', MEMBERS)
  for (const place of places) members.push(/10\.0\.1\.\d+/.exec(await lab.out(place, 'ip', '-br', 'address'))![0])
  await lab.out(places[0]!, 'redis-cli', '--cluster', 'create', ...members.map(one => `${one}:6379`), '--cluster-yes')
  for (const place of places) {
    await until(`${place} serves its slots`,
      async () => (await lab.out(place, 'redis-cli', 'cluster', 'info')).includes('cluster_state:ok'))
  }
  t.equal(new Set(members).size, MEMBERS)
})

lab.test('idle connections to the members survive many short clients, which start at the VIP', async t => {
  const program = join(import.meta.dirname, 'redis-cluster-client.py')
  await untilEqual(lab)
  await lab.bareTask('node1', 'app', 'data', {
    command: ['/usr/bin/python3', program, 'redis', String(POOLED_CLIENTS), String(SHORT_CLIENTS)],
    sysctls: { 'net.ipv4.ip_local_port_range': EPHEMERAL_PORTS },
  })
  const { endpoints } = await lab.task('node1', 'app')
  await until('the client exits', async () => (await lab.task('node1', 'app')).state === 'exited', 4 * DEADLINE_MS)
  const output = await taskOutput(lab, 'node1', 'app')
  if ((await lab.task('node1', 'app')).exitCode !== 0) throw new Error(`the client failed: ${output}`)
  const { after, before, values } = JSON.parse(output) as { before: Identities[]; after: Identities[];
    values: number[] }
  t.same(Object.keys(before[0]!).sort(), members.toSorted(), 'the client uses the addresses of the members')
  t.same(after, before, 'no pooled connection was replaced')
  const sources = new Set(before.flatMap(Object.values).map(([, source]) => source.split(':')[0]))
  t.same([...sources], [endpoints[0]!.address], "the members see the client's address")
  t.same(values, Array.from({ length: SHORT_CLIENTS }, (_, n) => n))
})
