// The share of a UDP stream that is lost, for the checks of forwarding and offloads.
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import type { Lab } from '../../native-tests/harness/lab.ts'
import { iperf } from '../../native-tests/harness/traffic.ts'
import { checkBound } from './bound.ts'

const RUNS_MAX = 5
const BUFFER_BYTES = 2 << 20

export type UdpStream = Readonly<{ from: string; to: string; bitrate: string; length: number; bytes: string }>

/** Checks each direction by the best of up to five runs. An iperf3 server must be listening at `to`. */
export async function checkUdpLoss(t: Test, lab: Lab, what: string, { bitrate, bytes, from, length, to }: UdpStream,
  maxPercent: number): Promise<void> {
  const words = ['--udp', '--window', String(bufferBytes()), '--bitrate', bitrate, '--length', String(length),
    '--bytes', bytes]
  for (const [way, direction] of [['forward', []], ['reverse', ['--reverse']]] as const) {
    let best = 100
    for (let run = 0; run < RUNS_MAX && best > maxPercent; run++) {
      const { sum } = (await iperf(lab, from, to, ...words, ...direction)).end
      if (sum !== undefined && sum.packets > 0) best = Math.min(best, 100 * sum.lost_packets / sum.packets)
    }
    checkBound(t, `UDP loss, ${what}, ${length} bytes at ${bitrate}, ${way}`, best, { unit: '%', max: maxPercent })
  }
}

/** The default buffer of a socket holds only a few milliseconds of large datagrams. */
function bufferBytes(): number {
  return Math.min(BUFFER_BYTES,
    ...['rmem_max', 'wmem_max'].map(name => Number(readFileSync(`/proc/sys/net/core/${name}`, 'utf8'))))
}
