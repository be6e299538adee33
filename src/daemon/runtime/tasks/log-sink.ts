// Where the daemon puts the output that it reads itself, from tasks with a terminal or an open stdin.
import { appendFile } from 'node:fs/promises'
import { Socket } from 'node:net'
import type { OutputName } from './views.ts'
import type { LogPipes } from './log-copier.ts'

export type LogSink = Readonly<{
  write(stream: OutputName, bytes: Buffer): Promise<void>
  close(): void
}>

/** To the log copier. It takes over the descriptors. */
export function pipeSink({ errors, output }: LogPipes): LogSink {
  const socketOf = (fd: number): Socket =>
    new Socket({ fd, readable: false, writable: true }).on('error', () => {}).unref()
  const sockets = { stdout: socketOf(output), stderr: socketOf(errors) }
  return {
    write: (stream, bytes) => new Promise((resolve, reject) => {
      sockets[stream].write(bytes, error => error == null ? resolve() : reject(error))
    }),
    close: () => Object.values(sockets).forEach(socket => socket.destroy()),
  }
}

/** To a plain log. */
export function fileSink(path: string): LogSink {
  return { write: (_, bytes) => appendFile(path, bytes, { mode: 0o600 }), close: () => {} }
}
