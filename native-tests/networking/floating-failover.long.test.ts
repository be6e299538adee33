// Floating addresses of both families while their holder fails: see failover.ts.
import { setTimeout as pause } from 'node:timers/promises'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { leaseMs, lifetimeSeconds } from '../../src/cluster/floating/timings.ts'
import { useLab } from '../harness/lab.ts'
import { DEADLINE_MS } from '../harness/wait.ts'
import { Failover } from './failover.ts'

const MULTIPLIER = 2

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true, timers: { failureDetectionMultiplier: MULTIPLIER },
  needs: { tools: ['curl', 'perl', 'python3', 'tcpdump', 'tshark', 'nft'] } })

const failover = new Failover({
  addresses: ['192.168.56.10', 'fd00:56::10'],
  device: 'eth1',
  multiplier: MULTIPLIER,
  gapMs: sized(100, 50),
  patienceMs: DEADLINE_MS,
  words: (host, command) => lab.words(host, command),
  setCable: (node, isPlugged) => lab.setCable(node, isPlugged),
  daemon: {
    kill: node => lab.daemon(node, 'kill'),
    start: node => lab.daemon(node, 'start'),
    stop: node => lab.daemon(node, 'stop'),
    // It takes longer than the usual lease.
    async restart(node) {
      await lab.daemon(node, 'hand-over')
      await pause(1.2 * leaseMs(lifetimeSeconds(MULTIPLIER)))
      await lab.daemon(node, 'start')
    },
  },
})

lab.test('node2 holds the addresses', async t => {
  await failover.setUp()
  t.match(await lab.client('node3').floatingAddresses(), [{ node: { name: 'node2' } }, { node: { name: 'node2' } }])
})

for (const fault of failover.faults) {
  lab.test(`the holder is ${fault.name}`, async t => {
    for (const [what, [actual, expected]] of Object.entries(await failover.run(fault)))
      t.strictSame(actual, expected, what)
  })
}
