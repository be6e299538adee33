// Creates, starts and changes containers: standalone tasks that can run more than once (store/container-record.ts).
import { rmSync } from 'node:fs'
import { ConflictError, messageOf, NotFoundError, TapmeshError } from '../../../base/errors.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { Turns } from '../../../base/turns.ts'
import { DOCKER_API_LABEL } from '../../../cluster/services/spec/docker-socket.ts'
import type { TaskResources } from '../../../cluster/services/spec/resources.ts'
import { withPermitted } from '../../../cluster/networks/permitted.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import type { ContainerPorts } from '../../network/egress/container-ports.ts'
import type { Egress } from '../../network/egress/egress.ts'
import type { AddressClient } from '../../network/leases/client.ts'
import type { Networks } from '../../network/networks/networks.ts'
import type { Needs } from '../../network/parts.ts'
import { builtInNetworkOf, type ContainerRecord } from '../../store/container-record.ts'
import { FIRST_POLICY_STATE, firstState, hasEnded, phaseOf } from '../../store/task-phase.ts'
import { type TaskRecord } from '../../store/task-record.ts'
import { layerOf, prepareLayer } from '../images/layers.ts'
import { checkAttachable } from '../tasks/attachments.ts'
import { DOCKER_SOCKET_NAME, fullAccessWarnings } from '../tasks/docker-socket.ts'
import { taskDirectory } from '../tasks/files.ts'
import { findJoinable } from '../tasks/guests.ts'
import { checkTask, planEndpoints, planRecord } from '../tasks/plan.ts'
import { interruptedPath } from '../tasks/tasks-unit.ts'
import type { Tasks } from '../tasks/tasks.ts'
import type { TaskSpec } from '../tasks/views.ts'
import { checkProgram, specOfRun } from './run-spec.ts'

type Parts =
  & Needs<'changes' | 'clock' | 'config' | 'log' | 'state'>
  & Readonly<{ tasks: Tasks; networks: Networks; egress: Egress; addresses: AddressClient; ports: ContainerPorts }>

export type ContainerSettings = Omit<ContainerRecord, 'bootId' | 'isStopped' | 'restartCount'>

export class Containers {
  readonly bootId = readOrEmpty('/proc/sys/kernel/random/boot_id').trim()
  readonly #parts: Parts
  readonly #turns = new WeakMap<TaskRecord, Turns>()
  readonly #urgentCounts = new WeakMap<TaskRecord, number>()
  readonly #readers = new WeakMap<TaskRecord, Set<Promise<unknown>>>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Runs `work` while the task is neither started nor removed by this class. @throws NotFoundError */
  exclusively<T>(task: TaskRecord, work: () => Promise<T>): Promise<T> {
    if (!this.#turns.has(task)) this.#turns.set(task, new Turns(1))
    return this.#turns.get(task)!.run(async () => {
      await this.#parts.tasks.recovered
      this.#checkExists(task)
      return work()
    })
  }

  /** As exclusively(), for work that a stalled client must not delay. */
  urgently<T>(task: TaskRecord, work: () => Promise<T>): Promise<T> {
    const count = (change: number) => this.#urgentCounts.set(task, (this.#urgentCounts.get(task) ?? 0) + change)
    count(1)
    return this.exclusively(task, work).finally(() => count(-1))
  }

  hasUrgentWork(task: TaskRecord): boolean {
    return (this.#urgentCounts.get(task) ?? 0) > 0
  }

  /**
   * Creates the record, the writable layer and the volumes.
   * @param spec with an image. Its `env` is complete: that of the image is not added.
   */
  async create(spec: TaskSpec, settings: ContainerSettings): Promise<TaskRecord> {
    const { changes, clock, config, networks, state, tasks } = this.#parts
    await tasks.recovered
    for (const { network } of settings.networks) checkAttachable(networks, network)
    return tasks.withFiles(spec, ready =>
      changes.run(async () => {
        await tasks.makeRoom()
        if (spec.name !== undefined) this.#checkNameFree(spec.name)
        // The program may be copied into the container before its start.
        checkTask({ ...ready, command: [] })
        const container = { ...settings, bootId: this.bootId, ...FIRST_POLICY_STATE }
        // Its `config` already has what clients see of the image.
        const unpacked = { id: ready.unpacked!.id, stopSignal: ready.unpacked!.stopSignal }
        const task: TaskRecord = { ...planRecord(this.#parts, { ...ready, env: spec.env, unpacked }, clock.wallMs()),
          container, ...firstState('container') }
        state.tasks.add(task)
        try {
          await state.disk.saved()
          await tasks.volumes.settleFor(task, ready.prepared?.volumes ?? new Map())
          makeDirectory(taskDirectory(this.#parts, task), 0o700)
          prepareLayer(layerOf(config.paths.state, task.id), task.rootfs!)
          state.tasks.advance(task, { type: 'prepared' })
          return task
        } catch (error) {
          await tasks.discard(task)
          throw error
        }
      }))
  }

  /** If a container gets less or more access to the Docker API than its user may expect. */
  socketWarnings(task: TaskRecord, hasLevel: boolean): string[] {
    return [
      ...task.dockerApi === 'read-only' && !hasLevel
        ? [`the mounted Docker socket is read-only; for full access, add the label ${DOCKER_API_LABEL}=full`] : [],
      ...fullAccessWarnings(this.#parts.config, task).map(({ advice, problem }) => `${problem}; ${advice}`),
    ]
  }

  /** A container's ports stay on its node, and a floating address does not. */
  floatingWarnings({ ports }: ContainerSettings): string[] {
    const addresses = new Set(ports.flatMap(({ hostIp }) => hostIp ?? []))
    return [...addresses].filter(address => this.#parts.state.link?.records.floating.has(address)).map(address =>
      `${address} is a floating address: the container's ports on it work only while this node holds it; to serve `
      + 'them from every holder, publish them with a service'
    )
  }

  /** Whether a container on these networks gets egress, which its published ports need. */
  hasEgress({ isIsolated, networks: wanted }: ContainerSettings): boolean {
    const { egress, networks } = this.#parts
    return !isIsolated && egress.isFor(wanted.map(({ network }) => networks.find(network)))
  }

  /** Why tasks have no egress on this node although it is enabled; null if they have. */
  get egressProblem(): string | null {
    return this.#parts.egress.problem(4)
  }

  /** @returns false if it is running already */
  start(task: TaskRecord): Promise<boolean> {
    return this.urgently(task, async () => {
      if (!hasEnded(task)) return false
      await this.#startOnRequest(task)
      return true
    })
  }

  restart(task: TaskRecord, graceMs?: number, signal?: NodeJS.Signals | number): Promise<void> {
    return this.urgently(task, async () => {
      containerOf(task, 'restart')
      await this.#parts.tasks.endRun(task, graceMs, signal)
      await this.#startOnRequest(task)
    })
  }

  /** Starts it if its restart policy still asks for that. An attempt that fails counts too. */
  restartByPolicy(task: TaskRecord): Promise<void> {
    return this.urgently(task, async () => {
      if (phaseOf(task) !== 'restarting') return
      const restartCount = task.container!.restartCount + 1
      try {
        await this.#run(task, restartCount, () => task.container!.isStopped)
      } finally {
        this.#parts.state.tasks.advance(task, { type: 'retried', restartCount })
      }
    })
  }

  rename(task: TaskRecord, name: string): void {
    containerOf(task, 'rename')
    this.#checkNameFree(name)
    this.#parts.state.tasks.commit(task, { name })
  }

  /** Clients that recreate a container disconnect and connect all its networks, including the predefined one. */
  setBuiltInNetwork(task: TaskRecord, network: 'bridge' | 'none', isConnected: boolean): Promise<void> {
    return this.exclusively(task, async () => {
      const { container } = task
      if (container === undefined || !hasEnded(task) || builtInNetworkOf(container) !== network) {
        throw new ConflictError(
          `network "${network}" carries ${network === 'none' ? 'nothing' : 'only egress'}, and can be `
            + 'connected or disconnected only for a stopped container that was created on it; use a network from '
            + '`docker network create`',
          { task: task.name },
        )
      }
      if (network === 'bridge')
        this.#parts.state.tasks.commit(task, { container: { ...container, isIsolated: !isConnected } })
    })
  }

  /** @param change is called when no start is in progress */
  update(task: TaskRecord,
    change: (container: ContainerRecord) => { container: ContainerRecord; resources: TaskResources | null }
  ): Promise<void> {
    const { changes, state, tasks } = this.#parts
    return this.exclusively(task, () =>
      changes.run(() => {
        const { container, resources } = change(containerOf(task, 'update'))
        tasks.applyLimits(task, resources)
        state.tasks.advance(task, { type: 'update', container, fields: { resources } })
      }))
  }

  /** Removes any task, unless it runs or is about to restart. @returns whether it did */
  async removeIfStopped(task: TaskRecord, withVolumes: boolean): Promise<boolean> {
    try {
      return await this.exclusively(task, async () => {
        if (!hasEnded(task) || phaseOf(task) === 'restarting') return false
        await this.#parts.tasks.remove(task.id, true, withVolumes, true)
        return true
      })
    } catch (error) {
      if (error instanceof NotFoundError) return false
      throw error
    }
  }

  /** Delays an automatic removal until an attached client has read the log. */
  async keepDuring(task: TaskRecord, reading: Promise<void>): Promise<void> {
    const readers = this.#readers.get(task) ?? new Set()
    this.#readers.set(task, readers.add(reading))
    await reading.finally(() => readers.delete(reading))
  }

  async autoRemove(task: TaskRecord): Promise<void> {
    await Promise.allSettled(this.#readers.get(task) ?? [])
    await this.removeIfStopped(task, true)
  }

  /**
   * Settles with true when the task has a process, before any output is read; with false if it is removed first.
   * @param earlierPid a process that does not count
   */
  async untilSpawned(task: TaskRecord, signal: AbortSignal, earlierPid: number | null = null): Promise<boolean> {
    const { tasks } = this.#parts.state
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const check = (): void => {
      if (signal.aborted || !tasks.has(task)) resolve(false)
      else if (task.pid !== null && task.pid !== earlierPid) resolve(true)
    }
    const unwatch = tasks.watch(check)
    signal.addEventListener('abort', check)
    check()
    return promise.finally(() => {
      unwatch()
      signal.removeEventListener('abort', check)
    })
  }

  async #startOnRequest(task: TaskRecord): Promise<void> {
    const { changes, state, tasks } = this.#parts
    const { autoRemove } = containerOf(task, 'start')
    try {
      await this.#run(task, 0, () => false)
    } catch (error) {
      if (changes.isClosed) throw error
      state.tasks.advance(task, { type: 'suspend' }, true)
      const { exitCode } = error instanceof TapmeshError ? error.facts : {}
      if (hasEnded(task)) {
        state.tasks.advance(task,
          { type: 'start-failed', error: messageOf(error),
            exitCode: typeof exitCode === 'number' ? exitCode : undefined })
      }
      if (autoRemove && state.tasks.has(task)) await tasks.remove(task.id, true, true)
      throw error
    }
  }

  async #run(task: TaskRecord, restartCount: number, isCanceled: () => boolean): Promise<void> {
    const { addresses, networks, state, tasks } = this.#parts
    await tasks.ended(task.id)
    const wanted = task.container!.networks
    const check = (): void => {
      this.#checkExists(task)
      if (isCanceled() || task.container!.networks !== wanted) {
        throw new ConflictError(`container "${task.name}" was changed while it was starting; start it again`)
      }
      if (task.networkContainer !== undefined) findJoinable(this.#parts, task)
      for (const { network } of wanted) {
        if (state.networks.get(network) === undefined) {
          throw new NotFoundError(`network ${network} not found; disconnect container "${task.name}" from it, or `
            + 'recreate the container')
        }
        checkAttachable(networks, network)
      }
    }
    check()
    await tasks.withFiles(specOfRun(task), ready =>
      addresses.with(withPermitted(wanted, task), given => {
        const spec = { ...ready, networks: given }
        return tasks.startAgain(task, spec, () => {
          check()
          this.#recordRun(task, spec, restartCount)
        })
      }))
  }

  /** Takes the addresses and host ports of a run. After an error it holds none. */
  #recordRun(task: TaskRecord, spec: TaskSpec, restartCount: number): void {
    const { config, egress, networks, ports, state, tasks } = this.#parts
    checkProgram(task, spec, layerOf(config.paths.state, task.id))
    const directory = taskDirectory(this.#parts, task)
    for (const path of [interruptedPath(directory), `${directory}/crun`, `${directory}/${DOCKER_SOCKET_NAME}`]) {
      rmSync(path, { force: true, recursive: true })
    }
    const planned = planEndpoints(this.#parts, networks, egress, task.id, spec)
    try {
      const boundPorts = ports.bind(task, planned.wayOut === null ? [] : task.container!.ports)
      const fields = { ...planned, boundPorts, rootfs: spec.rootfs!, mounts: spec.mounts ?? [] }
      if (!state.tasks.advance(task, { type: 'run', fields, restartCount, bootId: this.bootId })) {
        throw new ConflictError(`cannot start container "${task.name}": it is partly removed; remove it again`)
      }
    } catch (error) {
      ports.release(task.id)
      tasks.releaseAddresses(planned)
      throw error
    }
  }

  #checkExists(task: TaskRecord): void {
    if (!this.#parts.state.tasks.has(task)) throw new NotFoundError(`No such container: ${task.id}`)
  }

  /** Clients recognize Docker's message. */
  #checkNameFree(name: string): void {
    const other = this.#parts.state.tasks.named(name)
    if (other === undefined) return
    throw new ConflictError(`Conflict. The container name "/${name}" is already in use by container "${other.id}"; `
      + 'remove or rename that container to reuse its name', { name })
  }
}

function containerOf({ container, name, service }: TaskRecord, verb: string): ContainerRecord {
  if (container !== undefined) return container
  const reason = service === null
    ? 'it was not created through the Docker API; remove it and run it again'
    : 'it belongs to a service; use `docker service update`'
  throw new ConflictError(`cannot ${verb} task "${name}": ${reason}`, { task: name })
}
