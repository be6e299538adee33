// Whether this node is still connected to the LAN of a floating address. A switch port can stop forwarding and keep its
// carrier, so the node asks other nodes there for their MACs. Their kernels respond, however busy their daemons are.
//
// One response is enough, so a node that is cut off hears none, while the others still hear each other. Two nodes cannot
// determine which of them is cut off, so a node that hears no other asks the LAN's routers too. Rounds are counted, not timed:
// a daemon that has stalled reads the responses before it concludes anything.
import { ipOfOctets, octetsOfIp } from '../../../kernel/ip-octets.ts'
import { macOctets } from '../../../kernel/netlink/message.ts'
import type { LinkSocket } from '../../../kernel/socket/link-socket.ts'
import { neighborRequest, responseIn } from '../../../wire/address-claims.ts'
import type { LanDevice } from './place.ts'

/** Between two rounds, times `timers.failureDetectionMultiplier`. */
export const LAN_ROUND_MS = 500
const SILENT_ROUNDS = 4
/** Of each kind, in one round. */
const ASKED_MAX = 8
/** A flood of ARP must not occupy the daemon. */
const FRAMES_MAX = 1024

/**
 * - `connected`: another node responds, or there is none
 * - `router`: only a router responds
 * - `silent`: nothing responds, but the only other node may be the one that is cut off
 * - `isolated`: nothing has responded since several nodes were asked
 */
export type LanState = 'connected' | 'isolated' | 'router' | 'silent'
export type Witnesses = Readonly<{ nodes: readonly string[]; routers: readonly string[] }>

export class LanWatch {
  readonly #device: LanDevice
  readonly #socket: LinkSocket
  /** While this node responds, only it is asked, and without a broadcast. */
  #witness: Readonly<{ address: string; mac: Uint8Array }> | null = null
  #asked: readonly string[] = []
  /** The rounds that have ended since a node responded, and since anything did; and those in which several were asked. */
  #missed = { nodes: 0, all: 0, several: 0 }

  constructor(device: LanDevice, socket: LinkSocket) {
    this.#device = device
    this.#socket = socket
  }

  get state(): LanState {
    const { all, nodes, several } = this.#missed
    if (nodes < SILENT_ROUNDS) return 'connected'
    if (all < SILENT_ROUNDS) return 'router'
    // The first of those rounds has asked only one node.
    return several < SILENT_ROUNDS - 1 ? 'silent' : 'isolated'
  }

  /** Ends a round and starts the next. @throws KernelError */
  round({ nodes, routers }: Witnesses): void {
    const responses = this.#responses()
    const node = [...responses].find(([address]) => nodes.includes(address))
    this.#witness = node === undefined ? null : { address: node[0], mac: node[1] }
    // A node that is no longer a witness has failed, so its silence proves nothing.
    if (node !== undefined || !this.#asked.some(address => nodes.includes(address)))
      this.#missed = { nodes: 0, all: 0, several: 0 }
    else {
      const hasRouter = routers.some(address => responses.has(address))
      this.#missed = { nodes: this.#missed.nodes + 1, all: hasRouter ? 0 : this.#missed.all + 1,
        several: this.#missed.several + Number(this.#asked.length > 1) }
    }
    const first = this.#missed.nodes * ASKED_MAX % Math.max(nodes.length, 1)
    this.#asked = this.#witness !== null ? [this.#witness.address]
      : [...nodes.slice(first), ...nodes.slice(0, first)].slice(0, ASKED_MAX)
    const { index, mac, source } = this.#device
    for (const address of [...this.#asked, ...this.#missed.nodes > 0 ? routers.slice(0, ASKED_MAX) : []])
      this.#socket.send(index,
        neighborRequest(octetsOfIp(address), octetsOfIp(source), macOctets(mac), this.#witness?.mac))
  }

  close(): void {
    this.#socket.close()
  }

  /** The MAC of each host that has responded. */
  #responses(): Map<string, Uint8Array> {
    const responses = new Map<string, Uint8Array>()
    const mac = macOctets(this.#device.mac)
    for (let frames = 0, frame; frames < FRAMES_MAX && (frame = this.#socket.receive()) !== null; frames++) {
      const response = responseIn(frame, mac)
      if (response !== null) responses.set(ipOfOctets(Buffer.from(response.address)), response.mac)
    }
    return responses
  }
}
