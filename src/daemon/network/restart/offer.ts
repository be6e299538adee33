// A process that is willing to stop forwarding lists its sockets and TAPs in a file, and its successor copies them.
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { closeDescriptor, copyDescriptorOf } from '../../../kernel/descriptor.ts'
import type { Tap } from '../../../kernel/device/tap-device.ts'
import { mapDescriptors, type UnderlaySockets } from '../../../kernel/io/underlay.ts'
import { isProcess } from '../../../kernel/process/processes.ts'

/** Increase it when `descriptors` changes. The other fields stay, so that any version can end a standby. */
const VERSION = 2

export type Role = 'daemon' | 'standby'

export type Descriptors = Readonly<{
  sockets: UnderlaySockets
  /** By slot. */
  taps: Readonly<Record<number, Tap>>
  /** See Tunnel.held. */
  held: Readonly<Record<string, number>>
}>

export type Offer = Readonly<{
  pid: number
  /** See processStart(). */
  start: string
  /** The wall-clock time at which the standby exits. */
  untilMs: number
  /** Absent while a standby is starting. */
  descriptors?: Descriptors | undefined
}>

/** A release without `hasBulk` does not copy the bulk sockets of a newer one, but offers their stale numbers again. */
type SavedOffer = Offer & Readonly<{ version: number; hasBulk?: true }>

const pathOf = (directory: string, role: Role): string => `${directory}/${role}.json`

export function writeOffer(directory: string, role: Role, offer: Offer): void {
  const fresh = `${pathOf(directory, role)}.new`
  writeFileSync(fresh, JSON.stringify({ version: VERSION, hasBulk: true, ...offer }), { mode: 0o600 })
  renameSync(fresh, pathOf(directory, role))
}

/** @returns null unless its process is running */
export function readOffer(directory: string, role: Role): Offer | null {
  try {
    const { version, hasBulk, ...offer } = JSON.parse(readFileSync(pathOf(directory, role), 'utf8')) as SavedOffer
    if (!Number.isInteger(offer.pid) || offer.pid <= 1) return null
    if (typeof offer.start !== 'string' || !isProcess(offer.pid, offer.start)) return null
    const descriptors = version === VERSION ? offer.descriptors : undefined
    if (hasBulk === true && version === VERSION) return offer
    return { ...offer, descriptors: descriptors && { ...descriptors, sockets: withoutBulk(descriptors.sockets) } }
  } catch {
    return null
  }
}

function withoutBulk({ bulk: _bulk, second, ...sockets }: UnderlaySockets): UnderlaySockets {
  return { ...sockets, ...second !== undefined && { second: withoutBulk(second) } }
}

/** Call it before closing an offered descriptor. */
export function withdrawOffer(directory: string, role: Role): void {
  try {
    rmSync(pathOf(directory, role), { force: true })
  } catch {
    // It expires with its process.
  }
}

/** @returns null if the offer is withdrawn or the kernel refuses: before Linux 5.6, or without CAP_SYS_PTRACE */
export function copyOffered(directory: string, role: Role, { descriptors, pid }: Offer,
  copyOf = copyDescriptorOf): Descriptors | null {
  const copies: number[] = []
  const copy = (fd: number): number => copies[copies.push(copyOf(pid, fd)) - 1]!
  try {
    const { held, sockets, taps } = descriptors!
    const copied = {
      sockets: mapDescriptors(sockets, copy),
      taps: Object.fromEntries(Object.entries(taps).map(([slot, tap]) => [slot, { ...tap, fds: tap.fds.map(copy) }])),
      held: Object.fromEntries(Object.entries(held).map(([name, fd]) => [name, copy(fd)])),
    }
    // After a withdrawal, the numbers may have been reused.
    if (readOffer(directory, role)?.pid === pid) return copied
  } catch {
    // The caller opens the sockets and TAPs again.
  }
  for (const fd of copies) closeDescriptor(fd)
  return null
}
