// Frames that a task sent faster than its TAP was read: the kernel drops them in front of us, and
// the device counts them. They are looked for when somebody asks and when tasks are reconciled,
// never on the way of a frame.
import { type DeviceCounts, readDeviceCounts, readSendDropped } from '../../../kernel/device/counters.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import type { EndpointRecord, TaskRecord } from '../../store/state.ts'
import { hasTapOnHost } from '../../store/task-record.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import { tapOf } from '../host/names.ts'

type Task = Pick<TaskRecord, 'id' | 'name'> & Partial<Pick<TaskRecord, 'routed' | 'wayOut'>>
type Port = Pick<EndpointRecord, 'portId' | 'interface'> & Partial<Pick<EndpointRecord, 'network'>>
/** What the device showed when it was first seen, and what it showed last. */
type Seen = { first: number; last: number }

export class QueueDrops {
  readonly #read: (netns: string) => Map<string, DeviceCounts>
  readonly #readOnHost: typeof readSendDropped
  readonly #seen = new Map<number, Seen>()
  /** Of ports that are no more. */
  #ended = 0

  /** @param read the devices of a namespace and what each has counted; throws when it is gone */
  constructor(read = (netns: string) => withNetns(netns, readDeviceCounts), readOnHost = readSendDropped) {
    this.#read = read
    this.#readOnHost = readOnHost
  }

  /** Frames dropped since the ports were first looked at. */
  get total(): number {
    let sum = this.#ended
    for (const { first, last } of this.#seen.values()) sum += last - first
    return sum
  }

  /**
   * Look at the devices of one task. What one dropped before its first look is not counted.
   * @returns all that they have counted, by name; nothing when they are gone
   */
  look(task: Task, ports: readonly Port[]): ReadonlyMap<string, DeviceCounts> {
    const counts = this.#countsOf(netnsOf(task))
    for (const port of ports) {
      const now = hasTapOnHost(task, port) ? this.#readOnHost(tapOf(task)) : counts.get(port.interface)?.sendDropped
      if (now === undefined) continue
      const seen = this.#seen.get(port.portId)
      if (seen === undefined) this.#seen.set(port.portId, { first: now, last: now })
      else if (now >= seen.last) seen.last = now
      else { // another device under the same name: it began at zero
        this.#ended += seen.last - seen.first
        this.#seen.set(port.portId, { first: 0, last: now })
      }
    }
    return counts
  }

  /** These ports go; what was lost at them stays counted. */
  end(task: Task, ports: readonly Port[]): void {
    if (ports.length === 0) return
    this.look(task, ports)
    for (const { portId } of ports) {
      const seen = this.#seen.get(portId)
      if (seen !== undefined) this.#ended += seen.last - seen.first
      this.#seen.delete(portId)
    }
  }

  #countsOf(netns: string): Map<string, DeviceCounts> {
    try {
      return this.#read(netns)
    } catch {
      return new Map() // the namespace is gone; reconciling says so, or it is being removed
    }
  }
}
