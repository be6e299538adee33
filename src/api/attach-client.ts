// The client's side of a connection to a task's terminal or pipes.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { OutputName, WaitView } from '../daemon/runtime/tasks/views.ts'
import type { WindowSize } from '../kernel/process/terminal.ts'
import { ATTACH_PROTOCOL, FRAME, FrameReader, framesOf, windowFrame } from './attach-frames.ts'
import { Outflow } from './outflow.ts'

export type TaskOutput =
  | Readonly<{ from: OutputName; octets: Uint8Array }>
  /** The last item: the task has exited. */
  | Readonly<{ from: 'end' } & WaitView>

export const UPGRADE_HEADERS = { connection: 'Upgrade', upgrade: ATTACH_PROTOCOL }

/** How long a closing client waits for the task to read the remaining input. */
export const LAST_INPUT_MS = 2000

/** The daemon's response that upgrades the connection. */
export type Upgraded = Readonly<{ response: IncomingMessage; socket: Socket; head: Buffer }>

/** Every method may be called until `close`. Input that the task no longer reads is lost. */
export class TaskConnection {
  readonly #socket: Socket
  readonly #head: Buffer
  readonly #outflow: Outflow
  #isClosed = false

  constructor({ head, socket }: Upgraded) {
    this.#socket = socket
    this.#head = head
    this.#outflow = new Outflow(socket)
    socket.setTimeout(0)
    socket.on('error', () => {}) // the reader of the output gets the error
  }

  /** Writes to the task's stdin. Resolves when more can be written. */
  async write(octets: Uint8Array): Promise<void> {
    await this.#outflow.write(framesOf(FRAME.stdin, octets))
  }

  /** Signals the end of input. It has no effect on a task whose stdin is "open". */
  endInput(): void {
    if (this.#socket.writable) this.#socket.write(framesOf(FRAME.end))
  }

  resize(window: WindowSize): void {
    if (this.#socket.writable) this.#socket.write(windowFrame(window))
  }

  /** Detaches. The task keeps running, and still receives what was written. */
  close(): void {
    if (this.#isClosed || this.#socket.destroyed) return
    this.#isClosed = true
    // Keep reading until the daemon closes: if one of its writes failed, it would lose the input that it has not read.
    const timer = setTimeout(() => this.#socket.destroy(), LAST_INPUT_MS)
    this.#socket.once('close', () => clearTimeout(timer)).on('data', () => {}).end()
  }

  /** The task's output, with backpressure. If the daemon stops, or after `close`, it ends without an 'end' item. */
  async* output(): AsyncGenerator<TaskOutput, void> {
    const reader = new FrameReader()
    try {
      for (const frame of reader.read(this.#head)) yield outputOf(frame)
      for await (const octets of this.#socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        if (this.#isClosed) continue
        for (const frame of reader.read(octets)) yield outputOf(frame)
      }
    } catch (error) {
      if (!this.#socket.destroyed) throw error
    } finally {
      this.close()
    }
  }
}

function outputOf({ kind, octets }: Readonly<{ kind: number; octets: Buffer }>): TaskOutput {
  if (kind === FRAME.ended) return { from: 'end', ...JSON.parse(octets.toString()) as WaitView }
  return { from: kind === FRAME.stderr ? 'stderr' : 'stdout', octets }
}
