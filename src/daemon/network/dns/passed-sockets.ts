// What DNS passes from a daemon to the standby and on to the next daemon: the sockets, and a memory file with the names.
import { readFileSync } from 'node:fs'
import { closeDescriptor, copyDescriptor, openMemory } from '../../../kernel/descriptor.ts'
import type { Bound } from './sockets.ts'

/** Followed by the inode of the task's namespace, the port and the protocol. */
const PREFIX = 'dns '
/** With the prefix, so that a daemon of a release that cannot read it closes it, instead of passing it on outdated. */
const NAMES = `${PREFIX}names`

const nameOf = (inode: number, port: number, protocol: 'tcp' | 'udp'): string => `${PREFIX}${inode} ${port} ${protocol}`

export class PassedSockets {
  readonly #held: Map<string, number>
  /** By inode. */
  readonly #ports = new Map<number, number>()

  /** @param held see Tunnel.held */
  constructor(held: Map<string, number>) {
    this.#held = held
    for (const name of held.keys()) {
      const [, inode, port] = name.split(' ')
      if (name.startsWith(PREFIX) && name !== NAMES) this.#ports.set(Number(inode), Number(port))
    }
  }

  get hasNames(): boolean {
    return this.#held.has(NAMES)
  }

  giveNames(text: string): void {
    this.#held.set(NAMES, openMemory(Buffer.from(text)))
  }

  readNames(): string | null {
    const fd = this.#held.get(NAMES)
    // Opened again, because all copies of a descriptor share one offset.
    return fd === undefined ? null : readFileSync(`/proc/self/fd/${fd}`, 'utf8')
  }

  /** Passes copies on. */
  give(inode: number, { port, tcp, udp }: Bound): void {
    this.#held.set(nameOf(inode, port, 'udp'), copyDescriptor(udp))
    this.#held.set(nameOf(inode, port, 'tcp'), copyDescriptor(tcp))
    this.#ports.set(inode, port)
  }

  /** Null if there are no sockets in this namespace. */
  portOf(inode: number): number | null {
    return this.#find(inode)?.port ?? null
  }

  /** The sockets in this namespace, which the caller then owns. */
  take(inode: number): Bound | null {
    const bound = this.#find(inode)
    if (bound === null) return null
    for (const protocol of ['udp', 'tcp'] as const) this.#held.delete(nameOf(inode, bound.port, protocol))
    return bound
  }

  /** As take(), but the originals stay. */
  copy(inode: number): Bound | null {
    const bound = this.#find(inode)
    return bound && { port: bound.port, udp: copyDescriptor(bound.udp), tcp: copyDescriptor(bound.tcp) }
  }

  /** Closes the names, and the sockets that were not taken, which would keep the namespaces of removed tasks alive. */
  closeRest(): void {
    for (const [name, fd] of this.#held) {
      if (!name.startsWith(PREFIX)) continue
      this.#held.delete(name)
      closeDescriptor(fd)
    }
  }

  #find(inode: number): Bound | null {
    const port = this.#ports.get(inode)
    if (port === undefined) return null
    const udp = this.#held.get(nameOf(inode, port, 'udp'))
    const tcp = this.#held.get(nameOf(inode, port, 'tcp'))
    return udp === undefined || tcp === undefined ? null : { port, tcp, udp }
  }
}
