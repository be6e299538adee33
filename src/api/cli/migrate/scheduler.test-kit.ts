// The orchestrator, updater, scheduler and port allocator of a Swarm, as far as a migration can notice them. As in
// Swarm, the scheduler knows nothing of volumes.
import { isDeepStrictEqual } from 'node:util'
import { makeRandom, pick } from '../../../base/prng.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import { hasEnded, isJob, isRunning, isWanted, type SwarmNode, type SwarmService, type SwarmSpec,
  type SwarmTask } from './engine.ts'
import { hasTemplate } from './outdated.ts'

/** A task whose environment has this entry fails at once. */
export const BROKEN = 'BROKEN=1'

export abstract class FakeScheduler {
  readonly nodes: SwarmNode[]
  readonly services: SwarmService[] = []
  tasks: SwarmTask[] = []
  /** By image: the IDs of the only nodes that have it. */
  readonly imageHolders = new Map<string, string[]>()
  /** The services whose next task fails, and gets a successor on another node. */
  readonly crashesOnce = new Set<string>()
  /** Called before a task starts. */
  onStart: (name: string, task: SwarmTask) => Promise<void> = async () => {}
  readonly #random
  /** The ports that a task was created with. */
  readonly #ports = new WeakMap<SwarmTask, unknown>()
  /** The slots that the last update of a service has removed. The updater leaves their earlier tasks alone. */
  readonly #removed = new WeakMap<SwarmService, unknown[]>()
  #count = 0
  #lastPort = 29_999

  /** The host "node1" has the ID "swarm-node1". */
  constructor(hosts: readonly string[], seed: number) {
    this.#random = makeRandom(seed)
    this.nodes = hosts.map((Hostname, n) => ({ ID: `swarm-${Hostname}`, Version: { Index: 1 },
      Description: { Hostname }, Spec: { Role: n === 0 ? 'manager' : 'worker', Availability: 'active' },
      Status: { State: 'ready' } })
    )
  }

  /** Gives a task that starts its files. */
  protected abstract provide(task: SwarmTask, isScheduled: boolean): void

  /** By slot. */
  running(name: string): SwarmTask[] {
    return this.tasks.filter(task => task.ServiceID === `id-${name}` && isRunning(task))
      .sort((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0))
  }

  /** Its task at this position exits with 0, and is not restarted. */
  complete(name: string, at = 0): void {
    end(this.running(name)[at]!, 'complete')
  }

  async update(service: SwarmService, Spec: SwarmSpec): Promise<void> {
    Object.assign(service, { PreviousSpec: service.Spec, Spec, Version: { Index: service.Version.Index + 1 },
      UpdateStatus: undefined })
    await this.reconcile(service)
  }

  async setAvailability(node: SwarmNode, Availability: string): Promise<void> {
    node.Spec = { ...node.Spec, Availability }
    for (const task of this.tasks.filter(one => Availability === 'drain' && one.NodeID === node.ID && isWanted(one))) {
      const service = this.services.find(({ ID }) => ID === task.ServiceID)!
      end(task, 'shutdown')
      if (service.Spec.Mode.Replicated && restarts(task)) this.#create(service, task.Slot)
    }
    for (const service of this.services.filter(one => !isJob(one))) {
      if (service.Spec.Mode.Global) this.#coverNodes(service)
      await this.#settle(service)
    }
  }

  async reconcile(service: SwarmService): Promise<void> {
    const losesPlacement = service.Spec.TaskTemplate.Placement === undefined
      && this.#slots(service).flat().some(task =>
        task.Spec.Placement !== undefined && hasTemplate(task.Spec, service.Spec)
      )
    if (losesPlacement) throw new Error('dockerd panics: nil Placement')
    const ports = service.Spec.EndpointSpec?.Ports ?? []
    const before = service.Endpoint?.Ports?.length === ports.length ? service.Endpoint.Ports : []
    service.Endpoint = { Spec: service.Spec.EndpointSpec,
      Ports: ports.map(port =>
        port.PublishedPort || port.PublishMode === 'host' ? port
          : { ...port,
            PublishedPort: before.find(one => one.TargetPort === port.TargetPort)?.PublishedPort ?? ++this.#lastPort }
      ) }
    if (service.Spec.Mode.Global) this.#coverNodes(service)
    else this.#scale(service, service.Spec.Mode.Replicated!.Replicas)
    await this.#settle(service)
  }

  /** Starts a task without the scheduler. */
  protected start(service: SwarmService, NodeID: string, Slot: number | undefined): void {
    this.#run(this.#create(service, Slot, NodeID), false)
  }

  /** The tasks that stand for each slot: those that are wanted, or else one that has ended for good. */
  #slots({ ID }: SwarmService): SwarmTask[][] {
    const own = this.tasks.filter(task => task.ServiceID === ID && task.DesiredState !== 'remove')
    return [...Map.groupBy(own, ({ NodeID, Slot }) => Slot ?? NodeID).values()]
      .map(all => all.some(isWanted) ? all.filter(isWanted) : restarts(all.at(-1)!) ? [] : [all.at(-1)!])
      .filter(slot => slot.length > 0)
  }

  /** A slot that goes keeps its earlier tasks until the next update. */
  #scale(service: SwarmService, replicas: number): void {
    const slots = this.#slots(service)
    const numbers = slots.map(([task]) => task!.Slot)
    this.tasks = this.tasks.filter(task =>
      task.ServiceID !== service.ID || numbers.includes(task.Slot) || !hasEnded(task)
    )
    const worth = (slot: SwarmTask[]): number => slot.some(isRunning) ? 2 : Number(slot[0]!.NodeID !== undefined)
    const removed = this.#shuffled(slots).sort((a, b) => worth(b) - worth(a)).slice(replicas).flat()
    for (const task of removed) task.DesiredState = 'remove'
    this.#removed.set(service, removed.map(({ Slot }) => Slot))
    this.tasks = this.tasks.filter(task => task.DesiredState !== 'remove' || isRunning(task))
    for (let slot = 1; numbers.length < replicas; slot++) {
      if (!numbers.includes(slot)) numbers.push(this.#create(service, slot).Slot)
    }
  }

  #coverNodes(service: SwarmService): void {
    for (const node of this.nodes) {
      const slot = this.#slots(service).find(([task]) => task!.NodeID === node.ID)
      if (!allows(service.Spec.TaskTemplate, node)) {
        for (const task of slot?.filter(isWanted) ?? []) end(task, 'shutdown')
      } else if (slot === undefined && node.Spec.Availability === 'active') this.#create(service, undefined, node.ID)
    }
  }

  async #settle(service: SwarmService): Promise<void> {
    do await this.#schedule(service)
    while (this.#updateSlot(service))
  }

  async #schedule(service: SwarmService): Promise<void> {
    const isPending = (task: SwarmTask): boolean =>
      task.ServiceID === service.ID && isWanted(task) && task.Status.State === 'pending'
    for (const task of this.#shuffled(this.tasks.filter(isPending))) {
      const load = ({ ID }: SwarmNode): number =>
        this.running(service.Spec.Name).filter(one => one.NodeID === ID).length
      const holders = this.imageHolders.get(task.Spec.ContainerSpec!.Image)
      const [node] = this.#shuffled(this.nodes).filter(one =>
        (task.NodeID ?? one.ID) === one.ID
        && one.Spec.Availability === 'active' && allows(task.Spec, one) && holders?.includes(one.ID) !== false
      )
        .sort((a, b) => load(a) - load(b))
      task.Status.Err = 'no suitable node'
      if (node === undefined) continue
      task.NodeID = node.ID
      await this.onStart(service.Spec.Name, task)
      this.#run(task, true)
      if (this.crashesOnce.delete(service.Spec.Name)) {
        end(task, 'failed')
        this.#create(service, task.Slot).NodeID = this.nodes.find(other => other !== node)!.ID
      }
      if (!JSON.stringify(task.Spec).includes(BROKEN)) continue
      end(task, 'failed')
      service.UpdateStatus = { State: 'paused' }
    }
  }

  /** Replaces the task of one slot, unless it waits for the last one. @returns whether it did anything */
  #updateSlot(service: SwarmService): boolean {
    if (service.UpdateStatus?.State === 'paused') return false
    const { EndpointSpec, Mode, TaskTemplate, UpdateConfig } = service.Spec
    const nodeOf = ({ NodeID }: SwarmTask): SwarmNode | undefined => this.nodes.find(({ ID }) => ID === NodeID)
    const isClean = (task: SwarmTask): boolean =>
      hasTemplate(task.Spec, service.Spec)
      && isDeepStrictEqual(this.#ports.get(task), EndpointSpec?.Ports ?? [])
      && (isDeepStrictEqual(task.Spec.Placement, TaskTemplate.Placement)
        || (task.NodeID !== undefined && allows(TaskTemplate, nodeOf(task)!)))
    const slots = this.#slots(service).filter(([task]) =>
      Mode.Replicated ? !this.#removed.get(service)?.includes(task!.Slot)
        : nodeOf(task!)!.Spec.Availability === 'active' && allows(TaskTemplate, nodeOf(task!)!)
    )
    const overlapping = slots.find(slot => slot.length > 1 && slot.some(task => isClean(task) && isRunning(task)))
    for (const task of overlapping?.filter(one => !isClean(one)) ?? []) end(task, 'shutdown')
    if (overlapping !== undefined) return true
    const isBusy = service.UpdateStatus !== undefined
      && slots.flat().some(task => isClean(task) && isWanted(task) && !isRunning(task))
    const [slot] = this.#shuffled(slots).filter(tasks => !tasks.some(isClean))
    service.UpdateStatus = slot === undefined ? undefined : { State: 'updating' }
    if (slot === undefined || isBusy) return false
    if (UpdateConfig?.Order !== 'start-first') { for (const task of slot.filter(isWanted)) end(task, 'shutdown') }
    this.#create(service, slot[0]!.Slot, Mode.Global && slot[0]!.NodeID)
    return true
  }

  #create({ ID, Spec }: SwarmService, Slot: number | undefined, NodeID?: string): SwarmTask {
    const id = String(++this.#count)
    const task = { ID: id, ServiceID: ID, NodeID, Slot, CreatedAt: id.padStart(9), DesiredState: 'running',
      Spec: Spec.TaskTemplate, Status: { State: 'pending' } }
    this.#ports.set(task, Spec.EndpointSpec?.Ports ?? [])
    this.tasks.push(task)
    return task
  }

  #run(task: SwarmTask, isScheduled: boolean): void {
    task.Status = { State: 'running', ContainerStatus: { ContainerID: task.ID } }
    this.provide(task, isScheduled)
  }

  #shuffled<T>(all: readonly T[]): T[] {
    return all.map(one => ({ one, rank: pick(this.#random, 1 << 20) })).sort((a, b) => a.rank - b.rank).map(({ one }) =>
      one
    )
  }
}

/** A task that has not started stays pending. */
function end(task: SwarmTask, State: string): void {
  Object.assign(task, { DesiredState: 'shutdown', Status: { ...task.Status, ...isRunning(task) && { State } } })
}

function restarts({ Spec, Status }: SwarmTask): boolean {
  const condition = Spec.RestartPolicy?.Condition ?? 'any'
  return Status.State !== 'failed'
    && (condition === 'any' || (condition === 'on-failure' && Status.State !== 'complete'))
}

function allows({ Placement }: SwarmSpec['TaskTemplate'], { Description, ID, Spec }: SwarmNode): boolean {
  return meetsAll(Placement?.Constraints ?? [],
    { id: ID, name: Description.Hostname, labels: Spec.Labels ?? {} } as never)
}
