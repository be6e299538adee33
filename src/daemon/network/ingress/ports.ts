// Published ports are taken on the host, so that no program of it gets one, and who has one already
// is named. A socket holds each of them. For those of a wide range it is only looked who has one,
// again and again; but where the kernel chooses ports for outgoing connections a socket has to stay.
import { ConflictError, KernelError } from '../../../base/errors.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { PortClaims, portLabel } from '../../../cluster/services/port-claims.ts'
import { EADDRINUSE, EADDRNOTAVAIL } from '../../../kernel/constants.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { openReserved } from '../../../kernel/socket/listening.ts'
import { heldPorts, localPortRange, programsOf } from '../../../kernel/socket/port-holders.ts'
import { portKey, type Steered, widePorts } from './steered-ports.ts'

/** The name of a socket among the descriptors that are passed on in a planned restart. */
const NAME = /^port (?:([\d.]+):)?(\d+)\/(tcp|udp)$/

export class IngressPorts {
  readonly #passed: Map<string, number>
  /** By portLabel(). */
  readonly #held = new Map<string, Readonly<{ fd: number; port: Steered }>>()
  /** Who has a port that is to be ours. */
  readonly #refused = new Map<string, string>()

  /** @param passed see Tunnel.held; it may have the sockets of the previous daemon */
  constructor(passed = new Map<string, number>()) {
    this.#passed = passed
    for (const [name, fd] of passed) {
      const [, hostIp, published, protocol] = NAME.exec(name) ?? []
      if (protocol !== 'tcp' && protocol !== 'udp') continue
      const port = { hostIp, protocol, published: Number(published) } as const
      this.#held.set(portLabel(port), { fd, port })
    }
  }

  /** As of the last take(): the portLabel(), and "nginx (pid 12)". */
  get refused(): ReadonlyMap<string, string> {
    return this.#refused
  }

  /** Take these, and release the others unless `keepsOthers`. Returns those that are ours. */
  take<T extends Steered>(wanted: readonly T[], keepsOthers = false): T[] {
    const unheld = unheldPorts(wanted)
    const keys = new Set(wanted.map(portLabel).filter(key => !unheld.has(key)))
    for (const [key, { fd }] of this.#held) {
      if (keepsOthers || keys.has(key)) continue
      closeDescriptor(fd)
      this.#held.delete(key)
      this.#passed.delete(`port ${key}`)
    }
    const holders = holdersOf(wanted.filter(port => unheld.has(portLabel(port))))
    this.#refused.clear()
    return wanted.filter(port => {
      const key = portLabel(port)
      const result = unheld.has(key) ? holders.get(portKey(port)) : this.#held.get(key)?.fd ?? reserve(port)
      if (typeof result === 'string') this.#refused.set(key, result)
      if (typeof result === 'number') {
        this.#held.set(key, { fd: result, port })
        this.#passed.set(`port ${key}`, result)
      }
      return typeof result !== 'string' && result !== null
    })
  }

  /** @throws ConflictError when a program of this host has one of the ports */
  check(ports: readonly Steered[], node: string): void {
    const unheld = unheldPorts(ports)
    const own = new PortClaims([...this.#held.values()].map(({ port }) => port))
    // Binding would fail on this daemon's own socket.
    const isOwn = (port: Steered): boolean => own.overlapping(port).length > 0
    const lookedUp = new Set(ports.filter(port =>
      unheld.has(portLabel(port)) || (port.hostIp === undefined && isOwn(port))))
    const holders = holdersOf([...lookedUp])
    for (const port of ports) {
      const result = lookedUp.has(port) ? holders.get(portKey(port)) : isOwn(port) ? null : reserve(port)
      if (typeof result === 'number') closeDescriptor(result)
      if (typeof result !== 'string') continue
      throw new ConflictError(`port ${portLabel(port)} is in use on ${node} by ${result}; stop that program, or `
        + 'publish another port', { port: portKey(port), node })
    }
  }
}

/** @returns the descriptor that now holds the port; or the program that has it; null if the host lacks its address */
function reserve(port: Steered): number | string | null {
  const { hostIp, protocol, published } = port
  try {
    return openReserved(protocol, published, hostIp === undefined ? undefined : parseIpv4(hostIp))
  } catch (error) {
    const errno = error instanceof KernelError ? error.errno : 0
    if (errno === EADDRNOTAVAIL && hostIp !== undefined) return null
    if (errno !== EADDRINUSE) throw error
    return holdersOf([port]).get(portKey(port)) ?? 'another program'
  }
}

function unheldPorts(ports: readonly Steered[]): ReadonlySet<string> {
  const { first, last } = localPortRange()
  return widePorts(ports.filter(({ published }) => published < first || published > last))
}

/** Programs other than this one that have some of these ports, by "8080/tcp". */
function holdersOf(ports: readonly Steered[]): Map<string, string> {
  const wanted = new Set(ports.map(portKey))
  if (wanted.size === 0) return new Map()
  const held = heldPorts().map(({ inode, port, protocol }) =>
    ({ inode, key: portKey({ protocol, published: port }) })).filter(({ key }) => wanted.has(key))
  const programs = programsOf(new Set(held.map(({ inode }) => inode)))
  const names = Map.groupBy(held, ({ key }) => key)
  return new Map([...names].flatMap(([key, sockets]) => {
    const holders = new Set(sockets.map(({ inode }) => programs.get(inode) ?? 'another program'))
    const others = [...holders].filter(name => !name.endsWith(`(pid ${process.pid})`))
    return others.length === 0 ? [] : [[key, others.join(', ')] as const]
  }))
}
