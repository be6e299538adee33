// Whether cluster.db is what this node last wrote. The files `has-peers` and `restored` keep that state until another
// node has sent what is missing. Only `has-peers` can show that a node without tables is a cluster of its own.
import { rmSync } from 'node:fs'
import { saveFile } from '../../../base/durable-files.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { unwritable } from '../../../base/storage-error.ts'
import { ownerOfKey } from '../../../cluster/tables/rows.ts'
import type { Disk } from '../disk.ts'
import { TABLE_NODE } from '../records/shapes.ts'
import { isRestored, RESTORED_FILE } from '../restored.ts'
import type { Store } from '../store.ts'

const MARKER_FILE = 'has-peers'
/** Earlier releases store `alone` as no file. */
const MARKERS = ['alone', 'fetching', 'synced'] as const
type Marker = typeof MARKERS[number]

export type HistoryState = 'fetching' | 'restored' | 'intact'

type Parts = Readonly<{
  directory: string
  disk: Disk
  nodeId: string
  store: Pick<Store, 'isCopy' | 'recordsBirth' | 'restored'>
  /** The votes show that cluster.db has lost transactions. */
  isRolledBack: boolean
  /** A file could not be written. The state holds until the daemon stops. */
  onError: (error: unknown) => void
}>

/** With the node ID, so that a file from an earlier membership does not count. */
const textOf = (nodeId: string, marker: Marker): string => `${nodeId} ${marker}\n`

export function readMarker(directory: string, nodeId: string): Marker | undefined {
  const text = readOrEmpty(`${directory}/${MARKER_FILE}`)
  return MARKERS.find(marker => text === textOf(nodeId, marker))
}

/** @throws StorageError */
export async function writeMarker(directory: string, nodeId: string, marker: Marker): Promise<void> {
  try {
    await saveFile(directory, { name: MARKER_FILE, text: textOf(nodeId, marker), mode: 0o600 })
  } catch (error) {
    throw unwritable(`${directory}/${MARKER_FILE}`, error)
  }
}

export class History {
  readonly #parts: Parts
  #marker: Marker | undefined
  #state: HistoryState

  /** Create it before anything is saved to the store, which would hide that it is a copy. */
  constructor(parts: Parts) {
    const { directory, isRolledBack, nodeId, store } = parts
    this.#parts = parts
    const marker = this.#marker = readMarker(directory, nodeId)
    const listsPeers = [...store.restored?.rows ?? []]
      .some(({ row: { key, table, value } }) => table === TABLE_NODE && value !== null && ownerOfKey(key) !== nodeId)
    const isBackup = isRestored(directory)
    if (marker === 'alone' && !listsPeers) this.#state = 'intact'
    else if (marker === 'fetching' || store.restored === null) this.#state = 'fetching'
    else if (isBackup || isRolledBack || (store.isCopy && (listsPeers || store.recordsBirth))) this.#state = 'restored'
    else this.#state = listsPeers || (marker === undefined && !store.recordsBirth) ? 'intact' : 'fetching'
    if (this.#state === 'fetching') this.#mark('fetching')
    if (this.#state === 'intact') this.save(listsPeers)
    if (this.#state !== 'restored' || isBackup) return
    this.#try(() => saveFile(directory, { name: RESTORED_FILE, text: '', mode: 0o600 }))
  }

  get state(): HistoryState {
    return this.#state
  }

  /** The copy is complete. Call save() once it is on disk. */
  complete(): void {
    this.#state = 'intact'
  }

  save(hasPeers: boolean): void {
    const { directory } = this.#parts
    if (this.#state !== 'intact') return
    this.#mark(hasPeers ? 'synced' : 'alone')
    this.#try(() => isRestored(directory) && rmSync(`${directory}/${RESTORED_FILE}`))
  }

  #mark(marker: Marker): void {
    if (marker === this.#marker) return
    this.#marker = marker
    this.#try(() => writeMarker(this.#parts.directory, this.#parts.nodeId, marker))
  }

  /** Later rows wait for the write. */
  #try(write: () => unknown): void {
    this.#parts.disk.run(write).catch(this.#parts.onError)
  }
}
