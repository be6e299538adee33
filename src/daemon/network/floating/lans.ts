// Watches each LAN on which this node could hold a floating address, and finds the other nodes there. A node's row has
// only the addresses that the cluster uses, so the nodes send each other those that they have on other LANs.
import { familyOf, IpAddress, Prefix } from '../../../base/ip.ts'
import type { Loop } from '../../../base/loop.ts'
import { supports } from '../../../cluster/features/level.ts'
import { batchesOf, encodeFloating } from '../../../cluster/floating/message.ts'
import { FLOATING_ADDRESSES_MAX } from '../../../cluster/floating/rows.ts'
import { openLinkSocket } from '../../../kernel/socket/link-socket.ts'
import { ETHERTYPE_ARP, ETHERTYPE_IPV6 } from '../../../wire/ether.ts'
import { localAddressesOf } from '../../store/records/addresses.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { HostFacts } from '../host/facts.ts'
import type { Needs } from '../parts.ts'
import { LAN_ROUND_MS, type LanState, LanWatch, type Witnesses } from './lan-watch.ts'
import { isObstacle, type LanDevice, type Obstacle } from './place.ts'

type Parts = Needs<'config' | 'loops'> & Readonly<{
  link: ClusterLink
  placeOf: (address: string) => LanDevice | Obstacle
  routes: () => HostFacts['routes']
  onChange: () => void
  onError: (what: string, error: unknown) => void
}>

/** In rounds: how often a node repeats its addresses, and for how long the others keep them. */
const SHARING = { every: 10, kept: 60 } as const

const keyOf = ({ index, mac, source, subnet }: LanDevice): string => `${index} ${mac} ${source} ${subnet}`

export class Lans {
  readonly #parts: Parts
  readonly #watches = new Map<string, LanWatch>()
  /** By node, and by its address: the last round in which that counts. */
  readonly #shared = new Map<string, Map<string, number>>()
  #rounds = 0
  readonly #loop: Loop

  constructor(parts: Parts) {
    this.#parts = parts
    const everyMs = LAN_ROUND_MS * parts.config.timers.failureDetectionMultiplier
    this.#loop = parts.loops.add({ what: 'check the LANs of floating addresses', everyMs }, () => this.#round())
  }

  stateOf(device: LanDevice): LanState {
    return this.#watches.get(keyOf(device))?.state ?? 'connected'
  }

  /** No timer runs without floating addresses. */
  follow(): void {
    if (this.#parts.link.records.floating.size === 0) this.#clear()
    else this.#loop.start()
  }

  hear(node: string, addresses: readonly string[]): void {
    const known = this.#shared.get(node) ?? new Map<string, number>()
    for (const address of addresses) {
      if (known.has(address) || known.size < FLOATING_ADDRESSES_MAX) known.set(address, this.#rounds + SHARING.kept)
    }
    this.#shared.set(node, known)
  }

  close(): void {
    this.#loop.stop()
    this.#clear()
  }

  #clear(): void {
    this.#loop.stopInterval()
    for (const watch of this.#watches.values()) watch.close()
    this.#watches.clear()
    this.#shared.clear()
  }

  #round(): void {
    const { link, onChange, onError, placeOf } = this.#parts
    const devices = new Map([...link.records.floating.keys()].map(placeOf)
      .flatMap(place => isObstacle(place) ? [] : [[keyOf(place), place]]))
    this.#rounds += 1
    for (const [key, watch] of this.#watches) if (!devices.has(key) && this.#watches.delete(key)) watch.close()
    const isNew = [...devices.keys()].some(key => !this.#watches.has(key))
    if (isNew || this.#rounds % SHARING.every === 0) this.#share([...devices.values()])
    const nodes = this.#nodeAddresses()
    for (const [key, device] of devices) {
      const before = this.stateOf(device)
      try {
        const type = familyOf(device.source) === 4 ? ETHERTYPE_ARP : ETHERTYPE_IPV6
        if (!this.#watches.has(key)) this.#watches.set(key, new LanWatch(device, openLinkSocket(device.index, type)))
        this.#watches.get(key)!.round(this.#witnesses(device, nodes))
      } catch (error) {
        onError(`check the LAN of ${device.name}`, error)
      }
      if (this.stateOf(device) !== before) onChange()
    }
  }

  #share(devices: readonly LanDevice[]): void {
    const { link } = this.#parts
    const { nodeId: from, records } = link
    const known = localAddressesOf(records.nodes.get(from))
    const own = [...new Set(devices.map(({ source }) => source))].filter(address => !known.includes(address))
    for (const addresses of batchesOf(own)) {
      const bytes = encodeFloating({ kind: 'lan', from, round: 0, addresses })
      for (const node of records.facts.nodes.values())
        if (node.id !== from && node.isAlive && supports(node, 'floatingFitness')) link.sendNow(node.id, bytes)
    }
  }

  /** Of the other nodes whose hosts are known to be up. */
  #nodeAddresses(): string[] {
    const { link } = this.#parts
    for (const [node, addresses] of this.#shared) {
      for (const [address, lastRound] of addresses) if (this.#rounds > lastRound) addresses.delete(address)
      if (addresses.size === 0) this.#shared.delete(node)
    }
    const up = [...link.records.nodes].filter(([id]) => id !== link.nodeId && link.contact(id)?.isDoubtful === false)
    return [...new Set(up.flatMap(([id, node]) => [...localAddressesOf(node), ...this.#shared.get(id)?.keys() ?? []]))]
  }

  #witnesses({ index, source, subnet }: LanDevice, nodes: readonly string[]): Witnesses {
    const prefix = Prefix.tryParse(subnet)!
    const family = familyOf(source)
    const routers = this.#parts.routes()[family].flatMap(({ device, gateway }) =>
      device === index && gateway !== null && familyOf(gateway) === family ? gateway : []
    )
    return { nodes: nodes.filter(address => address !== source && prefix.contains(IpAddress.tryParse(address)!)),
      routers: [...new Set(routers)] }
  }
}
