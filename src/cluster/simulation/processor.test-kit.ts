// CPU time for simulated daemons. Without it they handle any amount of work at once, so no simulation could overload one.
// Each daemon has one main thread, and the threads that have work share the cores equally.
import type { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { DATAGRAMS_PER_TURN } from '../mesh/transport.node.ts'

/**
 * What work costs, in milliseconds. The proportions are estimates. The scale is fitted to the event "Start" of
 * bench/cluster: `BusyCluster.create(200)` on two cores takes the CPU time of 5, 10 and 25 real daemons, within 15%.
 */
export const COST_MS = {
  receive: 0.16,
  send: 0.12,
  /** Each end of a TCP connection that carries one message. */
  stream: 1,
  /** To decode a row or an entry of a hash tree, by its size. */
  kilobyte: 0.1,
  /** To check and store a new row, and to update what follows from it. */
  newRow: 0.6,
  /** A pass of the orchestrator and the other parts that follow the rows. */
  pass: 4,
  startTask: 28,
  stopTask: 14,
} as const

/** How many datagrams of about 1 kB Linux queues: with the buffer that the daemon requests, and if it has the default. */
export const SOCKET_DATAGRAMS = { requested: 1820, linuxDefault: 184 } as const

type Job = () => void

export class Processor {
  /** It may be a fraction, and may change at any time. */
  cores: number
  socketDatagramsMax: number = SOCKET_DATAGRAMS.requested
  readonly time: FakeClock
  /** The threads that have work. */
  readonly busy = new Set<MainThread>()

  constructor(time: FakeClock, cores: number) {
    this.time = time
    this.cores = cores
  }
}

export class MainThread {
  usedMs = 0
  /** Datagrams that found the socket full. */
  overflows = 0
  /** The last turn has left datagrams in the socket. */
  isBehind = false
  readonly #processor: Processor
  readonly #timers: Job[] = []
  readonly #socket: Job[] = []
  /** What is left of this turn of the event loop. */
  #turn: Job[] = []
  #wasFull = false
  #owedMs = 0

  constructor(processor: Processor) {
    this.#processor = processor
  }

  /** The time as the running job sees it, after the work that it has done so far. */
  nowMs(): number {
    return this.#processor.time.nowMs() + this.#owedMs * this.#slowdown
  }

  /** Delays the next job. */
  charge(ms: number): void {
    this.usedMs += ms
    this.#owedMs += ms
    this.#wake()
  }

  /** For a timer that is due, and for anything else that is never dropped. */
  run(job: Job): void {
    this.#timers.push(job)
    this.#wake()
  }

  receive(job: Job): void {
    if (this.#socket.length >= this.#processor.socketDatagramsMax) return void (this.overflows += 1)
    this.#socket.push(() => {
      this.charge(COST_MS.receive)
      job()
    })
    this.#wake()
  }

  /** Runs `job` after the datagrams that wait now. */
  whenRead(job: Job): void {
    this.#socket.push(job)
    this.#wake()
  }

  get #slowdown(): number {
    return Math.max(1, this.#processor.busy.size / this.#processor.cores)
  }

  #wake(): void {
    const { busy, time } = this.#processor
    if (busy.has(this)) return
    busy.add(this)
    time.after(0, () => this.#work())
  }

  #work(): void {
    const { busy, time } = this.#processor
    while (this.#owedMs === 0) {
      if (this.#turn.length === 0) {
        this.isBehind = this.#wasFull
        this.#wasFull = this.#socket.length >= DATAGRAMS_PER_TURN
        this.#turn = [...this.#timers.splice(0), ...this.#socket.splice(0, DATAGRAMS_PER_TURN)]
      }
      const job = this.#turn.shift()
      if (job === undefined) return void busy.delete(this)
      job()
    }
    time.after(this.#owedMs * this.#slowdown, () => this.#work())
    this.#owedMs = 0
  }
}
