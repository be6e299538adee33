// Which members behind NAT are reached at their local address. Membership knows a member only by its advertised
// address; this translates at the socket.
//
// Another site may use the same private addresses, so a local address is used only after that very member has replied
// there. It is given up only when the advertised address replies instead: a member that is restarting replies at
// neither, and its data plane must stay reachable behind a router that does not hairpin.
import { isAddress } from '../../base/ip.ts'
import type { Random32 } from '../../base/prng.ts'
import type { MeshAddress } from './address.ts'
import { decodePathMessage, encodePathMessage } from './path-message.ts'

export const LOCAL_PATHS_MAX = 4096
/** Between two probes of a path that works, of one that has just missed a reply, and of one that does not work. */
const WORKING_MS = 1000
const RETRY_MS = 300
const BROKEN_MS = 5000
/** A path is silent after this many probes without a reply. */
const TRIES = 3
/** With more paths the intervals grow, so that the total rate does not. */
const FULL_RATE_PATHS = 16

/** A member behind NAT. It has the same port at both addresses. */
export type NatAddress = Readonly<{ advertised: MeshAddress; local: string }>

type Path = {
  readonly advertised: MeshAddress
  /** What the member list declares; null if the path is known only from a probe or a claim. */
  declared: string | null
  local: string
  isUsed: boolean
  nonce: number
  /** Probes since the last reply. */
  unanswered: number
  sentMs: number
  dueMs: number
}

type Options = Readonly<{
  random: Random32
  send: (to: MeshAddress, bytes: Uint8Array) => void
  /** @param local null: the advertised address is used again */
  onChange: (advertised: MeshAddress, local: string | null) => void
}>

export class LocalPaths {
  /** The hosts of this node. */
  own: Readonly<{ advertised: string; local: string }>
  readonly #options: Options
  /** By advertised host. */
  readonly #paths = new Map<string, Path>()
  /** The paths in use, by local host. */
  readonly #used = new Map<string, Path>()

  constructor(own: LocalPaths['own'], options: Options) {
    this.own = own
    this.#options = options
  }

  /** The local hosts in use, by advertised host. */
  inUse(): Map<string, string> {
    return new Map([...this.#used].map(([local, { advertised }]) => [advertised.host, local]))
  }

  /** Where to send what is meant for an advertised address. */
  route(to: MeshAddress): MeshAddress {
    const path = this.#paths.get(to.host)
    return path?.isUsed === true ? { host: path.local, port: to.port } : to
  }

  /** The advertised address of a sender. The local address of a silent member may belong to another node by now. */
  senderOf(from: MeshAddress): MeshAddress {
    const path = this.#used.get(from.host)
    return path === undefined || isSilent(path) ? from : { host: path.advertised.host, port: from.port }
  }

  /** Replaces the list of members behind NAT. */
  declare(nowMs: number, members: readonly NatAddress[]): void {
    const hosts = new Set(members.map(({ advertised }) => advertised.host))
    for (const [host, path] of this.#paths) if (path.declared !== null && !hosts.has(host)) this.#delete(path)
    for (const member of members) {
      const path = this.#pathTo(nowMs, member)
      if (path === undefined || path.declared === member.local) continue
      path.declared = member.local
      this.#try(nowMs, path, member.local)
    }
  }

  /** Probes an address now, unless the member already replies at a local address. */
  suggest(nowMs: number, member: NatAddress): void {
    const path = this.#pathTo(nowMs, member)
    if (path === undefined || (path.isUsed && !isSilent(path))) return
    this.#try(nowMs, path, member.local)
    if (nowMs - path.sentMs >= RETRY_MS) this.#probe(nowMs, path)
  }

  /** The member seems to be silent, so its next probe does not wait. */
  hurry(nowMs: number, advertised: MeshAddress): void {
    const path = this.#paths.get(advertised.host)
    if (path?.unanswered === 0) path.dueMs = nowMs
  }

  /** @returns false if the message is malformed, is meant for another node, or was translated in transit */
  receive(nowMs: number, from: MeshAddress, bytes: Uint8Array): boolean {
    const message = decodePathMessage(bytes)
    if (message === null || message.to !== this.own.advertised || message.source !== from.host) return false
    const { isAnswer, isLocal, nonce } = message
    const advertised = { host: message.from, port: from.port }
    if (!isAnswer) {
      // Our probe goes first, so that we know the sender by the time it starts to use the path.
      if (isLocal) this.suggest(nowMs, { advertised, local: from.host })
      this.#send(from, message.from, { isAnswer: true, isLocal, nonce })
      return true
    }
    const path = this.#paths.get(message.from)
    if (path?.nonce !== nonce) return true
    if (!isLocal) this.#setUsed(path, false)
    else if (from.host === path.local) this.#confirm(nowMs, path)
    return true
  }

  tick(nowMs: number): void {
    for (const path of this.#paths.values()) {
      if (nowMs < path.dueMs) continue
      if (isSilent(path) && path.declared === null) {
        this.#delete(path)
        continue
      }
      if (isSilent(path) && !path.isUsed) this.#try(nowMs, path, path.declared!)
      this.#probe(nowMs, path)
    }
  }

  nextMs(): number {
    let nextMs = Infinity
    for (const { dueMs } of this.#paths.values()) nextMs = Math.min(nextMs, dueMs)
    return nextMs
  }

  #pathTo(nowMs: number, { advertised, local }: NatAddress): Path | undefined {
    const known = this.#paths.get(advertised.host)
    if (known !== undefined) return known
    const isPointless = local === advertised.host || advertised.host === this.own.advertised
    if (isPointless || !isAddress(advertised.host) || this.#paths.size >= LOCAL_PATHS_MAX) return undefined
    const path: Path = { advertised, declared: null, local, isUsed: false, nonce: this.#options.random() >>> 0,
      unanswered: 0, sentMs: -Infinity, dueMs: nowMs }
    this.#paths.set(advertised.host, path)
    return path
  }

  #try(nowMs: number, path: Path, local: string): void {
    if (path.local === local) return
    this.#setUsed(path, false)
    Object.assign(path, { local, unanswered: 0, sentMs: -Infinity, dueMs: nowMs })
  }

  #probe(nowMs: number, path: Path): void {
    const { advertised, isUsed, local, nonce } = path
    path.unanswered += 1
    path.sentMs = nowMs
    path.dueMs = nowMs + (path.unanswered <= 2 * TRIES ? RETRY_MS : this.#scaled(BROKEN_MS))
    const probe = { isAnswer: false, isLocal: true, nonce }
    if (local !== this.own.local) this.#send({ host: local, port: advertised.port }, advertised.host, probe)
    if (isUsed && isSilent(path)) this.#send(advertised, advertised.host, { ...probe, isLocal: false })
  }

  #confirm(nowMs: number, path: Path): void {
    path.unanswered = 0
    path.nonce = this.#options.random() >>> 0
    path.dueMs = nowMs + this.#scaled(WORKING_MS)
    const former = this.#used.get(path.local)
    if (former !== undefined && former !== path) this.#setUsed(former, false)
    this.#setUsed(path, true)
  }

  #setUsed(path: Path, isUsed: boolean): void {
    if (path.isUsed === isUsed) return
    path.isUsed = isUsed
    if (isUsed) this.#used.set(path.local, path)
    else this.#used.delete(path.local)
    this.#options.onChange(path.advertised, isUsed ? path.local : null)
  }

  #delete(path: Path): void {
    this.#setUsed(path, false)
    this.#paths.delete(path.advertised.host)
  }

  #send(address: MeshAddress, to: string, kind: { isAnswer: boolean; isLocal: boolean; nonce: number }): void {
    const { advertised, local } = this.own
    this.#options.send(address,
      encodePathMessage({ ...kind, from: advertised, to, source: kind.isLocal ? local : advertised }))
  }

  #scaled(intervalMs: number): number {
    return intervalMs * Math.max(1, this.#paths.size / FULL_RATE_PATHS)
  }
}

function isSilent({ unanswered }: Path): boolean {
  return unanswered > TRIES
}
