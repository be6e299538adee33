// A file beside cluster.db that records whether this node has peers. After the loss of cluster.db, nothing else
// distinguishes it from a cluster of one node, whose tables are complete.
import { readFileSync, rmSync } from 'node:fs'
import { replaceFile } from '../../base/atomic-files.ts'
import { unlessMissing } from '../../base/read-file.ts'

const PEER_MARKER = 'has-peers'

/** "fetching": it has peers, and has not received their tables yet. "alone" is stored as no file. */
type PeerState = 'alone' | 'fetching' | 'synced'

export class PeerMarker {
  readonly #directory: string
  readonly #nodeId: string
  readonly #onError: (error: unknown) => void
  #state: PeerState

  constructor(stateDirectory: string, nodeId: string, onError: (error: unknown) => void) {
    this.#directory = stateDirectory
    this.#nodeId = nodeId
    this.#onError = onError
    const text = unlessMissing(() => readFileSync(`${stateDirectory}/${PEER_MARKER}`, 'utf8'))
    this.#state = (['fetching', 'synced'] as const).find(state => text === this.#textOf(state)) ?? 'alone'
  }

  get state(): PeerState {
    return this.#state
  }

  /** If the file cannot be written, the state holds until the daemon stops. */
  set(state: PeerState): void {
    if (state === this.#state) return
    this.#state = state
    try {
      if (state === 'alone') rmSync(`${this.#directory}/${PEER_MARKER}`, { force: true })
      else replaceFile(this.#directory, { name: PEER_MARKER, text: this.#textOf(state), mode: 0o600 })
    } catch (error) {
      this.#onError(error)
    }
  }

  /** With the node ID, so that a file from an earlier membership does not count. */
  #textOf(state: PeerState): string {
    return `${this.#nodeId} ${state}\n`
  }
}
