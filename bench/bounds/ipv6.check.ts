// IPv6 against IPv4 between the same tasks of a dual-stack network, in alternating rounds.
import { ipv6Of } from '../../src/cluster/networks/dual-stack.ts'
import { NETWORK } from '../../native-tests/forwarding/dual-stack-service.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { compare, createServer, LOADS } from './load.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: false, needs: { tools: ['cc', 'ss', 'ping'] } })
const RATIO_MIN = 0.9
let targets = { direct: '', VIP: '' }

lab.test('a client, and a service on the other node', async () => {
  targets = await createServer(lab)
})

for (const way of ['direct', 'VIP'] as const) {
  for (const { measure, name, unit } of LOADS) {
    lab.test(`${name}, ${way}`, t => compare(t, `${name}, ${way}, IPv6 / IPv4`, { min: RATIO_MIN, unit },
      seconds => measure(lab, ipv6Of(NETWORK, targets[way])!, seconds), seconds => measure(lab, targets[way], seconds)))
  }
}
