// Finds out which new connections have got a reply, by looking up their conntrack entries.
//
// Conntrack's update events report it too. But while they have a listener, the kernel builds about six for each TCP
// connection of the host, in the sender's time, and a socket filter drops them only afterwards.
import netlink from 'netlink'
import { putLast } from '../../base/lru.ts'
import { ENOENT } from '../constants.ts'
import type { RequestSocket } from '../netlink/rtnetlink.ts'
import { checkResult } from '../node-error.ts'
import { ERROR_AT, FLAGS_AT, hasReplyAt, idAt, IPCTNL_MSG_CT_GET, type TrackedConnection,
  TYPE_AT } from './conntrack-message.ts'

const WAITING_MAX = 8192
/** Their responses fit into a socket buffer of the default size. */
const LOOKUPS_PER_SEND = 32
/** A connection is looked up in every read for so long, and then at this interval. */
const RECENT_MS = 3000

type Waiting = {
  readonly connection: TrackedConnection
  request: Uint8Array
  readonly sinceMs: number
  dueMs: number
  isGone: boolean
}

/** conntrackEvents() drops the end of an entry that has had a reply, so one that is gone without an event had one. */
export class ReplyFinder {
  readonly #socket: RequestSocket
  /** By conntrack's ID. */
  readonly #waiting = new Map<number, Waiting>()
  readonly #onReply: (connection: TrackedConnection) => void

  constructor(socket: RequestSocket, onReply: (connection: TrackedConnection) => void) {
    this.#socket = socket
    this.#onReply = onReply
  }

  /** Takes ownership of `event`: it has the tuple and the zone, so it becomes the request. */
  note(connection: TrackedConnection, event: Buffer, nowMs: number): void {
    const { change, id } = connection
    const earlier = this.#waiting.get(id)
    if (change === 'destroyed') return void this.#waiting.delete(id)
    // The ID is a hash of the tuple and the entry's memory, both of which a successor can reuse.
    if (earlier !== undefined) this.#answer(earlier)
    event.writeUInt16LE(IPCTNL_MSG_CT_GET, TYPE_AT)
    event.writeUInt16LE(netlink.Flags.REQUEST, FLAGS_AT)
    putLast(this.#waiting, id, { connection, request: event, sinceMs: nowMs, dueMs: nowMs, isGone: false }, WAITING_MAX)
  }

  /**
   * @param hasAllEvents note() has got every event that preceded this call
   * @throws KernelError
   */
  lookUp(nowMs: number, hasAllEvents: boolean): void {
    const due: Waiting[] = []
    for (const waiting of this.#waiting.values()) {
      if (waiting.isGone && hasAllEvents) this.#answer(waiting)
      if (waiting.isGone || waiting.dueMs > nowMs) continue
      if (nowMs - waiting.sinceMs > RECENT_MS) waiting.dueMs = nowMs + RECENT_MS
      due.push(waiting)
    }
    for (let at = 0; at < due.length; at += LOOKUPS_PER_SEND) this.#ask(due.slice(at, at + LOOKUPS_PER_SEND))
  }

  clear(): void {
    this.#waiting.clear()
  }

  /** The kernel responds within send(2), once to each request and in their order. */
  #ask(batch: readonly Waiting[]): void {
    checkResult('conntrack lookup', this.#socket.send(Buffer.concat(batch.map(({ request }) => request))), {})
    for (const waiting of batch) {
      const response = this.#socket.receive()
      if (typeof response === 'number') return void checkResult('conntrack lookup', response, {})
      if (response.readUInt16LE(TYPE_AT) < netlink.MIN_TYPE) waiting.isGone = response.readInt32LE(ERROR_AT) === -ENOENT
      else if (idAt(response, 0) !== waiting.connection.id) waiting.isGone = true
      else if (hasReplyAt(response, 0)) this.#answer(waiting)
      // The event is a slice of Node's buffer pool, which it would keep in memory.
      else if (Buffer.isBuffer(waiting.request)) waiting.request = new Uint8Array(waiting.request)
    }
  }

  #answer({ connection }: Waiting): void {
    this.#waiting.delete(connection.id)
    this.#onReply(connection)
  }
}
