// Keeps the snapshot of one set of packet workers current, and knows which TAPs they use.
import { readFileSync, statSync, utimesSync } from 'node:fs'
import type { Cancel, Clock } from '../../base/clock.ts'
import type { Patch } from '../../path/fib/heap.ts'
import type { PrivatePeer } from '../../path/private-peers.ts'
import { type SavedHandles, vtepNumbers } from '../../path/vtep-numbers.ts'
import type { OpenPort, TapChanges } from './taps.ts'
import { type Origin, removeSnapshot, type SavedPort, snapshotPath, SnapshotWriter } from './snapshot.ts'

/** After this long without forwarding, the addresses in a snapshot may belong to other tasks. */
export const SNAPSHOT_AGE_MS_MAX = 120_000
/** The snapshot's modification time shows when it was last in use. */
const TOUCH_MS = 10_000

export type OnWarning = (facts: object, message: string) => void

/** An update as the packet workers are about to get it. */
export type Entry = Readonly<{
  update: Patch
  taps: TapChanges
  node: string | null
  /** Returns all words of the tables after the update. */
  copy: () => Int32Array
}>

type Parts = Readonly<{ directory: string; origin: Omit<Origin, 'identity'>; clock: Clock; onWarning: OnWarning }>

export class Journal {
  readonly #parts: Parts
  readonly #writer: SnapshotWriter
  readonly #cancel: Cancel
  /** By slot. */
  readonly #ports: Map<number, OpenPort>
  /** Those in the snapshot. */
  #privatePeers: readonly PrivatePeer[] = []
  #handles: SavedHandles | undefined
  /** There is no snapshot, because a write failed. */
  #hasFailed = false
  #isRetryDue = false
  #isClosed = false

  /** @param ports those that were resumed */
  constructor(parts: Parts, ports: readonly OpenPort[]) {
    this.#parts = parts
    this.#writer = new SnapshotWriter(parts.directory)
    this.#ports = new Map(ports.map(port => [port.slot, port]))
    this.#cancel = parts.clock.every(TOUCH_MS, () => this.touch())
  }

  get ports(): OpenPort[] {
    return [...this.#ports.values()]
  }

  /** It never throws: without a snapshot, forwarding goes on. */
  save(entry: Entry, privatePeers = this.#privatePeers): void {
    const { node, taps: { attached, detached }, update } = entry
    for (const slot of detached) this.#ports.delete(slot)
    for (const port of attached) this.#ports.set(port.slot, port)
    if (this.#isClosed || (this.#hasFailed && !this.#isRetryDue)) return
    this.#isRetryDue = false
    const handles = vtepNumbers.saved
    const changed = { ...privatePeers !== this.#privatePeers && { privatePeers },
      ...handles !== this.#handles && { handles } }
    this.#handles = handles
    this.#privatePeers = privatePeers
    try {
      if (update.isWhole || !this.#writer.canAppend) this.#replace(entry)
      else this.#writer.append({ detached, attached: attached.map(savedPort), node, ...changed }, update)
      this.#hasFailed = false
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Marks the snapshot as being in use. After a failure, the next update tries to write it again. */
  touch(): void {
    this.#isRetryDue = true
    const now = new Date(this.#parts.clock.wallMs())
    try {
      utimesSync(snapshotPath(this.#parts.directory), now, now)
    } catch {
      this.#writer.close() // if it was removed, the next update writes a new one
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancel()
    this.#writer.close()
  }

  /** Closes it, and leaves nothing to resume from. */
  discard(): void {
    this.close()
    removeSnapshot(this.#parts.directory)
  }

  #replace({ copy, node }: Entry): void {
    const { origin } = this.#parts
    this.#writer.replace({ origin: { ...origin, identity: identityOf(origin.stateDirectory) }, words: copy(), node,
      ports: this.ports.map(savedPort), handles: this.#handles,
      ...this.#privatePeers.length > 0 && { privatePeers: this.#privatePeers } })
  }

  #fail(error: unknown): void {
    const { directory, onWarning } = this.#parts
    this.#writer.close()
    removeSnapshot(directory)
    if (!this.#hasFailed) {
      onWarning({ err: error, directory }, 'cannot save the forwarding tables; a restart will interrupt connections')
    }
    this.#hasFailed = true
  }
}

/** Differs after a reboot, and when the state directory has been emptied, replaced or exported. */
export function identityOf(stateDirectory: string): string {
  const database = statSync(`${stateDirectory}/state.db`, { throwIfNoEntry: false })
  return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${database?.ino} ${database?.birthtimeMs}`
}

const savedPort = ({ tap: { isMultiQueue }, ...port }: OpenPort): SavedPort => ({ ...port, isMultiQueue })
