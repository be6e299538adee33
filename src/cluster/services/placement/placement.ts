// On which node a task is started: where the last one of its slot was, for there its data are. A slot
// that is new, or whose node takes it no more, goes where the service has the fewest tasks, then where
// there are the fewest at all, then by a hash that all nodes compute alike. One with volumes waits. What a
// service reserves for its tasks must be left there.
import { plural } from '../../../base/text.ts'
import type { BlockedServices } from './blocked.ts'
import { fits, lackOf, meetsAll, shownConstraint, unmetBy } from '../spec/constraints.ts'
import { isRunning, type NodeFact, type ServiceFact, type TaskFact } from '../facts.ts'
import { nodeArgument, removalWarning, suspendedText, type VolumesOn } from './node-removal.ts'
import { type HostPort, PortClaims } from '../spec/port-claims.ts'
import { isLive } from '../slots.ts'
import { Spread } from './spread.ts'
import { isOfGeneration } from '../templates.ts'

/** With so many failed tasks of a service in its history a node comes after all others. */
export const TIRED_FAILURES = 5

type Candidates = Readonly<{ nodes: readonly string[]; ids: ReadonlySet<string>; reasons: readonly string[] }>
/** Keys with a count of zero are absent. */
type Counts = Map<string, number>
/** What each task of a service takes on its node: as the service says today, whatever it said before. */
type Needs = Readonly<{ memoryOctets: number; nanoCpus: number; ports: readonly HostPort[]
  claims: PortClaims<HostPort> }>

/** Tasks on the host network bind their ports themselves, so two of them cannot share a node. */
const bindsHostPorts = ({ spec }: ServiceFact): boolean => spec.task.hostNetwork === true && spec.ports.length > 0
const replicasPerNodeMax = (service: ServiceFact): number =>
  bindsHostPorts(service) ? 1 : service.spec.task.maxReplicasPerNode ?? Infinity

const shellQuoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`

/** The load of each node. The tasks of a service must be uncounted before the service changes, and counted again. */
export class Placement {
  readonly #nodes: ReadonlyMap<string, NodeFact>
  readonly #volumesOn: VolumesOn
  readonly #blocked: BlockedServices
  /** By the constraints that they meet. */
  readonly #candidates = new Map<string, Candidates>()
  /** Of the services that reserve resources or have ports of mode "host". */
  readonly #needs = new Map<string, Needs>()
  readonly #perNode: Counts = new Map()
  readonly #reservedMemory: Counts = new Map()
  readonly #reservedCpus: Counts = new Map()
  /** By service, then by node. */
  readonly #perService = new Map<string, Counts>()
  readonly #failures = new Map<string, Counts>()
  /** By node, then by service: tasks that hold ports of mode "host". */
  readonly #portHolders = new Map<string, Counts>()
  /** By service, then by node: the reservations that tentatively() has added or freed, in tasks. */
  readonly #tentative = new Map<string, Counts>()
  /** During tentatively(): how to undo what was counted. */
  #undo: (() => void)[] | null = null

  /** @param nodes call nodesChanged() after each change */
  constructor(nodes: ReadonlyMap<string, NodeFact>, volumesOn: VolumesOn, blocked: BlockedServices) {
    this.#blocked = blocked
    this.#nodes = nodes
    this.#volumesOn = volumesOn
  }

  nodesChanged(): void {
    this.#candidates.clear()
  }

  setService(id: string, service: ServiceFact | undefined): void {
    this.#candidates.clear() // so that constraints that are no longer used do not pile up
    const { reserveMemoryOctets: memoryOctets = 0, reserveNanoCpus: nanoCpus = 0 } = service?.spec.task.resources ?? {}
    const ports = service?.spec.ports.filter(({ mode }) => mode === 'host') ?? []
    if (memoryOctets + nanoCpus + ports.length === 0) this.#needs.delete(id)
    else this.#needs.set(id, { memoryOctets, nanoCpus, ports, claims: new PortClaims(ports) })
  }

  /** Counts a task, or with `by` -1 uncounts it. What failed in an earlier generation of a service says nothing. */
  countTask(task: TaskFact, service: ServiceFact | undefined, by: -1 | 1): void {
    if (isLive(task)) {
      if (!task.isHidden && task.desired === 'running') this.#count(task.service, task.node, by)
    } else if (service !== undefined && isOfGeneration(task, service)) {
      // A command that cannot be started on a node most likely never can.
      const weight = task.state === 'rejected' ? TIRED_FAILURES : task.state === 'failed' ? 1 : 0
      if (weight > 0) addIn(this.#failures, task.service, task.node, by * weight)
    }
  }

  /** Runs `plan`, and then forgets the tasks that it has placed or recounted. */
  tentatively<T>(plan: () => T): T {
    const outer = this.#undo
    const undo: (() => void)[] = this.#undo = []
    try {
      return plan()
    } finally {
      this.#undo = [] // what the steps add to it is discarded
      for (const step of undo) step()
      this.#undo = outer
    }
  }

  /** Counts one more task where the last one of its slot was; null when it cannot stay there. */
  stay(service: ServiceFact, home: string | null): string | null {
    if (home === null || !this.#candidatesOf(service).ids.has(home)) return null
    if (!this.#hasRoom(service.id, home) || !this.#hasPorts(service.id, home)) return null
    if (this.isTired(service.id, home) || this.#isFull(service, home)) return null
    this.#count(service.id, home)
    return home
  }

  /** For a slot whose volume is on `node`: that node, with one more task counted, or why the slot has to wait for it. */
  stayWithVolume(service: ServiceFact, node: NodeFact, volume: string): { node: string | null; reason: string } {
    const { availability, id: home, isAlive, name } = node
    const misfit = misfitOf(service, node)
    if (misfit === null && node.isRestarting === true) return this.waitFor(home)!
    if (node.hasDiskFault === true) return { node: null, reason: `volume "${volume}" is on ${suspendedText(name)}` }
    const why = !isAlive ? 'which is down' : misfit ?? (availability !== 'active' ? `whose availability is "${availability}"`
      : !this.#hasPorts(service.id, home) ? 'where its host-mode port is already in use'
        : this.#isFull(service, home) ? 'which has the maximum number of replicas'
          : this.#hasRoom(service.id, home) ? '' : 'which has insufficient resources')
    if (why !== '') {
      const argument = nodeArgument(node, this.#nodes.values())
      const constraint = `node.${argument === name ? 'hostname' : 'id'}!=${argument}`
      const pins = this.#pinsTo(node, service).map(text => `--constraint-rm ${shellQuoted(text)} `).join('')
      const keep = !isAlive ? '' : misfit !== null ? `change ${name} or the service, or move the volume; `
        : availability === 'active' ? ''
          : `move the volume, or run \`tapmesh node update --availability active ${argument}\`; `
      return { node: null, reason: `volume "${volume}" is on ${name}, ${why}; `
        + `${isAlive || pins !== '' ? keep : this.otherVolumesWarning(node, volume)}to start elsewhere without its data, `
        + `run \`tapmesh service update ${pins}--constraint-add ${constraint} ${service.spec.name}\``
        + (isAlive || pins !== '' ? '' : ` or \`tapmesh node rm ${argument}\``) }
    }
    this.#count(service.id, home)
    return { node: home, reason: '' }
  }

  /** The constraints that no other node meets. */
  #pinsTo(home: NodeFact, { spec }: ServiceFact): string[] {
    const others = [...this.#nodes.values()].filter(({ id }) => id !== home.id)
    return spec.task.constraints.filter(text => others.length > 0 && !others.some(node => meetsAll([text], node)))
  }

  /** For a message that names `volume` already. */
  otherVolumesWarning(node: Pick<NodeFact, 'id' | 'name'>, volume: string): string {
    const hasOthers = [...this.#volumesOn(node.id).values()].some(({ name }) => name !== volume)
    return hasOthers ? removalWarning([node], this.#volumesOn) : ''
  }

  /** No node, if a slot is to wait for `home` to restart; otherwise null. */
  waitFor(home: string): { node: null; reason: string } | null {
    const node = this.#nodes.get(home)
    return node?.isRestarting === true ? { node: null, reason: `${node.name} is restarting` } : null
  }

  /** Whether moving one task of the service from `home` to another node would spread the tasks more evenly. */
  isCrowded(service: ServiceFact, home: string): boolean {
    const { id, spec } = service
    const { nodes } = this.#candidatesOf(service)
    if (spec.mode === 'global' || !nodes.includes(home)) return false
    const own = this.#perService.get(id)
    const spread = this.#spreadOf(service)
    return nodes.some(node => (spread?.improves(home, node) ?? (own?.get(node) ?? 0) + 1 < (own?.get(home) ?? 0))
      && !this.isTired(id, node) && !this.#isFull(service, node)
      && this.#hasRoom(id, node) && this.#hasPorts(id, node))
  }

  /**
   * Stops counting a task that is being replaced, or with `by` 1 counts it again.
   * @param freesRoom it ends before its successor starts, so the successor can have what it has reserved
   */
  recount(task: TaskFact, by: -1 | 1, freesRoom: boolean): void {
    if (freesRoom) this.#reserve(task.service, task.node, by)
    this.#tally(task.service, task.node, by)
    this.#undo?.push(() => this.recount(task, by === 1 ? -1 : 1, freesRoom))
  }

  /** Those that may have the task of `node`, too. */
  othersFor(service: ServiceFact, node: string): readonly string[] {
    if (service.spec.mode === 'global') return []
    // A node could take over several slots at once, and exceed the limit.
    if (replicasPerNodeMax(service) < Infinity) return [node]
    const { nodes } = this.#candidatesOf(service)
    return !this.#needs.has(service.id) ? nodes : nodes.filter(other =>
      other === node || this.#hasRoom(service.id, other) && this.#hasPorts(service.id, other))
  }

  /** The nodes that take new tasks of the service, if they have room. */
  candidatesFor(service: ServiceFact): readonly string[] {
    return this.#candidatesOf(service).nodes
  }

  hasTask(service: ServiceFact, node: string): boolean {
    return this.#perService.get(service.id)?.has(node) === true
  }

  /** The node for one more task, which is counted then; or why there is none. @param among only these nodes */
  choose(service: ServiceFact, slot: string, among?: ReadonlySet<string>): { node: string | null; reason: string } {
    const { ids, nodes, reasons } = this.#candidatesOf(service)
    const isGlobal = service.spec.mode === 'global'
    const here = among !== undefined ? nodes.filter(node => among.has(node))
      : !isGlobal ? nodes : ids.has(slot) ? [slot] : []
    const open = here.filter(node => !this.#isFull(service, node))
    const roomy = open.filter(node => this.#hasRoom(service.id, node))
    const free = roomy.filter(node => this.#hasPorts(service.id, node))
    const node = this.#best(service.id, slot, this.#preferred(service, free))
    if (node === null) {
      return { node, reason: noNode([
        ...isGlobal && here.length > 0 ? [] : reasons,
        ...onNodes(bindsHostPorts(service) ? 'host-mode port already in use' : 'max replicas per node limit reached',
          here.length - open.length),
        ...onNodes('insufficient resources', open.length - roomy.length),
        ...onNodes('host-mode port already in use', roomy.length),
      ]) }
    }
    this.#count(service.id, node)
    return { node, reason: '' }
  }

  /** A node on which the service keeps failing comes last, whatever the placement preferences. */
  #preferred(service: ServiceFact, nodes: readonly string[]): readonly string[] {
    const preferred = this.#spreadOf(service)?.emptiest(nodes.filter(node => !this.isTired(service.id, node))) ?? []
    return preferred.length > 0 ? preferred : nodes
  }

  #spreadOf({ id, spec: { task: { placementPrefs } } }: ServiceFact): Spread | undefined {
    return placementPrefs
      && new Spread(placementPrefs, [...this.#nodes.values()], node => this.#perService.get(id)?.get(node) ?? 0)
  }

  #isFull(service: ServiceFact, node: string): boolean {
    return (this.#perService.get(service.id)?.get(node) ?? 0) >= replicasPerNodeMax(service)
  }

  #best(service: string, slot: string, nodes: readonly string[]): string | null {
    const own = this.#perService.get(service)
    let best: string | null = null
    let bestRank = -1
    let bestHash = -1
    for (const node of nodes) {
      const rank = (this.isTired(service, node) ? 2 ** 40 : 0) + (own?.get(node) ?? 0) * 2 ** 20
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
    const { constraints, identity } = service.spec.task
    const key = JSON.stringify([constraints, identity?.level, identity?.needsCipher])
    const known = this.#candidates.get(key)
    if (known !== undefined) return known
    const ready = [...this.#nodes.values()].filter(node => isRunning(node) && node.availability === 'active')
    const { fitting = [], unfit = [] } = Object.groupBy(ready, node =>
      fits(service.spec.task, node) ? 'fitting' : 'unfit')
    const nodes = fitting.map(node => node.id).sort()
    const found = { nodes, ids: new Set(nodes), reasons: reasonsOf(service, unfit, this.#nodes.size - ready.length) }
    this.#candidates.set(key, found)
    return found
  }

  /** Whether no task of another service has a port of mode "host" there that this one takes. */
  #hasPorts(service: string, node: string): boolean {
    const ports = this.#needs.get(service)?.ports ?? []
    if (ports.length === 0) return true
    const self = this.#portHolders.get(node)?.has(service) === true ? service : null
    const check = (): boolean => [...this.#portHolders.get(node)?.keys() ?? []].every(other =>
      other === self || ports.every(port => this.#needs.get(other)!.claims.overlapping(port).length === 0))
    const result = check()
    if (this.#blocked.isRecording) this.#blocked.recordCheck(node, self ?? JSON.stringify(ports), result, check)
    return result
  }

  #hasRoom(service: string, node: string): boolean {
    const needs = this.#needs.get(service)
    if (needs === undefined || needs.memoryOctets + needs.nanoCpus === 0) return true
    const result = this.#hasLeft(node, needs.memoryOctets, needs.nanoCpus)
    if (this.#blocked.isRecording) {
      // The check is repeated outside the attempt, where a task that is being replaced still has its reservation.
      const tasks = 1 + (this.#tentative.get(service)?.get(node) ?? 0)
      const [bytes, nanoCpus] = [tasks * needs.memoryOctets, tasks * needs.nanoCpus]
      this.#blocked.recordCheck(node, `${bytes} ${nanoCpus}`, result, () => this.#hasLeft(node, bytes, nanoCpus))
    }
    return result
  }

  /** A node of an older release does not report its resources, so a service that reserves any never goes there. */
  #hasLeft(node: string, memoryBytes: number, nanoCpus: number): boolean {
    const total = this.#nodes.get(node)?.resources
    return total !== undefined && total.memoryOctets - (this.#reservedMemory.get(node) ?? 0) >= memoryBytes
      && total.nanoCpus - (this.#reservedCpus.get(node) ?? 0) >= nanoCpus
  }

  isTired(service: string, node: string): boolean {
    return (this.#failures.get(service)?.get(node) ?? 0) >= TIRED_FAILURES
  }

  #count(service: string, node: string, tasks = 1): void {
    this.#blocked.recordChoice()
    this.#reserve(service, node, tasks)
    if (this.#needs.get(service)?.ports.length) addIn(this.#portHolders, node, service, tasks)
    this.#tally(service, node, tasks)
    this.#undo?.push(() => this.#count(service, node, -tasks))
  }

  #reserve(service: string, node: string, tasks: number): void {
    const needs = this.#needs.get(service)
    if (needs === undefined) return
    this.#blocked.loadChanged(node)
    if (this.#undo !== null) addIn(this.#tentative, service, node, tasks)
    addTo(this.#reservedMemory, node, tasks * needs.memoryOctets)
    addTo(this.#reservedCpus, node, tasks * needs.nanoCpus)
  }

  #tally(service: string, node: string, tasks: number): void {
    addTo(this.#perNode, node, tasks)
    addIn(this.#perService, service, node, tasks)
  }
}

/** A clause about a node that may not run the tasks of a service; null if it may. */
function misfitOf({ spec: { task } }: ServiceFact, node: NodeFact): string | null {
  const [unmet] = unmetBy(task.constraints, node)
  if (unmet !== undefined) return `which does not meet the constraint ${shownConstraint(unmet)}`
  const lack = lackOf(task, node)
  return lack && `which has ${lack}`
}

function reasonsOf({ spec: { task } }: ServiceFact, unfit: readonly NodeFact[], away: number): string[] {
  const byReason = Map.groupBy(unfit, node => lackOf(task, node) ?? 'scheduling constraints not satisfied')
  return [...[...byReason].flatMap(([reason, nodes]) => onNodes(reason, nodes.length)).sort(),
    ...away > 0 ? [`${plural(away, 'node')} not available for new tasks`] : []]
}

function onNodes(what: string, count: number): string[] {
  return count > 0 ? [`${what} on ${plural(count, 'node')}`] : []
}

function noNode(reasons: readonly string[]): string {
  return `no suitable node${reasons.length > 0 ? ` (${reasons.join('; ')})` : ''}`
}

function addIn(all: Map<string, Counts>, group: string, key: string, by: number): void {
  const counts = all.get(group) ?? new Map<string, number>()
  addTo(counts, key, by)
  if (counts.size === 0) all.delete(group)
  else all.set(group, counts)
}

function addTo(counts: Counts, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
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
