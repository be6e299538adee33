// Waits until a service is as it is to be, and shows on the way how far it is: bars that change in
// place on a terminal, one line for each change elsewhere. Ctrl-C ends the wait alone.
import { setTimeout as delay } from 'node:timers/promises'
import { plural, printableLine } from '../../../base/text.ts'
import type { Client, ServiceView } from '../../client.ts'
import { complain, EXIT_FAILED, ExitError } from '../failure.ts'
import { jobProgressOf } from './job-progress.ts'
import { lastOutput } from './last-output.ts'
import { type Bar, type Failure, isFailed, progressOf, STEPS, type Progress } from './progress.ts'

const LOOK_MS = 200
/** For so long nothing may change while a slot waits for something. */
export const STALLED_MS = 60_000
/** From this width on a bar has its full length, as Docker draws it. */
const WIDE_COLUMNS = 110
const BAR_LENGTH = 50
const BAR_LENGTH_NARROW = 20
const NARROW_COLUMNS = 60

export type WaitOptions = Readonly<{ detach?: boolean; quiet?: boolean }>

/**
 * @param service as it was after the change
 * @param known   ids of tasks that had failed already before the change
 * @returns false if the user does not want to wait, for this service or any further one
 * @throws ExitError when it will not get there; why has been said
 */
export async function waitConverged(client: Client, service: ServiceView,
  { detach, quiet }: WaitOptions, known: ReadonlySet<string> = new Set()): Promise<boolean> {
  if (detach === true) return false
  const left = new AbortController()
  const leave = (): void => left.abort()
  process.on('SIGINT', leave)
  const screen = quiet === true ? null : makeScreen(process.stdout, service.job ? 'job progress' : 'overall progress')
  try {
    const failed = await follow(client, service, known, screen, left.signal).catch((error: unknown) => {
      if (!left.signal.aborted) throw error
      process.stdout.write('Operation continuing in background.\n'
        + `Use 'tapmesh service ps ${service.name}' to check progress.\n`)
      return null
    })
    if (failed === null) return !left.signal.aborted
    await report(client, service, failed, left.signal)
    throw new ExitError(EXIT_FAILED)
  } finally {
    process.off('SIGINT', leave)
  }
}

/** Prints the failure, the command that shows more about it, and the last output of the failed task. */
async function report(client: Client, service: ServiceView, { failedTask: task, failure }: Failure,
  signal: AbortSignal): Promise<void> {
  const { createdAt, job, name, spec, updatedAt } = service
  const hasLog = task !== undefined && task.container !== null && spec.task.logDriver !== 'none'
  const lines = hasLog ? await lastOutput(client, task, signal) : []
  complain(`${job ? `job ${name} did not complete` : `service ${name} did not converge`}: ${failure}; `
    + `for details, run: tapmesh service ${lines?.length === 0 ? 'ps --no-trunc' : 'logs'} ${name}`
    // A service that was just created keeps its name in use.
    + (createdAt === updatedAt ? `; to remove it: tapmesh service rm ${name}` : ''))
  if (task === undefined || lines === null || lines.length === 0) return
  complain(`last output of ${task.name}${task.node === null ? '' : ` on ${task.node.name}`}:`)
  process.stderr.write(lines.map(line => `  ${line}\n`).join(''))
}

/** Ids of the tasks of a service that have failed: none of these is a fault of what comes next. */
export async function failedTasks(client: Client, which: string): Promise<Set<string>> {
  return new Set((await client.serviceTasks(which)).filter(isFailed).map(({ id }) => id))
}

/** @returns why it will not get there, or null when it is there */
async function follow(client: Client, { id, generation, spec }: ServiceView,
  known: ReadonlySet<string>, screen: Screen | null, signal: AbortSignal): Promise<Failure | null> {
  let there: number | null = null
  let seen = { text: '', atMs: performance.now() }
  for (;;) {
    signal.throwIfAborted()
    // In this order, the tasks are never older than the counts that they must explain.
    const service = await client.service(id)
    const tasks = await client.serviceTasks(id)
    const progress = service.job ? jobProgressOf(service, tasks) : progressOf(service, tasks, known, generation)
    const nowMs = performance.now()
    there = progress.isThere ? there ?? nowMs : null
    // Where no task is wanted there is none that could fail.
    const watchMs = service.wanted === 0 || service.job ? 0 : service.spec.update.monitorMs
    const isOver = there !== null && nowMs - there >= watchMs
    screen?.show(progress, there === null || service.job ? ''
      : isOver ? 'verify: Service converged'
        : `verify: Waiting ${plural(Math.ceil(watchMs / 1000), 'second')} to verify that tasks are stable...`)
    if (progress.failure !== null) return progress
    if (isOver) return null
    const text = JSON.stringify(progress)
    if (text !== seen.text) seen = { text, atMs: nowMs }
    const mayStall = there === null && progress.waiting !== '' && spec.update.delayMs < STALLED_MS
    if (mayStall && nowMs - seen.atMs > STALLED_MS) return { failure: progress.waiting }
    await delay(LOOK_MS, undefined, { signal })
  }
}

type Screen = { show(progress: Progress, verdict: string): void }

function makeScreen(stream: NodeJS.WriteStream, title: string): Screen {
  return stream.isTTY ? new Terminal(stream, title) : new Lines(stream, title)
}

/** Writes the same lines again and again, in one place. */
class Terminal implements Screen {
  readonly #stream: NodeJS.WriteStream
  readonly #title: string
  #lines = 0

  constructor(stream: NodeJS.WriteStream, title: string) {
    this.#title = title
    this.#stream = stream
  }

  show(progress: Progress, verdict: string): void {
    const { columns } = this.#stream
    const lines = [`${this.#title}: ${progress.overall}`,
      ...progress.bars.map(bar => barText(bar, columns)), verdict].filter(line => line !== '')
    const up = this.#lines === 0 ? '' : `\u001b[${this.#lines}A`
    // What is longer than the terminal is wide would take two lines of it.
    const text = lines.map(line =>
      `\u001b[2K${printableLine(line).slice(0, columns - 1)}\n`).join('')
    this.#stream.write(`${up}${text}\u001b[J`)
    this.#lines = lines.length
  }
}

/** Writes each line that is not as it was. */
class Lines implements Screen {
  readonly #stream: NodeJS.WritableStream
  readonly #before = new Map<string, string>()
  readonly #title: string

  constructor(stream: NodeJS.WritableStream, title: string) {
    this.#title = title
    this.#stream = stream
  }

  show(progress: Progress, verdict: string): void {
    this.#say(this.#title, progress.overall)
    for (const { label, text } of progress.bars) this.#say(label, text.trimEnd())
    if (verdict !== '') this.#say('verify', verdict.slice('verify: '.length))
  }

  #say(label: string, text: string): void {
    if (this.#before.get(label) === text) return
    this.#before.set(label, text)
    this.#stream.write(`${label}: ${printableLine(text)}\n`)
  }
}

/** "1/2: running   [==================================================>]" */
export function barText({ label, text, step }: Bar, columns: number): string {
  if (step === null || columns < NARROW_COLUMNS) return `${label}: ${text}`
  const length = columns > WIDE_COLUMNS ? BAR_LENGTH : BAR_LENGTH_NARROW
  const done = Math.floor(length * step / STEPS)
  return `${label}: ${text} [${'='.repeat(done)}>${' '.repeat(length - done)}]`
}
