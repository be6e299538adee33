// The pipes that lead to a task's log, and the process that empties them: log-copier.pl. It outlives the daemon, so
// the task never waits for one. It is outside the task's namespaces and control group, so the task's limits and
// signals do not reach it.
import { closeSync, constants, fchmodSync, openSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { overwriteFile } from '../../base/atomic-files.ts'
import type { Log } from '../../base/log.ts'
import { LogOnce } from '../../base/log-once.ts'
import { closeDescriptor, openPipe } from '../../kernel/descriptor.ts'
import { untilEnded } from '../../kernel/process/adopted.ts'
import { isCgroupPopulated, makeCgroup, removeCgroup } from '../../kernel/process/cgroup.ts'
import { isProcess, processStart, signalProcess } from '../../kernel/process/processes.ts'
import { spawnProgram } from '../../kernel/process/spawn.ts'
import { logPath } from './log-files.ts'
import { type Home, hostPath, hostProgram, joinWords } from './processes.ts'
import { ordinarySchedule } from './schedule.ts'

const SCRIPT = fileURLToPath(new URL('./log-copier.pl', import.meta.url))
/** The number of the system call. Perl has no finer clock than seconds without a module. */
const CLOCK_GETTIME: Readonly<Record<string, number>> = { x64: 228, arm64: 113 }
/** The descriptors by which task-shim.sh keeps the pipes open for reading. */
const SHIM_DESCRIPTORS = [6, 7]
/** How long a copier may take for the rest after its task has ended. */
const LOG_DRAIN_MS_MAX = 10_000
const DRAIN_POLL_MS = 2
const RESTART_DELAY_MS = 1000

/** The ends to write to. */
export type LogPipes = Readonly<{ output: number; errors: number }>
type Process = Readonly<{ pid: number; start: string }>

/** Whether this host can run a copier. */
export function canCopyLogs(): boolean {
  try {
    hostProgram('perl')
    return process.arch in CLOCK_GETTIME
  } catch {
    return false
  }
}

export class LogCopier {
  readonly #directory: string
  readonly #cgroup: string | null
  readonly #log: Log
  readonly #once = new LogOnce()
  /** The ends to read stdout and stderr from, for the next process if this one is killed. */
  readonly #sources: number[] = []
  #process: Process | null
  /** null: unknown, because it is not our child. */
  #exitCode: Promise<number | null> = Promise.resolve(null)

  /** Finds the process that an earlier daemon started, if there is one. */
  constructor({ cgroup, directory }: Pick<Home, 'cgroup' | 'directory'>, log: Log) {
    this.#directory = directory
    this.#cgroup = cgroup === null ? null : `${cgroup}-log`
    this.#log = log
    this.#process = readProcess(this.#pidPath)
  }

  /** Starts copying from new pipes. The caller closes the ends that it gets. */
  open(bytesMax: number): LogPipes {
    this.setLimit(bytesMax)
    const targets: number[] = []
    try {
      while (targets.length < 2) {
        const { from, to } = openPipe()
        this.#sources.push(from)
        targets.push(to)
        // Opening /dev/stdout checks the mode of the pipe, and the task may change to any user.
        fchmodSync(to, 0o666)
      }
      this.#start()
      return { output: targets[0]!, errors: targets[1]! }
    } catch (error) {
      targets.forEach(closeDescriptor)
      this.close()
      throw error
    }
  }

  /** Watches the copier of a task that an earlier daemon started. @param shim the pid of the task's shim */
  adopt(shim: number, bytesMax: number): void {
    for (const fd of SHIM_DESCRIPTORS) {
      this.#sources.push(openSync(`/proc/${shim}/fd/${fd}`, constants.O_RDONLY | constants.O_NONBLOCK))
    }
    if (this.#isRunning()) this.#restartAfter(untilEnded(this.#process!.pid, this.#process!.start))
    else this.#restartAfter(Promise.resolve())
    this.setLimit(bytesMax)
  }

  /** @param bytesMax the size at which a file of the log is rotated */
  setLimit(bytesMax: number): void {
    overwriteFile(this.#limitPath, `${bytesMax}\n`, 0o600)
  }

  /** The task has ended. Settles when all of its output is in the log and the process is gone. */
  async end(): Promise<void> {
    // One that was killed has left output in the pipes.
    if (await this.#drain() && await this.#exitCode !== 0 && this.#restart()) await this.#drain()
    this.close()
    if (this.#cgroup !== null) removeCgroup(this.#cgroup)
  }

  /** Stops watching. The process goes on until its pipes are closed. */
  close(): void {
    this.#sources.splice(0).forEach(closeDescriptor)
  }

  get #pidPath(): string {
    return `${this.#directory}/log-copier.pid`
  }

  get #limitPath(): string {
    return `${this.#directory}/log-limit`
  }

  #isRunning(): boolean {
    return this.#process !== null && isProcess(this.#process.pid, this.#process.start)
  }

  /** @returns whether the process has ended in time */
  async #drain(): Promise<boolean> {
    const deadline = performance.now() + LOG_DRAIN_MS_MAX
    while (this.#isRunning() || this.#cgroup !== null && isCgroupPopulated(this.#cgroup)) {
      const isLate = performance.now() > deadline
      // Repeated, because a copier that is still starting ignores it.
      if (this.#isRunning()) signalProcess(this.#process!.pid, isLate ? 'SIGKILL' : 'SIGURG')
      if (isLate) {
        this.#log.warn('the log copier did not finish; the last output of the task may be missing')
        return false
      }
      await delay(DRAIN_POLL_MS)
    }
    return true
  }

  #start(): void {
    if (this.#cgroup !== null) makeCgroup(this.#cgroup)
    const nowhere = openSync('/dev/null', 'w')
    try {
      const { pid, ended } = spawnProgram({
        argv: [...joinWords(this.#cgroup === null ? [] : [this.#cgroup]), hostProgram('env'), ...ordinarySchedule(),
          'perl', SCRIPT, logPath(this.#directory), this.#limitPath, String(CLOCK_GETTIME[process.arch])],
        cwd: '/', env: { PATH: hostPath() }, input: this.#sources[0]!, handed: this.#sources[1]!, output: nowhere,
      })
      this.#process = { pid, start: processStart(pid) ?? '' }
      this.#exitCode = ended
      this.#restartAfter(ended)
      overwriteFile(this.#pidPath, `${pid} ${this.#process.start}\n`, 0o600)
    } finally {
      closeSync(nowhere)
    }
  }

  /** A copier ends by itself only with its task. The delay keeps one that fails at once from using the CPU. */
  #restartAfter(ended: Promise<unknown>): void {
    void ended.then(async exitCode => {
      if (exitCode === 0) return
      await delay(RESTART_DELAY_MS, undefined, { ref: false })
      if (this.#restart() && this.#once.isNew('restart')) this.#log.warn('the log copier ended and was restarted')
    })
  }

  #restart(): boolean {
    if (this.#sources.length < 2 || this.#isRunning()) return false
    try {
      this.#start()
      return true
    } catch (error) {
      if (this.#once.isNew('failure', String(error))) this.#log.error({ err: error }, 'cannot start the log copier')
      this.#restartAfter(Promise.resolve())
      return false
    }
  }
}

function readProcess(path: string): Process | null {
  try {
    const [pid, start = ''] = readFileSync(path, 'utf8').split(/\s/)
    return Number(pid) > 1 ? { pid: Number(pid), start } : null
  } catch {
    return null
  }
}
