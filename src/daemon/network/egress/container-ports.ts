// Chooses the host ports of containers, and holds a socket on each so that no other program or service takes it. The
// traffic does not pass through these sockets: see port-rules.ts.
import { ConflictError, KernelError } from '../../../base/errors.ts'
import { PortClaims, portLabel } from '../../../cluster/services/spec/port-claims.ts'
import { EADDRINUSE, EADDRNOTAVAIL } from '../../../kernel/constants.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { openReserved } from '../../../kernel/socket/listening.ts'
import { localPortRange } from '../../../kernel/socket/port-holders.ts'
import type { BoundPort, PortRequest } from '../../store/container-record.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import { reservationAddress } from '../../../overlay/workers/source-ports.ts'

type Parts = Needs<'log' | 'plane' | 'state'>

export class ContainerPorts {
  readonly #parts: Parts
  /** Descriptors by task ID. */
  readonly #held = new Map<string, number[]>()
  /** Ephemeral ports are used in turn, so that the clients of one container do not reach the next. */
  #nextOffset = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  start(): void {
    const { log, state } = this.#parts
    state.tasks.watch((id, task, before) => {
      if (task?.boundPorts === undefined) return this.release(id)
      for (const port of before === undefined ? task.boundPorts : []) {
        try {
          this.#hold(id, port)
        } catch (err) {
          log.warn({ task: task.name, port: portLabel(port), err }, 'failed to reserve the port of a container')
        }
      }
    })
  }

  stop(): void {
    for (const id of this.#held.keys()) this.release(id)
  }

  /** Store the result in the task's `boundPorts` at once, or call release(), also after an error. @throws ConflictError */
  bind(task: TaskRecord, requests: readonly PortRequest[]): BoundPort[] | undefined {
    if (requests.length === 0) return undefined
    // The wide ranges of services have no sockets.
    const services = new PortClaims([...this.#parts.plane.balancing.published.values()].flatMap(one => one.ports))
    const isFree = (port: BoundPort): boolean =>
      services.overlapping({ ...port, family: 'ipv4' }).length === 0 && this.#tryHold(task, port)
    // Fixed ports go first, or an ephemeral one could take their number.
    return requests.toSorted((a, b) => Number(a.first === 0) - Number(b.first === 0)).map(request => {
      const { first, last, ...port } = request
      const range = first === 0 ? localPortRange() : request
      const count = range.last - range.first + 1
      for (let n = 0; n < count; n++) {
        const bound = { ...port, published: range.first + (first === 0 ? this.#nextOffset++ % count : n) }
        if (isFree(bound)) return bound
      }
      const label = `${port.hostIp ?? '0.0.0.0'}:${first === last ? first : `${first}-${last}`}/${port.protocol}`
      throw new ConflictError(`cannot publish ${label} for container "${task.name}": port is already allocated; stop `
        + 'the container, service or program that has it, or publish another port')
    })
  }

  release(id: string): void {
    this.#held.get(id)?.forEach(closeDescriptor)
    this.#held.delete(id)
  }

  #tryHold({ id, name }: TaskRecord, port: BoundPort): boolean {
    try {
      this.#hold(id, port)
      return true
    } catch (error) {
      const errno = error instanceof KernelError ? error.errno : 0
      if (errno === EADDRINUSE) return false
      if (errno !== EADDRNOTAVAIL) throw error
      throw new ConflictError(`cannot publish a port of container "${name}" on ${port.hostIp}: this node does not have `
        + 'that address; specify one that it has, or none')
    }
  }

  #hold(id: string, port: BoundPort): void {
    const address = reservationAddress(this.#parts.plane.tunnel.sockets, port, port.hostIp ?? '0.0.0.0')
    this.#held.set(id, [...this.#held.get(id) ?? [], openReserved(port.protocol, port.published, address)])
  }
}
