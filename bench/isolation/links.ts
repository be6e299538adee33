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
export function fifo(mbits: number): string[] {
  return [...limited(mbits, 1), `qdisc add ${DEVICE} parent 1:1 pfifo limit 1000`]
}

/** The low byte of the source port selects a queue. This replaces fq_codel, which not every kernel has. */
export function fair(mbits: number): string[] {
  const filter = `filter add ${DEVICE} parent 1: prio 1 protocol ip`
  const queues = Array.from({ length: FAIR_QUEUES }, (_, n) => n.toString(16).padStart(2, '0'))
  return [
    ...limited(mbits, 100),
    `${filter} handle 2: u32 divisor ${FAIR_QUEUES}`,
    ...queues.flatMap(queue => [
      `class add ${DEVICE} parent 1:1 classid 1:1${queue} htb rate 1mbit ceil ${mbits}mbit burst 3000 cburst 200000 quantum 1514`,
      `qdisc add ${DEVICE} parent 1:1${queue} bfifo limit 300000`,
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
