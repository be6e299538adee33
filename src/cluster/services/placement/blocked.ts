// The services for whose waiting slots no node was found, and what would have to change for another result.
//
// An attempt that places nothing depends on other services only through a few yes-or-no checks, such as "node1 has 2 GiB
// left". While they have the same results, another attempt would also place nothing, and report the same reasons.
import { MultiMap } from '../../../base/multi-map.ts'

/** A check of a node's load with the result that it had. Services with the same needs share it. */
type Condition = Readonly<{ node: string; key: string; holds: () => boolean; services: Set<string> }>

type Dependencies = Readonly<{ conditions: Set<Condition>; topics: Set<string> }>

export class BlockedServices {
  /** By service id. */
  readonly #blocked = new Map<string, Dependencies>()
  /** By node, then by key. */
  readonly #conditions = new Map<string, Map<string, Condition>>()
  /** Service ids by topic. */
  readonly #readers = new MultiMap<string, string>()
  /** Nodes whose reservations or ports have changed since takeSuspects(). */
  readonly #changedNodes = new Set<string>()
  /** The service of the running attempt, until it finds a node. */
  #current: string | null = null

  get isRecording(): boolean {
    return this.#current !== null
  }

  /** Runs `place` and records what it depends on. Returns whether the service is blocked. */
  attempt(service: string, place: () => void): boolean {
    this.delete(service)
    this.#blocked.set(service, { conditions: new Set(), topics: new Set() })
    this.#current = service
    place()
    this.#current = null
    return this.#blocked.has(service)
  }

  /** Which node an attempt chooses depends on all tasks, so its service is not blocked. */
  recordChoice(): void {
    if (this.#current !== null) this.delete(this.#current)
    this.#current = null
  }

  /** Call it only while `isRecording`. @param name equal for checks that always have equal results */
  recordCheck(node: string, name: string, result: boolean, check: () => boolean): void {
    const key = `${name} ${result}`
    const known = this.#conditions.get(node) ?? new Map<string, Condition>()
    const condition = known.get(key)
      ?? { node, key, holds: () => check() === result, services: new Set<string>() }
    this.#conditions.set(node, known.set(key, condition))
    condition.services.add(this.#current!)
    this.#blocked.get(this.#current!)!.conditions.add(condition)
  }

  /** @param topic names data of which any change requires another attempt */
  recordRead(topic: string): void {
    if (this.#current === null) return
    this.#readers.toggle(topic, this.#current, true)
    this.#blocked.get(this.#current)!.topics.add(topic)
  }

  readersOf(topic: string): string[] {
    return this.#readers.get(topic)
  }

  loadChanged(node: string): void {
    this.#changedNodes.add(node)
  }

  /** The services with a condition that does not hold now, on the nodes whose load has changed since the last call. */
  takeSuspects(): string[] {
    const suspects: string[] = []
    for (const node of this.#changedNodes) {
      for (const { holds, services } of this.#conditions.get(node)?.values() ?? []) {
        if (!holds()) { for (const service of services) suspects.push(service) }
      }
    }
    this.#changedNodes.clear()
    return suspects
  }

  /** Whether another attempt, at the present load, would have the same result. */
  isBlocked(service: string): boolean {
    const dependencies = this.#blocked.get(service)
    return dependencies !== undefined && [...dependencies.conditions].every(({ holds }) => holds())
  }

  delete(service: string): void {
    const dependencies = this.#blocked.get(service)
    if (dependencies === undefined) return
    this.#blocked.delete(service)
    for (const topic of dependencies.topics) this.#readers.toggle(topic, service, false)
    for (const { key, node, services } of dependencies.conditions) {
      services.delete(service)
      const known = this.#conditions.get(node)!
      if (services.size === 0) known.delete(key)
      if (known.size === 0) this.#conditions.delete(node)
    }
  }
}
