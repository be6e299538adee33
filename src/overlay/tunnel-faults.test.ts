// The messages about tunnels that are not open.
import test from 'ava'
import type { TunnelView } from '../cluster/path-probing/tunnel-probe.ts'
import { tunnelFaults, tunnelSentence } from './tunnel-faults.ts'

const end = (n: number, port = 4789) => ({ name: `node${n}`, address: `192.168.56.1${n}`, port, meshPort: 7946 })
const OTHER = '10.0.2.15'
const OPEN: TunnelView = { name: 'node3', out: 'open', in: 'open', seenFrom: end(1).address, heardFrom: '' }

const rows: [name: string, view: Partial<TunnelView>, says: string[]][] = [
  ['all well', {}, []],
  ['nobody knows', { out: 'unknown', in: 'unknown', seenFrom: OTHER }, []],
  ['closed there', { out: 'closed' },
    ['node1 -> node3: UDP 4790 is blocked, although port 7946 is open. Tasks on these nodes cannot communicate. Open '
      + 'the port on node3 for node1.']],
  ['closed here', { in: 'closed' },
    ['node3 -> node1: UDP 4789 is blocked, although port 7946 is open. Tasks on these nodes cannot communicate. Open '
      + 'the port on node1 for node3.']],
  ['translated on the way here', { heardFrom: OTHER },
    ['node3 -> node1: UDP 4789 arrives from 10.0.2.15 instead of 192.168.56.13, so the frames are dropped. Disable '
      + 'source NAT for UDP 4789 on node3 and along the path.']],
]
for (const [name, view, says] of rows) {
  test(name, t => t.deepEqual(tunnelFaults(end(1), end(3, 4790), { ...OPEN, ...view }).map(tunnelSentence), says))
}
test('closed in both directions', t =>
  t.is(tunnelFaults(end(1), end(3), { ...OPEN, out: 'closed', in: 'closed' }).length, 2))
test('behind NAT, the local address is a valid source, and any other is blamed on the NAT', t => {
  const from = (source: string) =>
    tunnelFaults(end(1), { ...end(3), local: '172.30.0.11' },
      { ...OPEN, heardFrom: source }).map(tunnelSentence)
  t.deepEqual(from('172.30.0.11'), [])
  t.regex(from('192.168.56.203')[0]!, /Make the NAT translate 172.30.0.11 to 192.168.56.13 only/)
})
