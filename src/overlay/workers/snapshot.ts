// The file from which another process resumes forwarding: a whole copy of the tables, then a log of their updates.
//
//   header   magic, version, committed length, checksum of these: 32 bits each
//   record   checksum, length of the JSON, length of the words; the JSON; the words
//
// A record counts once the header includes it, so a kill in mid-write leaves the state before that update, which no
// packet worker has seen yet. Each checksum continues the previous one. Nothing is synced: a reboot ends all tasks.
import { closeSync, openSync, readFileSync, renameSync, rmSync, statSync, writeSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { applyPatch, type Patch } from '../../path/fib/heap.ts'
import * as image from '../../path/fib/image.ts'
import * as published from '../../path/fib/published.ts'
import * as services from '../../path/fib/services.ts'
import * as policy from '../../path/policy/layout.ts'
import type { PrivatePeer } from '../../path/private-peers.ts'
import type { SavedHandles } from '../../path/vtep-numbers.ts'
import type { UnderlayAddress } from './underlay.ts'
import type { TunnelSettings } from './tunnel-settings.ts'

/** Increase it when a record, or the meaning of a word of the tables, changes. A changed layout is noticed anyway. */
const FORMAT = 2
const VERSION = crc32(JSON.stringify([FORMAT, ...[image, policy, published, services].map(layout =>
  Object.entries(layout).filter(([, value]) => typeof value === 'number').sort())]))
const MAGIC = 0x4e534d54 // "TMSN"
const HEADER_BYTES = 16
const RECORD_HEAD_BYTES = 12
/** The file is rewritten when its updates exceed the whole copy by this much, so the average cost stays constant. */
export const LOG_SLACK_BYTES = 64 << 10
const SNAPSHOT_BYTES_MAX = 1 << 30

/** A TAP in the tables. `netns` is null for the host's namespace. */
export type SavedPort = Readonly<{
  portId: number; slot: number; netns: string | null; device: string; isMultiQueue: boolean
}>

/** What does not change while the same packet workers run. */
export type Origin = Readonly<{
  /** null: the default. */
  configPath: string | null
  stateDirectory: string
  /** Of the boot and of the state database. */
  identity: string
  settings: TunnelSettings
  underlay: UnderlayAddress
  seed: number
}>

/** The part of an update that is not in the tables' words. */
export type Change = Readonly<{
  /** Slots. */
  detached: readonly number[]
  attached: readonly SavedPort[]
  /** This node's ID in its cluster. */
  node: string | null
  /** Absent: unchanged. */
  privatePeers?: readonly PrivatePeer[]
  handles?: SavedHandles | undefined
}>

export type Snapshot = Readonly<{
  origin: Origin
  words: Int32Array
  ports: readonly SavedPort[]
  node: string | null
  privatePeers?: readonly PrivatePeer[]
  /** Of the IPv6 VTEPs in the tables, the private peers and the keys. */
  handles?: SavedHandles | undefined
}>

export const snapshotPath = (directory: string): string => `${directory}/snapshot`

export class SnapshotWriter {
  readonly #path: string
  #fd = -1
  #length = 0
  #lengthMax = 0
  #checksum = 0

  constructor(directory: string) {
    this.#path = snapshotPath(directory)
  }

  /** Whether append() may be called; otherwise it is time for replace(). */
  get canAppend(): boolean {
    return this.#fd >= 0 && this.#length <= this.#lengthMax
  }

  replace({ handles, node, origin, ports, privatePeers, words }: Snapshot): void {
    const fresh = `${this.#path}.new`
    this.close()
    this.#fd = openSync(fresh, 'w', 0o600)
    this.#length = HEADER_BYTES
    this.#checksum = 0
    this.#write({ origin, detached: [], attached: ports, node, privatePeers, handles }, words)
    this.#lengthMax = 2 * this.#length + LOG_SLACK_BYTES
    renameSync(fresh, this.#path)
  }

  append(change: Change, { blocks, size }: Patch): void {
    this.#write({ ...change, size }, blocks)
  }

  close(): void {
    if (this.#fd >= 0) closeSync(this.#fd)
    this.#fd = -1
  }

  #write(facts: object, words: Int32Array): void {
    const json = Buffer.from(JSON.stringify(facts))
    const record = Buffer.concat([bytesOf(Uint32Array.of(0, json.length, words.byteLength)), json, bytesOf(words)])
    this.#checksum = crc32(record.subarray(4), this.#checksum)
    record.writeUInt32LE(this.#checksum)
    this.#writeAt(this.#length, record)
    this.#length += record.length
    const header = Uint32Array.of(MAGIC, VERSION, this.#length, 0)
    header[3] = crc32(bytesOf(header.subarray(0, 3)))
    this.#writeAt(0, bytesOf(header))
  }

  #writeAt(position: number, bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) at += writeSync(this.#fd, bytes, at, bytes.length - at, position + at)
  }
}

export function removeSnapshot(directory: string): void {
  try {
    for (const ending of ['', '.new']) rmSync(snapshotPath(directory) + ending, { force: true })
  } catch {
    // On a read-only file system it stays, and soon is too old to be used.
  }
}

/**
 * @returns null if there is none
 * @throws Error with the reason why it cannot be used
 */
export function readSnapshot(directory: string): Snapshot | null {
  const path = snapshotPath(directory)
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats === undefined) return null
  if (!stats.isFile() || stats.size > SNAPSHOT_BYTES_MAX) throw damaged()
  return parseSnapshot(readFileSync(path))
}

export function parseSnapshot(file: Buffer): Snapshot {
  if (file.length < HEADER_BYTES || file.readUInt32LE(0) !== MAGIC) throw damaged()
  if (file.readUInt32LE(4) !== VERSION) throw new Error('the snapshot has an unknown version')
  const length = file.readUInt32LE(8)
  if (file.readUInt32LE(12) !== crc32(file.subarray(0, 12)) || length > file.length) throw damaged()
  const ports = new Map<number, SavedPort>()
  let snapshot: Omit<Snapshot, 'ports'> | undefined
  for (const { facts, words } of recordsOf(file.subarray(HEADER_BYTES, length))) {
    const { attached, detached, size, ...rest } = facts
    for (const slot of detached) ports.delete(slot)
    for (const port of attached) ports.set(port.slot, port)
    snapshot = { ...snapshot!, ...rest,
      words: snapshot === undefined ? words : applyPatch(snapshot.words, { blocks: words, size, isWhole: false }) }
  }
  if (snapshot === undefined) throw damaged()
  return { ...snapshot, ports: [...ports.values()] }
}

function* recordsOf(log: Buffer): Generator<{ facts: Change & { size: number }; words: Int32Array }> {
  for (let at = 0, checksum = 0; at < log.length;) {
    const jsonAt = at + RECORD_HEAD_BYTES
    if (jsonAt > log.length) throw damaged()
    const wordsAt = jsonAt + log.readUInt32LE(at + 4)
    const end = wordsAt + log.readUInt32LE(at + 8)
    checksum = crc32(log.subarray(at + 4, end), checksum)
    if (end > log.length || checksum !== log.readUInt32LE(at)) throw damaged()
    yield { facts: JSON.parse(log.toString('utf8', jsonAt, wordsAt)),
      words: new Int32Array(new Uint8Array(log.subarray(wordsAt, end)).buffer) }
    at = end
  }
}

const damaged = (): Error => new Error('the snapshot is damaged')
const bytesOf = (view: ArrayBufferView): Uint8Array => new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
