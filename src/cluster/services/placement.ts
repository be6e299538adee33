// On which node a task is started: where the last one of its slot was, for there its data are. A slot
// that is new, or whose node takes it no more, goes where the service has the fewest tasks, then where
// there are the fewest at all, then by a hash that all nodes compute alike. One with volumes waits. What a
// service reserves for its tasks must be left there.
import { plural } from '../../base/text.ts'
import { meetsAll } from './constraints.ts'
import type { NodeFact, ServiceFact, TaskFact } from './facts.ts'
import { type HostPort, PortClaims } from './port-claims.ts'
import type { HostResources } from './resources.ts'
import { isLive } from './slots.ts'
import { isOfGeneration } from './templates.ts'

/** With so many failed tasks of a service in its history a node comes after all others. */
export const TIRED_FAILURES = 5

type Candidates = Readonly<{ nodes: readonly string[]; reasons: readonly string[] }>
type Counts = Map<string, number>

export class Placement {
  readonly #nodes: readonly NodeFact[]
  readonly #perNode: Counts = new Map()
  readonly #perService = new Map<string, Counts>()
  readonly #failures = new Map<string, Counts>()
  readonly #candidates = new Map<string, Candidates>()
  /** Ports of mode "host" that the tasks of a service take on their node. */
  readonly #hostPorts: ReadonlyMap<string, readonly HostPort[]>
  /** The ports that services hold, by node. */
  readonly #portHolders = new Map<string, PortClaims<HostPort & { service: string }>>()
  /** What each task of a service has reserved, by the service: with what it says today, whatever it said before. */
  readonly #reserved: ReadonlyMap<string, HostResources>
  /** What is not reserved, by node; of an older release none is known, and a service that reserves goes to none. */
  readonly #left: ReadonlyMap<string, HostResources>

  /** What failed in an earlier generation of a service says nothing. */
  constructor(nodes: readonly NodeFact[], tasks: readonly TaskFact[],
    services: readonly ServiceFact[]) {
    this.#nodes = nodes
    this.#hostPorts = new Map(services.map(({ id, spec }) => [id, spec.ports.filter(({ mode }) => mode === 'host')]))
    this.#reserved = new Map(services.flatMap(({ id, spec: { resources } }) => {
      const { reserveMemoryOctets = 0, reserveNanoCpus = 0 } = resources ?? {}
      return reserveMemoryOctets + reserveNanoCpus === 0 ? []
        : [[id, { memoryOctets: reserveMemoryOctets, nanoCpus: reserveNanoCpus }]]
    }))
    this.#left = this.#reserved.size === 0 ? new Map()
      : new Map(nodes.flatMap(({ id, resources }) => resources === undefined ? [] : [[id, { ...resources }]]))
    const byId = new Map(services.map(service => [service.id, service]))
    for (const task of tasks) {
      if (isLive(task)) {
        if (!task.isHidden && task.desired === 'running') this.#count(task.service, task.node)
      } else if (byId.has(task.service) && isOfGeneration(task, byId.get(task.service)!)) this.#countFailure(task)
    }
  }

  /** Counts one more task where the last one of its slot was; null when it cannot stay there. */
  stay(service: ServiceFact, home: string | null): string | null {
    if (home === null || !this.#candidatesOf(service).nodes.includes(home)) return null
    if (!this.#hasRoom(service.id, home) || !this.#hasPorts(service.id, home)) return null
    if (this.#isTired(service.id, home)) return null
    this.#count(service.id, home)
    return home
  }

  /**
   * For a slot whose volume is on `home`: that node, with one more task counted, or why it has to wait for
   * it. null: it may go anywhere, for the node is forgotten, or ruled out by a constraint.
   */
  stayWithVolume(service: ServiceFact, home: string, volume: string): { node: string | null; reason: string } | null {
    const node = this.#nodes.find(({ id }) => id === home)
    if (node === undefined || !meetsAll(service.spec.task.constraints, node)) return null
    const { availability, isAlive, name } = node
    const why = !isAlive ? 'which is down' : availability !== 'active' ? `whose availability is "${availability}"`
      : !this.#hasPorts(service.id, home) ? 'where its host-mode port is already in use'
        : this.#hasRoom(service.id, home) ? '' : 'which has insufficient resources'
    if (why !== '') {
      return { node: null, reason: `volume "${volume}" is on ${name}, ${why}; to start elsewhere without its data, `
        + `run \`tapmesh service update --constraint-add node.hostname!=${name} ${service.spec.name}\``
        + (isAlive ? '' : ` or \`tapmesh node rm ${name}\``) }
    }
    this.#count(service.id, home)
    return { node: home, reason: '' }
  }

  /** Whether moving one task of the service from `home` to another node would spread the tasks more evenly. */
  isCrowded(service: ServiceFact, home: string): boolean {
    const { id, spec } = service
    const { nodes } = this.#candidatesOf(service)
    if (spec.mode === 'global' || !nodes.includes(home)) return false
    const own = this.#perService.get(id)
    return nodes.some(node => (own?.get(node) ?? 0) + 1 < (own?.get(home) ?? 0) && !this.#isTired(id, node)
      && this.#hasRoom(id, node) && this.#hasPorts(id, node))
  }

  /**
   * Stops counting a task that is being replaced, or with `by` 1 counts it again.
   * @param freesRoom it ends before its successor starts, so the successor can have what it has reserved
   */
  recount({ node, service }: TaskFact, by: -1 | 1, freesRoom: boolean): void {
    if (freesRoom) this.#reserve(service, node, by)
    this.#tally(service, node, by)
  }

  /** Those that may have the task of `node`, too. */
  othersFor(service: ServiceFact, node: string | null): readonly string[] {
    if (node === null || service.spec.mode === 'global') return []
    return this.#candidatesOf(service).nodes.filter(other =>
      other === node || this.#hasRoom(service.id, other) && this.#hasPorts(service.id, other))
  }

  /** The node for one more task, which is counted then; or why there is none. */
  choose(service: ServiceFact, slot: string): { node: string | null; reason: string } {
    const { nodes, reasons } = this.#candidatesOf(service)
    const isGlobal = service.spec.mode === 'global'
    const here = isGlobal ? nodes.filter(node => node === slot) : nodes
    const roomy = here.filter(node => this.#hasRoom(service.id, node))
    const free = roomy.filter(node => this.#hasPorts(service.id, node))
    const node = this.#best(service.id, slot, free)
    if (node === null) {
      return { node, reason: noNode([
        ...isGlobal && here.length > 0 ? [] : reasons,
        ...onNodes('insufficient resources', here.length - roomy.length),
        ...onNodes('host-mode port already in use', roomy.length),
      ]) }
    }
    this.#count(service.id, node)
    return { node, reason: '' }
  }

  #best(service: string, slot: string, nodes: readonly string[]): string | null {
    const own = this.#perService.get(service)
    let best: string | null = null
    let bestRank = -1
    let bestHash = -1
    for (const node of nodes) {
      const rank = (this.#isTired(service, node) ? 2 ** 40 : 0) + (own?.get(node) ?? 0) * 2 ** 20
        + (this.#perNode.get(node) ?? 0)
      if (best !== null && rank > bestRank) continue
      const hash = hashOf(service, slot, node)
      if (best !== null && rank === bestRank && hash <= bestHash) continue
      best = node
      bestRank = rank
      bestHash = hash
    }
    return best
  }

  #candidatesOf(service: ServiceFact): Candidates {
    const known = this.#candidates.get(service.id)
    if (known !== undefined) return known
    const ready = this.#nodes.filter(node => node.isAlive && node.availability === 'active')
    const fitting = ready.filter(node => meetsAll(service.spec.task.constraints, node))
    const found = { nodes: fitting.map(node => node.id),
      reasons: reasonsOf(ready.length - fitting.length, this.#nodes.length - ready.length) }
    this.#candidates.set(service.id, found)
    return found
  }

  /** Whether no task of another service has a port of mode "host" there that this one takes. */
  #hasPorts(service: string, node: string): boolean {
    const held = this.#portHolders.get(node)
    return held === undefined || (this.#hostPorts.get(service) ?? [])
      .every(port => held.overlapping(port).every(claim => claim.service === service))
  }

  #hasRoom(service: string, node: string): boolean {
    const wanted = this.#reserved.get(service)
    if (wanted === undefined) return true
    const left = this.#left.get(node)
    return left !== undefined && left.memoryOctets >= wanted.memoryOctets && left.nanoCpus >= wanted.nanoCpus
  }

  #isTired(service: string, node: string): boolean {
    return (this.#failures.get(service)?.get(node) ?? 0) >= TIRED_FAILURES
  }

  #count(service: string, node: string): void {
    this.#reserve(service, node, 1)
    for (const port of this.#hostPorts.get(service) ?? []) {
      const held = this.#portHolders.get(node) ?? new PortClaims()
      this.#portHolders.set(node, held)
      if (!held.overlapping(port).some(claim => claim.service === service)) held.add({ ...port, service })
    }
    this.#tally(service, node, 1)
  }

  #reserve(service: string, node: string, tasks: number): void {
    const wanted = this.#reserved.get(service)
    const left = this.#left.get(node)
    if (wanted === undefined || left === undefined) return
    left.memoryOctets -= tasks * wanted.memoryOctets
    left.nanoCpus -= tasks * wanted.nanoCpus
  }

  #tally(service: string, node: string, tasks: number): void {
    addTo(this.#perNode, node, tasks)
    addTo(countsOf(this.#perService, service), node, tasks)
  }

  /** A command that cannot be started on a node most likely never can. */
  #countFailure({ node, service, state }: TaskFact): void {
    const weight = state === 'rejected' ? TIRED_FAILURES : state === 'failed' ? 1 : 0
    if (weight > 0) addTo(countsOf(this.#failures, service), node, weight)
  }
}

/** In Docker's words. */
function reasonsOf(unmet: number, away: number): string[] {
  return [...onNodes('scheduling constraints not satisfied', unmet),
    ...away > 0 ? [`${plural(away, 'node')} not available for new tasks`] : []]
}

function onNodes(what: string, count: number): string[] {
  return count > 0 ? [`${what} on ${plural(count, 'node')}`] : []
}

function noNode(reasons: readonly string[]): string {
  return `no suitable node${reasons.length > 0 ? ` (${reasons.join('; ')})` : ''}`
}

function countsOf(all: Map<string, Counts>, service: string): Counts {
  let counts = all.get(service)
  if (counts === undefined) {
    counts = new Map()
    all.set(service, counts)
  }
  return counts
}

function addTo(counts: Counts, node: string, by: number): void {
  counts.set(node, (counts.get(node) ?? 0) + by)
}

/** FNV-1a with the last mixing of murmur3: spread well enough, and cheap. */
function hashOf(...words: readonly string[]): number {
  let hash = 0x811c9dc5
  for (const word of words) {
    for (let i = 0; i < word.length; i++) {
      hash = Math.imul(hash ^ word.charCodeAt(i), 0x01000193)
    }
    hash = Math.imul(hash ^ 0x2f, 0x01000193)
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
