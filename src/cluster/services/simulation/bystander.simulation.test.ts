// What a node that runs nothing sends for tasks that start elsewhere, one at a time.
import test from 'ava'
import { RecordedCluster } from './recorded-cluster.test-kit.ts'
import { NETWORK } from './service-host.test-kit.ts'

const STARTS = 8
const GAP_MS = 1000

/** In bytes per start, beyond what it sends when idle. */
function sentPerStart(lossPerMille: number): number {
  const cluster = new RecordedCluster({ seed: 1, nodes: 9, isChecked: false, lossPerMille })
  const { hosts, world } = cluster
  const { name, tables } = hosts.at(-1)!.node
  const task = { networks: [{ id: NETWORK, aliases: [] }], constraints: [`node.hostname!=${name}`] }
  const sentDuring = (change: (n: number) => void): number => {
    const before = tables!.counters.octetsOut
    for (let n = 1; n <= STARTS; n += 1) {
      change(n)
      world.runFor(GAP_MS)
    }
    return tables!.counters.octetsOut - before
  }
  sentDuring(() => {})
  const idle = sentDuring(() => {})
  const busy = sentDuring(replicas => cluster.deploy(hosts[0]!, 'web', replicas, task))
  if (!cluster.until(() => cluster.running('web').length === STARTS)) throw new Error('the tasks did not start')
  return (busy - idle) / STARTS
}

test('it passes their rows on only where datagrams are lost', t => {
  const [lossless, lossy] = [sentPerStart(0), sentPerStart(50)]
  t.log(`${lossless} bytes per start; ${lossy} with 5% loss`)
  t.true(lossless < 1000)
  t.true(lossy > 5000)
})
