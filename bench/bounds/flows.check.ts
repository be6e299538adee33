// The same traffic with and without a client that polls the flows every second, in alternating rounds.
// WAYS selects among direct, VIP, published and egress.
import { setTimeout as sleep } from 'node:timers/promises'
import { CLIENT } from '../../native-tests/forwarding/dual-stack-service.ts'
import { deploy, untilBalanced } from '../../native-tests/harness/deploy.ts'
import { FAMILIES } from '../../native-tests/harness/families.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { untilListens } from '../../native-tests/harness/traffic.ts'
import { PORT } from '../balancer/connect.ts'
import { compare, createServer, LOADS, SERVER } from './load.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: false, needs: { tools: ['cc', 'ss', 'ping'] } })
const RATIOS_MIN = { 'TCP throughput': 0.95, 'new connections': 0.85 }
const WAYS = (process.env['WAYS'] ?? 'direct,VIP,published,egress').split(',')
const LEASE_SECONDS = 2
/** A turn must include a poll, and the lease must expire before each turn without one. */
const PACE = { turns: 7, seconds: 1 }
const targets: Record<string, string> = { published: FAMILIES[0].ofNode('node1'), egress: FAMILIES[0].client }
let poller: NodeJS.Timeout | undefined

const poll = () => lab.client('node1').clusterFlows({ leaseSeconds: LEASE_SECONDS })

async function watch(isWanted: boolean): Promise<void> {
  if (isWanted === (poller !== undefined)) return
  clearInterval(poller)
  poller = isWanted ? setInterval(poll, 1000).unref() : undefined
  await (isWanted ? poll() : sleep(LEASE_SECONDS * 1000 + 300))
}

lab.test('a client, and servers on the other node and outside', async () => {
  Object.assign(targets, await createServer(lab))
  lab.start('client', ...SERVER)
  await untilListens(lab, 'client', Number(PORT))
  await deploy(lab, { name: 'door', command: SERVER, constraints: ['node.hostname==node2'],
    ports: [{ published: Number(PORT), target: Number(PORT) }] }, Number(PORT))
  await untilBalanced(lab, 'door', 'ingress', 1)
})

for (const way of WAYS) {
  for (const { measure, name, unit } of LOADS) {
    lab.test(`${name}, ${way}`, async t => {
      let isSeen = false
      const under = (isWanted: boolean) => async (seconds: number) => {
        await watch(isWanted)
        const value = await measure(lab, targets[way], seconds, way === 'published' ? 'client' : CLIENT)
        if (isWanted) isSeen ||= (await poll()).flows.some(({ verdict }) => verdict === 'answered')
        return value
      }
      await compare(t, `${name}, ${way}, watched / not`, { min: RATIOS_MIN[name], unit, ...PACE }, under(true),
        under(false))
      await watch(false)
      t.ok(isSeen, 'the watcher saw the traffic')
    })
  }
}
