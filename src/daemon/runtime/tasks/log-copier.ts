// The pipes that lead to the logs of tasks, and the one process that empties them: log-copier-main.ts. It outlives the
// daemon, so tasks never wait for one. It is outside their namespaces and control groups, so their limits and signals
// do not reach it. Each daemon starts its own copier, which takes over from the previous one.
//
// Until the first output, the process is only a shell, the waiter, which then executes the copier. It holds all pipes,
// so their content survives both the daemon and the task. A shell cannot receive descriptors, so the waiter is replaced
// whenever the set of pipes changes.
import { constants, fchmodSync, fstatSync, openSync } from 'node:fs'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { overwriteFile } from '../../../base/atomic-files.ts'
import { sleep } from '../../../base/clock.ts'
import { LogOnce } from '../../../base/log-once.ts'
import type { Loop } from '../../../base/loop.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import type { LogLimits } from '../../../cluster/services/spec/log-options.ts'
import { closeDescriptor, openPipe } from '../../../kernel/descriptor.ts'
import { joinWords, makeCgroup, removeCgroup } from '../../../kernel/process/cgroup.ts'
import { openOutputTrigger, type OutputTrigger } from '../../../kernel/process/output-trigger.ts'
import { isProcess, processStart, signalProcess } from '../../../kernel/process/processes.ts'
import { type Child, spawnProgram } from '../../../kernel/process/spawn.ts'
import type { Needs } from '../../network/parts.ts'
import { type CopierProcess, retire } from './log-copier-retire.ts'
import type { OutputName } from './views.ts'
import { hostPath, hostProgram } from './rootfs.ts'
import { ordinarySchedule } from '../../../kernel/process/schedule.ts'

const MAIN = fileURLToPath(new URL('./log-copier-main.ts', import.meta.url))
const NODE_FLAGS = ['--max-semi-space-size=1', '--single-threaded-gc', '--v8-pool-size=1', '--disable-sigusr1']
/** The descriptors by which task-shim.sh keeps the pipes open for reading. */
const STREAMS = [{ stream: 'stdout', shimFd: 6 }, { stream: 'stderr', shimFd: 7 }] as const
/** How long the copier may take for the rest after a task has ended. */
const LOG_DRAIN_MS_MAX = 10_000
/** A copier that exits sooner has failed to start. */
const STARTING_MS = 2000
/** Descriptor 5 is the gate of the trigger. The line to descriptor 3 reports that it is in its control group. */
const WAITER = ['/bin/sh', '-c', 'trap "" HUP INT TERM; echo >&3; read -r _ <&5; exec "$@" 5<&-', 'tapmesh-logs']
/** With more logs, the copier starts without output, because each replacement of the waiter costs more. */
export const WAITING_LOGS_MAX = 64

/** The ends to write to. */
export type LogPipes = Readonly<{ output: number; errors: number }>
/** `inherited`: its descriptor in the copier. `paths`: otherwise, where in /proc the pipe may be opened. */
export type PipeAddress = Readonly<{ stream: OutputName; inode: number; inherited?: number; paths: readonly string[] }>
/** Each `path` is that of a log. */
export type CopierRequest = Readonly<{
  /** The size at which a file of a log is rotated, unless the log has its own limit. */
  bytesMax: number
  /** Logs that are being copied already are skipped. */
  open?: readonly Readonly<{ path: string; pipes: readonly PipeAddress[]; limits?: LogLimits }>[]
  /** Copiers that must exit before this one writes. */
  predecessors?: readonly CopierProcess[]
  /** Each is acknowledged with its id when the log is complete. */
  end?: readonly Readonly<{ id: number; path: string }>[]
}>

export type CopierParts = Needs<'log' | 'clock' | 'loops'> & Readonly<{
  /** Lists the copiers that may be running, one "PID START" per line. All releases must agree on it, and on SIGURG. */
  pidPath: string
  cgroup: string | null
  bytesMax: () => number
  /** The running tasks of an earlier daemon: the path of each log, and the pid of the shim. */
  earlier: () => readonly Readonly<{ path: string; shim: number; limits?: LogLimits }>[]
}>

/** `fds`: our ends to read from. They keep the output until a copier has opened the pipes. */
type Source = { fds: number[]; shim: number | null; limits: LogLimits }
type Running = Child & CopierProcess & Readonly<{ requests: Socket }>

export class LogCopier {
  readonly #parts: CopierParts
  readonly #once = new LogOnce()
  readonly #restarts: Loop
  /** By the path of the log. */
  readonly #sources = new Map<string, Source>()
  readonly #unanswered = new Map<number, Readonly<{ path: string; resolve: () => void }>>()
  #lastId = 0
  #running: Running | null = null
  /** null: no waiter waits. */
  #trigger: OutputTrigger | null = null
  #takenOver: Promise<void> | null = null

  constructor(parts: CopierParts) {
    this.#parts = parts
    this.#restarts = parts.loops.add({ what: 'copy the output of tasks to their logs' }, async signal => {
      this.#restart()
      if (this.#running !== null) await Promise.race([this.#running.ended, sleep(parts.clock, STARTING_MS, signal)])
    })
  }

  /** Takes over from the copier of an earlier daemon, once. Settles when that has written everything it read. */
  takeOver(): Promise<void> {
    if (this.#takenOver !== null) return this.#takenOver
    for (const { limits = {}, path, shim } of this.#parts.earlier()) {
      const fds: number[] = []
      try {
        for (const { shimFd } of STREAMS) {
          fds.push(openSync(`/proc/${shim}/fd/${shimFd}`, constants.O_RDONLY | constants.O_NONBLOCK))
        }
        this.#sources.set(path, { fds, shim, limits })
      } catch (error) {
        fds.forEach(closeDescriptor)
        if (processStart(shim) !== null) this.#parts.log.error({ path, err: error }, 'failed to open task pipes')
      }
    }
    return this.#takenOver = this.#succeed(this.#livingCopiers()).then(() => this.#stopIfIdle())
  }

  /**
   * Starts copying from new pipes to the log at `path`. The caller closes the ends that it gets.
   * @param isAwaited a client waits for the output, so the copier starts while the task does
   */
  open(path: string, limits: LogLimits = {}, isAwaited = false): LogPipes {
    void this.takeOver()
    const source: Source = { fds: [], shim: null, limits }
    const targets: number[] = []
    this.#sources.set(path, source)
    try {
      while (targets.length < STREAMS.length) {
        const { from, to } = openPipe()
        source.fds.push(from)
        targets.push(to)
        // Opening /dev/stdout checks the mode of the pipe, and the task may change to any user.
        fchmodSync(to, 0o666)
      }
      if (isAwaited || this.#sources.size > WAITING_LOGS_MAX) this.#wake()
      else if (this.#running === null && this.#sources.size === 1) this.#arm()
      else for (const fd of source.fds) this.#trigger?.watch(fd)
      if (this.#running === null) this.#start()
      else if (!this.#replaceWaiter()) this.#send({ open: [addressOf(path, source)] })
      return { output: targets[0]!, errors: targets[1]! }
    } catch (error) {
      targets.forEach(closeDescriptor)
      this.#forget(path)
      throw error
    }
  }

  /** The task's shim holds the pipes too, so the copier finds them even if the daemon is killed first. */
  setShim(path: string, shim: number): void {
    const source = this.#sources.get(path)!
    source.shim = shim
    this.#send({ open: [addressOf(path, source)] })
  }

  applyLimit(): void {
    this.#send({})
  }

  /** The task has ended. Settles when all of its output is in the log and, after the last task, the copier is gone. */
  async end(path: string): Promise<void> {
    await this.takeOver()
    const source = this.#sources.get(path)
    if (source !== undefined && this.#trigger?.isSilent(source.fds) !== true) await this.#drain(path)
    this.#forget(path)
    if (source !== undefined && this.#sources.size > 0) this.#replaceWaiter()
    await this.#stopIfIdle()
  }

  /** Lets go of the copier once it has opened all pipes. It goes on until they are closed. */
  async close(): Promise<void> {
    const running = this.#running
    if (running !== null && this.#trigger === null) await this.#drain('')
    else if (running !== null) await settlesWithin(running.notified, LOG_DRAIN_MS_MAX, this.#parts.clock)
    this.#wake()
    this.#restarts.stop()
    for (const path of this.#sources.keys()) this.#forget(path)
    this.#running?.requests.destroy()
    this.#running = null
  }

  async #succeed(predecessors: readonly CopierProcess[]): Promise<void> {
    const count = this.#sources.size
    if (count > 0 && count <= WAITING_LOGS_MAX) this.#arm()
    if (this.#trigger === null) return count > 0 || predecessors.length > 0 ? this.#drain('') : undefined
    this.#restart()
    if (this.#running !== null) await Promise.all(predecessors.map(retire))
    else await this.#drain('')
  }

  /** Makes the next process a waiter. */
  #arm(): void {
    const trigger = this.#trigger ??= openOutputTrigger()
    for (const { fds } of this.#sources.values()) for (const fd of fds) trigger?.watch(fd)
    void trigger?.fired.then(() => {
      if (this.#trigger === trigger) this.#wake()
    })
  }

  /** Lets the waiter execute the copier, if it has not done so yet. */
  #wake(): void {
    this.#trigger?.close()
    this.#trigger = null
  }

  /** @returns false if the running process stays */
  #replaceWaiter(): boolean {
    const previous = this.#running
    if (previous === null || this.#trigger === null) return false
    try {
      // Until the new one is in its control group, systemd would kill it together with the daemon.
      void this.#start().notified.then(() => dismiss(previous))
    } catch {
      this.#wake()
      return false
    }
    previous.requests.destroy()
    return true
  }

  #forget(path: string): void {
    for (const fd of this.#sources.get(path)?.fds ?? []) {
      this.#trigger?.unwatch(fd)
      closeDescriptor(fd)
    }
    this.#sources.delete(path)
  }

  /** @param path of the log to complete; '': only wait until the earlier requests are done */
  async #drain(path: string): Promise<void> {
    const id = this.#lastId += 1
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#unanswered.set(id, { path, resolve })
    this.#wake()
    if (this.#running === null) this.#restart()
    else this.#send({ end: [{ id, path }] })
    if (!await settlesWithin(promise, LOG_DRAIN_MS_MAX, this.#parts.clock)) {
      this.#parts.log.warn({ path }, 'log copier did not respond; the end of the task log may be missing')
    }
    this.#unanswered.delete(id)
  }

  async #stopIfIdle(): Promise<void> {
    if (this.#isNeeded()) return
    const running = this.#running
    this.#running = null
    if (this.#trigger !== null) this.#livingCopiers().forEach(dismiss)
    this.#wake()
    running?.requests.destroy()
    if (running !== null) await settlesWithin(running.ended, LOG_DRAIN_MS_MAX, this.#parts.clock)
    if (this.#running === null && this.#parts.cgroup !== null) removeCgroup(this.#parts.cgroup)
  }

  #isNeeded(): boolean {
    return this.#sources.size > 0 || this.#unanswered.size > 0
  }

  #send(request: Omit<CopierRequest, 'bytesMax'>): void {
    this.#running?.requests.write(`${JSON.stringify({ ...request, bytesMax: this.#parts.bytesMax() })}\n`)
    // What does not fit into the pipe would be lost with the daemon.
    if (this.#running !== null && this.#running.requests.writableLength > 0) this.#wake()
  }

  #start(): Running {
    const { cgroup, pidPath } = this.#parts
    const predecessors = this.#livingCopiers()
    if (cgroup !== null) makeCgroup(cgroup)
    const trigger = this.#trigger
    const inherited = trigger === null ? [] : [...this.#sources.values()].flatMap(source => source.fds)
    const fds: number[] = []
    let running: Running
    const pipe = () => {
      const ends = openPipe()
      fds.push(ends.from, ends.to)
      return ends
    }
    try {
      const [requests, answers] = [pipe(), pipe()]
      const cache = process.env['NODE_COMPILE_CACHE']
      const child = spawnProgram({
        argv: [...joinWords([cgroup]), hostProgram('env'), ...ordinarySchedule(), ...trigger === null ? [] : WAITER,
          process.execPath, ...NODE_FLAGS, MAIN],
        cwd: '/', env: { PATH: hostPath(), ...cache === undefined ? {} : { NODE_COMPILE_CACHE: cache } },
        input: requests.from, output: answers.to, handed: trigger?.gate, inherited,
      })
      const own = { pid: child.pid, start: String(processStart(child.pid)) }
      // A copier that is not listed gets no request, and exits.
      overwriteFile(pidPath, [own, ...predecessors].map(one => `${one.pid} ${one.start}\n`).join(''), 0o600)
      fds.splice(0, fds.length, requests.from, answers.to)
      const input = new Socket({ fd: answers.from, readable: true, writable: false }).unref()
      createInterface({ input }).on('error', () => {}).on('line', line => this.#hear(line))
      running = this.#running = { ...child, ...own,
        requests: new Socket({ fd: requests.to, readable: false, writable: true }).on('error', () => {}).unref() }
      void child.ended.then(exitCode => {
        if (this.#running !== running) return
        running.requests.destroy()
        this.#running = null
        this.#restarts.fail(new Error(`the log copier exited with code ${exitCode}`))
      })
    } finally {
      fds.forEach(closeDescriptor)
    }
    const open = [...this.#sources].map(([path, source]) => addressOf(path, source, trigger !== null))
    this.#send({ predecessors, open, end: [...this.#unanswered].map(([id, { path }]) => ({ id, path })) })
    return running
  }

  #hear(line: string): void {
    if (/^\d+$/.test(line)) {
      this.#unanswered.get(Number(line))?.resolve()
      this.#once.clear()
    } else if (this.#once.isNew(line)) this.#parts.log.warn({ output: line }, 'log copier reported an error')
  }

  #restart(): void {
    if (this.#running !== null || !this.#isNeeded()) return
    try {
      this.#start()
    } catch (err) {
      this.#restarts.fail(err)
    }
  }

  #livingCopiers(): CopierProcess[] {
    return [...readOrEmpty(this.#parts.pidPath).matchAll(/^(\d+) (\d+)$/gm)]
      .map(([, pid, start = '']) => ({ pid: Number(pid), start })).filter(({ pid, start }) => isProcess(pid, start))
  }
}

/** SIGPIPE ends a waiter. One that has just become a copier ignores it, as Node does, and is retired by its successor. */
function dismiss({ pid, start }: CopierProcess): void {
  if (isProcess(pid, start)) signalProcess(pid, 'SIGPIPE')
}

function addressOf(path: string, { fds, limits, shim }: Source, isInherited = false,
): NonNullable<CopierRequest['open']>[number] {
  return { path, limits, pipes: STREAMS.map(({ shimFd, stream }, n) => ({ stream, inode: fstatSync(fds[n]!).ino,
    ...isInherited && { inherited: fds[n]! },
    paths: [`/proc/${process.pid}/fd/${fds[n]}`, ...shim === null ? [] : [`/proc/${shim}/fd/${shimFd}`]] })) }
}
