// Counters that the kernel keeps for each device. Synchronous, and one short file for all devices
// of a network namespace, so that many namespaces can be looked at in one go.
import { readFileSync } from 'node:fs'
import { readOrEmpty } from '../../base/read-file.ts'
import { readQdiscDrops } from './qdisc-drops.ts'
import { kernelHasBackpressure } from './tap-device.ts'

/** Columns of numbers behind a device's name: include/linux/netdevice.h, dev_seq_printf_stats(). */
const COLUMNS = 16

/** As the device sees it: what was received came to whoever uses it. */
export type DeviceCounts = Readonly<{
  receivedOctets: number
  received: number
  sentOctets: number
  sent: number
  /** Frames that it should have sent. Of a TAP: for which its queue had no room, or nobody held it. */
  sendDropped: number
}>

/** By device, of the network namespace of the calling thread. */
export function readDeviceCounts(): Map<string, DeviceCounts> {
  const counts = parseDeviceCounts(readFileSync('/proc/thread-self/net/dev', 'utf8'))
  // The dump waits for the lock that every change of a device holds, so it is skipped where it cannot find anything.
  for (const [name, dropped] of kernelHasBackpressure() ? readQdiscDrops() : []) {
    const device = counts.get(name)
    if (device !== undefined) counts.set(name, { ...device, sendDropped: device.sendDropped + dropped })
  }
  return counts
}

/** `sendDropped` of one device of the host, without reading the others; undefined if it does not exist. */
export function readSendDropped(device: string): number | undefined {
  const text = readOrEmpty(`/sys/class/net/${device}/statistics/tx_dropped`)
  return text === '' ? undefined : Number(text)
}

/** @param text of /proc/net/dev: two lines of headings, then a device in each line */
export function parseDeviceCounts(text: string): Map<string, DeviceCounts> {
  const rows = text.split('\n').slice(2).map(line => {
    const colon = line.lastIndexOf(':') // a name may hold one, numbers do not
    const numbers = line.slice(colon + 1).trim().split(/\s+/).map(Number)
    return { name: line.slice(0, Math.max(0, colon)).trim(), numbers }
  })
  return new Map(rows.filter(({ name, numbers }) => name !== '' && numbers.length === COLUMNS)
    .map(({ name, numbers }) => [name, countsOf(numbers)]))
}

function countsOf(numbers: readonly number[]): DeviceCounts {
  const [receivedOctets = 0, received = 0, , , , , , , sentOctets = 0, sent = 0, , sendDropped = 0] = numbers
  return { receivedOctets, received, sentOctets, sent, sendDropped }
}

export type InterfaceCounters = Readonly<Record<`${'rx' | 'tx'}${'Bytes' | 'Packets' | 'Errors' | 'Dropped'}`, number>>

const COUNTERS = / *(\d+) +(\d+) +(\d+) +(\d+)(?: +\d+){4} +(\d+) +(\d+) +(\d+) +(\d+)/y

/** One interface in the text of /proc/net/dev, without parsing the others. */
export function interfaceCounters(text: string, name: string): InterfaceCounters | undefined {
  const heading = `\n${name.padStart(6)}:`
  const at = text.indexOf(heading)
  COUNTERS.lastIndex = at + heading.length
  const found = at < 0 ? null : COUNTERS.exec(text)
  return found === null ? undefined : {
    rxBytes: Number(found[1]), rxPackets: Number(found[2]), rxErrors: Number(found[3]), rxDropped: Number(found[4]),
    txBytes: Number(found[5]), txPackets: Number(found[6]), txErrors: Number(found[7]), txDropped: Number(found[8]),
  }
}
