// The life of tasks: a namespace with endpoints, and in most of them a process. What a task is to
// have is written down before the kernel is touched, so a daemon that is killed at any line leaves
// nothing unknown.
import { rmSync } from 'node:fs'
import type { Clock } from '../../base/clock.ts'
import { ConflictError } from '../../base/errors.ts'
import { findNamed } from '../../base/ids.ts'
import type { Log } from '../../base/log.ts'
import { settlesWithin } from '../../base/promises.ts'
import { outOfMemoryText } from '../../cluster/services/resources.ts'
import type { HealthCheck } from '../../cluster/services/rows.ts'
import { closeTap, type Tap } from '../../kernel/device/tap-device.ts'
import { isProcess } from '../../kernel/process/processes.ts'
import { openPorts } from '../../kernel/socket/port-holders.ts'
import type { Core } from '../core.ts'
import type { DnsServers } from '../dns/servers.ts'
import type { WayOut } from '../egress/way-out.ts'
import type { Exclusive } from '../exclusive.ts'
import { Images } from '../images/images.ts'
import { layerOf, removeLayer } from '../images/layers.ts'
import { routeMulticast } from '../networks/multicast.ts'
import type { Networks } from '../networks/networks.ts'
import type { EndpointRecord, TaskRecord } from '../storage/state.ts'
import type { AttachedClient, ExecPlaceView, TaskSpec, TaskStdio, TaskView } from '../views.ts'
import { Volumes } from '../volumes/volumes.ts'
import { backgroundReason } from './background.ts'
import { TaskCgroups } from './cgroups.ts'
import { answerDatagrams, netnsOf, openEndpoint, openTap, removeNetns } from './endpoints.ts'
import { execPlaceOf } from './exec-place.ts'
import { taskDirectory, writeTaskFiles } from './files.ts'
import { HealthMonitor, type HealthStatus, type Verdict } from './health.ts'
import { logPath } from './log-files.ts'
import { withMounts } from './mount-sources.ts'
import { ensureNetns, isAbandoned, leaveGivenNetns, restoreNetns } from './netns.ts'
import { ownMounts } from './own-mounts.ts'
import { planTask } from './plan.ts'
import { checkPort } from './port-check.ts'
import {
  adoptProcess, exitCodeOf, type Home, killRest, runBeside, signalTask, type Started, startProcess,
} from './processes.ts'
import { leavePlaces, makePlaces } from './secret-files.ts'
import { StreamsOfTasks } from './streams.ts'
import { taskView } from './view.ts'

const KILLED_EXIT_CODE = 137 // 128 + SIGKILL, as shells and containers show it

export type TaskParts = Readonly<{
  core: Core
  networks: Networks
  changes: Exclusive
  /** What each task has beside its endpoints: names, and a way out of the cluster. */
  dns: DnsServers
  wayOut: WayOut
  clock: Clock
}>

export class Tasks {
  readonly #core: Core
  readonly #networks: Networks
  readonly #changes: Exclusive
  readonly #clock: Clock
  readonly #dns: DnsServers
  readonly #wayOut: WayOut
  readonly #cgroups: TaskCgroups
  readonly #exits: ExitWatcher
  readonly health: HealthMonitor
  readonly images: Images
  readonly volumes: Volumes
  readonly #streams: StreamsOfTasks
  /** Settles when the ends of tasks from before a restart are watched: what waits for one needs it. */
  readonly #recovered = Promise.withResolvers<void>()

  constructor({ changes, clock, core, dns, networks, wayOut }: TaskParts, cgroups = new TaskCgroups(core.log)) {
    this.#core = core
    this.#networks = networks
    this.#changes = changes
    this.#clock = clock
    this.#dns = dns
    this.#wayOut = wayOut
    this.#cgroups = cgroups
    this.#exits = new ExitWatcher(changes, core.log)
    this.health = new HealthMonitor(clock)
    this.images = new Images(core)
    this.volumes = new Volumes(core)
    this.#streams = new StreamsOfTasks({
      log: core.log, bytesMax: () => core.config.tasks.logOctetsMax,
      pidPath: `${core.config.paths.state}/log-copier.pid`, cgroup: cgroups.pathOf({ id: 'log-copier' }),
      tasks: () => core.state.tasks, directoryOf: task => taskDirectory(core, task),
    })
  }

  /** All tasks from before a restart. */
  areRecovered(): void {
    this.#recovered.resolve()
  }

  /** Settles when all tasks from before the start are taken up. */
  get recovered(): Promise<void> {
    return this.#recovered.promise
  }

  list(): TaskView[] {
    return this.#core.state.tasks.map(task => this.#viewOf(task))
  }

  find(which: string): TaskRecord {
    return findNamed('task', this.#core.state.tasks, which)
  }

  view(which: string): TaskView {
    return this.#viewOf(this.find(which))
  }

  /** The first of these states of health that it reaches; null when it has ended, or has no check. */
  async reaches(id: string, ...statuses: HealthStatus[]): Promise<HealthStatus | null> {
    await this.#recovered.promise
    return this.health.reaches(id, ...statuses)
  }

  /** Ports at which the network reaches it, "80/tcp"; null when it has ended. @param served see openPorts() */
  openPorts(id: string, served: readonly string[]): ReadonlySet<string> | null {
    const task = this.#core.state.tasks.find(one => one.id === id)
    if (task === undefined || task.pid === null || !isProcess(task.pid, task.pidStart ?? '')) return null
    return openPorts(task.pid, served)
  }

  logPathOf(which: string): string {
    return logPath(taskDirectory(this.#core, this.find(which)))
  }

  /** The configuration has been reloaded. */
  applyLogLimit(): void {
    this.#streams.applyLogLimit()
  }

  /** Whether the task has ended and all of its output is in its log. */
  isLogComplete(which: string): boolean {
    const task = this.find(which)
    return (task.state === 'exited' || task.state === 'failed') && this.#exits.of(task) === undefined
  }

  /** The task when its process has ended; at once when it has ended already, or never had one. */
  async ended(which: string): Promise<Pick<TaskRecord, 'error' | 'exitCode' | 'state'>> {
    const task = this.find(which)
    await this.#untilWatched(task)
    await this.#exits.of(task)
    return task
  }

  /** A task is listed before it has its process, both during its start and after a restart of the daemon. */
  async #untilWatched(task: TaskRecord): Promise<void> {
    await this.#recovered.promise
    if (!task.complete) await this.#changes.run(() => {})
  }

  execPlace(which: string, user?: string): ExecPlaceView {
    return execPlaceOf(this.find(which), user)
  }

  attachClient(which: string, client: AttachedClient): TaskStdio {
    return this.#streams.attach(this.find(which), client)
  }

  /** Tasks live on, and keep their terminals. */
  closeStreams(): Promise<void> {
    return this.#streams.close()
  }

  /** A person waits for its end, or is about to. */
  hurry(which: string): void {
    this.#exits.hurry(this.find(which))
  }

  /** Have the image of a task and all that it mounts, and make the change that runs it. It may take long, so not in a turn. */
  async withFiles<T>(spec: TaskSpec, change: (ready: TaskSpec) => Promise<T>): Promise<T> {
    return this.images.withImage(spec, inImage =>
      withMounts(this.volumes, this.#core.config.node.name, inImage, change))
  }

  /** A change: it is called in its turn. @param spec of withFiles() */
  async run(spec: TaskSpec): Promise<TaskView> {
    const task = planTask(this.#core, this.#networks, this.#wayOut, spec, this.#clock.wallMs())
    const { state } = this.#core
    state.tasks.push(task)
    try {
      this.#core.save()
      this.volumes.settleFor(task, spec.prepared?.volumes ?? new Map())
      await this.attach(task)
      if (task.command.length > 0) this.#start(task, spec)
      task.complete = true
      this.#core.save()
    } catch (error) {
      await this.discard(task)
      throw error
    }
    this.#core.log.info({ task: task.name, id: task.id, pid: task.pid }, 'task started')
    return this.#viewOf(task)
  }

  /**
   * Make the namespace and every endpoint that is not held yet, and publish them.
   * @param isKept its namespace is there: only what went with the last daemon is made, devices held and names served
   */
  async attach(task: TaskRecord, isKept = false): Promise<void> {
    if (task.handedOver !== undefined) return // it has none yet
    const netns = netnsOf(task)
    if (!isKept) {
      writeTaskFiles(this.#core, task)
      await ensureNetns(this.#core, task)
    }
    const opened = new Map<number, Tap>()
    try {
      for (const endpoint of task.endpoints) {
        if (this.#core.taps.has(endpoint.portId)) continue
        const network = this.#core.inUse(this.#networks.find(endpoint.network))
        const tap = isKept ? openTap(netns, endpoint, this.#core.tapKind)
          : await openEndpoint(netns, endpoint, network, this.#core.tapKind)
        opened.set(endpoint.portId, tap)
        this.#noteKind(task, endpoint, tap)
      }
      if (!isKept) {
        await answerDatagrams(this.#core, task)
        await routeMulticast(this.#core, task)
        await this.#wayOut.attach(task)
      }
      this.#dns.look(task, isKept)
    } catch (error) {
      for (const tap of opened.values()) closeTap(tap)
      throw error
    }
    if (opened.size === 0) return
    this.#core.queueDrops.look(netns, task.endpoints)
    for (const [portId, tap] of opened) this.#core.taps.set(portId, tap)
    this.#core.publish()
  }

  /** A device keeps the kind that it was made with. */
  #noteKind(task: TaskRecord, endpoint: EndpointRecord, tap: Tap): void {
    const { count, steering } = this.#core.tapKind
    if (tap.isMultiQueue || count === 1 || steering < 0) return
    this.#core.log.info({ task: task.name, device: endpoint.interface },
      'existing TAP device is single-queue; one packet worker serves it until the task is recreated')
  }

  /**
   * Take up a task from before a restart: its process may live, or have ended meanwhile.
   * @param isHurried what the kernel has kept of it is looked at by the next reconciling
   */
  async recover(task: TaskRecord, isHurried: boolean): Promise<void> {
    this.#cgroups.gather(task)
    const lives = task.pid !== null && task.pidStart !== null && isProcess(task.pid, task.pidStart)
    this.#streams.takeUp(task, this.#homeOf(task))
    if (await this.endAbandoned(task)) return
    if (task.command.length > 0 && !lives) return this.#finish(task)
    await this.attach(task, isHurried && task.givenNetns === null && restoreNetns(this.#core, task))
    if (lives) this.#watch(task, adoptProcess(task.pid!, task.pidStart!))
  }

  /**
   * A change. A task without a process of ours ends with the namespace that somebody else has made for it.
   * @returns whether that is so
   */
  async endAbandoned(task: TaskRecord): Promise<boolean> {
    if (!isAbandoned(this.#core, task)) return false
    task.error = `network namespace ${task.givenNetns?.path} no longer exists`
    task.exitCode = 0
    task.finishedAt = new Date(this.#clock.wallMs()).toISOString()
    task.state = 'exited'
    await this.#detach(task)
    this.#core.saveSurely()
    this.#core.log.info({ task: task.name, path: task.givenNetns?.path }, 'task exited: network namespace removed')
    if (task.remove) await this.discard(task)
    return true
  }

  /** A task that had ended before a restart holds nothing in the kernel. */
  async tidy(task: TaskRecord): Promise<void> {
    await this.#detach(task)
    await this.#streams.end(task, this.#homeOf(task))
    if (task.remove) await this.discard(task)
  }

  signal(which: string, signal: NodeJS.Signals): void {
    const task = this.find(which)
    if (task.pid === null || task.pidStart === null) {
      throw new ConflictError(`task "${task.name}" is not running`, { task: task.name })
    }
    this.#signal(task, signal)
  }

  /**
   * Its stop signal, and KILL for what is left after `graceMs`, by default the task's own. It waits for an
   * end, so not in a turn.
   */
  async stop(which: string, graceMs?: number): Promise<TaskView> {
    const task = this.find(which)
    await this.#untilWatched(task)
    const ending = this.#exits.of(task)
    if (ending !== undefined && task.pid !== null) {
      task.state = 'stopping'
      this.#signal(task, task.stopSignal)
      if (!await settlesWithin(ending, graceMs ?? task.stopGraceMs)) {
        this.#signal(task, 'SIGKILL')
        await ending
      }
    }
    return this.#viewOf(task)
  }

  /**
   * It waits for an end, so not in a turn; the removal itself takes one.
   * @param volumes also those of its own
   * @param isOwn   the daemon does it by itself, and nobody waits
   */
  async remove(which: string, force: boolean, volumes: boolean, isOwn = false): Promise<void> {
    const task = this.find(which)
    const withVolumes = volumes || task.remove
    await this.#recovered.promise
    const ending = this.#exits.of(task)
    if (ending !== undefined) {
      if (!force) throw runningError(task)
      task.remove = false // it is being removed right here
      this.#signal(task, 'SIGKILL')
      await ending
    }
    const discard = (): Promise<void> => {
      // It was being started when we looked first.
      if (!force && this.#exits.of(task) !== undefined) throw runningError(task)
      return this.discard(task, withVolumes)
    }
    await (isOwn ? this.#changes.runSurely(discard) : this.#changes.run(discard))
    this.#core.log.info({ task: task.name, id: task.id }, 'task removed')
  }

  /**
   * Undo all of a task, whatever of it is there.
   * @param withVolumes also volumes of its own: of one that never began, or is not kept, too
   */
  async discard(task: TaskRecord, withVolumes = task.remove || !task.complete): Promise<void> {
    if (!this.#core.state.tasks.includes(task)) return // its namespace's name may belong to a new task by now
    await this.#detach(task)
    await this.#streams.end(task, this.#homeOf(task))
    // First, for its output may be what has filled the disk.
    rmSync(taskDirectory(this.#core, task), { recursive: true, force: true })
    if (task.image !== null) {
      removeLayer(this.#core.config.paths.state, task.id)
        .catch(error => this.#core.log.warn({ task: task.name, err: error }, 'failed to delete layer of removed task'))
    }
    const { state } = this.#core
    state.tasks = state.tasks.filter(other => other.id !== task.id)
    if (withVolumes) this.volumes.removeOwn(task)
    this.#core.saveSurely()
  }

  #start(task: TaskRecord, spec: TaskSpec): void {
    this.#cgroups.limit(task)
    makePlaces(task)
    const home = this.#homeOf(task)
    const mounts = ownMounts(this.#core, task, home.directory)
    const started = this.#streams.around(task, home, spec, stdio =>
      startProcess(task, home, { mounts, contents: spec.contents ?? [], stdio, window: spec.window }))
    task.pid = started.pid
    task.pidStart = started.pidStart
    task.state = 'running'
    task.startedAt = new Date(this.#clock.wallMs()).toISOString()
    this.#watch(task, started)
  }

  #signal(task: TaskRecord, signal: NodeJS.Signals | number): void {
    signalTask(task, taskDirectory(this.#core, task), signal)
  }

  #watch(task: TaskRecord, started: Started): void {
    const ended = started.ended.then(() => this.#streams.met(task))
    this.#exits.watch(task, ended, () => this.#finish(task))
    const { health } = task
    if (health !== null) this.health.watch(task.id, health, () => this.#check(task, health))
  }

  async #check(task: TaskRecord, { command, tcpPort, timeoutMs }: HealthCheck): Promise<Verdict> {
    if (tcpPort !== null) return checkPort(task.pid ?? 0, this.#cgroups.pathOf(task), tcpPort)
    try {
      const { exitCode, output } = await runBeside(task, this.#homeOf(task), command, timeoutMs)
      return exitCode === null
        ? { isWell: false, output: `health check exceeded timeout (${timeoutMs / 1000}s)` }
        : { isWell: exitCode === 0, output: output === '' && exitCode !== 0 ? `exit code ${exitCode}` : output }
    } catch (error) {
      return { isWell: false, output: error instanceof Error ? error.message : String(error) }
    }
  }

  /** The process has ended: write down how, and let go of what it held. */
  async #finish(task: TaskRecord): Promise<void> {
    // Undone already; the namespace of its name may be somebody else's by now.
    if (!this.#core.state.tasks.includes(task)) return
    task.exitCode = exitCodeOf(taskDirectory(this.#core, task)) ?? KILLED_EXIT_CODE
    task.finishedAt = new Date(this.#clock.wallMs()).toISOString()
    this.#streams.release(task)
    task.error = await backgroundReason(task, this.#cgroups.pathOf(task))
    await this.#streams.flush(task, this.#homeOf(task))
    task.pid = null
    task.pidStart = null
    task.state = 'exited'
    if (task.exitCode !== 0 && task.resources !== null && (task.oomKilled || this.#cgroups.wasOutOfMemory(task))) {
      task.oomKilled = true
      task.error = outOfMemoryText(task.resources)
      this.#core.saveSurely() // what says so goes with the group
    }
    await this.#detach(task)
    await this.#streams.end(task, this.#homeOf(task))
    this.#core.saveSurely()
    const { error, exitCode, name } = task
    this.#core.log.info({ task: name, exitCode, ...error === null ? {} : { error } }, 'task exited')
    if (task.remove && task.complete) await this.discard(task)
  }

  /** Addresses, ports, leftover processes and the namespace of a task go. */
  async #detach(task: TaskRecord): Promise<void> {
    this.health.end(task.id)
    if (task.complete) restoreNetns(this.#core, task) // what is left in it is found by its name
    await leaveGivenNetns(task)
    const endpoints = task.endpoints
    task.endpoints = []
    this.#core.queueDrops.end(netnsOf(task), endpoints)
    this.#dns.end(task)
    await this.#wayOut.detach(task)
    for (const endpoint of endpoints) {
      this.#networks.releaseAddress(endpoint.network, endpoint.address)
      this.#core.taps.delete(endpoint.portId)
    }
    if (endpoints.length > 0) this.#core.publish()
    const home = this.#homeOf(task)
    const isShared = task.givenNetns !== null || task.handedOver !== undefined // with processes of others
    if (!isShared) await killRest(home, !task.complete)
    leavePlaces(task, this.#core.state.tasks
      .filter(one => one !== task && one.state !== 'exited' && one.state !== 'failed'))
    this.#cgroups.remove(task)
    removeNetns(home.netns)
  }

  #homeOf(task: TaskRecord): Home {
    return { netns: netnsOf(task), directory: taskDirectory(this.#core, task),
      layer: task.image === null ? null : layerOf(this.#core.config.paths.state, task.id),
      cgroup: this.#cgroups.pathOf(task), limiting: this.#cgroups.limitingOf(task) }
  }

  #viewOf(task: TaskRecord): TaskView {
    const { cgroup, directory, limiting } = this.#homeOf(task)
    const cgroups = task.pid === null ? [] : [...cgroup === null ? [] : [cgroup], ...limiting]
    return taskView(task, this.#core.networksInUse(), this.#core.state.wayOut, { directory, cgroups,
      health: this.health.of(task.id), dataOf: name => this.volumes.dataOf(name) }, this.#core.link?.records.services)
  }
}

function runningError(task: TaskRecord): ConflictError {
  return new ConflictError(`task "${task.name}" is running; stop it before removing, or run \`tapmesh rm -f\``,
    { task: task.name })
}

// ---- the ends of tasks ----

type Task = Pick<TaskRecord, 'id' | 'name'>

/**
 * Watches for exits. A process ends when it likes; what follows from that is a change like any
 * other, so it waits for its turn and finds nothing half-done.
 */
export class ExitWatcher {
  readonly #changes: Exclusive
  readonly #log: Log
  readonly #settled = new Map<string, Promise<void>>()
  /** Tasks for whose end somebody waits. */
  readonly #awaited = new Set<string>()

  constructor(changes: Exclusive, log: Log) {
    this.#changes = changes
    this.#log = log
  }

  /**
   * @param ended  settles when the task's process has ended
   * @param finish the change that follows; there is one for each task, so it is never refused, but
   *               for a daemon that stops: the next one will find that the process has ended
   */
  watch(task: Task, ended: Promise<unknown>, finish: () => Promise<void>): void {
    const settled = ended.then(() => {
      const finished = this.#changes.runSurely(finish, task.id)
      if (this.#awaited.has(task.id)) this.#changes.hurry(task.id)
      return finished
    }).catch(error => {
      if (!this.#changes.isClosed) {
        this.#log.error({ task: task.name, err: error }, 'failed to clean up exited task')
      }
    }).finally(() => {
      this.#settled.delete(task.id)
      this.#awaited.delete(task.id)
    })
    this.#settled.set(task.id, settled)
  }

  /** A person waits for this end: it comes before what the daemon does by itself. */
  hurry({ id }: Pick<Task, 'id'>): void {
    if (!this.#settled.has(id)) return
    this.#awaited.add(id)
    this.#changes.hurry(id)
  }

  /**
   * Settles when the process of this task has ended and that is written down; undefined when that
   * is so already, or there never was one. Not to be waited for in the queue of changes.
   */
  of(task: Pick<Task, 'id'>): Promise<void> | undefined {
    return this.#settled.get(task.id)
  }
}
