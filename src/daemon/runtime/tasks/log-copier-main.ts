// The log copier: one process that copies the output of all tasks of a node from their pipes to their logs.
// log-copier.ts starts it, and sends one request per line to its stdin. It exits when stdin and all pipes have ended,
// or when its successor sends SIGURG. It imports little, to start quickly and stay small.
import { constants, fstatSync, openSync, readSync, statSync, writeSync } from 'node:fs'
import { Socket, type SocketConstructorOpts } from 'node:net'
import { createInterface } from 'node:readline'
import type { LogLimits } from '../../../cluster/services/spec/log-options.ts'
import type { OutputName } from './views.ts'
import { retire } from './log-copier-retire.ts'
import type { CopierRequest, PipeAddress } from './log-copier.ts'
import { attempt, LogWriter } from './log-writer.ts'

/** Reads of each pipe after its task has ended. They empty the largest pipe that a task can ask for. */
const LAST_READS_MAX = 16
const HOLD_POLL_MS = 50

type Pipe = Readonly<{ stream: OutputName; fd: number }>

const buffer = Buffer.alloc(65_536)
/** By the path of the log. */
const copies = new Map<string, Copy>()
let bytesMax = Infinity

class Copy {
  readonly #path: string
  readonly #writer: LogWriter
  readonly #sockets = new Map<Pipe, Socket>()

  constructor(path: string, pipes: readonly Pipe[], limits: LogLimits = {}) {
    this.#path = path
    this.#writer = new LogWriter(path, () => limits.bytesMax ?? bytesMax, limits.filesMax)
    for (const pipe of pipes) this.#sockets.set(pipe, this.#read(pipe))
  }

  /** Copies what is in the pipes now, although a process may still hold them open. */
  end(): void {
    for (const [{ fd, stream }, socket] of this.#sockets) {
      for (let reads = 0; reads < LAST_READS_MAX && !socket.destroyed; reads += 1) {
        const length = attempt(() => readSync(fd, buffer)) ?? 0
        if (length === 0) break
        this.#writer.write(stream, buffer.subarray(0, length))
      }
      socket.destroy()
    }
    this.#sockets.clear()
    this.#writer.close()
    copies.delete(this.#path)
  }

  /** One read in each turn of the event loop, so that a flood delays no other pipe. */
  #read(pipe: Pipe): Socket {
    const resume = (): void => {
      if (socket.destroyed) return
      if (this.#writer.prune()) socket.resume()
      else setTimeout(resume, HOLD_POLL_MS)
    }
    const callback = (length: number): boolean => {
      this.#writer.write(pipe.stream, buffer.subarray(0, length))
      setImmediate(resume)
      return false
    }
    const options = { fd: pipe.fd, readable: true, writable: false, onread: { buffer, callback } }
    const socket = new Socket(options as SocketConstructorOpts)
    return socket.on('error', error => tell(`cannot read the output for ${this.#path}: ${error.message}`))
      .on('close', () => {
        if (this.#sockets.delete(pipe) && this.#sockets.size === 0) this.end()
      }).resume()
  }
}

/** A line for the daemon, if it is still there: the number of a request that is done, or a fault. */
function tell(line: string | number): void {
  attempt(() => writeSync(1, `${line}\n`))
}

/** The inode is checked, because a process that has ended leaves its pid to another. */
function openPipe({ inherited, inode, paths, stream }: PipeAddress): Pipe[] {
  if (inherited !== undefined && attempt(() => fstatSync(inherited).ino) === inode) return [{ stream, fd: inherited }]
  for (const path of paths) {
    const fd = attempt(() => {
      const found = statSync(path)
      return found.isFIFO() && found.ino === inode ? openSync(path, constants.O_RDONLY | constants.O_NONBLOCK) : null
    })
    if (typeof fd === 'number') return [{ stream, fd }]
  }
  tell(`cannot open the ${stream} of a task at ${paths.join(' or ')}`)
  return []
}

async function serve({ bytesMax: limit, end = [], open = [], predecessors = [] }: CopierRequest): Promise<void> {
  bytesMax = limit
  // Opened first, because a pipe that no process holds loses its content. Read last, because a log has one writer.
  const opened = open.filter(({ path }) => !copies.has(path))
    .map(({ limits, path, pipes }) => ({ limits, path, pipes: pipes.flatMap(openPipe) }))
  await Promise.all(predecessors.map(retire))
  for (const { limits, path, pipes } of opened) if (pipes.length > 0) copies.set(path, new Copy(path, pipes, limits))
  for (const { id, path } of end) {
    copies.get(path)?.end()
    tell(id)
  }
}

function handOver(): void {
  for (const copy of copies.values()) copy.end()
  process.exit(0)
}

process.title = 'tapmesh-logs'
// At shutdown, systemd signals it together with any processes that are left, which may still write.
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => {})
for await (const line of createInterface({ input: new Socket({ fd: 0, readable: true, writable: false }) })) {
  // A daemon that was killed may have left half a line.
  const request = attempt(() => JSON.parse(line) as CopierRequest)
  if (request !== undefined) await serve(request)
  if (process.listenerCount('SIGURG') === 0) process.on('SIGURG', handOver)
}
