// The `Overlay` that the program holds. It passes each call to the OverlayHost in the control thread, and keeps a copy
// of the peers, endpoints and VIPs for the synchronous getters. It imports little: each thread loads its own modules.
import { MessageChannel, receiveMessageOnPort, Worker, workerData } from 'node:worker_threads'
import { AbsentError, ConflictError, TapmeshError, UsageError } from '../../base/errors.ts'
import { threadExecArgv } from '../workers/exec-argv.ts'
import { type Call, closedError, copyArgument, decodeError, type FromThread, type Method, type Notice, subjectOf,
  type ThreadData, type ToThread, WORD_HAS_COUNTERS, WORD_HAS_ENDED, WORD_UNREAD, WORDS } from './messages.ts'
import type { Endpoint, Overlay, OverlayError, OverlayEvent, OverlayOptions, Peer, Vip } from './types.ts'

/** How long the program's thread blocks at most: in counters(), and at its exit while namespaces are deleted. */
const COUNTERS_WAIT_MS = 20_000
const EXIT_WAIT_MS = 60_000
/** V8 would grow it to tens of megabytes, but the control thread makes little garbage. */
const YOUNG_GENERATION_MB = 1

/** `caller` has the stack of the program's call, which an error of the control thread lacks. */
type Pending = Readonly<
  { name: string; caller: Error; resolve: (value: unknown) => void; reject: (error: Error) => void }
>

let isOpen = false
/** Peers distinguish the runs of a host by this number: the second of its start. Two opens can share a second. */
let lastEpoch = 0

export class OverlayProxy implements Overlay {
  readonly #words = new Int32Array(new SharedArrayBuffer(WORDS * Int32Array.BYTES_PER_ELEMENT))
  readonly #counters = new MessageChannel()
  readonly #thread: Worker
  readonly #exited: Promise<void>
  readonly #onLog: OverlayOptions['onLog']
  readonly #listeners = new Set<(event: OverlayEvent) => void>()
  readonly #pending = new Map<number, Pending>()
  /** By subjectOf(). */
  readonly #peers = new Map<string, Peer>()
  readonly #endpoints = new Map<string, Endpoint>()
  readonly #vips = new Map<string, Vip>()
  /** For the listeners of the process's `exit` event that run after the control thread has ended. */
  #finalCounters: ReturnType<Overlay['counters']> | undefined
  #lastId = 0
  #closing: Promise<void> | undefined

  private constructor(onLog: OverlayOptions['onLog']) {
    this.#onLog = onLog
    lastEpoch = Math.max(lastEpoch + 1, Math.floor(Date.now() / 1000))
    const data: ThreadData = { isTapmeshControl: true, words: this.#words, countersPort: this.#counters.port2,
      epoch: lastEpoch }
    const thread = this.#thread = new Worker(new URL('./control-thread.ts', import.meta.url), { workerData: data,
      transferList: [data.countersPort], execArgv: threadExecArgv(),
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB } })
    const atExit = (): void => {
      this.#post({ type: 'exit' })
      Atomics.wait(this.#words, WORD_HAS_ENDED, 0, EXIT_WAIT_MS)
      this.#finalCounters = receiveMessageOnPort(this.#counters.port1)?.message
    }
    let cause: Error | undefined
    process.once('exit', atExit)
    thread.on('message', message => this.#receive(message)).on('error', (error: Error) => cause = error)
    this.#exited = new Promise(resolve =>
      thread.once('exit', code => {
        process.off('exit', atExit)
        this.#threadEnded(code, cause)
        resolve()
      })
    )
  }

  static async open(options: OverlayOptions): Promise<Overlay> {
    // Threads inherit --import and --require, so each control thread would start another.
    if (workerData?.isTapmeshControl === true) {
      throw new UsageError(
        "openOverlay: a preloaded module also runs in the library's threads; open the overlay only if isMainThread",
      )
    }
    if (isOpen) {
      throw new ConflictError(
        'this process already has an open overlay; await its close() first, or use another process',
      )
    }
    const onLog = typeof options?.onLog === 'function' ? options.onLog : undefined
    const call = { type: 'open', options: copyArgument(options), hasLog: onLog !== undefined } as const
    const proxy = new OverlayProxy(onLog)
    isOpen = true
    try {
      await proxy.#request('openOverlay', call)
      return proxy
    } catch (error) {
      await proxy.close()
      throw error
    }
  }

  join(...args: unknown[]): Promise<void> {
    return this.#call('join', args)
  }

  attach(...args: unknown[]): Promise<Endpoint> {
    return this.#call('attach', args)
  }

  detach(...args: unknown[]): Promise<void> {
    return this.#call('detach', args)
  }

  setVip(...args: unknown[]): Promise<void> {
    return this.#call('setVip', args)
  }

  removeVip(...args: unknown[]): Promise<void> {
    return this.#call('removeVip', args)
  }

  drain(...args: unknown[]): Promise<void> {
    return this.#call('drain', args)
  }

  waitForEndpoint(...args: unknown[]): Promise<Endpoint> {
    return this.#call('waitForEndpoint', args)
  }

  peers(): Peer[] {
    return this.#read('peers', this.#peers)
  }

  endpoints(): Endpoint[] {
    return this.#read('endpoints', this.#endpoints)
  }

  vips(): Vip[] {
    return this.#read('vips', this.#vips)
  }

  /** Counters change with every packet, so there is no copy: it blocks until the control thread has read them. */
  counters(): ReturnType<Overlay['counters']> {
    this.#checkOpen('counters')
    if (this.#finalCounters !== undefined) return structuredClone(this.#finalCounters)
    const { port1 } = this.#counters
    while (receiveMessageOnPort(port1) !== undefined) continue // of a call that timed out
    Atomics.store(this.#words, WORD_HAS_COUNTERS, 0)
    this.#post({ type: 'counters' })
    Atomics.wait(this.#words, WORD_HAS_COUNTERS, 0, COUNTERS_WAIT_MS)
    const received = receiveMessageOnPort(port1)
    if (received?.message !== undefined) return received.message
    if (received !== undefined) throw closedError('counters')
    throw new TapmeshError('TM_PLANE',
      `counters: the control thread has not responded for ${COUNTERS_WAIT_MS} ms; check the machine's load`)
  }

  watch(listener: (event: OverlayEvent) => void): () => void {
    this.#checkOpen('watch')
    if (typeof listener !== 'function') throw new UsageError('watch: the listener must be a function')
    const own = (event: OverlayEvent): void => listener(event)
    this.#listeners.add(own)
    return () => void this.#listeners.delete(own)
  }

  close(): Promise<void> {
    return this.#closing ??= this.#request<void>('close', { type: 'close' }).finally(() => {
      this.#post({ type: 'exit' })
      return this.#exited
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #call<Value>(method: Method, args: unknown[]): Promise<Value> {
    this.#checkOpen(method)
    return this.#request(method, { type: 'method', method, args: args.map(arg => copyArgument(arg)) })
  }

  #request<Value>(name: string, call: Call): Promise<Value> {
    const id = ++this.#lastId
    const caller = new Error()
    this.#post({ ...call, id })
    return new Promise((resolve, reject) =>
      this.#pending.set(id, { name, caller, resolve: resolve as Pending['resolve'], reject })
    )
  }

  #post(message: ToThread): void {
    this.#thread.postMessage(message)
  }

  #receive(message: FromThread): void {
    if (message.type === 'result') {
      const { caller, reject, resolve } = this.#pending.get(message.id)!
      this.#pending.delete(message.id)
      if (message.error === undefined) return resolve(message.value)
      const stack = `${message.error.stack}${String(caller.stack).replace(/^.*/, '')}`
      return reject(decodeError({ ...message.error, stack }))
    }
    Atomics.sub(this.#words, WORD_UNREAD, message.notices.length)
    for (const notice of message.notices) this.#handle(notice)
  }

  #handle(notice: Notice): void {
    if (notice.type === 'log') return queueMicrotask(() => this.#onLog?.(notice.entry))
    if (notice.type === 'error') {
      if (notice.isFatal) this.close().catch(() => {}) // the program's own call of close() returns the same promise
      return this.#emit({ ...notice, error: decodeError(notice.error) })
    }
    if (notice.type === 'peer') apply(this.#peers, notice, notice.peer)
    else if (notice.type === 'endpoint') apply(this.#endpoints, notice, notice.endpoint)
    else if (notice.type === 'vip') apply(this.#vips, notice, notice.vip)
    this.#emit(notice)
  }

  #threadEnded(code: number, cause: Error | undefined): void {
    const failure = Atomics.load(this.#words, WORD_HAS_ENDED) === 1 ? undefined : threadFailure(code, cause)
    isOpen = false
    this.#counters.port1.close()
    this.#closing ??= Promise.resolve()
    for (const { name, reject } of this.#pending.values()) reject(failure ?? closedError(name))
    this.#pending.clear()
    if (failure !== undefined) this.#emit({ type: 'error', error: failure as OverlayError, isFatal: true })
  }

  /** Copies, so the program cannot change what later calls return. */
  #read<Value>(call: string, values: ReadonlyMap<string, Value>): Value[] {
    this.#checkOpen(call)
    return structuredClone([...values.values()])
  }

  /** Listeners run after the whole message, and each by itself, so an exception in one does not affect the others. */
  #emit(event: OverlayEvent): void {
    for (const listener of this.#listeners) {
      const copy = event.type === 'error' ? event : structuredClone(event)
      queueMicrotask(() => this.#listeners.has(listener) && listener(copy))
    }
  }

  #checkOpen(call: string): void {
    if (this.#closing !== undefined) throw closedError(call)
  }
}

function threadFailure(exitCode: number, cause: NodeJS.ErrnoException | undefined): TapmeshError {
  // An incomplete installation fails while the thread loads its modules.
  if (cause?.code === 'TM_ABSENT') return new AbsentError(cause.message)
  const reason = cause?.message ?? `exit code ${exitCode}`
  return new TapmeshError('TM_PLANE',
    `the overlay's control thread exited unexpectedly (${reason}); restart the process`, {}, cause)
}

function apply<Value>(values: Map<string, Value>, notice: Notice & { action: string }, value: Value): void {
  if (notice.action === 'remove') values.delete(subjectOf(notice))
  else values.set(subjectOf(notice), value)
}
