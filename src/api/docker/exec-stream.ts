// Copies between the hijacked connection of an exec or an attach and its command.
import type { Readable } from 'node:stream'
import { systemClock } from '../../base/clock.ts'
import { settlesWithin } from '../../base/promises.ts'
import type { ExecSpec, RunningExec } from '../../daemon/runtime/tasks/exec.ts'
import type { OutputName } from '../../daemon/runtime/tasks/views.ts'
import { DetachKeys } from '../values/detach-keys.ts'
import { Outflow } from '../outflow.ts'
import type { Hijacked } from './route.ts'
import { encodeOutput } from './streams.ts'

/** Only a write shows whether a client has closed its connection or just its input. */
const PROBE_MS = 1000
/** Closing a socket with unread input resets it, so the client may close first. */
const LINGER_MS = 2000
const NOTHING = new Uint8Array()

type Command = Pick<RunningExec, 'endInput' | 'input' | 'leave'>

type Options = Readonly<{
  spec: Pick<ExecSpec, 'stdin' | 'tty'>
  streams: Readonly<Record<OutputName, boolean>>
  detachKeys: Uint8Array
  /** The output has no frames. */
  isRaw: boolean
  /** As in Docker, a client whose input ends is detached from a task whose stdin stays open. */
  endsWithInput?: boolean
}>

export class ExecStream {
  readonly #options: Options
  #outflow: Outflow | null = null

  constructor(options: Options) {
    this.#options = options
  }

  get isRaw(): boolean {
    return this.#options.isRaw
  }

  async output(from: OutputName, bytes: Uint8Array): Promise<void> {
    if (this.#options.streams[from]) await this.#outflow?.write(encodeOutput(this.isRaw, from, bytes))
  }

  /**
   * Returns when the command has exited, or the client has detached or disconnected. The docker CLI detaches by
   * disconnecting, so the command keeps running in both cases. Call this in the same turn of the event loop in which the
   * command starts.
   */
  async serve({ input, socket }: Hijacked, running: Command, ended: Promise<void>, signal: AbortSignal): Promise<void> {
    this.#outflow = new Outflow(socket)
    const gone = new Promise<void>(resolve => {
      if (signal.aborted || socket.destroyed) resolve()
      signal.addEventListener('abort', () => resolve(), { once: true })
      socket.once('close', () => resolve())
    })
    const detached = Promise.withResolvers<void>()
    const read = input === null ? running.endInput() : this.#readInput(input, running, detached.resolve)
    const stopProbing = systemClock.every(PROBE_MS, () => {
      if (socket.writable && socket.writableLength === 0) socket.write(NOTHING)
    })
    await Promise.race([ended, gone, detached.promise])
    stopProbing()
    running.leave()
    running.endInput()
    await Promise.race([new Promise<void>(resolve => socket.end(resolve)), gone])
    await settlesWithin(Promise.resolve(read), LINGER_MS)
  }

  /** Reads until the client closes its input, even if the command no longer takes any. */
  async #readInput(input: Readable, running: Command, detach: () => void): Promise<void> {
    const { detachKeys, spec: { stdin, tty } } = this.#options
    const keys = tty ? new DetachKeys(detachKeys) : null
    try {
      for await (const bytes of input.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        if (!stdin) continue
        const { isOver, passed } = keys?.read(bytes) ?? { isOver: false, passed: bytes }
        await running.input(passed)
        if (isOver) detach()
      }
    } catch {
      // The connection or the terminal has closed, which `serve` notices.
    }
    running.endInput()
    if (this.#options.endsWithInput === true) detach()
  }
}
