// How one task is answered: out of the directory, as its networks have it, or by the outside, as
// far as it may ask there and does not ask too much.
import type { Clock } from '../../../base/clock.ts'
import type { Random32 } from '../../../base/prng.ts'
import { TokenBucket } from '../../../base/token-bucket.ts'
import { answerName, type Note, type Verdict } from '../../../cluster/dns/answer.ts'
import {
  CLASS_IN, datagramLimit, MESSAGE_OCTETS_MAX, type Query, readQuery, TYPE_A, writeReply,
} from '../../../cluster/dns/message.ts'
import { SearchMemory } from '../../../cluster/dns/search-domains.ts'
import { aliasReply, searchedNames } from '../../../cluster/dns/short-names.ts'
import type { DnsCounts } from './counts.ts'
import type { NamedTask, NameDirectory } from './directory.ts'
import type { Forwarder, Way } from './forwarder.ts'
import type { HostResolver } from './host.ts'
import { type Candidate, SHORT_NAME_DOMAINS_MAX, type ShortNames } from './short-names.ts'

/** Questions of one task in a second; the rest is dropped, so that it takes no time from others. */
export const QUERIES_PER_SECOND_MAX = 5000
/** Questions of one task that wait for servers outside at one time. */
export const TASK_FORWARDS_MAX = 256

export type NameParts = Readonly<{
  clock: Clock
  random: Random32
  counts: DnsCounts
  directory: Pick<NameDirectory, 'askerOf' | 'mayAskOutside'>
  /** See NameSource. */
  isRefused?: () => boolean
  forwarder: Forwarder
  /** Absent: single-label names are never forwarded. */
  shortNames?: ShortNames | undefined
  /** Of the cluster's records. */
  ttlSeconds?: number
  host: Pick<HostResolver, 'search'>
  /** Gets each response from outside before the task does. */
  onForwarded?: ((response: Buffer) => Promise<void> | undefined) | undefined
  /** A name of the cluster has no address. Only A queries count, because clients send AAAA queries with them. */
  onNoAddress?: ((name: string) => void) | undefined
}>

export class TaskNames {
  readonly #parts: NameParts
  readonly #task: NamedTask
  readonly #memory = new SearchMemory()
  #forwarding = 0
  readonly #allowance = new TokenBucket(QUERIES_PER_SECOND_MAX, QUERIES_PER_SECOND_MAX)

  constructor(parts: NameParts, task: NamedTask) {
    this.#parts = parts
    this.#task = task
  }

  /** null: nothing is answered. It never throws or rejects, whatever the octets are. */
  answer(octets: Buffer, isTcp: boolean): Buffer | null | Promise<Buffer> {
    const { counts } = this.#parts
    counts.queries += 1
    if (!this.#allowance.take(this.#parts.clock.nowMs())) {
      counts.limited += 1
      return null
    }
    const reading = readQuery(octets)
    if (reading.kind === 'ignored') {
      counts.ignored += 1
      return null
    }
    if (reading.kind === 'refused') {
      counts.malformed += 1
      return reading.reply
    }
    const { query } = reading
    const limitOctets = isTcp ? MESSAGE_OCTETS_MAX : datagramLimit(query)
    return this.reply(query, { isTcp, limitOctets })
  }

  reply(query: Query, way: Way, note?: Note): Buffer | Promise<Buffer> {
    const { counts } = this.#parts
    if (this.#parts.isRefused?.() === true) {
      note?.('an egress policy restricts this pod, so it may not use the embedded DNS: REFUSED')
      return writeReply(query, 'REFUSED', [], way.limitOctets)
    }
    if (query.class !== CLASS_IN) {
      note?.('only class IN is supported: REFUSED')
      return writeReply(query, 'REFUSED', [], way.limitOctets)
    }
    const verdict = this.#verdict(query, note)
    if (verdict.kind === 'forward') return this.#forward(query, verdict.below, way, note)
    const searched = verdict.isShort === true ? this.#search(query, way, note) : null
    if (searched !== null) return searched
    counts.own += 1
    if (verdict.rcode === 'NXDOMAIN') counts.own_nxdomain += 1
    const reply = writeReply(query, verdict.rcode, verdict.records, way.limitOctets, verdict.additionals,
      this.#parts.ttlSeconds)
    if ((reply[2]! & 0x02) !== 0) {
      counts.truncated += 1
      note?.(`the response exceeds ${way.limitOctets} bytes: truncated, so that the client retries over TCP`)
    }
    return reply
  }

  #verdict(query: Query, note?: Note): Verdict {
    const { clock, directory, host, random } = this.#parts
    const nowMs = clock.nowMs()
    const origin = this.#memory.origin(query.name, host.search, nowMs)
    if (origin !== null) {
      note?.(`the name is the recently queried "${origin}" with a search domain appended: NXDOMAIN`)
      return { kind: 'ours', rcode: 'NXDOMAIN', records: [], isKnown: false }
    }
    const verdict = answerName(directory.askerOf(this.#task), query, random, note)
    if (verdict.kind === 'ours' && verdict.isKnown && verdict.records.length === 0) {
      this.#memory.remember(query.name, nowMs)
      if (query.type === TYPE_A) this.#parts.onNoAddress?.(query.name)
    }
    return verdict
  }

  #forward(query: Query, below: string | null, way: Way, note?: Note): Buffer | Promise<Buffer> {
    const { counts, forwarder, onForwarded } = this.#parts
    // The host's own name servers may forward to this one, so asking them could loop.
    if (this.#task.isHost === true) return writeReply(query, 'REFUSED', [], way.limitOctets)
    if (this.#isInternal()) {
      counts.internal += 1
      note?.('all networks of the task are internal, so the query is not forwarded: NXDOMAIN')
      // Not REFUSED: musl takes that for no answer, and waits for another one for five seconds.
      return writeReply(query, 'NXDOMAIN', [], way.limitOctets)
    }
    if (this.#forwarding >= TASK_FORWARDS_MAX) {
      counts.task_forwards_full += 1
      note?.(`the task already has ${TASK_FORWARDS_MAX} pending queries: REFUSED`)
      return writeReply(query, 'REFUSED', [], way.limitOctets)
    }
    this.#forwarding += 1
    return forwarder.forward(query, below, way, note).finally(() => { this.#forwarding -= 1 }).then(async response => {
      await onForwarded?.(response)
      return response
    })
  }

  /** Looks for a single label in the LAN. @returns null if nothing is sent */
  #search(query: Query, way: Way, note?: Note): Promise<Buffer> | null {
    const { counts, directory, host, onForwarded, random, shortNames } = this.#parts
    if (shortNames === undefined || this.#task.isHost === true || this.#isInternal()
      || this.#forwarding >= TASK_FORWARDS_MAX) {
      note?.('the single-label name is not forwarded: NXDOMAIN')
      return null
    }
    const asker = directory.askerOf(this.#task)
    // With a search domain, the label may be a name of the cluster after all.
    const searched = searchedNames(query.name, host.search).flatMap((name): Candidate[] => {
      const verdict = answerName(asker, { name, type: query.type }, random)
      return verdict.kind === 'forward' ? [{ name, below: verdict.below }] : []
    }).slice(0, SHORT_NAME_DOMAINS_MAX)
    if (searched.length === 0 && !shortNames.hasPrivateServer) {
      note?.('there is no search domain, and a single-label name goes only to private name servers: NXDOMAIN')
      return null
    }
    counts.forwarded += 1
    this.#forwarding += 1
    return shortNames.find(query, searched, way, note).finally(() => { this.#forwarding -= 1 }).then(async match => {
      if (match === null) return writeReply(query, 'NXDOMAIN', [], way.limitOctets)
      // An egress rule names the host in full, so it gets the response for that name.
      await onForwarded?.(match.response)
      return aliasReply(query, match.name, match.response, way.limitOctets)
    })
  }

  #isInternal(): boolean {
    return (this.#task.dns ?? []).length === 0 && !this.#parts.directory.mayAskOutside(this.#task)
  }
}
