// Devices of tasks that are wider than their network, and what segment sizes TCP then begins with.
import type { Lab } from './lab.ts'
import type { Tcpdump } from './tcpdump.ts'
import { until } from './wait.ts'

export type Device = Readonly<{ where: string; name: string }>

/**
 * What `prepare` gives, and then `fn` while these devices have this MTU. The daemon gives them
 * theirs again after a while, and then all is repeated: `fn` does only what needs them wide.
 */
export async function whileWide<P, T>(lab: Lab, devices: readonly Device[], mtu: number,
  prepare: () => Promise<P>, fn: () => Promise<T>): Promise<readonly [P, T]> {
  return until('devices that stay wide meanwhile', async () => {
    const prepared = await prepare()
    await Promise.all(devices.map(({ where, name }) =>
      lab.out(where, 'ip', 'link', 'set', 'dev', name, 'mtu', String(mtu))))
    const found = await fn()
    const now = await Promise.all(devices.map(({ where, name }) =>
      lab.out(where, 'cat', `/sys/class/net/${name}/mtu`)))
    return now.every(text => Number(text) === mtu) && [prepared, found] as const
  })
}

/** A counter of all nodes together. */
export async function sumOf(lab: Lab, name: string): Promise<number> {
  const counts = await Promise.all(lab.nodes.map(node => lab.count(node, name)))
  return counts.reduce((sum, count) => sum + count, 0)
}

/** pcap-filter(7): segments that begin a connection. */
export const SYNS = 'tcp[tcpflags] & tcp-syn != 0'

/** Sizes that were told, by who told them: "10.0.1.11 1310", each once. */
export async function sizesTold(capture: Tcpdump): Promise<string[]> {
  await capture.stop()
  return [...new Set(capture.frames().map(frame => `${frame.subarray(26, 30).join('.')} ${mssOf(frame)}`))].sort()
}

/** The MSS option of a TCP segment in IPv4 over Ethernet (RFC 9293, 3.2), or '' if it has none. */
export function mssOf(frame: Buffer): number | '' {
  const tcpAt = 14 + (frame[14]! & 0x0f) * 4
  const end = tcpAt + (frame[tcpAt + 12]! >> 4) * 4
  for (let at = tcpAt + 20; at < end; at += frame[at]! < 2 ? 1 : Math.max(2, frame[at + 1]!)) {
    if (frame[at] === 2) return frame.readUInt16BE(at + 2)
  }
  return ''
}
