// The way to the terminal or the pipes of a task, as a program has it.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { OutputName, WaitView } from '../daemon/runtime/tasks/views.ts'
import type { WindowSize } from '../kernel/process/terminal.ts'
import { ATTACH_PROTOCOL, FRAME, FrameReader, framesOf, windowFrame } from './attach-frames.ts'
import { Outflow } from './outflow.ts'

export type TaskOutput =
  | Readonly<{ from: OutputName; octets: Uint8Array }>
  /** The last of all: the task has ended. */
  | Readonly<{ from: 'end' } & WaitView>

export const UPGRADE_HEADERS = { connection: 'Upgrade', upgrade: ATTACH_PROTOCOL }

/** Who leaves waits no longer for a task to take what was written. */
export const LAST_INPUT_MS = 2000

/** What the daemon answers when the connection is the task's from now on. */
export type Upgraded = Readonly<{ response: IncomingMessage; socket: Socket; head: Buffer }>

/** Each function may be called until `close`; what a task does not read any more is lost. */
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
    socket.on('error', () => {}) // whoever reads the output is told
  }

  /** To the task's stdin; settles when there is room for more. */
  async write(octets: Uint8Array): Promise<void> {
    await this.#outflow.write(framesOf(FRAME.stdin, octets))
  }

  /** Nothing more comes. A task whose stdin is "open" does not notice. */
  endInput(): void {
    if (this.#socket.writable) this.#socket.write(framesOf(FRAME.end))
  }

  resize(window: WindowSize): void {
    if (this.#socket.writable) this.#socket.write(windowFrame(window))
  }

  /** The task lives on, and still gets what was written. */
  close(): void {
    if (this.#isClosed || this.#socket.destroyed) return
    this.#isClosed = true
    // We read on until the daemon hangs up: with a write of its own that fails, it would lose what it has not read.
    const timer = setTimeout(() => this.#socket.destroy(), LAST_INPUT_MS)
    this.#socket.once('close', () => clearTimeout(timer)).on('data', () => {}).end()
  }

  /**
   * What the task writes. It waits for whoever does not read on.
   * It ends without a word of the task's end when the daemon stops, or after `close`.
   */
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
