// Probes the underlay's paths to all members, and tells the smallest MTU. Where the package that it
// needs is absent it says so, and the daemon works without.
import type { Cancel } from '../../../base/clock.ts'
import { AbsentError, messageOf } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'
import type { Random32 } from '../../../base/prng.ts'
import {
  PATH_PROBE_DEFAULTS, type PathMember, PathProbe, type PathProbeEvent, type PathProbeOptions,
} from '../../../cluster/path-probing/path-probe.ts'
import { type Echo, type EchoOptions, openEcho } from '../../../kernel/socket/echo.ts'
import type { TrafficRow } from '../../../overlay/workers/traffic.ts'
import { logIfMissingAddon } from '../../common/missing-addons.ts'
import type { Needs } from '../parts.ts'

/** Without a member for so long, nothing is known of paths; a restart passes through that. */
export const NO_MEMBERS_MS = 10_000
/** After the IPv6 socket of a dual-stack node has failed. */
const REOPEN_MS = 10_000
/** The longest that setTimeout takes. */
const TIMER_MAX_MS = 2 ** 31 - 1

export type PathProberParts = Needs<'log' | 'clock'> & Readonly<{
  random: Random32
  /** Where the requests leave from: own address and MTU of its device. */
  underlay: Readonly<{ address: string; address6?: string | undefined; mtu: number }>
  /**
   * The smallest path MTU of all members is another one now, octets; null: nobody knows it, for
   * there are no members, or they cannot be probed. Told once at least. A larger one is told only
   * when no path is new and unknown: at a start the wide ones are often known first.
   */
  onPathMtu: (octets: number | null) => void
  /** What was told last before a restart. */
  beforeOctets?: number | null
  /** Other times than the usual ones, and another echo, for tests. */
  times?: Partial<Omit<PathProbeOptions, 'random' | 'deviceMtuOctets'>>
  noMembersMs?: number
  open?: (options: EchoOptions) => Pick<Echo, 'send' | 'close'>
}>

export class PathProber {
  readonly #parts: PathProberParts
  readonly #probe: PathProbe
  #echo: Pick<Echo, 'send' | 'close'> | null = null
  /** For underlay.address6. It is opened when it is first needed, and its failures do not stop the other. */
  #echo6: Pick<Echo, 'send' | 'close'> | null = null
  #reopenMs = -Infinity
  #absent: string | null = 'not started'
  #cancel: Cancel | undefined
  /** Since when there are no members. */
  #emptyMs: number
  /** What was told last. */
  #told: number | null | undefined
  /** By address, at the last setTraffic(). */
  #sentFrames = new Map<string, number>()

  constructor(parts: PathProberParts) {
    this.#parts = parts
    this.#emptyMs = parts.clock.nowMs()
    this.#probe = new PathProbe({
      ...PATH_PROBE_DEFAULTS, ...parts.times, random: parts.random,
      deviceMtuOctets: parts.underlay.mtu,
    })
  }

  /** In the network namespace of the underlay, once. That it cannot probe is no error. */
  start(members: readonly PathMember[]): void {
    const { log, underlay } = this.#parts
    try {
      this.#echo = this.#open(underlay.address, error => this.#giveUp(error))
    } catch (error) {
      this.#giveUp(error)
      return
    }
    this.#absent = null
    log.info({ members: members.length }, 'probing underlay paths')
    this.setMembers(members)
  }

  /** All members but ourselves. A known one keeps what is known of it. */
  setMembers(members: readonly PathMember[]): void {
    if (members.length > 0) this.#emptyMs = Number.POSITIVE_INFINITY
    else if (this.#emptyMs === Number.POSITIVE_INFINITY) this.#emptyMs = this.#parts.clock.nowMs()
    this.#step({ type: 'members', members })
  }

  /** Paths to which frames were sent since the last call are probed more often. @param rows cumulative counters */
  setTraffic(rows: readonly Pick<TrafficRow, 'address' | 'outFrames'>[]): void {
    const before = this.#sentFrames
    const now = this.#sentFrames = new Map<string, number>()
    for (const { address, outFrames } of rows) now.set(address, (now.get(address) ?? 0) + outFrames)
    const addresses = new Set([...now.keys()].filter(address => now.get(address) !== (before.get(address) ?? 0)))
    this.#step({ type: 'in-use', addresses })
  }

  /** See now whether paths got wider; else that is found out every ten minutes. */
  rise(member?: string): void {
    this.#step(member === undefined ? { type: 'rise' } : { type: 'rise', member })
  }

  /** Of the path to one member; null: not known. */
  mtuOctets(member: string): number | null {
    return this.#absent === null ? this.#probe.mtuOctets(member) : null
  }

  /** Why nothing is probed, for people; null: all is well. */
  get absent(): string | null {
    return this.#absent
  }

  /** A second call does nothing. */
  close(): void {
    this.#cancel?.()
    this.#echo?.close()
    this.#echo6?.close()
    this.#echo = this.#echo6 = null
    this.#absent ??= 'closed'
  }

  #step(event: PathProbeEvent): void {
    if (this.#echo === null) return
    const nowMs = this.#parts.clock.nowMs()
    for (const { address, sequence, sizeOctets } of this.#probe.step(nowMs, event)) {
      this.#echoFor(address)?.send(address, sizeOctets, sequence)
    }
    this.#tell(nowMs)
    this.#wait(nowMs)
  }

  #open(address: string, onError: EchoOptions['onError']): Pick<Echo, 'send' | 'close'> {
    const { clock, open = openEcho } = this.#parts
    return open({ address, onError, nowMs: () => clock.nowMs(),
      onAnswer: answer => this.#step({ type: 'answer', answer }) })
  }

  /** null: the request counts as lost. */
  #echoFor(destination: string): Pick<Echo, 'send' | 'close'> | null {
    const { clock, log, underlay: { address, address6 } } = this.#parts
    if (familyOf(destination) === familyOf(address)) return this.#echo
    if (this.#echo6 !== null || address6 === undefined || clock.nowMs() < this.#reopenMs) return this.#echo6
    const onError = (error: unknown): void => {
      if (this.#reopenMs === -Infinity) log.warn({ err: error }, 'failed to probe IPv6 paths; will retry')
      this.#echo6 = null
      this.#reopenMs = clock.nowMs() + REOPEN_MS
    }
    try {
      this.#echo6 = this.#open(address6, onError)
    } catch (error) {
      onError(error)
    }
    return this.#echo6
  }

  #tell(nowMs: number): void {
    const { beforeOctets, noMembersMs = NO_MEMBERS_MS, underlay } = this.#parts
    const smallest = this.#probe.smallestMtuOctets()
    const isUnknown = smallest === null
    if (isUnknown && (this.#probe.paths > 0 || nowMs - this.#emptyMs < noMembersMs)) return
    const before = this.#told ?? beforeOctets ?? underlay.mtu
    if (smallest !== null && smallest >= before && this.#probe.undecided > 0) return
    this.#tellOnce(smallest)
  }

  #tellOnce(octets: number | null): void {
    if (octets === this.#told) return
    this.#told = octets
    this.#parts.onPathMtu(octets)
  }

  #wait(nowMs: number): void {
    const { noMembersMs = NO_MEMBERS_MS } = this.#parts
    this.#cancel?.()
    const untilMs = this.#probe.paths > 0 ? this.#probe.nextMs()
      : this.#told === null ? Number.POSITIVE_INFINITY : this.#emptyMs + noMembersMs
    if (untilMs === Number.POSITIVE_INFINITY) return
    const forMs = Math.min(TIMER_MAX_MS, untilMs - nowMs)
    this.#cancel = this.#parts.clock.after(forMs, () => this.#step({ type: 'tick' }))
  }

  #giveUp(error: unknown): void {
    const { log } = this.#parts
    this.close()
    this.#absent = messageOf(error)
    if (!(error instanceof AbsentError)) log.warn({ err: error }, 'path probing stopped')
    else if (!logIfMissingAddon(log, error)) log.info({ reason: this.#absent }, 'path probing is unavailable')
    this.#tellOnce(null)
  }
}
