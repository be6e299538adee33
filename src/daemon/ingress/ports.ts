// Published ports are taken on the host, so that no program of it gets one, and who has one already
// is named. A socket holds each of them. For those of a wide range it is only looked who has one,
// again and again; but where the kernel chooses ports for outgoing connections a socket has to stay.
import { ConflictError, KernelError } from '../../base/errors.ts'
import { parseIpv4 } from '../../base/text.ts'
import { EADDRINUSE, EADDRNOTAVAIL } from '../../kernel/constants.ts'
import { closeDescriptor } from '../../kernel/descriptor.ts'
import { openReserved } from '../../kernel/socket/listening.ts'
import { heldPorts, localPortRange, programsOf } from '../../kernel/socket/port-holders.ts'
import { portKey, type Steered, widePorts } from './steered-ports.ts'

export class IngressPorts {
  /** Descriptors, by socketKey(). */
  readonly #held = new Map<string, number>()
  /** Who has a port that is to be ours. */
  readonly #refused = new Map<string, string>()

  /** As of the last take(): "8080/tcp" and "nginx (pid 12)". */
  get refused(): ReadonlyMap<string, string> {
    return this.#refused
  }

  /** Take these, and no others. Answers those that are ours. */
  take<T extends Steered>(wanted: readonly T[]): T[] {
    const unheld = unheldPorts(wanted)
    const keys = new Set(wanted.filter(port => !unheld.has(portKey(port))).map(socketKey))
    for (const [key, fd] of this.#held) {
      if (keys.has(key)) continue
      closeDescriptor(fd)
      this.#held.delete(key)
    }
    const holders = holdersOf(unheld)
    this.#refused.clear()
    return wanted.filter(port => {
      const key = portKey(port)
      const result = unheld.has(key) ? holders.get(key) : this.#held.get(socketKey(port)) ?? reserve(port)
      if (typeof result === 'string') this.#refused.set(key, result)
      if (typeof result === 'number') this.#held.set(socketKey(port), result)
      return typeof result !== 'string' && result !== null
    })
  }

  /** @throws ConflictError when a program of this host has one of the ports */
  check(ports: readonly Steered[], node: string): void {
    const unheld = unheldPorts(ports)
    const holders = holdersOf(unheld)
    const own = new Set([...this.#held.keys()].map(key => key.split(' ')[0]))
    for (const port of ports) {
      const key = portKey(port)
      const result = unheld.has(key) || own.has(key) ? holders.get(key) : reserve(port)
      if (typeof result === 'number') closeDescriptor(result)
      if (typeof result !== 'string') continue
      throw new ConflictError(`port ${key} is in use on ${node} by ${result}; stop that program, or `
        + 'publish another port', { port: key, node })
    }
  }
}

/** "8080/tcp *", "8080/tcp 127.0.0.1" */
function socketKey(port: Steered): string {
  return `${portKey(port)} ${port.hostIp ?? '*'}`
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
    return holdersOf(new Set([portKey(port)])).get(portKey(port)) ?? 'another program'
  }
}

function unheldPorts(ports: readonly Steered[]): ReadonlySet<string> {
  const { first, last } = localPortRange()
  return widePorts(ports.filter(({ published }) => published < first || published > last))
}

/** Programs other than this one that have some of these ports, by "8080/tcp". */
function holdersOf(wanted: ReadonlySet<string>): Map<string, string> {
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
