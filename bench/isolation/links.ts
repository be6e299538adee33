// The qdiscs that limit the link of the sending host, as commands of tc.
import { writeFileSync } from 'node:fs'
import { fileIn, type Host, UNDERLAY_DEVICE } from '../common/hosts.ts'

const DEVICE = `dev ${UNDERLAY_DEVICE}`
const FAIR_QUEUES = 256

function limited(mbits: number, defaultClass: number): string[] {
  const burstBytes = mbits * 128
  return [`qdisc add ${DEVICE} root handle 1: htb default ${defaultClass}`,
    `class add ${DEVICE} parent 1: classid 1:1 htb rate ${mbits}mbit burst ${burstBytes} cburst ${burstBytes} quantum 1514`]
}

/** Like a NIC with pfifo_fast. */
export function fifo(mbits: number, packets = 1000): string[] {
  return [...limited(mbits, 1), `qdisc add ${DEVICE} parent 1:1 pfifo limit ${packets}`]
}

/** The low byte of the source port selects a queue. This replaces fq_codel, which not every kernel has. */
export function fair(mbits: number): string[] {
  return hashed(mbits, `rate 1mbit ceil ${mbits}mbit burst 3000 cburst 200000 quantum 1514`, 'bfifo limit 300000')
}

/**
 * fair() serves light flows first, but HTB shares a link by bytes only if a GSO packet fits its quantum, and limits
 * it only if the guaranteed rates fit the link.
 */
export function equalShares(mbits: number): string[] {
  const kbits = Math.floor(mbits * 1000 / FAIR_QUEUES)
  return hashed(mbits, `rate ${kbits}kbit ceil ${mbits}mbit burst 3000 cburst 200000 quantum 65536`, 'pfifo limit 1000')
}

function hashed(mbits: number, classOptions: string, qdisc: string): string[] {
  const filter = `filter add ${DEVICE} parent 1: prio 1 protocol ip`
  const queues = Array.from({ length: FAIR_QUEUES }, (_, n) => n.toString(16).padStart(2, '0'))
  return [
    ...limited(mbits, 100),
    `${filter} handle 2: u32 divisor ${FAIR_QUEUES}`,
    ...queues.flatMap(queue => [
      `class add ${DEVICE} parent 1:1 classid 1:1${queue} htb ${classOptions}`,
      `qdisc add ${DEVICE} parent 1:1${queue} ${qdisc}`,
      `${filter} u32 ht 2:${queue}: match u32 0 0 flowid 1:1${queue}`,
    ]),
    `${filter} u32 ht 800:: match u32 0 0 hashkey mask 0x00ff0000 at 20 link 2:`,
  ]
}

export const UNLIMITED = [`qdisc delete ${DEVICE} root`]

export async function setLink(host: Host, commands: readonly string[]): Promise<void> {
  writeFileSync(fileIn(host, '/run/link.tc'), `${commands.join('\n')}\n`)
  await host.run(['tc', '-batch', '/run/link.tc'])
}
