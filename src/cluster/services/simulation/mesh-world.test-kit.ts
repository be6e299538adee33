// Simulated nodes with tables (../tables/simulation.test-kit.ts) and the real membership protocol: each node finds out
// by itself, and at its own time, which nodes are alive.
import { sameOctets } from '../../mesh/address.ts'
import { type Contact, contactOf } from '../../mesh/contact.ts'
import { SimulatedCluster, type SimulatedNode } from '../../simulation/mesh.test-kit.ts'
import { MainThread, Processor } from '../../simulation/processor.test-kit.ts'
import type { Peer, TableSpec } from '../../tables/events.ts'
import {
  type NetworkSpec, QUIET_NETWORK, type SimNode, World,
} from '../../tables/simulation.test-kit.ts'

const IN_MILLE = 1000

const metaOf = ({ epoch, id }: SimNode): Uint8Array => new TextEncoder().encode(`${id} ${epoch}`)

export class MeshWorld extends World {
  readonly mesh: SimulatedCluster
  /** Each node's gossip member since its last boot. */
  readonly #members = new Map<SimNode, SimulatedNode>()

  constructor(seed: number, count: number, tables: readonly TableSpec[], lossPerMille: number) {
    const network: NetworkSpec = { ...QUIET_NETWORK, lossPerMille }
    const mesh = new SimulatedCluster({
      seed, conditions: { loss: lossPerMille / IN_MILLE },
      onNews: (member, news) => {
        if (news.type === 'member' || news.type === 'joined') this.#learn(member)
      },
    })
    super(seed, count, network, tables, mesh.time)
    this.mesh = mesh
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

  override contact(node: SimNode, other: SimNode): Contact | null {
    const member = this.#members.get(node)
    return member === undefined ? null : contactOf(member.mesh, other.name)
  }

  /** `node` pings all members. */
  call(node: SimNode): void {
    this.#members.get(node)?.handle({ type: 'call' })
  }

  /** Gossip finds out reachability by itself. It only has to announce an epoch that the tables have raised. */
  protected override reachabilityChanged(): void {
    for (const [node, member] of this.#members) {
      const meta = metaOf(node)
      const isRaised = member.isRunning && !sameOctets(meta, member.mesh.swim.self.meta)
      if (isRaised) member.handle({ type: 'epoch', epoch: node.epoch, meta })
    }
  }

  #learn(member: SimulatedNode): void {
    const node = this.nodes.find(({ name }) => name === member.name)!
    if (this.#members.get(node) !== member || node.tables === null) return
    const peers = member.mesh.swim.members().filter(({ name }) => name !== member.name)
      .map(({ meta, name, state }): Peer => {
        const [id = '', epoch] = new TextDecoder().decode(meta).split(' ')
        return { name, node: id, epoch: Number(epoch), keepsRows: this.keepsRows,
          state: state === 'left' ? 'left' : state === 'dead' ? 'failed' : 'alive' }
      })
    node.peers = new Map(peers.map(peer => [peer.name, peer]))
    this.step(node, { type: 'peers', peers })
  }
}
