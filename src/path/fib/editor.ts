// Edits the forwarding tables row by row on the main thread. The packet workers get the result of many edits as one
// update, which they apply between two batches of packets, so they never see a partial change.
import { assert } from '../../base/assert.ts'
import { PolicyEditor } from '../policy/editor.ts'
import type { HashIndex } from './hash-index.ts'
import { type Patch, wholePatch, WordHeap } from './heap.ts'
import {
  HEAD_AT_MEMBER_INDEX, HEAD_AT_MEMBERS, HEAD_AT_NETWORKS, HEAD_AT_PORTS, HEAD_AT_VNI_INDEX, HEAD_FIRST_TURN,
  HEAD_GENERATION, HEAD_GUARDS, HEAD_HOST_SLOT, HEAD_MEMBERS, HEAD_NETWORKS, HEAD_SEED, HEAD_SLOTS, MEMBER_ADDRESS,
  MEMBER_NETWORK, MEMBER_NEXT, MEMBER_WORDS, MEMBERS_MAX, NETWORK_FIRST_MEMBER, NETWORK_FIRST_PORT, NETWORK_GATEWAY,
  NETWORK_SEALED, NETWORK_SERVICES, NETWORK_VNI, NETWORK_WORDS, NETWORKS_MAX, NOWHERE, PLACE_GATEWAY, PLACE_HOST,
  PORT_BALANCED, PORT_GUARDED, PORT_NETWORK, PORT_NEXT, PORT_WORDS, PORTS_MAX,
} from './image.ts'
import { PermitEditor } from './permit-editor.ts'
import { HEAD_AT_PERMIT_INDEX } from './permits.ts'
import { RowTable } from './row-table.ts'
import type { MemberRow, NetworkRow, PortRow, RemoteRow, ServiceRow } from './rows.ts'
import { ServiceEditor, virtualStation } from './service-editor.ts'
import { Stations } from './stations.ts'

/** What a worker has to do besides patching its words. */
export type TableChanges = Readonly<{
  /** Numbers of the rows that were added, changed or removed. */
  networks: readonly number[]
  members: readonly number[]
  hasLostBackends: boolean
}>
export type TableUpdate = Patch & TableChanges & Readonly<{
  /** Some port is guarded, so the connection table of network policy is in use. */
  hasGuards: boolean
}>

/** The update that gives packet workers these tables. */
export function wholeUpdate(words: Int32Array): TableUpdate {
  return { ...wholePatch(words), networks: [...Array(words[HEAD_NETWORKS]).keys()],
    members: [...Array(words[HEAD_MEMBERS]).keys()], hasLostBackends: true, hasGuards: words[HEAD_GUARDS] !== 0 }
}

/** By the ROLE_ numbers. */
const ROLES: readonly PortRow['role'][] = [undefined, 'published', 'host']

/** Each method takes null to remove a row. Writing a row again changes nothing. */
export class TableEditor {
  readonly policy: PolicyEditor
  readonly #heap = new WordHeap()
  readonly #networks = new RowTable(this.#heap, HEAD_AT_NETWORKS, NETWORK_WORDS)
  readonly #ports = new RowTable(this.#heap, HEAD_AT_PORTS, PORT_WORDS)
  readonly #members = new RowTable(this.#heap, HEAD_AT_MEMBERS, MEMBER_WORDS)
  readonly #memberIndex: HashIndex
  readonly #stations: Stations
  readonly #services: ServiceEditor
  readonly #permits: PermitEditor
  readonly #changedNetworks = new Set<number>()
  readonly #changedMembers = new Set<number>()

  /** @param seed of the indexes; a secret one keeps their buckets even: see hash.ts */
  constructor(seed: number) {
    const [heap, members] = [this.#heap, this.#members]
    heap.allocate(HEAD_AT_PERMIT_INDEX + 1)
    heap.set(HEAD_SEED, seed)
    heap.set(HEAD_HOST_SLOT, -1)
    this.#networks.index(HEAD_AT_VNI_INDEX, row => [this.#networks.word(row, NETWORK_VNI), 0, 0])
    this.#memberIndex = members.index(HEAD_AT_MEMBER_INDEX, row =>
      [members.word(row, MEMBER_NETWORK), members.word(row, MEMBER_ADDRESS), 0])
    this.#stations = new Stations(heap)
    this.#services = new ServiceEditor(heap, this.#stations, this.#ports)
    this.#permits = new PermitEditor(heap)
    this.policy = new PolicyEditor(heap)
  }

  /** Whether there are edits since the last commit. */
  get isChanged(): boolean {
    return this.#heap.isChanged || this.#services.isStale || this.#changedMembers.size > 0
  }

  /** Before the next commit, remove the rows of a removed network, and set the members of a changed one again. */
  setNetwork(network: number, row: NetworkRow | null): void {
    assert(network < NETWORKS_MAX, 'networks fit')
    if (row === null) this.#networks.clear(network, NETWORK_SERVICES)
    else {
      const { gateway = 0, isIngress = false, isSealed = false, learnedMax, mtu, strict = false, vni } = row
      const words = [vni, mtu, learnedMax, +strict, gateway, +isIngress, +isSealed, ...row.ipv6 ?? [0, 0, 0, 0]]
      if (!this.#networks.put(network, words)) return
    }
    this.#changedNetworks.add(network)
    this.#countServices(network, 0)
  }

  setPort(slot: number, row: PortRow | null): void {
    assert(slot < PORTS_MAX, 'ports fit')
    const ports = this.#ports
    for (let empty = ports.count; empty < slot; empty++) ports.setWord(empty, PORT_NETWORK, -1)
    const from = ports.has(slot) ? ports.word(slot, PORT_NETWORK) : -1
    this.#relink(ports, PORT_NEXT, NETWORK_FIRST_PORT, slot, from, row?.network ?? -1)
    this.#heap.set(HEAD_GUARDS, this.#heap.get(HEAD_GUARDS) - ports.word(slot, PORT_GUARDED) + +(row?.guard !== undefined))
    if (row?.role === 'host') this.#heap.set(HEAD_HOST_SLOT, slot)
    else if (this.#heap.get(HEAD_HOST_SLOT) === slot) this.#heap.set(HEAD_HOST_SLOT, -1)
    this.#permits.set(`port ${slot}`, row, `a${String(slot).padStart(4, '0')}`)
    if (row === null) {
      if (from >= 0) ports.clear(slot)
      ports.setWord(slot, PORT_NETWORK, -1)
      return this.#stations.delete('port', String(slot))
    }
    const { address, guard, id, macHigh, macLow, network, promiscuous, role } = row
    ports.put(slot, [network, id, macHigh, macLow, address, +promiscuous, ROLES.indexOf(role),
      ...guard === undefined ? [0, 0, 0, 0] : [1, guard.task, guard.ingress, guard.egress]])
    if (role === 'host') ports.setWord(slot, PORT_BALANCED, 0)
    this.#stations.set('port', String(slot), row, role === 'host' ? PLACE_HOST : slot, String(slot).padStart(4, '0'))
  }

  /** After adding or removing a member, set or remove the remote endpoints behind it before the next commit. */
  setMember(key: string, row: MemberRow | null): void {
    const members = this.#members
    const before = members.rowOf(key)
    const from = before < 0 ? -1 : members.word(before, MEMBER_NETWORK)
    if (row === null) {
      if (before < 0) return
      this.#relink(members, MEMBER_NEXT, NETWORK_FIRST_MEMBER, before, from, -1)
      this.#changedMembers.add(before)
      return members.delete(key)
    }
    const { marksPartial = false, promiscuous = false, remoteChecksum = false, takesMarks = false, traffic = 0 } = row
    const isSealed = this.#networks.word(row.network, NETWORK_SEALED) === 1
    // The authentication tag covers the whole frame, so inner checksums are not needed.
    members.set(key, [row.network, row.address, row.port, +(remoteChecksum || isSealed), +promiscuous, +marksPartial,
      +takesMarks, traffic, +isSealed])
    assert(members.count <= MEMBERS_MAX, 'members fit')
    this.#relink(members, MEMBER_NEXT, NETWORK_FIRST_MEMBER, members.rowOf(key), from, row.network)
    this.#changedMembers.add(members.rowOf(key))
  }

  setRemote(key: string, row: RemoteRow | null): void {
    this.#permits.set(`remote ${key}`, row, `b${row?.rank ?? ''}`)
    if (row === null) return this.#stations.delete('remote', key)
    const [member] = this.#memberIndex.find([row.network, row.member, 0])
    this.#stations.set('remote', key, row, member === undefined ? NOWHERE : ~member, row.rank)
  }

  setService(mark: number, row: ServiceRow | null): void {
    const before = this.#services.rows.get(mark)
    if (row === null) this.#services.delete(mark)
    else this.#services.set(row)
    if (row?.network === before?.network) return
    if (row !== null) this.#countServices(row.network, 1)
    if (before !== undefined) this.#countServices(before.network, -1)
  }

  /** See ServiceEditor. It is current only directly after a commit. */
  distanceInUse(mark: number): number {
    return this.#services.distanceInUse(mark)
  }

  setFirstTurn(turn: number): void {
    this.#heap.set(HEAD_FIRST_TURN, turn)
  }

  /** The edits since the last commit. @param isWhole for workers that have missed earlier updates */
  commit(generation: number, isWhole = false): TableUpdate {
    this.#services.settle()
    this.#heap.set(HEAD_GENERATION, generation)
    this.#heap.set(HEAD_NETWORKS, this.#networks.count)
    this.#heap.set(HEAD_SLOTS, this.#ports.count)
    this.#heap.set(HEAD_MEMBERS, this.#members.count)
    const update = {
      ...this.#heap.takePatch(isWhole),
      networks: isWhole ? [...Array(this.#networks.count).keys()] : [...this.#changedNetworks],
      members: isWhole ? [...Array(this.#members.count).keys()] : [...this.#changedMembers],
      hasLostBackends: isWhole || this.#services.hasLostBackends,
      hasGuards: this.#heap.get(HEAD_GUARDS) !== 0,
    }
    this.#changedNetworks.clear()
    this.#changedMembers.clear()
    this.#services.hasLostBackends = false
    return update
  }

  /** A copy of the words. It is consistent only directly after a commit. */
  copy(): Int32Array<ArrayBuffer> {
    return this.#heap.copy()
  }

  /** The gateway of a network has an FDB entry only while the network has services. */
  #countServices(network: number, more: number): void {
    const count = this.#networks.word(network, NETWORK_SERVICES) + more
    const gateway = this.#networks.word(network, NETWORK_GATEWAY)
    this.#networks.setWord(network, NETWORK_SERVICES, count)
    if (count === 0 || gateway === 0) this.#stations.delete('gateway', String(network))
    else this.#stations.set('gateway', String(network), virtualStation(network, gateway), PLACE_GATEWAY)
  }

  /** Moves a row from the list of one network to that of another; -1 is no network. */
  #relink(table: RowTable, next: number, first: number, row: number, from: number, to: number): void {
    if (from === to) return
    for (const network of [from, to]) {
      if (network < 0) continue
      let previous = -1
      let link = this.#networks.word(network, first)
      for (; link !== 0 && link - 1 < row; link = table.word(previous, next)) previous = link - 1
      if (network === to) table.setWord(row, next, link)
      const replacement = network === to ? row + 1 : table.word(row, next)
      if (previous < 0) this.#networks.setWord(network, first, replacement)
      else table.setWord(previous, next, replacement)
    }
  }
}
