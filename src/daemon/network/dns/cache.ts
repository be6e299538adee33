// What name servers outside have said, for as long as they said it holds. Small: it is there for
// the many questions for one name, not to be a name server of its own.
import { putLast } from '../../../base/lru.ts'
import type { UpstreamReply } from '../../../cluster/dns/upstream.ts'

export const CACHE_ENTRIES_MAX = 1024
/** Longer answers are not kept: with the entries, this is the most memory that it takes. */
export const CACHE_REPLY_OCTETS_MAX = 4096

export type Cached = Readonly<{ reply: UpstreamReply; ageSeconds: number }>

export class DnsCache {
  readonly #entries = new Map<string, { reply: UpstreamReply; keptMs: number }>()

  get size(): number {
    return this.#entries.size
  }

  get(key: string, nowMs: number): Cached | null {
    const entry = this.#entries.get(key)
    if (entry === undefined) return null
    const ageSeconds = Math.floor((nowMs - entry.keptMs) / 1000)
    if (ageSeconds >= entry.reply.ttlSeconds) {
      this.#entries.delete(key)
      return null
    }
    putLast(this.#entries, key, entry, CACHE_ENTRIES_MAX)
    return { reply: entry.reply, ageSeconds }
  }

  keep(key: string, reply: UpstreamReply, nowMs: number): void {
    const { isTruncated, octets, ttlSeconds } = reply
    if (isTruncated || ttlSeconds <= 0 || octets.length > CACHE_REPLY_OCTETS_MAX) return
    // A reply over TCP is a slice of Node's buffer pool, and would keep all of it in memory.
    const copy = Buffer.from(new Uint8Array(octets).buffer)
    putLast(this.#entries, key, { reply: { ...reply, octets: copy }, keptMs: nowMs }, CACHE_ENTRIES_MAX)
  }

  clear(): void {
    this.#entries.clear()
  }
}
