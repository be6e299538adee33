// A task in the foreground: its output is ours, our signals are its, and so is our exit code.
import {
  ApiError, ConflictError, LimitError, NotFoundError, TapmeshError, UsageError,
} from '../../../base/errors.ts'
import type { Client, TaskLogOptions, TaskRun, TaskView, WaitView } from '../../client.ts'
import { showingPulls } from '../image/progress.ts'
import {
  complain, EXIT_FAILED, EXIT_NOT_STARTED, EXIT_SIGNAL_BASE, ExitError, lineOf,
} from '../failure.ts'
import { writeOutput } from './log-options.ts'

const FORWARDED = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const SIGINT_NUMBER = 2

/** Starts the task, follows it to its end, and returns the exit code for this process. */
export async function runInForeground(client: Client, body: TaskRun): Promise<number> {
  const signals = new SignalProxy(client)
  let task: TaskView | null = null
  try {
    // The daemon would remove a quick task before its output is read, so that is done here.
    task = await startTask(client, { ...body, remove: false, ...body.logOptions && { awaitsClient: true } })
    signals.sendTo(task.id)
    const exitCode = await follow(client, task, { hold: true, signal: signals.left })
    if (body.remove === true) await client.removeTask(task.id, true, body.mounts !== undefined || task.image != null)
    return exitCode
  } catch (error) {
    if (task === null || !signals.left.aborted) throw error
    return leftRunning(task)
  } finally {
    signals.close()
  }
}

/** @returns the exit code of who leaves a task by a second Ctrl-C */
export function leftRunning({ name }: Pick<TaskView, 'name'>): number {
  complain(`${name} is still running; to stop and remove it, run \`tapmesh rm -f ${name}\``)
  return EXIT_SIGNAL_BASE + SIGINT_NUMBER
}

/** Signals to us are the task's from here on, but for a second Ctrl-C: that is for us alone. */
export class SignalProxy {
  readonly #client: Client
  readonly #left = new AbortController()
  #early: NodeJS.Signals[] = []
  #task: string | null = null
  #interrupts = 0

  constructor(client: Client) {
    this.#client = client
    for (const signal of FORWARDED) process.on(signal, this.#pass)
  }

  /** Fires at the second Ctrl-C. */
  get left(): AbortSignal {
    return this.#left.signal
  }

  /** Those that have come before it was there are passed on, too. */
  sendTo(task: string): void {
    this.#task = task
    for (const signal of this.#early.splice(0)) passOn(this.#client, task, signal)
  }

  close(): void {
    for (const signal of FORWARDED) process.off(signal, this.#pass)
  }

  readonly #pass = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGINT') this.#interrupts += 1
    if (this.#interrupts > 1) this.#left.abort()
    else if (this.#task === null) this.#early.push(signal)
    else passOn(this.#client, this.#task, signal)
  }
}

/** Shows what the task writes until it ends. @param options of Client.taskOutput() */
export async function follow(client: Client, task: TaskView, options: TaskLogOptions): Promise<number> {
  const wait = client.waitTask(task.id, options.signal)
  // If the log fails first, that is the error to show.
  wait.catch(() => {})
  for await (const { from, octets } of client.taskOutput(task.id, { ...options, follow: true })) {
    await writeOutput(from, octets)
  }
  const how = await wait
  if (how.state !== 'failed') return exitCodeOf(how)
  const { error } = await client.task(task.id)
  complain(error ?? `${task.name} could not be started`)
  return EXIT_NOT_STARTED
}

/** Says what there is to say of the end of a task. @returns the exit code for this process */
export function exitCodeOf({ error, exitCode }: Pick<WaitView, 'exitCode'> & Partial<WaitView>): number {
  if (error != null) complain(error)
  return exitCode ?? EXIT_FAILED
}

/** The signal may come too late: then there is nothing left to tell. */
function passOn(client: Client, id: string, signal: NodeJS.Signals): void {
  client.killTask(id, signal).catch((error: unknown) => {
    if (!(error instanceof TapmeshError)) complain(lineOf(error))
  })
}

/**
 * Starts the task. What is refused is an error like any other; but a command that could not be
 * started ends us with EXIT_NOT_STARTED, so that it is not taken for the command's own exit code.
 */
export async function startTask(client: Client, body: TaskRun): Promise<TaskView> {
  try {
    const task = await showingPulls(client, client.runTask(body))
    for (const line of task.warnings ?? []) complain(line)
    if (task.state !== 'failed') return task
    complain(task.error ?? `${task.name} could not be started`)
  } catch (error) {
    if (!(error instanceof TapmeshError) || isRefusal(error)) throw error
    complain(lineOf(error))
  }
  throw new ExitError(EXIT_NOT_STARTED)
}

/** The daemon names the program, or the image, when that is what it could not run. */
function isRefusal(error: TapmeshError): boolean {
  if (error.facts['program'] !== undefined || error.facts['image'] !== undefined) return false
  return [ApiError, ConflictError, LimitError, NotFoundError, UsageError]
    .some(kind => error instanceof kind)
}
