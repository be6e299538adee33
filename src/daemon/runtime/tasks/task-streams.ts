// The terminal of a task, or its stdin, stdout and stderr as pipes. Its output goes to its log and to all attached
// clients, and their input goes to the task. The slowest reader sets the pace, and the task blocks meanwhile.
import { Socket } from 'node:net'
import { ReadStream } from 'node:tty'
import { type Clock, sleep } from '../../../base/clock.ts'
import { ConflictError, LimitError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { settlesWithin, untilAborted } from '../../../base/promises.ts'
import { copyDescriptor } from '../../../kernel/descriptor.ts'
import { CrunOutput } from '../../../kernel/process/crun-output.ts'
import { setWindow, type WindowSize, writeWhatFits } from '../../../kernel/process/terminal.ts'
import type { Needs } from '../../network/parts.ts'
import type { AttachedClient, OutputName, TaskStdio, WaitView } from './views.ts'
import type { LogSink } from './log-sink.ts'
import { closeEnds, type StreamEnds } from './stream-ends.ts'

/** The most clients attached to one task. */
export const ATTACHED_MAX = 16
/** How long to wait for the client that started a task in order to attach to it. */
export const FIRST_CLIENT_MS = 10_000
/** The remaining output is in the log by then, unless its copier hangs or a process outside the task holds a pipe. */
const DRAIN_MS_MAX = 10_000
/** A terminal does not signal when it can take more input, so it is polled. */
const FULL_TERMINAL_LOOK_MS = 5

type Parts = Needs<'log' | 'clock'> & Readonly<{
  ends: StreamEnds
  sink: LogSink
  /**
   * Unless null, nothing is read before a client is attached, so that it misses nothing. It can attach once this has
   * settled.
   */
  clientAfter: Promise<unknown> | null
}>

export class TaskStreams {
  readonly #ends: StreamEnds
  readonly #clients = new Set<AttachedClient>()
  readonly #log: Log
  readonly #clock: Clock
  readonly #sink: LogSink
  readonly #once = new LogOnce()
  readonly #input: Socket | null
  readonly #sources = new Map<OutputName, ReadStream | Socket>()
  readonly #met = Promise.withResolvers<void>()
  readonly #ending = new AbortController()
  readonly #isRead: Promise<unknown>
  #kept: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor({ clientAfter, clock, ends, log, sink }: Parts) {
    this.#ends = ends
    this.#log = log
    this.#clock = clock
    this.#sink = sink
    this.#input = ends.input === null ? null : new Socket({ fd: ends.input, readable: false, writable: true })
    this.#input?.on('error', () => {}).unref() // the task reads no more
    ends.input = null
    if (clientAfter === null) this.#met.resolve()
    else void clientAfter.then(() => settlesWithin(this.met, FIRST_CLIENT_MS, clock)).then(() => this.#met.resolve())
    this.#isRead = this.#met.promise.then(() => this.#isClosed ? undefined : Promise.all([
      this.#read('stdout', ends.terminal === null ? ends.output : copyDescriptor(ends.terminal)),
      this.#read('stderr', ends.errors),
    ]))
    this.#isRead.catch(error => this.#complain(error))
  }

  /** Resolves when the wait for the first client, which must see all output, is over. */
  get met(): Promise<void> {
    return this.#met.promise
  }

  /** @throws LimitError */
  attach(client: AttachedClient): TaskStdio {
    if (this.#isClosed) throw new ConflictError('cannot attach to a stopped task')
    if (this.#clients.size >= ATTACHED_MAX) {
      throw new LimitError(`limit of ${ATTACHED_MAX} clients attached to this task reached; detach one first`)
    }
    this.#clients.add(client)
    this.#met.resolve()
    return {
      input: octets => this.#type(client, octets),
      endInput: () => void this.#input?.end(),
      resize: window => this.resize(window),
      leave: () => void this.#clients.delete(client),
    }
  }

  resize(window: WindowSize): void {
    if (this.#ends.terminal !== null) setWindow(this.#ends.terminal, window)
  }

  /** Call when no process of the task is left. Passes on its last output, and notifies the attached clients. */
  async end(how: WaitView): Promise<void> {
    this.#met.resolve()
    this.#ending.abort()
    await this.#waitFor(this.#isRead, 'reading remaining task output')
    for (const client of this.#clients) client.ended(how)
    await this.close()
  }

  /**
   * Closes the streams, and leaves the task running. Output that was read but not yet passed on still reaches its log.
   */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#met.resolve()
    this.#ending.abort()
    this.#clients.clear()
    this.#input?.destroy()
    for (const [from, source] of this.#sources) {
      source.removeAllListeners('data') // read() emits it, which would log the same bytes again
      // Without a size, read() returns only the first chunk.
      const octets = source.destroyed ? null : source.pause().read(source.readableLength) as Buffer | null
      source.destroy()
      if (octets !== null) void this.#keep(from, octets)
    }
    closeEnds(this.#ends)
    await this.#waitFor(this.#kept, 'writing task output to log')
    this.#sink.close()
  }

  async #waitFor(work: Promise<unknown>, what: string): Promise<void> {
    if (!await settlesWithin(work, DRAIN_MS_MAX, this.#clock)) this.#log.warn(`timed out ${what}`)
  }

  /** Resolves when no process has the descriptor open for writing any more. */
  async #read(from: OutputName, fd: number | null): Promise<void> {
    if (fd === null) return
    const isTerminal = this.#ends.terminal !== null
    if (from === 'stderr') this.#ends.errors = null
    else if (!isTerminal) this.#ends.output = null
    const source = isTerminal ? new ReadStream(fd) : new Socket({ fd, readable: true, writable: false })
    this.#sources.set(from, source)
    source.unref()
    const closed = Promise.withResolvers<void>()
    let passing = Promise.resolve()
    const crun = isTerminal ? new CrunOutput() : null
    source.on('error', () => {}) // EIO is the end of a terminal
      .on('close', () => closed.resolve())
      .on('data', (octets: Buffer) => {
        source.pause()
        passing = passing.then(() => this.#pass(from, crun?.take(octets) ?? octets)).then(() => void source.resume())
      })
    await closed.promise
    await passing
    if (crun !== null) await this.#pass(from, crun.rest)
  }

  /**
   * Resolves when the log and all clients have accepted the output. After the task's end, it waits only for the log.
   */
  async #pass(from: OutputName, octets: Buffer): Promise<void> {
    if (octets.length === 0) return
    const taken = Promise.all([...this.#clients].map(client => client.output(from, octets)))
    await this.#keep(from, octets)
    const { signal } = this.#ending
    await untilAborted(taken, signal).catch(error => {
      if (!signal.aborted) throw error
    })
  }

  /** Writes to the log, in arrival order. */
  #keep(from: OutputName, octets: Buffer): Promise<void> {
    this.#kept = this.#kept.then(() => this.#sink.write(from, octets)).catch(error => this.#complain(error))
    return this.#kept
  }

  async #type(client: AttachedClient, octets: Uint8Array): Promise<void> {
    const input = this.#input
    if (input !== null) {
      if (input.writable) await new Promise<void>(resolve => input.write(octets, () => resolve()))
      return
    }
    for (let rest = octets; rest.length > 0 && this.#ends.terminal !== null && this.#clients.has(client);) {
      const taken = writeWhatFits(this.#ends.terminal, rest)
      rest = rest.subarray(taken)
      if (taken === 0) await sleep(this.#clock, FULL_TERMINAL_LOOK_MS)
    }
  }

  /** Attached clients still see all output if the disk is full. */
  #complain(error: unknown): void {
    if (!this.#isClosed && this.#once.isNew('log', String(error))) {
      this.#log.warn({ err: error }, 'failed to write task output to log')
    }
  }
}
