// The DNS sockets of tasks stay open during a planned restart, so queries wait for the next daemon instead of failing.
import { closeDescriptor, copyDescriptor } from '../../../kernel/descriptor.ts'
import type { Bound } from './sockets.ts'

/** Followed by the inode of the task's namespace, the port and the protocol. */
const PREFIX = 'dns '

export class PassedSockets {
  readonly #held: Map<string, number>
  /** Of the previous daemon, by inode. */
  readonly #ports = new Map<number, number>()

  /** @param held see Tunnel.held */
  constructor(held: Map<string, number>) {
    this.#held = held
    for (const name of held.keys()) {
      const [, inode, port] = name.split(' ')
      if (name.startsWith(PREFIX)) this.#ports.set(Number(inode), Number(port))
    }
  }

  /** Passes copies on to the next daemon. */
  give(inode: number, { port, tcp, udp }: Bound): void {
    this.#held.set(`${PREFIX}${inode} ${port} udp`, copyDescriptor(udp))
    this.#held.set(`${PREFIX}${inode} ${port} tcp`, copyDescriptor(tcp))
  }

  /** The previous daemon's sockets in this namespace, which the caller then owns. */
  take(inode: number): Bound | null {
    const port = this.#ports.get(inode)
    const names = ['udp', 'tcp'].map(protocol => `${PREFIX}${inode} ${port} ${protocol}`)
    const [udp, tcp] = names.map(name => this.#held.get(name))
    if (port === undefined || udp === undefined || tcp === undefined) return null
    for (const name of names) this.#held.delete(name)
    return { port, tcp, udp }
  }

  /** Closes the sockets that were not taken, which would keep the namespaces of removed tasks alive. */
  closeRest(): void {
    for (const [name, fd] of this.#held) {
      if (!name.startsWith(PREFIX)) continue
      this.#held.delete(name)
      closeDescriptor(fd)
    }
  }
}
