// POST /v1/tasks/:task/attach: upgrades the connection to a bidirectional stream to the task.
import type { Socket } from 'node:net'
import { UsageError } from '../../base/errors.ts'
import type { AttachedClient, OutputName, TaskStdio, WaitView } from '../../daemon/runtime/tasks/views.ts'
import { ATTACH_PROTOCOL, FRAME, type Frame, FrameReader, framesOf, windowIn } from '../attach-frames.ts'
import { Outflow } from '../outflow.ts'
import type { Exchange } from '../http/http.ts'
import { inputAfter } from '../http/upgrade.ts'

/** How long a client may take to read the remaining output after its task has exited. */
export const CLIENT_REST_MS = 3_600_000
/** How long a stopping daemon waits for attached clients. */
const STOP_MS = 500

/** @throws the daemon's error, before the connection is upgraded */
export async function attach(join: (client: AttachedClient) => TaskStdio, { request, signal }: Exchange,
): Promise<void> {
  if (request.headers.upgrade !== ATTACH_PROTOCOL) {
    throw new UsageError(`attach requires the headers "connection: upgrade" and "upgrade: ${ATTACH_PROTOCOL}"`)
  }
  const { socket } = request
  // Without "connection: upgrade", a client can only receive: Node would parse its frames as the next request.
  const input = inputAfter(request) ?? socket
  const client = new SocketClient(socket)
  const stdio = join(client)
  const stop = (): void => client.close(STOP_MS)
  signal.addEventListener('abort', stop, { once: true })
  try {
    client.begin()
    const reader = new FrameReader()
    for await (const octets of input as AsyncIterable<Buffer>) {
      for (const frame of reader.read(octets)) await act(stdio, frame)
    }
  } catch {
    // The client has disconnected or sent an invalid frame. Either ends the connection.
  } finally {
    signal.removeEventListener('abort', stop)
    stdio.leave()
    socket.destroy()
  }
}

async function act(stdio: TaskStdio, { kind, octets }: Frame): Promise<void> {
  if (kind === FRAME.stdin) await stdio.input(octets)
  else if (kind === FRAME.end) stdio.endInput()
  else if (kind === FRAME.window) stdio.resize(windowIn(octets))
  else throw new UsageError(`frame type ${kind} cannot be sent by a client`)
}

class SocketClient implements AttachedClient {
  readonly #socket: Socket
  readonly #outflow: Outflow

  constructor(socket: Socket) {
    this.#socket = socket
    this.#outflow = new Outflow(socket)
    socket.on('error', () => {})
  }

  begin(): void {
    this.#socket.setTimeout(0)
    this.#socket.write('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\n'
      + `upgrade: ${ATTACH_PROTOCOL}\r\n\r\n`)
  }

  output(from: OutputName, octets: Uint8Array): Promise<void> {
    return this.#outflow.write(framesOf(FRAME[from], octets))
  }

  ended(how: WaitView): void {
    void this.#outflow.write(framesOf(FRAME.ended, Buffer.from(JSON.stringify(how))))
    this.close(CLIENT_REST_MS)
  }

  /** Buffered output is still sent, for up to `withinMs`. */
  close(withinMs: number): void {
    this.#socket.end()
    const timer = setTimeout(() => this.#socket.destroy(), withinMs)
    timer.unref()
    this.#socket.once('close', () => clearTimeout(timer))
  }
}
