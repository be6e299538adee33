// A node that has used every feature that configures the host leaves nothing of that behind.
import { useLab } from '../harness/lab.ts'
import { untilSteered } from '../harness/services.ts'
import { NO_RECONCILING } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { reach, startEchoServer, withPort } from './echo.ts'
import { changesBetween, type HostState, hostState } from './host-state.ts'
import { HOST_PORT, NETWORK, removeWorkload, SERVICE, startWorkload } from './workload.ts'

const lab = useLab({ nodes: 1, daemons: false, ipv6: true, timers: NO_RECONCILING,
  needs: { tools: ['python3', 'nft', 'dig', 'sysctl'] } })
const NODE = 'node1'
const client = () => lab.client(NODE)
let before: HostState

const lookUp = (record: string, ...options: string[]): Promise<string> =>
  until(`the host resolves the service's ${record} record`, async () => {
    const { code, stdout } = await lab.run(NODE, 'dig', '+short', '+tries=1', ...options, '@127.0.0.13',
      `tasks.${SERVICE}.${NETWORK}`, record)
    return code === 0 && stdout !== '' && stdout.trim()
  })

lab.test('the node uses published ports, egress, an exposed network and a policy', async t => {
  await startEchoServer(lab, 'inet', HOST_PORT)
  before = await hostState(lab, NODE)
  await lab.daemon(NODE, 'start')
  const { egress, ports } = await startWorkload(lab, NODE)
  await client().exposeNetwork(NETWORK, { route: true })
  await client().createPolicy({
    name: 'echo',
    targets: [{ service: SERVICE }],
    ingress: [{ peers: [{ network: 'ingress' }, { network: NETWORK }], ports: [] }],
    egress: [{ peers: [{ cidr: '198.51.100.0/24' }, { cidr: '2001:db8:100::/64' }], ports: [] }],
  })
  const exposed = { from: NODE, to: withPort(80, await lookUp('A'), await lookUp('AAAA')) }
  t.same((await reach(lab, [...ports, egress, exposed])).failures, [])
  t.not(changesBetween(before, await hostState(lab, NODE)).length, 0, 'the comparison detects changes')
})

lab.test('the resolver of exposed networks responds while port 53 is published', async t => {
  const address = await lookUp('A')
  await client().createService({
    name: 'dns',
    command: ['sleep', 'infinity'],
    ports: [{ published: 53, target: 53, protocol: 'udp' }, { published: 53, target: 53 }],
  })
  t.teardown(() => client().removeService('dns'))
  for (const protocol of ['udp', 'tcp']) await untilSteered(lab, NODE, 53, protocol)
  for (const transport of ['+notcp', '+tcp']) t.equal(await lookUp('A', transport), address, transport)
})

lab.test('after leave and a stop, the host is as it was before the first start', async t => {
  await removeWorkload(lab, NODE)
  await client().leaveCluster(true)
  await lab.daemon(NODE, 'stop')
  t.same(changesBetween(before, await hostState(lab, NODE)), [])
})
