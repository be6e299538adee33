// How /proc/net/dev is read; its meaning is shown by native-tests/offloads/back-pressure.test.ts.
import test from 'ava'
import { type DeviceCounts, parseDeviceCounts, readDeviceCounts } from './counters.ts'

const HEAD = `Inter-|   Receive                        |  Transmit
 face |bytes packets errs drop fifo frame compressed multicast|bytes packets errs drop fifo colls \
carrier compressed
`
/** Of a device with these numbers: octets and frames, received and sent, and dropped on the way out. */
function counts(received: [octets: number, frames: number], sent: [octets: number, frames: number],
  sendDropped: number): DeviceCounts {
  return { receivedOctets: received[0], received: received[1], sentOctets: sent[0], sent: sent[1], sendDropped }
}

const ROWS: [name: string, lines: string, found: [string, DeviceCounts][]][] = [
  ['no device', '', []],
  ['numbers by their place', '  eth0: 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15\n',
    [['eth0', counts([0, 1], [8, 9], 11)]]],
  ['a number that touches the name', 'eth0:99 1 2 3 4 5 6 7 8 9 10 5000000000 12 13 14 15\n',
    [['eth0', counts([99, 1], [8, 9], 5_000_000_000)]]],
  ['an alias with a colon', ' eth0:1: 0 1 2 3 4 5 6 7 8 9 10 7 12 13 14 15\n', [['eth0:1', counts([0, 1], [8, 9], 7)]]],
  ['a line that is cut off', '  eth0: 0 1 2\n  lo: 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n', [['lo', counts([0, 0], [0, 0], 0)]]],
]
for (const [name, lines, found] of ROWS) {
  test(name, t => t.deepEqual([...parseDeviceCounts(HEAD + lines)], found))
}

test('every machine has a loopback device', t => {
  t.is(typeof readDeviceCounts().get('lo')?.received, 'number')
})
