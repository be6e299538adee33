// The life of tasks: a namespace with endpoints, and in most of them a process. What a task is to
// have is written down before the kernel is touched, so a daemon that is killed at any line leaves
// nothing unknown.
import { existsSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import type { Clock } from '../../../base/clock.ts'
import { ConflictError, LimitError, messageOf } from '../../../base/errors.ts'
import { settlesWithin, untilAborted } from '../../../base/promises.ts'
import { Turns } from '../../../base/turns.ts'
import { withSocketLevel } from '../../../cluster/services/spec/docker-socket.ts'
import { SETUP_MS_MAX } from '../../../cluster/services/spec/limits.ts'
import { outOfMemoryText } from '../../../cluster/services/spec/resources.ts'
import type { HealthCheck } from '../../../cluster/services/rows.ts'
import { changeResources, type TaskResources } from '../../../cluster/services/spec/resources.ts'
import { untilEnded } from '../../../kernel/process/adopted.ts'
import { isCgroupPopulated } from '../../../kernel/process/cgroup.ts'
import { freezeCgroups, isFrozen, thawCgroups } from '../../../kernel/process/cgroup-freezer.ts'
import { isProcess } from '../../../kernel/process/processes.ts'
import { attachmentOf } from '../../network/attachment/kinds.ts'
import type { AttachmentParts } from '../../network/attachment/steps.ts'
import type { Exclusive } from '../../common/exclusive.ts'
import type { Needs } from '../../network/parts.ts'
import { findLocalTask } from '../../store/find-task.ts'
import { sharesNetns } from '../../store/network-owner.ts'
import { hasEnded, isHalfMade, phaseOf, type TaskEvent, type TaskPatch } from '../../store/task-phase.ts'
import { Images } from '../images/images.ts'
import { layerOf, removeLayer } from '../images/layers.ts'
import type { TaskRecord } from '../../store/state.ts'
import { fullAccessWarnings } from './docker-socket.ts'
import type { TaskSpec, TaskView } from './views.ts'
import { Volumes } from '../volumes/volumes.ts'
import { backgroundReason } from './background.ts'
import type { TaskCgroups } from './cgroups.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import type { Networks } from '../../network/networks/networks.ts'
import { ExitWatcher } from './exits.ts'
import { prepareContainer, refreshTaskFiles, taskDirectory, writeTaskFiles } from './files.ts'
import { joinNetwork } from './guests.ts'
import { HealthMonitor, type HealthStatus, type Verdict } from './health.ts'
import { nextEviction } from './history.ts'
import { withMounts } from './mount-sources.ts'
import { ownMounts } from './own-mounts.ts'
import { planTask, TASKS_MAX } from './plan.ts'
import { checkTaskPort } from './port-check.ts'
import { cgroupsOf, exitCodeOf, type Home, killRest, runBeside, signalTask, startProcess } from './processes.ts'
import { Remnants } from './remnants.ts'
import { leavePlaces, makePlaces } from './secret-files.ts'
import { StreamsOfTasks } from './streams.ts'
import { interruptedPath, TasksUnit } from './tasks-unit.ts'
import { taskView } from './view.ts'

const KILLED_EXIT_CODE = 137 // 128 + SIGKILL, as shells and containers show it
/** Service tasks that are being created or set up. More would only make commands and stops wait longer. */
export const STARTS_AT_ONCE = 4

export type TaskParts = Readonly<{ networks: Networks }> & AttachmentParts
  & Needs<'config' | 'clock' | 'loops' | 'changes' | 'modules'>

type Created = Readonly<{ task: TaskRecord; setUp: Promise<void> | null }>

export class Tasks {
  readonly #parts: TaskParts
  readonly #changes: Exclusive
  readonly #clock: Clock
  readonly #cgroups: TaskCgroups
  readonly #exits: ExitWatcher
  readonly #serviceStarts = new Turns(STARTS_AT_ONCE)
  /** Tasks whose start could not be undone, with the reason why it failed. They keep their slots and addresses. */
  readonly #failedUndos = new WeakMap<TaskRecord, string>()
  readonly health: HealthMonitor
  readonly images: Images
  readonly volumes: Volumes
  readonly unit: TasksUnit
  readonly streams: StreamsOfTasks
  readonly remnants: Remnants
  /** Called before a signal is sent to a task. */
  onSignal: (task: TaskRecord, signal: number) => void = () => {}
  /** Settles when the ends of tasks from before a restart are watched: what waits for one needs it. */
  readonly #recovered = Promise.withResolvers<void>()

  constructor(parts: TaskParts, cgroups: TaskCgroups) {
    const { changes, clock, config, log, state } = parts
    this.#parts = parts
    this.#changes = changes
    this.#clock = clock
    this.#cgroups = cgroups
    this.#exits = new ExitWatcher(changes, log)
    this.health = new HealthMonitor(clock)
    this.images = new Images(parts, clock)
    this.volumes = new Volumes(parts, id => cgroups.pathOf({ id }))
    this.unit = new TasksUnit(log)
    this.remnants = new Remnants({ clock, log, directoryOf: id => taskDirectory(parts, { id }) })
    this.streams = new StreamsOfTasks({
      log, clock, loops: parts.loops, bytesMax: () => config.tasks.logOctetsMax,
      pidPath: `${config.paths.state}/log-copier.pid`, cgroup: cgroups.pathOf({ id: 'log-copier' }),
      tasks: state.tasks, directoryOf: task => taskDirectory(parts, task),
    })
  }

  /** All tasks from before a restart. */
  areRecovered(): void {
    this.#recovered.resolve()
    this.volumes.mounted.sweep().catch(err => this.#parts.log.warn({ err }, 'failed to unmount unused volumes'))
  }

  /** Settles when all tasks from before the start are taken up. */
  get recovered(): Promise<void> {
    return this.#recovered.promise
  }

  list(): TaskView[] {
    return this.#parts.state.tasks.list().map(task => this.#viewOf(task))
  }

  /** By any name or ID that a listing prints. */
  find(which: string): TaskRecord {
    return findLocalTask(this.#parts, which)
  }

  /** By its own name, ID or ID prefix only: to Docker's clients, the ID of a service's task names another object. */
  findContainer(which: string): TaskRecord {
    return this.#parts.state.tasks.find(which)
  }

  view(which: string): TaskView {
    return this.#viewOf(this.find(which))
  }

  /** The first of these states of health that it reaches; null when it has ended, or has no check. */
  async reaches(id: string, ...statuses: HealthStatus[]): Promise<HealthStatus | null> {
    await this.#recovered.promise
    return this.health.reaches(id, ...statuses)
  }

  /** Whether the task has ended and all of its output is in its log. */
  isFinished(which: string): boolean {
    const task = this.find(which)
    return hasEnded(task) && this.#exits.of(task) === undefined
  }

  /** Unlike its record, this is up to date while changes wait for the disk. */
  hasProcess(task: TaskRecord): boolean {
    const cgroup = this.#cgroups.pathOf(task)
    return (task.pid !== null && isProcess(task.pid, task.pidStart ?? '')) || (cgroup !== null && isCgroupPopulated(cgroup))
  }

  /**
   * The task when its process has ended; at once when it has ended already, or never had one.
   * @param signal required for a client's wait, which otherwise stays in memory for as long as the task runs
   */
  async ended(which: string, signal?: AbortSignal): Promise<Pick<TaskRecord, 'error' | 'exitCode' | 'state'>> {
    const task = this.find(which)
    const wait = (event?: Promise<void>) => event && signal ? untilAborted(event, signal) : event
    await wait(this.#untilWatched(task))
    await wait(this.#exits.of(task))
    return task
  }

  /** Whether tapmesh-tasks.service has sent a task its stop signal, as it does when the host shuts down. */
  isInterrupted(task: Pick<TaskRecord, 'id'>): boolean {
    return existsSync(interruptedPath(taskDirectory(this.#parts, task)))
  }

  /** A task is listed before it has its process, both during its start and after a restart of the daemon. */
  async #untilWatched(task: TaskRecord): Promise<void> {
    await this.#recovered.promise
    if (!task.complete) await this.#changes.run(() => {})
  }

  /** Have the image of a task and all that it mounts, and make the change that runs it. It may take long, so not in a turn. */
  async withFiles<T>(spec: TaskSpec, change: (ready: TaskSpec) => Promise<T>): Promise<T> {
    // Here, so that an update finds out before it stops the old task.
    this.#cgroups.check(changeResources(undefined, spec.resources ?? {}) ?? null)
    return this.images.withImage(withSocketLevel(spec), inImage =>
      withMounts(this.volumes, this.#parts.config.node.name, inImage, change))
  }

  /**
   * Creates a task, and waits until it is set up or has ended. It takes its own turns, and holds none while the shim
   * works.
   * @param spec  of withFiles()
   * @param check called in the turn that creates the task, and again after each wait for the disk; it throws to call the
   *              start off. After the call with `isLast`, the task gets its process.
   */
  async start(spec: TaskSpec, check: (isLast?: true) => void): Promise<TaskView> {
    // The cluster starts first. The restore would take this task for one that the previous daemon has left.
    await this.#recovered.promise
    if (spec.service == null) await this.unit.waitForStart(this.#clock)
    const create = async () => {
      await this.makeRoom()
      check()
      const task = planTask(this.#parts, this.#parts.networks, this.#parts.egress, spec, this.#clock.wallMs())
      this.add(task)
      return this.#launch(task, spec, check)
    }
    return spec.service == null ? this.#untilSetUp(this.#changes.run(create))
      : this.#serviceStarts.run(() => this.#untilSetUp(this.#changes.runSurely(create)))
  }

  /**
   * As start(), for a container that does not run.
   * @param record called in the turn; it advances the task to this run, or throws
   */
  async startAgain(task: TaskRecord, spec: TaskSpec, record: () => void): Promise<TaskView> {
    await this.unit.waitForStart(this.#clock)
    return this.#untilSetUp(this.#changes.run(() => {
      const cgroup = this.#cgroups.pathOf(task)
      if (cgroup !== null && isCgroupPopulated(cgroup)) {
        throw new ConflictError(`cannot start container "${task.name}": processes of its last run have survived SIGKILL; `
          + 'check that the file systems that it mounts respond', { task: task.name })
      }
      record()
      return this.#launch(task, spec)
    }))
  }

  /** Undoes a start that has failed or was interrupted. A container keeps its files; any other task is removed. */
  async undoStart(task: TaskRecord, reason: string): Promise<void> {
    this.#failedUndos.delete(task)
    try {
      await this.#undoStart(task, reason)
    } catch (error) {
      this.#failedUndos.set(task, reason)
      throw error
    }
  }

  needsUndo(task: TaskRecord): boolean {
    return this.#failedUndos.has(task)
  }

  /** A change. It repeats an undoStart() that has failed. */
  async retryUndo(task: TaskRecord): Promise<void> {
    const reason = this.#failedUndos.get(task)
    if (reason !== undefined) await this.undoStart(task, reason)
  }

  async #undoStart(task: TaskRecord, reason: string): Promise<void> {
    if (task.container === undefined) return this.discard(task)
    if (!this.#parts.state.tasks.has(task)) return
    await this.#detach(task)
    this.#advance(task, { type: 'start-failed', error: reason })
    await this.streams.end(task, this.#homeOf(task))
  }

  async #launch(task: TaskRecord, spec: TaskSpec, check: (isLast?: true) => void = () => {}): Promise<Created> {
    this.#failedUndos.delete(task) // it was that of an earlier run
    try {
      await this.#parts.state.disk.saved()
      check()
      await this.volumes.settleFor(task, spec.prepared?.volumes ?? new Map())
      check(true)
      if (task.networkContainer !== undefined) await joinNetwork(this.#parts, task, owner => this.#share(owner))
      await this.attach(task)
      if (task.command.length > 0) return { task, setUp: this.#spawn(task, spec) }
      this.#advance(task, { type: 'prepared' })
      return { task, setUp: null }
    } catch (error) {
      await this.undoStart(task, messageOf(error))
      throw error
    }
  }

  /** A stop without the daemon must spare the guests, and the repair records the settings that they may now change. */
  async #share(owner: TaskRecord): Promise<void> {
    if (owner.pid !== null) this.unit.register(owner, this.#homeOf(owner))
    if (owner.guests !== 'configuring') return
    // The guest may have come to find out what is broken.
    await this.repair(owner).catch(err => this.#parts.log.warn({ task: owner.name, err }, 'failed to repair a task; will retry'))
  }

  async #untilSetUp(creating: Promise<Created>): Promise<TaskView> {
    const { setUp, task } = await creating
    try {
      if (setUp !== null && !await settlesWithin(setUp, SETUP_MS_MAX, this.#clock)) {
        throw new LimitError(`task "${task.name}" was not set up within ${SETUP_MS_MAX / 1000} seconds; `
          + 'check that the file systems that it mounts respond', { task: task.name })
      }
    } catch (error) {
      await this.#changes.runSurely(() => this.undoStart(task, messageOf(error)))
      throw error
    }
    for (const { problem } of fullAccessWarnings(this.#parts.config, task)) {
      this.#parts.log.warn({ task: task.name, problem }, 'task has full access to the Docker API')
    }
    this.#parts.log.info({ task: task.name, id: task.id, pid: task.pid }, 'task started')
    return this.#viewOf(task)
  }

  /** At the task limit, removes an exited service task. Call it first in the turn that plans a task. */
  async makeRoom(): Promise<void> {
    const { log, state: { link, tasks } } = this.#parts
    if (tasks.size < TASKS_MAX || link === null) return
    const eviction = nextEviction(tasks.list(), link, task => hasEnded(task) && this.#exits.of(task) === undefined)
    if (eviction === undefined) return
    // The anonymous volumes of a slot's latest task may hold its only data.
    await this.discard(eviction.task, eviction.isReplaced)
    log.info({ task: eviction.task.name, limit: TASKS_MAX }, 'exited task removed at the task limit')
  }

  /** Store a task from planTask(). @throws if the disk refuses; its addresses are free again then */
  add(task: TaskRecord): void {
    try {
      this.#parts.state.tasks.add(task)
    } catch (error) {
      this.releaseAddresses(task)
      throw error
    }
  }

  /** Frees addresses that were planned but not stored. */
  releaseAddresses({ endpoints, wayOut }: Pick<TaskRecord, 'endpoints' | 'wayOut'>): void {
    for (const { address, network } of endpoints) this.#parts.networks.releaseAddress(network, address)
    this.#parts.egress.release(wayOut)
  }

  /** Writes the files that name its addresses and name servers, unless it still waits for its container. */
  writeFiles(task: TaskRecord): void {
    if (attachmentOf(task).netns !== 'none') writeTaskFiles(this.#parts, task)
  }

  async attach(task: TaskRecord): Promise<void> {
    this.writeFiles(task)
    await attachmentOf(task).attach(this.#parts, task)
  }

  async repair(task: TaskRecord): Promise<void> {
    if (attachmentOf(task).netns !== 'none') refreshTaskFiles(this.#parts, task)
    await attachmentOf(task).repair(this.#parts, task)
  }

  /**
   * Take up a task from before a restart: its process may live, or have ended meanwhile.
   * @param isHurried what the kernel has kept of it is looked at by the next reconciling
   */
  async recover(task: TaskRecord, isHurried: boolean): Promise<void> {
    const lives = task.pid !== null && task.pidStart !== null && isProcess(task.pid, task.pidStart)
    this.#cgroups.gather(task, lives ? task.pid : null)
    if (lives) this.unit.register(task, this.#homeOf(task))
    if (lives) this.remnants.saveOwner(task)
    this.streams.takeUp(task, this.#homeOf(task))
    if (await this.endAbandoned(task)) return
    if (task.command.length > 0 && !lives) return this.#finish(task)
    this.#advance(task, { type: 'adopted' })
    if (task.paused === true && !isFrozen(cgroupsOf(this.#homeOf(task)))) this.unpause(task)
    const isResumed = isHurried && await attachmentOf(task).resume?.(this.#parts, task) === true
    if (!isResumed) await this.attach(task)
    if (!lives) return
    this.#watchExit(task, untilEnded(task.pid!, task.pidStart!).then(() => null))
    const wasInService = this.#parts.state.link?.restoredTasks.get(task.service?.taskId ?? '')?.state === 'running'
    this.#watchHealth(task, wasInService ? 'healthy' : 'starting')
  }

  /**
   * A change. A task without a process of ours ends with the namespace that somebody else has made for it.
   * @returns whether that is so
   */
  async endAbandoned(task: TaskRecord): Promise<boolean> {
    if (attachmentOf(task).isAbandoned?.(this.#parts, task) !== true) return false
    this.#advance(task, { type: 'exited', exitCode: 0, at: this.#now(),
      error: `network namespace ${task.givenNetns?.path} no longer exists` })
    await this.#detach(task)
    this.#parts.log.info({ task: task.name, path: task.givenNetns?.path }, 'task exited: network namespace removed')
    if (task.remove) await this.discard(task)
    return true
  }

  /** A task that had ended before a restart holds nothing in the kernel. */
  async tidy(task: TaskRecord): Promise<void> {
    await this.#detach(task)
    await this.streams.end(task, this.#homeOf(task))
  }

  signal(which: string, signal: NodeJS.Signals | number): void {
    const task = this.find(which)
    if (task.pid === null && phaseOf(task) !== 'restarting') {
      throw new ConflictError(`task "${task.name}" is not running`, { task: task.name })
    }
    this.#signal(task, signal)
    if (![constants.signals.SIGKILL, task.stopSignal].includes(signalNumber(signal))) return
    this.#keepStopped(task)
    this.unpause(task)
  }

  /** Freezes its processes. Health checks are skipped meanwhile, and a stop or SIGKILL ends the pause. */
  pause(task: TaskRecord): Promise<void> {
    return this.#changes.run(async () => {
      if (!this.#advance(task, { type: 'pause' })) {
        throw new ConflictError(`container "${task.name}" is ${
          task.paused ? 'already paused' : phaseOf(task) === 'restarting' ? 'restarting' : 'not running'}`)
      }
      const groups = cgroupsOf(this.#homeOf(task))
      try {
        await freezeCgroups(groups, `task "${task.name}"`, this.#clock)
      } catch (error) {
        this.unpause(task)
        throw error
      }
      if (task.paused === undefined) thawCgroups(groups) // it was stopped meanwhile
    })
  }

  unpause(task: TaskRecord): void {
    if (task.paused !== true) return
    thawCgroups(cgroupsOf(this.#homeOf(task)))
    this.#advance(task, { type: 'unpause' })
  }

  /** Checks new limits, and applies them if the task runs. The caller stores them. */
  applyLimits(task: TaskRecord, resources: TaskResources | null): void {
    this.#cgroups.check(resources)
    if (hasEnded(task)) return
    const changed = { ...task, resources }
    this.#cgroups.limit(changed)
    this.#cgroups.gather(changed, task.pid)
  }

  /** Suspends the restart policy of a container, also beyond a power failure. */
  #keepStopped(task: TaskRecord): void {
    // A container that fills the disk must still stop.
    this.#parts.state.tasks.advance(task, { type: 'suspend' }, true)
  }

  /**
   * Its stop signal, and KILL for what is left after `graceMs`, by default the task's own. A task that is still
   * being set up is killed at once. It waits for an end, so not in a turn.
   */
  async stop(which: string, graceMs?: number, signal?: NodeJS.Signals | number): Promise<TaskView> {
    const task = this.find(which)
    this.#keepStopped(task)
    await this.endRun(task, graceMs, signal)
    return this.#viewOf(task)
  }

  /** As stop(), but a restart policy still applies. */
  async endRun(task: TaskRecord, graceMs?: number, signal?: NodeJS.Signals | number): Promise<void> {
    await this.#untilWatched(task)
    const ending = this.#exits.of(task)
    if (ending !== undefined && task.pid !== null) {
      const hasBegun = phaseOf(task) !== 'starting'
      this.#advance(task, { type: 'stop' })
      // Many servers take a second signal as a request to skip their cleanup.
      if (hasBegun && (signal !== undefined || !this.isInterrupted(task))) {
        this.#signal(task, signal ?? task.stopSignal)
        this.unit.register(task, this.#homeOf(task), true)
      }
      this.unpause(task)
      if (!hasBegun || !await settlesWithin(ending, graceMs ?? task.stopGraceMs, this.#clock)) {
        this.#signal(task, 'SIGKILL')
        await ending
      }
    }
  }

  /**
   * It waits for an end, so not in a turn; the removal itself takes one.
   * @param volumes also those of its own
   * @param isOwn   the daemon does it by itself, and nobody waits
   */
  async remove(which: string, force: boolean, volumes: boolean, isOwn = false): Promise<void> {
    const task = this.find(which)
    const withVolumes = volumes || (task.container?.autoRemove ?? task.remove)
    await this.#recovered.promise
    const ending = this.#exits.of(task)
    if (!force && (ending !== undefined || phaseOf(task) === 'restarting')) throw runningError(task)
    this.#keepStopped(task)
    if (ending !== undefined) {
      this.#update(task, { remove: false }) // it is being removed right here
      this.#signal(task, 'SIGKILL')
      this.unpause(task)
      await ending
    }
    const discard = (): Promise<void> => {
      // It was being started when we looked first.
      if (!force && this.#exits.of(task) !== undefined) throw runningError(task)
      return this.discard(task, withVolumes)
    }
    await (isOwn ? this.#exits.cleanUp(task, discard) : this.#changes.run(discard))
    this.#parts.log.info({ task: task.name, id: task.id }, 'task removed')
  }

  /**
   * Undo all of a task, whatever of it is there.
   * @param withVolumes also volumes of its own: of one that never began, or is not kept, too
   */
  async discard(task: TaskRecord, withVolumes = task.remove || isHalfMade(task)): Promise<void> {
    if (!this.#parts.state.tasks.has(task)) return // its namespace's name may belong to a new task by now
    this.#advance(task, { type: 'remove' })
    await this.#detach(task)
    await this.streams.end(task, this.#homeOf(task))
    // First, for its output may be what has filled the disk.
    rmSync(taskDirectory(this.#parts, task), { recursive: true, force: true })
    if (task.image !== null) {
      removeLayer(this.#parts.config.paths.state, task.id)
        .catch(error => this.#parts.log.warn({ task: task.name, err: error }, 'failed to delete layer of removed task'))
    }
    // Until its result and its use of a volume are saved, only the record shows them.
    if (task.service !== null) await this.#parts.state.disk.lastJob
    this.#parts.state.tasks.delete(task)
    if (withVolumes) await this.volumes.removeOwn(task)
  }

  /** @returns settles when the task is recorded as running, or has ended before that */
  #spawn(task: TaskRecord, spec: TaskSpec): Promise<void> {
    this.unit.check(task)
    this.#cgroups.limit(task)
    makePlaces(task)
    this.remnants.saveOwner(task)
    const home = this.#homeOf(task)
    if (task.rootfs !== null) prepareContainer(task.rootfs, home.directory, home.layer, this.#cgroups.groupsOf(task))
    const mounts = ownMounts(this.#parts, task, home.directory)
    const started = this.streams.around(task, home, spec, stdio =>
      startProcess(task, home, { mounts, contents: spec.contents ?? [], stdio, window: spec.window }))
    this.#advance(task, { type: 'spawned', pid: started.pid, pidStart: started.pidStart, at: this.#now() })
    const setUp = started.setUp.then(async isSetUp => {
      if (isSetUp) await this.#changes.runSurely(() => this.#markRunning(task))
    })
    this.#watchExit(task, Promise.allSettled([setUp]).then(() => started.ended))
    return setUp
  }

  async #markRunning(task: TaskRecord): Promise<void> {
    if (!this.#parts.state.tasks.has(task) || phaseOf(task) !== 'starting') return
    this.unit.register(task, this.#homeOf(task))
    this.#advance(task, { type: 'set-up' })
    this.#watchHealth(task)
    await this.#parts.state.disk.saved()
  }

  #advance(task: TaskRecord, event: TaskEvent): boolean {
    return this.#parts.state.tasks.advance(task, event)
  }

  #now(): string {
    return new Date(this.#clock.wallMs()).toISOString()
  }

  #update(task: TaskRecord, patch: TaskPatch): void {
    this.#parts.state.tasks.update(task, patch)
  }

  #signal(task: TaskRecord, signal: NodeJS.Signals | number): void {
    this.onSignal(task, signalNumber(signal))
    signalTask(task, taskDirectory(this.#parts, task), signal)
  }

  /** @param ended with the exit code of the shim, if that is known */
  #watchExit(task: TaskRecord, ended: Promise<number | null>): void {
    this.#exits.watch(task, ended.then(() => this.streams.met(task)), async () => this.#finish(task, await ended))
  }

  #watchHealth(task: TaskRecord, status?: HealthStatus): void {
    const { health } = task
    if (health === null) return
    this.health.watch(task.id, health, async () => {
      const verdict = task.paused ? null : await this.#check(task, health)
      return task.paused ? null : verdict
    }, status)
  }

  async #check(task: TaskRecord, { command, tcpPort, timeoutMs }: HealthCheck): Promise<Verdict> {
    if (tcpPort !== null) return checkTaskPort(task, this.#cgroups.pathOf(task), tcpPort)
    try {
      const { exitCode, output } = await runBeside(task, this.#homeOf(task), command, timeoutMs)
      return exitCode === null
        ? { isWell: false, exitCode: -1, output: `health check exceeded timeout (${timeoutMs / 1000}s)` }
        : { isWell: exitCode === 0, exitCode, output: output === '' && exitCode !== 0 ? `exit code ${exitCode}` : output }
    } catch (error) {
      return { isWell: false, exitCode: -1, output: messageOf(error) }
    }
  }

  /**
   * The process has ended: write down how, and let go of what it held.
   * @param shimExitCode counts if the shim saved none, as when it could not join its cgroup
   */
  async #finish(task: TaskRecord, shimExitCode: number | null = null): Promise<void> {
    // Undone already; the namespace of its name may be somebody else's by now.
    if (!this.#parts.state.tasks.has(task)) return
    const exitCode = exitCodeOf(taskDirectory(this.#parts, task)) ?? shimExitCode ?? KILLED_EXIT_CODE
    const finishedAt = this.#now()
    this.streams.release(task)
    const reason = this.isInterrupted(task) ? null
      : await backgroundReason({ ...task, exitCode, finishedAt }, this.#cgroups.pathOf(task), this.#clock)
    await this.streams.flush(task, this.#homeOf(task))
    this.unpause(task)
    const oomKilled = exitCode !== 0 && task.resources !== null && (task.oomKilled || this.#cgroups.wasOutOfMemory(task))
    this.#advance(task,
      { type: 'exited', exitCode, at: finishedAt, oomKilled, error: oomKilled ? outOfMemoryText(task.resources!) : reason })
    await this.#detach(task)
    await this.streams.end(task, this.#homeOf(task))
    const { error, name } = task
    this.#parts.log.info({ task: name, exitCode, ...error === null ? {} : { error } }, 'task exited')
    if (task.remove && task.complete) await this.discard(task)
  }

  /** Addresses, ports, leftover processes and the namespace of a task go. */
  async #detach(task: TaskRecord): Promise<void> {
    this.health.end(task.id)
    this.unpause(task)
    const attachment = attachmentOf(task)
    await attachment.detach(this.#parts, task, async () => {
      if (['own', 'shared', 'host'].includes(attachment.netns)) {
        if (!await killRest(this.#homeOf(task), isHalfMade(task), this.#clock)) this.remnants.addSurvivor(task)
      }
      if (task.places.length > 0) {
        const others = this.#parts.state.tasks.list().filter(one => one !== task && !hasEnded(one))
        leavePlaces(task, others, (one, places) => this.#update(one, { places }))
      }
      this.unit.unregister(task)
      this.#cgroups.remove(task)
    })
    this.#update(task, { boundPorts: undefined })
  }

  #homeOf(task: TaskRecord): Home {
    return { id: task.id, netns: attachmentOf(task).netns === 'host' ? null : netnsOf(task),
      isNetnsShared: sharesNetns(task), directory: taskDirectory(this.#parts, task),
      layer: task.image === null ? null : layerOf(this.#parts.config.paths.state, task.id),
      cgroup: this.#cgroups.pathOf(task), limiting: this.#cgroups.limitingOf(task) }
  }

  #viewOf(task: TaskRecord): TaskView {
    const { cgroup, directory, limiting } = this.#homeOf(task)
    const cgroups = task.pid === null ? [] : [...cgroup === null ? [] : [cgroup], ...limiting]
    const { plane, state } = this.#parts
    const networks = task.endpoints.flatMap(({ network }) => state.networks.get(network) ?? []).map(one => plane.inUse(one))
    return taskView(task, networks, this.#parts.state.wayOut, { directory, cgroups,
      health: this.health.of(task.id), dataOf: name => this.volumes.dataOf(name) },
    this.#parts.state.link?.records.services)
  }
}

const signalNumber = (signal: NodeJS.Signals | number): number =>
  typeof signal === 'number' ? signal : constants.signals[signal]

function runningError(task: TaskRecord): ConflictError {
  return new ConflictError(`task "${task.name}" is running; stop it before removing, or run \`tapmesh rm -f\``,
    { task: task.name })
}
