// Published ports are taken on the host, so that no program of it gets one, and who has one already
// is named. A socket holds each of them. For those of a wide range it is only looked who has one,
// again and again; but where the kernel chooses ports for outgoing connections a socket has to stay.
import { ConflictError, KernelError } from '../../../base/errors.ts'
import {
  accepts, perFamily, PortClaims, portFamily, portLabel, withoutWildcard,
} from '../../../cluster/services/spec/port-claims.ts'
import { EADDRINUSE, EADDRNOTAVAIL, EAFNOSUPPORT } from '../../../kernel/constants.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { dropSegments, openReserved } from '../../../kernel/socket/listening.ts'
import { heldPorts, localPortRange, programsOf } from '../../../kernel/socket/port-holders.ts'
import { reservationAddress } from '../../../overlay/workers/source-ports.ts'
import type { Tunnel } from '../../../overlay/workers/tunnel.ts'
import { portKey, type Steered, widePorts } from './steered-ports.ts'

/** The name of a socket among the descriptors that are passed on in a planned restart. */
const NAME = /^port (?:\[?([\da-f.:]+)\]?:)?(\d+)\/(tcp|udp)$/
const UNKNOWN_HOLDER = 'another program'

export class IngressPorts {
  /** The floating addresses. Their ports are taken on every node, so that they work as soon as the address arrives. */
  floating: readonly string[] = []
  readonly #passed: Map<string, number>
  readonly #tunnel: Pick<Tunnel, 'sockets'> | undefined
  /** By portLabel(); each is of one family. */
  readonly #held = new Map<string, Readonly<{ fd: number; port: Steered }>>()
  /** Sockets of the previous daemon. Before there was a socket for each family, that of a TCP port held both. */
  readonly #inherited = new Set<string>()
  /** Who has a port that is to be ours. */
  readonly #refused = new Map<string, string>()

  /** @param passed see Tunnel.held; it may have the sockets of the previous daemon */
  constructor(passed = new Map<string, number>(), tunnel?: Pick<Tunnel, 'sockets'>) {
    this.#passed = passed
    this.#tunnel = tunnel
    for (const [name, fd] of passed) {
      const [, hostIp, published, protocol] = NAME.exec(name) ?? []
      if (protocol !== 'tcp' && protocol !== 'udp') continue
      const port = { ...withoutWildcard({ hostIp }), protocol, published: Number(published) } as const
      if (protocol === 'tcp') dropSegments(fd) // 0.1.0 only bound it
      this.#inherited.add(portLabel(port))
      this.#held.set(portLabel(port), { fd, port })
    }
  }

  /** As of the last take(): the portLabel(), and "nginx (pid 12)". */
  get refused(): ReadonlyMap<string, string> {
    return this.#refused
  }

  /** Take these, and release the others unless `keepsOthers`. Returns those that are ours, in the families that are. */
  take<T extends Steered>(ports: readonly T[], keepsOthers = false): T[] {
    const wanted = perFamily(ports)
    const unheld = unheldPorts(wanted)
    const keys = new Set(wanted.map(portLabel).filter(key => !unheld.has(key)))
    for (const [key, { fd }] of this.#held) {
      if (keepsOthers || keys.has(key)) continue
      closeDescriptor(fd)
      this.#held.delete(key)
      this.#inherited.delete(key)
      this.#passed.delete(`port ${key}`)
    }
    const holderOf = holdersOf(wanted.filter(port => unheld.has(portLabel(port))))
    this.#refused.clear()
    const isOurs = (port: T): boolean => {
      const key = portLabel(port)
      const result = unheld.has(key) ? holderOf(port) : this.#held.get(key)?.fd ?? this.#reserve(port)
      if (typeof result === 'string') this.#refused.set(key, result)
      if (typeof result === 'number') {
        this.#held.set(key, { fd: result, port })
        this.#passed.set(`port ${key}`, result)
      }
      return typeof result !== 'string' && result !== null
    }
    return ports.flatMap(port => {
      const parts = perFamily([port])
      const ours = parts.filter(isOurs)
      return ours.length === parts.length ? [port] : ours
    })
  }

  /** @throws ConflictError when a program of this host has one of the ports */
  check(wanted: readonly Steered[], node: string): void {
    const ports = perFamily(wanted)
    const unheld = unheldPorts(ports)
    const own = new PortClaims([...this.#held.values()].map(({ port }) => port))
    // Binding would fail on this daemon's own socket.
    const isOwn = (port: Steered): boolean => own.overlapping(port).length > 0
    const lookedUp = new Set(ports.filter(port =>
      unheld.has(portLabel(port)) || (port.hostIp === undefined && isOwn(port))))
    const holderOf = holdersOf([...lookedUp])
    for (const port of ports) {
      const result = lookedUp.has(port) ? holderOf(port) : isOwn(port) ? null : this.#reserve(port)
      if (typeof result === 'number') closeDescriptor(result)
      if (typeof result === 'string') throw portInUse(port, node, result, wanted)
    }
  }

  /**
   * @returns the descriptor that now holds the port; or the program that has it; null if the host lacks its address;
   *   undefined if an inherited socket holds it
   */
  #reserve(port: Steered): number | string | null | undefined {
    const { hostIp, protocol, published } = port
    const address = reservationAddress(this.#tunnel?.sockets, port, hostIp ?? (accepts(port, 4) ? '0.0.0.0' : '::'))
    try {
      return openReserved(protocol, published, address, this.floating.includes(hostIp ?? ''))
    } catch (error) {
      const errno = error instanceof KernelError ? error.errno : 0
      if (errno === EAFNOSUPPORT || errno === EADDRNOTAVAIL) return null
      if (errno !== EADDRINUSE) throw error
      const mayBeOurs = accepts(port, 6) && protocol === 'tcp' && this.#inherited.has(portKey(port))
      return holdersOf([port])(port) ?? (mayBeOurs ? undefined : UNKNOWN_HOLDER)
    }
  }
}

/** @param port one of perFamily(wanted), and the first that is in use */
export function portInUse(port: Steered, node: string, program: string, wanted: readonly Steered[]): ConflictError {
  const key = portKey(port)
  const hasIpv4 = accepts(port, 6) && wanted.some(one => portKey(one) === key && portFamily(one) === 'both')
  return new ConflictError(`port ${portLabel(port)} is in use on ${node} by ${program}; stop that program, or `
    + `publish another port${hasIpv4 ? ', or only IPv4 with family=ipv4' : ''}`, { port: key, node })
}

function unheldPorts(ports: readonly Steered[]): ReadonlySet<string> {
  const { first, last } = localPortRange()
  return widePorts(ports.filter(({ published }) => published < first || published > last))
}

/** For each of these ports, the programs other than this one that have it in its family. */
function holdersOf(ports: readonly Steered[]): (port: Steered) => string | undefined {
  const wanted = new Set(ports.map(portKey))
  const held = (wanted.size === 0 ? [] : heldPorts()).map(one =>
    ({ ...one, key: portKey({ protocol: one.protocol, published: one.port }) })).filter(({ key }) => wanted.has(key))
  const programs = held.length === 0 ? undefined : programsOf(new Set(held.map(({ inode }) => inode)))
  const sockets = Map.groupBy(held, ({ key }) => key)
  return port => {
    const names = sockets.get(portKey(port))?.filter(({ family }) => family === undefined || accepts(port, family))
      .map(({ inode }) => programs?.get(inode) ?? UNKNOWN_HOLDER).filter(name => !name.endsWith(`(pid ${process.pid})`))
    return [...new Set(names)].join(', ') || undefined
  }
}
