// Simulated nodes with tables (../tables/simulation.test-kit.ts) and the real membership protocol: each node finds out
// by itself, and at its own time, which nodes are alive.
import { sameOctets } from '../../mesh/address.ts'
import { type Contact, contactOf } from '../../mesh/contact.ts'
import { SEAL_OVERHEAD_OCTETS } from '../../mesh/seal.ts'
import { SimulatedCluster, type SimulatedNode } from '../../simulation/mesh.test-kit.ts'
import { MainThread, Processor } from '../../simulation/processor.test-kit.ts'
import type { MemberView } from '../../swim/members.ts'
import type { Peer, TableSpec } from '../../tables/events.ts'
import {
  type NetworkSpec, QUIET_NETWORK, type SimNode, World,
} from '../../tables/simulation.test-kit.ts'

const IN_MILLE = 1000
/** See FakeNetwork.readEveryMs. */
const LARGE_NODES = 100
const LARGE_READ_MS = 10

/** The metadata of a daemon is JSON of this size. */
const META_BYTES = 88
/** What the simulation leaves out of a packet: Ethernet, IPv4 and UDP headers, the cluster's label, and encryption. */
export const DATAGRAM_OVERHEAD_BYTES = 42 + 27 + SEAL_OVERHEAD_OCTETS
const TCP_HEADER_BYTES = 66
const TCP_SEGMENT_BYTES = 1448
/** The packets that one end sends to open and close a connection. */
const TCP_CONTROL_PACKETS = 4

/** Cumulative, over all boots of a node. Bytes are those on the wire. */
export type Traffic = { bytes: number; messages: number }

const metaOf = ({ epoch, id }: SimNode): Uint8Array => new TextEncoder().encode(`${id} ${epoch}`.padStart(META_BYTES))

export class MeshWorld extends World {
  readonly mesh: SimulatedCluster
  /** What each node has sent, by index. */
  readonly sent: readonly Traffic[] = this.nodes.map(() => ({ bytes: 0, messages: 0 }))
  readonly #named = new Map(this.nodes.map(node => [node.name, node]))
  /** By the metadata that they come from, which is replaced and never changed. */
  readonly #peers = new WeakMap<Uint8Array, Peer>()
  /** Each node's gossip member since its last boot. */
  readonly #members = new Map<SimNode, SimulatedNode>()

  constructor(seed: number, count: number, tables: readonly TableSpec[], lossPerMille: number) {
    const network: NetworkSpec = { ...QUIET_NETWORK, lossPerMille }
    const mesh = new SimulatedCluster({
      seed, conditions: { loss: lossPerMille / IN_MILLE },
      onNews: (member, news) => {
        if (news.type === 'member') this.#learn(member, news.member.name)
      },
    })
    super(seed, count, network, tables, mesh.time)
    this.mesh = mesh
    if (count >= LARGE_NODES) mesh.network.readEveryMs = LARGE_READ_MS
  }

  /** From now on the work of these nodes takes time, and they share so many cores. */
  shareCores(cores: number, nodes: readonly SimNode[] = this.nodes): Processor {
    const processor = new Processor(this.mesh.time, cores)
    for (const node of nodes) node.thread = this.#members.get(node)!.transport.thread = new MainThread(processor)
    return processor
  }

  override start(...nodes: SimNode[]): void {
    for (const node of nodes) node.peers = new Map()
    super.start(...nodes)
    for (const node of nodes) {
      const member = this.mesh.add(node.name, node.index + 1, { epoch: node.epoch, meta: metaOf(node) })
      member.transport.thread = node.thread
      member.transport.onSend = (bytes, isStream) => this.#count(node, bytes, isStream)
      member.keepsNews = false
      node.lag = member.mesh.lag
      node.isLossless = () => member.mesh.keepAlive.isLossless(this.nowMs)
      this.#members.set(node, member)
    }
    const seeds = [...this.#members.values()].map(({ address }) => address)
    for (const node of nodes) this.#members.get(node)!.handle({ type: 'join', seeds })
  }

  override kill(node: SimNode): void {
    this.#members.get(node)?.crash()
    super.kill(node)
  }

  override pause(node: SimNode): void {
    super.pause(node)
    this.#members.get(node)?.pause()
  }

  override resume(node: SimNode): void {
    this.#members.get(node)?.resume()
    super.resume(node)
  }

  override cut(from: readonly SimNode[], to: readonly SimNode[]): void {
    super.cut(from, to)
    const addressOf = (node: SimNode) => this.#members.get(node)!.address
    for (const a of from) for (const b of to) this.mesh.network.cut(addressOf(a), addressOf(b))
  }

  override heal(): void {
    super.heal()
    this.mesh.network.heal()
  }

  override send(from: SimNode, to: SimNode, octets: Uint8Array, isReliable: boolean): void {
    this.#count(from, octets.length, isReliable)
    super.send(from, to, octets, isReliable)
  }

  override contact(node: SimNode, other: SimNode): Contact | null {
    const member = this.#members.get(node)
    return member === undefined ? null : contactOf(member.mesh, other.name)
  }

  /** Whether every node that runs has nothing more to announce, and sees all the others. */
  get isSettled(): boolean {
    const running = this.running()
    return running.every(node => node.peers.size === running.length - 1 && this.#members.get(node)!.mesh.swim.queued === 0)
  }

  /** `node` pings the nodes with these IDs. */
  call(node: SimNode, ids: readonly string[]): void {
    this.#members.get(node)?.handle({ type: 'call', names: ids.map(id => this.nodeOf(id).name) })
  }

  protected override readMs(arrivalMs: number, node: SimNode): number {
    return this.mesh.network.readMs(arrivalMs, node.name)
  }

  /** Gossip finds out reachability by itself. It only has to announce an epoch that the tables have raised. */
  protected override reachabilityChanged(): void {
    for (const [node, member] of this.#members) {
      const meta = metaOf(node)
      const isRaised = member.isRunning && !sameOctets(meta, member.mesh.swim.self.meta)
      if (isRaised) member.handle({ type: 'epoch', epoch: node.epoch, meta })
    }
  }

  #count(node: SimNode, bytes: number, isStream: boolean): void {
    const sent = this.sent[node.index]!
    const segments = isStream ? TCP_CONTROL_PACKETS + Math.ceil(bytes / TCP_SEGMENT_BYTES) : 0
    sent.bytes += bytes + DATAGRAM_OVERHEAD_BYTES + segments * TCP_HEADER_BYTES
    sent.messages += 1
  }

  /** One step of the mesh can report many changes, and the first of them already passes on all. */
  #learn(member: SimulatedNode, changed: string): void {
    const node = this.#named.get(member.name)!
    if (this.#members.get(node) !== member || node.tables === null) return
    const { swim } = member.mesh
    const other = swim.member(changed)
    if (node.peers.get(changed) === (other && this.#peerOf(other))) return
    const peers = swim.members().filter(({ name }) => name !== member.name).map(one => this.#peerOf(one))
    node.peers = new Map(peers.map(peer => [peer.name, peer]))
    this.step(node, { type: 'peers', peers })
  }

  #peerOf(member: MemberView): Peer {
    const state = member.state === 'left' ? 'left' : member.state === 'dead' ? 'failed' : 'alive'
    const known = this.#peers.get(member.meta)
    if (known?.state === state) return known
    const [id = '', epoch] = new TextDecoder().decode(member.meta).trimStart().split(' ')
    const peer: Peer = { name: member.name, node: id, epoch: Number(epoch), keepsRows: this.keepsRows, state }
    this.#peers.set(member.meta, peer)
    return peer
  }
}
