// Names that are not ours, asked of the host's name servers in the order in which it lists them, as
// the host itself does: an internal server knows names that a public one denies. The next one is
// asked when one fails or says nothing for a while. What they said is kept for its time.
import type { Clock } from '../../../base/clock.ts'
import type { Note } from '../../../cluster/dns/answer.ts'
import {
  CLASS_IN, type Query, RCODES, rcodeText, TYPE_SOA, writeQuery, writeReply,
} from '../../../cluster/dns/message.ts'
import {
  isGood, isNegative, replyFor, type UpstreamReply,
} from '../../../cluster/dns/upstream.ts'
import { DnsCache } from './cache.ts'
import type { DnsCounts } from './counts.ts'
import { Patience } from './patience.ts'
import type { ResolverOptions } from './resolv-conf.ts'
import { askByTcp, askByUdp, type Asked, type NameServer } from './upstream.ts'

/** All servers have this long; askers wait for five seconds. */
export const FORWARD_TIMEOUT_MS = 4000
/** A query that a policy is expected to deny is still sent, so that the policy decides and records the denial. */
export const DENIED_TIMEOUT_MS = 100
/** Questions that wait for servers outside at one time. */
export const FORWARDS_MAX = 1024
/** What we take of a server in one datagram: it passes everywhere without being cut. */
const UPSTREAM_DATAGRAM_OCTETS = 1232

export type ForwarderParts = Readonly<{
  clock: Clock
  /** The host's name servers; the same list as long as they are the same. */
  servers: () => readonly NameServer[]
  options: () => ResolverOptions
  /** 0 to 65535, not to be guessed. */
  randomId: () => number
  counts: DnsCounts
  /** The number of pending queries, shared by all forwarders of the node. */
  pending: { count: number }
  /** For all servers together; absent: FORWARD_TIMEOUT_MS. */
  timeoutMs?: number
  /** The reason, if a network policy denies all servers; otherwise null. */
  denial?: ((protocol: 'tcp' | 'udp') => string | null) | undefined
}>

/** An answer, and whether it is one that a server before did not give. */
type Outcome = Readonly<{ reply: UpstreamReply; isSecondary: boolean }>

/** How an answer is given: over what, and how long it may be. */
export type Way = Readonly<{ isTcp: boolean; limitOctets: number }>

export class Forwarder {
  readonly #parts: ForwarderParts
  readonly #cache = new DnsCache()
  readonly #patience = new Patience()
  /** Questions under way by what is asked: who asks the same waits for the same answer. */
  readonly #asked = new Map<string, Promise<Outcome | null>>()
  readonly #open = new Set<Asked>()
  #servers: readonly NameServer[] = []
  #turn = 0
  #isClosed = false

  constructor(parts: ForwarderParts) {
    this.#parts = parts
  }

  /**
   * The answer of the outside, or our refusal.
   * @param below a name that is asked for first: where there is no such name, there is nothing
   * below it (RFC 8020), and the longer name is not told to anybody
   */
  async forward(query: Query, below: string | null, way: Way, note?: Note): Promise<Buffer> {
    const { counts, pending } = this.#parts
    if (pending.count >= FORWARDS_MAX) {
      counts.forwards_full += 1
      note?.(`${FORWARDS_MAX} forwarded queries are already pending on this node: REFUSED`)
      return writeReply(query, 'REFUSED', [], way.limitOctets)
    }
    counts.forwarded += 1
    pending.count += 1
    try {
      const asked = below === null ? query : ceilingOf(query, below)
      let answer = await this.#answerOf(asked, way.isTcp, note)
      if (below !== null && answer?.reply.rcode === RCODES.NXDOMAIN) {
        note?.(`the domain "${below}" does not exist upstream, so neither do its subdomains: NXDOMAIN`)
        return writeReply(query, 'NXDOMAIN', [], way.limitOctets)
      }
      if (below !== null && answer !== null) answer = await this.#answerOf(query, way.isTcp, note)
      if (answer !== null) {
        return replyFor(query, answer.reply, answer.ageSeconds, way.limitOctets)
      }
      counts.servfail += 1
      return writeReply(query, 'SERVFAIL', [], way.limitOctets)
    } finally {
      pending.count -= 1
    }
  }

  /** Nothing is waited for any more. */
  close(): void {
    this.#isClosed = true
    for (const { cancel } of this.#open) cancel()
  }

  async #answerOf(query: Query, isTcp: boolean, note?: Note,
  ): Promise<{ reply: UpstreamReply; ageSeconds: number } | null> {
    const { clock, counts } = this.#parts
    const servers = this.#currentServers()
    const key = keyOf(query)
    const cached = this.#cache.get(key, clock.nowMs())
    if (cached !== null) {
      counts.cached += 1
      note?.(
        `cached response from the host's name servers, ${cached.ageSeconds} s old: ${rcodeText(cached.reply.rcode)}`)
      return cached
    }
    const underWay = `${isTcp ? 'tcp' : 'udp'} ${key}`
    const asking = this.#asked.get(underWay) ?? this.#begin(underWay, servers, query, isTcp, note)
    const outcome = await asking
    if (outcome === null) return null
    const { isSecondary, reply } = outcome
    // That a name is not there is the word of the first server: it may be back in a moment.
    const isKept = servers === this.#servers && !(isSecondary && isNegative(reply))
    if (isKept) this.#cache.keep(key, reply, clock.nowMs())
    return { reply, ageSeconds: 0 }
  }

  #begin(key: string, servers: readonly NameServer[], query: Query, isTcp: boolean, note?: Note,
  ): Promise<Outcome | null> {
    const asking = this.#askInOrder(servers, query, isTcp, note).finally(() => this.#asked.delete(key))
    this.#asked.set(key, asking)
    return asking
  }

  /** Other servers, other answers. */
  #currentServers(): readonly NameServer[] {
    const servers = this.#parts.servers()
    if (servers !== this.#servers) {
      this.#cache.clear()
      this.#patience.clear()
    }
    this.#servers = servers
    return servers
  }

  /** The first good answer; null when all have failed, or the time is over. */
  #askInOrder(listed: readonly NameServer[], query: Query, isTcp: boolean, note?: Note,
  ): Promise<Outcome | null> {
    if (listed.length === 0 || this.#isClosed) {
      note?.("the host's resolv.conf lists no usable name server: SERVFAIL")
      return Promise.resolve(null)
    }
    const { counts, options } = this.#parts
    const denial = this.#parts.denial?.(isTcp ? 'tcp' : 'udp') ?? null
    if (denial !== null) note?.(denial)
    const timeoutMs = denial === null ? this.#parts.timeoutMs ?? FORWARD_TIMEOUT_MS : DENIED_TIMEOUT_MS
    const { isRotating, silenceMs } = options()
    const servers = isRotating ? this.#rotated(listed) : listed
    // All of them are to have a turn within the time.
    const usualMs = Math.min(silenceMs, timeoutMs / servers.length)
    const { promise, resolve } = Promise.withResolvers<Outcome | null>()
    const open = new Map<NameServer, Asked>()
    let next = 0
    let isOver = false
    let silence: NodeJS.Timeout | undefined
    /** The one asked last still has time. */
    let isAwaited = false

    const finish = (outcome: Outcome | null): void => {
      isOver = true
      clearTimeout(silence)
      clearTimeout(late)
      resolve(outcome)
      for (const [server, one] of open) {
        if (!this.#patience.listens(server, one)) one.cancel()
        else setTimeout(() => one.cancel(), timeoutMs).unref()
      }
    }
    const askNext = (): void => {
      clearTimeout(silence)
      const server = servers[next]
      if (server === undefined || this.#isClosed) {
        if (open.size === 0) finish(null)
        return
      }
      const turn = next += 1
      const heardBefore = this.#patience.heardOf(server)
      const one = this.#ask(server, query, isTcp)
      open.set(server, one)
      isAwaited = true
      const patienceMs = this.#patience.of(server, usualMs)
      silence = setTimeout(() => {
        isAwaited = false
        counts.upstream_late += 1
        note?.(`${server.address}: no response within ${patienceMs} ms`)
        if (patienceMs === usualMs) this.#patience.silent(server, heardBefore)
        if (next < servers.length) askNext()
      }, patienceMs)
      const fail = (why: string): void => {
        if (isOver) return
        open.delete(server)
        counts.upstream_failed += 1
        note?.(`${server.address}: ${why}`)
        if (turn === next || open.size === 0) askNext()
      }
      one.reply.then(reply => {
        this.#patience.hear(server)
        if (!isGood(reply)) return fail(rcodeText(reply.rcode))
        if (isOver) return
        open.delete(server)
        note?.(`${server.address}: ${rcodeText(reply.rcode)}`)
        finish({ reply, isSecondary: turn > 1 && !isRotating })
      }, (error: Error) => fail(error.message))
    }
    const late = setTimeout(() => {
      if (isAwaited) counts.upstream_late += 1
      note?.(`no usable response within ${timeoutMs} ms: SERVFAIL`)
      finish(null)
    }, timeoutMs)
    askNext()
    return promise
  }

  /** Each question begins with another server: the host says that they are all alike. */
  #rotated(servers: readonly NameServer[]): NameServer[] {
    this.#turn = (this.#turn + 1) % servers.length
    return [...servers.slice(this.#turn), ...servers.slice(0, this.#turn)]
  }

  #ask(server: NameServer, query: Query, isTcp: boolean): Asked {
    const { counts, randomId } = this.#parts
    const id = randomId()
    const ask = isTcp ? askByTcp : askByUdp
    const asked = ask(server, {
      id, question: query.question,
      octets: writeQuery(query, id, UPSTREAM_DATAGRAM_OCTETS),
      onStrange: () => { counts.upstream_strange += 1 },
    })
    this.#open.add(asked)
    const forget = (): void => { this.#open.delete(asked) }
    asked.reply.then(forget, forget)
    return asked
  }
}

/** What makes two questions have the same answer. */
function keyOf({ question, type, class: of, edns, isAuthenticWanted, isCheckingDisabled }: Query,
): string {
  // From the bytes: as text, a label that contains a dot looks like two.
  const name = question.toString('latin1').replace(/[A-Z]/g, letter => letter.toLowerCase())
  const signs = edns === null ? 'plain' : edns.isDnssecOk ? 'signed' : 'edns'
  return `${type} ${of} ${signs} ${isAuthenticWanted} ${isCheckingDisabled} ${name}`
}

/** Is there anything of that name? */
function ceilingOf(query: Query, below: string): Query {
  const label = Buffer.from(below, 'latin1')
  const question = Buffer.from([label.length, ...label, 0, 0, TYPE_SOA, 0, CLASS_IN])
  return { ...query, name: below, type: TYPE_SOA, class: CLASS_IN, edns: null, question }
}
