// What makes the orchestrator's orders true on this node: it takes a step when rows have changed,
// writes its rows, and has local tasks started, stopped and removed. It lives for one membership.
import { setMaxListeners } from 'node:events'
import { machine as architecture, platform } from 'node:os'
import { sleep } from '../../../base/clock.ts'
import { AbsentError, ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { makeObjectId } from '../../../base/ids.ts'
import { EVERY_SECOND, type Loop } from '../../../base/loop.ts'
import { StorageError } from '../../../base/storage-error.ts'
import { printableLine } from '../../../base/text.ts'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { filesOf, type FilledFile, type PlacedFile } from '../../../cluster/secrets/rows.ts'
import { renderContents } from '../../../cluster/secrets/templating.ts'
import { NOT_SAVED, UNHEALTHY } from '../../../cluster/services/placement/claims.ts'
import { slotKey } from '../../../cluster/services/placement/vacancies.ts'
import { givenHealth } from '../../../cluster/services/spec/given-health.ts'
import { DRAIN_MESSAGE } from '../../../cluster/services/tasks/drain-message.ts'
import { PERMIT_MESSAGE } from '../../../cluster/services/tasks/permit-message.ts'
import { RESERVATION_MESSAGE } from '../../../cluster/services/tasks/reservation-message.ts'
import { Orchestrator } from '../../../cluster/services/tasks/orchestrator.ts'
import { fillPlaceholders } from '../../../cluster/services/spec/placeholders.ts'
import type { LocalEvent, Now, RestoredTask, StartOrder, Surroundings } from '../../../cluster/services/orders.ts'
import { type ServiceTaskRow, taskName } from '../../../cluster/services/rows.ts'
import { inheritedLabels } from '../../../cluster/services/spec/stack-label.ts'
import type { Needs } from '../../network/parts.ts'
import { ImageError } from '../../runtime/images/failure.ts'
import { releaseVolumes } from '../../runtime/tasks/idle-history.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { timeoutMsOf } from '../../store/replica/state.ts'
import type { TaskRecord } from '../../store/state.ts'
import { checkTask } from '../../runtime/tasks/plan.ts'
import type { Tasks } from '../../runtime/tasks/tasks.ts'
import type { TaskSpec, TaskView } from '../../runtime/tasks/views.ts'
import { networkIdOf } from '../../store/records/shapes.ts'
import { hasEnded } from '../../store/task-phase.ts'
import { Adoption, claimOf } from './adoption.ts'
import {
  type Awaited, awaitedOf, lackText, listeningPorts, type OpenPorts, patienceMs, untilReady,
} from './readiness.ts'

const ADOPTION_POLL_MS = 100
/** An address that the task before it has not let go of yet is asked for again for so long. */
const ADDRESS_WAIT_MS = 3000
const ADDRESS_LOOK_MS = 100
/** A task that is not in service after this says why. */
const LATE_MS = 10_000
/** What of an error's text gets into a row. */
const ERROR_LETTERS_MAX = 1000
const PIDS_SHOWN_MAX = 8

export type AgentParts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'plane'> & Readonly<{
  tasks: Tasks
  /** Stops and removes a local task. It never rejects. */
  remove: (container: string) => Promise<void>
  openPorts: (container: string, served: readonly string[]) => ReadonlySet<string> | null
  mayStop?: Surroundings['mayStop']
  /** What is in the secrets and configs of a task. @throws TapmeshError that says which cannot be had */
  contentsOf: (link: ClusterLink, files: readonly PlacedFile[], service: string) => Promise<FilledFile[]>
}>

export class ServiceAgent {
  readonly #parts: AgentParts
  readonly #adoption = new Adoption()
  readonly #local = new Map<string, string>()
  /** Standby tasks that are ready, each with the function that lets it go on. */
  readonly #standby = new Map<string, () => void>()
  /** Tasks whose start can no longer be called off, until it has ended. */
  readonly #spawning = new Set<string>()
  readonly #link: ClusterLink
  readonly #ended: AbortSignal
  readonly #steps: Loop
  /** null: the tasks have not been adopted yet. */
  #machine: Orchestrator | null = null
  #events: LocalEvent[] = []
  /** The tasks of the previous daemon have been checked for processes. */
  #isRecovered = false
  /** Tasks of which it is being found out where they listen. */
  #learning = 0

  constructor(parts: AgentParts, link: ClusterLink, ended: AbortSignal) {
    this.#parts = parts
    this.#link = link
    this.#ended = ended
    this.#steps = parts.loops.add({ what: 'reconcile services', backoff: EVERY_SECOND, signal: ended },
      () => this.#pass())
    setMaxListeners(0, ended)
    ended.addEventListener('abort', () => this.#release([...this.#standby.keys()]), { once: true })
    void parts.tasks.recovered.then(() => { this.#isRecovered = true })
  }

  /** Rows have changed. */
  follow(): void {
    this.#steps.run()
  }

  /** A message about tasks that are about to stop or start has come. */
  #hear(from: string | null, octets: Uint8Array): void {
    if (this.#ended.aborted) return
    if (this.#machine?.hear(this.#parts.clock.nowMs(), from, octets) === true) this.#steps.request()
  }

  #pass(): void {
    if (this.#machine === null && this.#adoption.restoreRows(this.#link, this.#parts)) this.#begin()
    if (this.#machine === null) this.#steps.request(ADOPTION_POLL_MS)
    else this.#step(this.#machine)
  }

  #begin(): void {
    const { log, state, tasks: { remnants } } = this.#parts
    const link = this.#link
    for (const tag of [DRAIN_MESSAGE, PERMIT_MESSAGE, RESERVATION_MESSAGE]) {
      link.onMessage(tag, (from, bytes) => this.#hear(from, bytes))
    }
    const local = new Map(state.tasks.list().filter(task => task.service !== null)
      .map(task => [task.service!.taskId, task]))
    remnants.stopUnrecorded(id => state.tasks.get(id) !== undefined,
      new Map([...link.restoredTasks.values()].flatMap(row => row.container === null ? [] : [[row.container, row]])))
    const restored = [...link.restoredTasks].map(([id, row]): RestoredTask => {
      const task = local.get(id)
      const remnant = task === undefined ? remnants.all.get(row.container ?? '') : undefined
      if (remnant !== undefined) {
        void remnant.gone.then(() => this.#tell({ type: 'ended', task: id, exitCode: null }))
        return { id, row, local: 'unrecorded', container: row.container, exitCode: null }
      }
      return { id, row, local: task === undefined ? 'none' : localState(task, row),
        container: task?.id ?? null, exitCode: task?.exitCode ?? null, error: task?.error ?? null,
        isInterrupted: task !== undefined && this.#isInterrupted(task.id) }
    })
    this.#machine = new Orchestrator({ node: link.nodeId, makeId: makeObjectId, restored, facts: link.records.facts,
      drainCounters: link.drainCounters }, this.#now())
    for (const [id, task] of local) {
      if (!link.restoredTasks.has(id)) {
        log.warn({ task: task.name }, 'removing service task that has no cluster record')
        void this.#parts.remove(task.id)
      } else {
        this.#local.set(id, task.id)
        if (hasEnded(task)) continue
        this.#watch(id, task.id)
        const row = link.restoredTasks.get(id)!
        const awaited = awaitedOf(link.records.services.get(row.service)?.spec ?? {}, null)
        if (task.health !== null) void this.#followHealth(id, task.id)
        else if (row.state === 'starting') void this.#followPorts(id, task.id, awaited)
        else void this.#learn(id, this.#portsOf(task.id, awaited), row.listens)
      }
    }
  }

  #step(machine: Orchestrator): void {
    const { clock, log, state } = this.#parts
    const link = this.#link
    const events = this.#events
    this.#events = []
    try {
      const orders = machine.step(this.#now(), this.#surroundings(link), events)
      if (orders.writes.length > 0) link.write(orders.writes)
      for (const { octets, skipsDisk, to } of orders.words) {
        if (skipsDisk === true) link.sendNow(to, octets)
        else link.send(to, octets)
      }
      if (orders.calls.length > 0) link.ping(orders.calls)
      for (const order of orders.starts) void this.#start(order, link)
      this.#release([...this.#standby.keys()].filter(id => !machine.isLive(id) || machine.isReleased(id)))
      for (const id of orders.stops) void this.#stop(id)
      for (const [task, nodes] of orders.unheard) {
        log.warn({ task, nodes }, 'stopping task before all nodes acknowledged the drain')
      }
      for (const id of orders.forgets) this.#forget(id)
      // A new daemon writes every row again, so this is repeated after a crash.
      for (const id of orders.writes.map(({ key }) => key.slice(key.indexOf('/') + 1))) {
        if (machine.isRetired(id) && this.#local.has(id)) releaseVolumes(state, this.#local.get(id)!)
      }
      this.#steps.request(orders.wakeAtMs - clock.nowMs())
    } catch (error) {
      machine.doubt()
      throw error
    }
  }

  #surroundings(link: ClusterLink): Surroundings {
    const { clock, config, plane, state, tasks } = this.#parts
    const restMs = config.addresses.restSeconds * 1000
    const lacks = new Map<string, ReadonlyMap<string, string>>()
    let unlisted: readonly string[] | undefined
    let occupants: ReadonlyMap<string, string> | undefined
    return {
      mayJudge: link.replica.may('judge slots'), isFollowed: link.isFollowed && plane.publisher.isCurrent,
      mustNotClaim: !link.replica.may('claim slots') || link.records.suspended.has(link.nodeId),
      timeoutMsOf, lag: link.lag,
      contact: id => link.contact(id),
      mayStop: (task, service) => this.#parts.mayStop?.(task, service) ?? true,
      acceptsTasks: () => tasks.unit.acceptsTasks && !this.#isDiskFailing,
      unlisted: () => unlisted ??= link.peerIds.filter(id => !link.records.nodes.has(id)),
      // The disk may still refuse the rows that wait behind a job.
      isSaved: () => state.unsaved.size === 0 && state.disk.lastJob === null,
      occupantOf: (service, slot) => !this.#isRecovered ? ''
        : (occupants ??= this.#occupants()).get(slotKey(service, slot)) ?? null,
      mayHaveProcess: (service, slot) => this.#mayHaveProcess(service, slot),
      lackOf(network, key) {
        if (!lacks.has(network)) lacks.set(network, link.records.leaseBook.lacksOf(network, clock.wallMs(), restMs))
        return lacks.get(network)!.get(key) ?? null
      },
    }
  }

  get #isDiskFailing(): boolean {
    return [...this.#parts.state.unsaved.keys()].some(path => path.endsWith('.db'))
  }

  /** By slotKey(): why a slot is not free although the orchestrator has no live task in it. */
  #occupants(): Map<string, string> {
    const { state, tasks } = this.#parts
    const occupants = new Map<string, string>()
    for (const { id, name, service } of state.tasks.list()) {
      if (service === null || this.#machine?.isLive(service.taskId) === true || tasks.isFinished(id)) continue
      occupants.set(slotKey(service.service, service.slot), `waiting for the earlier task ${name} to exit`)
    }
    for (const { pids, service, slot } of tasks.remnants.all.values()) {
      occupants.set(slotKey(service, slot), 'waiting for processes of an earlier task to exit: '
        + `PID ${pids.slice(0, PIDS_SHOWN_MAX).join(', ')}; if they remain, check their storage or reboot the node`)
    }
    return occupants
  }

  /** A start or an exit may wait for a disk that hangs, so this asks the kernel. */
  #mayHaveProcess(service: string, slot: string): boolean {
    const { state, tasks } = this.#parts
    if (!this.#isRecovered) return true
    const isInSlot = (one: Readonly<{ service: string; slot: string }>): boolean =>
      one.service === service && one.slot === slot
    if ([...tasks.remnants.all.values()].some(isInSlot)) return true
    return state.tasks.list().some(task => task.service !== null && isInSlot(task.service)
      && (this.#spawning.has(task.service.taskId) || tasks.hasProcess(task)))
  }

  #tell(event: LocalEvent): void {
    if (this.#ended.aborted) return
    this.#events.push(event)
    this.#steps.request()
  }

  async #start(order: StartOrder, link: ClusterLink): Promise<void> {
    const { log, tasks } = this.#parts
    try {
      const contents = await this.#parts.contentsOf(link, filesOf(order.service.spec.task), order.service.id)
      for (const { id } of order.service.spec.task.networks) {
        if (link.records.networks.get(id)?.encrypted === true) await link.sealing.awaitKey(id)
      }
      const spec = { ...taskSpecOf(order, contents), pullsFor: deploymentOf(order, link) }
      const task = await tasks.withFiles(spec, async ready => {
        if (order.isStandby) await this.#standBy(ready, order.task)
        const claim = claimOf(link, order)
        // Other nodes learn of the claim only when it is on disk, and would start the slot too.
        if (claim !== undefined) await link.save()
        return this.#run({ ...ready, claim }, order.task)
      })
      // It was taken back in its last moment before it began.
      if (!this.#ended.aborted && !this.#machine!.isLive(order.task)) return void this.#parts.remove(task.id)
      this.#local.set(order.task, task.id)
      this.#watch(order.task, task.id)
      const awaited = awaitedOf(order.service.spec, order.listens)
      this.#tell({ type: 'started', task: order.task, container: task.id,
        awaitsPorts: task.health === null && patienceMs(new Set(), awaited) > 0 })
      void (task.health === null ? this.#followPorts(order.task, task.id, awaited)
        : this.#followHealth(order.task, task.id))
    } catch (error) {
      if (!tasks.unit.acceptsTasks) {
        return this.#tell({ type: 'ended', task: order.task, exitCode: null, isInterrupted: true })
      }
      log.warn({ service: order.service.spec.name, slot: order.slot, err: error },
        'failed to start service task')
      // A failure would pause an update of the service, or roll it back.
      const cause = error instanceof StorageError && this.#isDiskFailing ? `${NOT_SAVED}: ` : ''
      this.#tell({ type: 'refused', task: order.task,
        error: `${cause}${(error as Error).message}`.slice(0, ERROR_LETTERS_MAX),
        isForGood: [AbsentError, ImageError, UsageError].some(kind => error instanceof kind) })
    } finally {
      this.#spawning.delete(order.task)
    }
  }

  /** Checks a task, and waits with its image and secrets until the old task has ended or this one is withdrawn. */
  async #standBy(spec: TaskSpec, id: string): Promise<void> {
    await checkTask(spec)
    if (this.#ended.aborted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#standby.set(id, resolve)
    this.#tell({ type: 'prepared', task: id })
    await promise
  }

  #release(ids: readonly string[]): void {
    for (const id of ids) {
      this.#standby.get(id)?.()
      this.#standby.delete(id)
    }
  }

  /** An address may have to be waited for. */
  async #run(spec: TaskSpec, id: string): Promise<TaskView> {
    const { clock, tasks } = this.#parts
    const untilMs = clock.nowMs() + ADDRESS_WAIT_MS
    for (;;) {
      try {
        return await tasks.start(spec, isLast => {
          if (this.#ended.aborted) throw new NotFoundError('this node has left the cluster')
          if (this.#machine?.maySpawn(id) !== true) throw new NotFoundError('task was shut down before it started')
          if (isLast) this.#spawning.add(id)
        })
      } catch (error) {
        if (!(error instanceof ConflictError) || clock.nowMs() >= untilMs) throw error
        await sleep(clock, ADDRESS_LOOK_MS)
      }
    }
  }

  /** Tell when a task without a check takes connections. */
  async #followPorts(id: string, container: string, awaited: Awaited): Promise<void> {
    const openPorts = this.#portsOf(container, awaited)
    const ready = untilReady(openPorts, awaited, this.#parts.clock, this.#ended)
    void this.#explain(id, ready, () => lackText(openPorts() ?? new Set(), awaited))
    const found = await ready
    if (found === null) return
    const listens = found < 0 ? undefined : found
    this.#tell({ type: 'running', task: id, container, listens, pid: this.#pidOf(container) })
    if (!this.#ended.aborted) await this.#learn(id, openPorts, listens)
  }

  /** Tell on how many ports a task listens, unless that is `known`. */
  async #learn(id: string, openPorts: OpenPorts, known: number | undefined): Promise<void> {
    await this.#parts.tasks.recovered
    this.#learning += 1
    const listens = await listeningPorts(openPorts, this.#parts.clock, this.#ended, () => this.#learning - 1)
    this.#learning -= 1
    if (listens !== null && listens !== known) this.#tell({ type: 'listening', task: id, listens })
  }

  /** Tell why a task is not in service, where `ready` takes long to settle. */
  async #explain(id: string, ready: Promise<unknown>, why: () => string): Promise<void> {
    const late = sleep(this.#parts.clock, LATE_MS, this.#ended)
    const isLate = await Promise.race([ready.then(() => false), late.then(() => true)])
    if (isLate && !this.#ended.aborted) {
      this.#tell({ type: 'late', task: id, error: why().slice(0, ERROR_LETTERS_MAX) })
    }
  }

  /** The last line of what the last check of a task has said. */
  #saidOf(container: string): string {
    return printableLine(this.#parts.tasks.health.of(container)?.output.trim().split('\n').at(-1) ?? '')
  }

  #portsOf(container: string, { published }: Awaited): OpenPorts {
    return () => this.#ended.aborted ? null : this.#parts.openPorts(container, published)
  }

  #pidOf(container: string): number | undefined {
    return this.#parts.state.tasks.get(container)?.pid ?? undefined
  }

  /** Tell when a task with a check takes connections, and when it is not well any more. */
  async #followHealth(id: string, container: string): Promise<void> {
    const { log, tasks } = this.#parts
    const known = tasks.reaches(container, 'healthy', 'unhealthy')
    void this.#explain(id, known, () => `not healthy yet${colon(this.#saidOf(container))}`)
    let status = await known
    if (status === 'healthy') {
      this.#tell({ type: 'running', task: id, container, pid: this.#pidOf(container) })
      status = await tasks.reaches(container, 'unhealthy')
    }
    if (status !== 'unhealthy') return
    const said = this.#saidOf(container)
    log.warn({ task: id, output: said, said }, 'service task is unhealthy')
    this.#tell({ type: 'unhealthy', task: id,
      error: `${UNHEALTHY}${colon(said)}`.slice(0, ERROR_LETTERS_MAX) })
  }

  #watch(id: string, container: string): void {
    const { log, tasks } = this.#parts
    void tasks.ended(container).then(({ error, exitCode }) => {
      if (this.#ended.aborted) return
      this.#tell({ type: 'ended', task: id, exitCode, error, isInterrupted: this.#isInterrupted(container) })
    }).catch(error => log.error({ task: id, err: error }, 'failed to wait for task exit'))
  }

  /** An interrupted task is always replaced, so one that must never be restarted is not reported as such. */
  #isInterrupted(container: string): boolean {
    const { state, tasks } = this.#parts
    const service = this.#link.records.services.get(state.tasks.get(container)?.service?.service ?? '')
    return service?.spec.task.restart.condition !== 'none' && tasks.isInterrupted({ id: container })
  }

  async #stop(id: string): Promise<void> {
    const { log, tasks } = this.#parts
    const container = this.#local.get(id)
    try {
      if (container !== undefined) await tasks.stop(container)
    } catch (error) {
      if (!(error instanceof NotFoundError)) {
        log.error({ task: id, err: error }, 'failed to stop service task')
      }
      this.#tell({ type: 'ended', task: id, exitCode: null })
    }
  }

  #forget(id: string): void {
    const container = this.#local.get(id)
    this.#local.delete(id)
    if (container !== undefined) void this.#parts.remove(container)
  }

  #now(): Now {
    const { clock } = this.#parts
    return { nowMs: clock.nowMs(), wallMs: clock.wallMs() }
  }
}

const colon = (text: string): string => text === '' ? '' : `: ${text}`

/** One that was not in service yet has still to show that it is well. */
function localState(task: TaskRecord, row: ServiceTaskRow): RestoredTask['local'] {
  if (hasEnded(task)) return 'ended'
  return row.state === 'starting' ? 'starting' : 'running'
}

// ---- the local task that a slot of a service becomes ----

/** The names that Docker gives them: `ps --filter label=…` is used with these. */
const LABEL = 'com.docker.swarm'

function deploymentOf({ service: { generation, id, spec } }: StartOrder, link: ClusterLink): TaskSpec['pullsFor'] {
  // A service that is removed and created again has the same ID, and starts at generation 1.
  const createdAt = link.records.facts.rows.get(id)?.createdAt
  return spec.task.pullsTag && { service: id, deployment: `${createdAt}/${generation}` }
}

/** @throws UsageError when a template in it cannot be filled */
function taskSpecOf({ task, service, slot, node, networks }: StartOrder, contents: readonly FilledFile[]): TaskSpec {
  const { name, task: { identity: _, pullsTag: _pullsTag, ...template } } = service.spec
  const fullName = taskName(name, slot, task)
  const context = {
    Service: { ID: service.id, Name: name, Labels: service.spec.labels },
    Node: { ID: node.id, Hostname: node.name, Platform: { Architecture: architecture(), OS: platform() } },
    Task: { ID: task, Name: fullName, Slot: slot },
  }
  const filled = fillPlaceholders(template, context)
  return {
    ...template, ...filled,
    contents: renderContents(contents, filled.env, context),
    name: fullName,
    // An older manager attaches every service with ports to the ingress network when it updates it.
    networks: networks.filter(({ network }) => template.hostNetwork !== true || network !== networkIdOf(INGRESS_NETWORK)),
    labels: {
      ...inheritedLabels(service.spec.labels, template.containerLabels),
      [`${LABEL}.node.id`]: node.id,
      [`${LABEL}.service.id`]: service.id,
      [`${LABEL}.service.name`]: name,
      [`${LABEL}.task.id`]: task,
      [`${LABEL}.task.name`]: fullName,
    },
    health: template.health && givenHealth(template.health),
    stdin: template.openStdin === true ? 'open' : 'none',
    awaitsClient: false,
    service: { service: service.id, slot, taskId: task },
    promiscuous: false,
    remove: false,
  }
}
