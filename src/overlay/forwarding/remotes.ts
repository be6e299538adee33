// Writes the peer tables: which MAC and address is behind which VTEP (the FDB and ARP entries of a kernel VXLAN
// device), and the VTEPs of each network, which the tables call its members. A host is a VTEP only of the networks in
// which it has remotes, so that flooded frames go to no other host.
//
// The tables hold MEMBERS_MAX pairs of a VTEP and a network. Further ones wait until there is space, and their remotes
// are unreachable meanwhile. A static VTEP does not wait: it displaces one that is not static.
import { MultiMap } from '../../base/multi-map.ts'
import { parseIpv4, parseMac } from '../../base/text.ts'
import { drain, type Watched } from '../../base/watched-map.ts'
import type { TableEditor } from '../../path/fib/editor.ts'
import { MEMBERS_MAX } from '../../path/fib/image.ts'
import type { MemberRow, RemoteRow } from '../../path/fib/rows.ts'
import { vtepNumber } from '../../path/vtep-numbers.ts'
import type { TrafficTable } from '../workers/traffic.ts'
import type { PlacedNetwork } from './networks.ts'
import { type Remote, type StaticVtep, type Vtep, vtepKey } from './values.ts'

/** A VTEP of one network. `remotes` counts those behind it, and is 0 for a static one. */
export type Member = Readonly<{ network: string; vtep: Vtep; remotes: number; promiscuous: boolean }>

type Parts = Readonly<{
  remotes: Watched<Remote>
  staticVteps: Watched<StaticVtep>
  networks: Watched<PlacedNetwork>
  editor: TableEditor
  traffic: TrafficTable
}>

export class RemoteRows {
  readonly #parts: Parts
  /** Keys of remotes: by the key of their VTEP, those that have changed, and those with a multicast MAC. */
  readonly #behind = new MultiMap<string, string>()
  readonly #staleRemotes = new Set<string>()
  readonly #invalid = new Set<string>()
  /** Keys of VTEPs: all by their network, those that have changed, those in the tables, and those that did not fit. */
  readonly #vtepsIn = new MultiMap<string, string>()
  readonly #staleVteps = new Set<string>()
  readonly #members = new Set<string>()
  readonly #waiting = new Set<string>()

  constructor(parts: Parts) {
    const { networks, remotes, staticVteps } = parts
    this.#parts = parts
    const touchVtep = (network: string, key: string): void => {
      this.#vtepsIn.toggle(network, key, this.#behind.has(key) || staticVteps.has(key))
      this.#staleVteps.add(key)
    }
    const toggle = (key: string, { network, vtep }: Remote, isPresent: boolean): void => {
      const ofVtep = vtepKey(network, vtep.address)
      this.#behind.toggle(ofVtep, key, isPresent)
      touchVtep(network, ofVtep)
    }
    remotes.watch((key, after, before) => {
      this.#staleRemotes.add(key)
      this.#invalid.delete(key)
      if (before !== undefined) toggle(key, before, false)
      if (after === undefined) return
      if (isMulticast(after.mac)) this.#invalid.add(key)
      else toggle(key, after, true)
    })
    staticVteps.watch((key, after, before) => touchVtep((after ?? before)!.network, key))
    networks.watch(id => {
      for (const key of this.#vtepsIn.get(id)) {
        this.#staleVteps.add(key)
        this.#touchBehind(key)
      }
    })
  }

  /** VTEPs for which there is no space, and remotes with a multicast MAC. */
  get leftOut(): { members: number; damaged: number } {
    return { members: this.#waiting.size, damaged: this.#invalid.size }
  }

  members(): Member[] {
    return [...this.#members].flatMap(key => this.#wanted(key) ?? [])
  }

  /** The remotes whose VTEP is in the tables, with their keys. */
  reachable(): [key: string, remote: Remote][] {
    return [...this.#parts.remotes]
      .filter(([key, { network, vtep }]) =>
        !this.#invalid.has(key) && this.#members.has(vtepKey(network, vtep.address))
      )
  }

  update(): void {
    this.#updateMembers(drain(this.#staleVteps))
    for (const key of drain(this.#staleRemotes)) this.#parts.editor.setRemote(key, this.#remoteRow(key))
  }

  #updateMembers(keys: readonly string[]): void {
    const { staticVteps } = this.#parts
    // Changes and removals come first, because they may free a row.
    for (const key of keys) {
      const member = this.#wanted(key)
      if (member === null || this.#members.has(key)) this.#write(key, member)
      else this.#waiting.add(key)
    }
    for (const key of keys) {
      if (!staticVteps.has(key) || !this.#waiting.has(key)) continue
      if (this.#members.size >= MEMBERS_MAX) {
        const displaced = [...this.#members].find(one => !staticVteps.has(one))
        if (displaced === undefined) break
        this.#write(displaced, null)
        this.#waiting.add(displaced)
      }
      this.#write(key, this.#wanted(key))
    }
    for (const key of this.#waiting) {
      if (this.#members.size >= MEMBERS_MAX) break
      this.#write(key, this.#wanted(key))
    }
  }

  /** If a static VTEP also has remotes, their description of it applies. */
  #wanted(key: string): Member | null {
    const { networks, remotes, staticVteps } = this.#parts
    const behind = this.#behind.get(key).map(one => remotes.get(one)!)
    if (behind.length === 0) {
      const vtep = staticVteps.get(key)
      if (vtep === undefined || !networks.has(vtep.network)) return null
      return { network: vtep.network, vtep, remotes: 0, promiscuous: true }
    }
    const { network, vtep } = behind.reduce((a, b) => (b.vtep.version ?? 0n) > (a.vtep.version ?? 0n) ? b : a)
    if (!networks.has(network)) return null
    return { network, vtep, remotes: behind.length, promiscuous: behind.some(one => one.promiscuous) }
  }

  #write(key: string, member: Member | null): void {
    const { editor, traffic } = this.#parts
    // The row of a remote refers to that of its VTEP.
    if (this.#members.has(key) !== (member !== null)) this.#touchBehind(key)
    this.#waiting.delete(key)
    if (member === null) {
      this.#members.delete(key)
      traffic.release(key)
    } else this.#members.add(key)
    editor.setMember(key, member && this.#memberRow(key, member))
  }

  #memberRow(key: string, { network, promiscuous, vtep }: Member): MemberRow {
    const { index, vni } = this.#parts.networks.get(network)!
    const { marksPartial, port, remoteChecksum, takesMarks } = vtep
    const address = vtepNumber(vtep.address)
    return { network: index, address, port, remoteChecksum, marksPartial, takesMarks, promiscuous,
      traffic: this.#parts.traffic.take(key, vni, address) }
  }

  #remoteRow(key: string): RemoteRow | null {
    const remote = this.#parts.remotes.get(key)
    const network = remote && this.#parts.networks.get(remote.network)
    if (remote === undefined || network === undefined || this.#invalid.has(key)) return null
    const { address, mac, permit, rank = key, vtep } = remote
    const [macHigh, macLow] = parseMac(mac)
    return { network: network.index, macHigh, macLow, address: parseIpv4(address), member: vtepNumber(vtep.address),
      permit, rank }
  }

  #touchBehind(vtep: string): void {
    for (const key of this.#behind.get(vtep)) this.#staleRemotes.add(key)
  }
}

/** The group bit is the lowest of the first byte. */
function isMulticast(mac: string): boolean {
  return (Number.parseInt(mac.slice(0, 2), 16) & 1) === 1
}
