// Chooses between the advertised and the local address of each node behind NAT, for frames and tunnel probes.
//
// Probes go where gossip goes, and to both addresses while the tunnel is closed. Frames follow only when the
// node has confirmed a probe, and it accepts frames from wherever that probe came. So the two ends need not agree, and
// a node whose daemon is down keeps its path.
import { HEARD_BITS } from './tunnel-message.ts'

type Addresses = Readonly<{ advertised: string; local: string }>

/** `current`: the address that gossip has chosen. */
export type NatPeer = Addresses & Readonly<{ name: string; current: string }>

/** Frames from `local` are accepted. With `isUsed`, frames are also sent there. */
export type PrivatePath = Addresses & Readonly<{ isUsed: boolean }>

type Path = Addresses & {
  current: string
  /** Where probes go while the tunnel is not closed. */
  target: string
  /** The targets of unconfirmed probes, by number. */
  readonly sent: Map<number, string>
  isUsed: boolean
  /** Its last probe came from its local address. */
  isHeard: boolean
}

export class PrivatePaths {
  #paths = new Map<string, Path>()

  /**
   * @param resumed the paths from before a restart of the daemon
   * @returns the nodes that must be probed at another address
   */
  setPeers(peers: readonly NatPeer[], resumed: readonly PrivatePath[] = []): string[] {
    const moved: string[] = []
    this.#paths = new Map(peers.map(peer => {
      const known = this.#paths.get(peer.name)
      const path = known !== undefined && isSame(known, peer) ? known
        : makePath(peer, resumed.find(one => isSame(one, peer)))
      if (path.current !== peer.current) {
        if (path.target !== peer.current) moved.push(peer.name)
        path.current = path.target = peer.current
        for (const [number, target] of path.sent) if (target !== path.target) path.sent.delete(number)
      }
      return [peer.name, path]
    }))
    return moved
  }

  /** Where the node is probed; undefined if it has only one address. */
  targetOf(name: string): string | undefined {
    return this.#paths.get(name)?.target
  }

  /** Where a closed tunnel is probed. Gossip's choice comes last, because the newest confirmed probe wins. */
  bothOf(name: string): readonly [string, string] | undefined {
    const path = this.#paths.get(name)
    return path && [path.current === path.local ? path.advertised : path.local, path.current]
  }

  /** Notes a probe that the node is to confirm. */
  sent(name: string, number: number, address: string): void {
    const path = this.#paths.get(name)
    if (path === undefined) return
    path.sent.set(number, address)
    if (path.sent.size > HEARD_BITS) path.sent.delete(path.sent.keys().next().value!)
  }

  /** @param number the newest probe that the node has received */
  confirmed(name: string, number: number): void {
    const path = this.#paths.get(name)
    const target = path?.sent.get(number)
    if (path === undefined || target === undefined) return
    for (const older of path.sent.keys()) if (older <= number) path.sent.delete(older)
    path.target = target
    path.isUsed = target === path.local
    this.#assign(target, name)
  }

  /** An authenticated, fresh probe of this node came from `source`. */
  heard(name: string, source: string): void {
    const path = this.#paths.get(name)
    if (path !== undefined) path.isHeard = source === path.local
    this.#assign(source, name)
  }

  /** The local address of the node, if frames are sent there. */
  usedFor(name: string): string | undefined {
    const path = this.#paths.get(name)
    return path?.isUsed === true ? path.local : undefined
  }

  list(): PrivatePath[] {
    return [...this.#paths.values()].filter(({ isHeard, isUsed }) => isHeard || isUsed)
      .map(({ advertised, isUsed, local }) => ({ advertised, local, isUsed }))
  }

  /** The address now belongs to this node, and no longer to one that had it before. */
  #assign(address: string, owner: string): void {
    for (const [name, path] of this.#paths) {
      if (name !== owner && path.local === address) path.isUsed = path.isHeard = false
    }
  }
}

function makePath({ advertised, current, local }: NatPeer, resumed: PrivatePath | undefined): Path {
  const isUsed = resumed?.isUsed === true
  return { advertised, local, current, target: isUsed ? local : current, sent: new Map(), isUsed,
    isHeard: resumed !== undefined }
}

const isSame = (a: Addresses, b: Addresses): boolean => a.advertised === b.advertised && a.local === b.local
