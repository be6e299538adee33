// The running copies of peer.py. Each holds a connection to this process, through which it gets commands for its
// sockets.
import { EventEmitter, once } from 'node:events'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { until } from '../harness/wait.ts'

export type Endpoint = Readonly<{ address: string; port: number }>
/** `seen` is the client as the server saw it. */
export type Response = Readonly<{ label: string; server: string; seen: Endpoint; isIntact: boolean }>
export type SocketEvent = Readonly<
  { key: string } & (
    | ({ event: 'datagram'; source: Endpoint } & Response)
    | { event: 'error'; error: string }
    | { event: 'retransmission'; count: number }
  )
>
type Greeting = Readonly<{ name: string; group: string; host: string; addresses: readonly string[] }>
type Outcome = Readonly<{ call: number; result?: unknown; error?: string }>

export class Peer {
  readonly name: string
  /** The name of its service, container, task or host. */
  readonly group: string
  readonly host: string
  /** IPv4 only. */
  readonly addresses: readonly string[]
  /** It has stopped, or is about to be stopped before its replacement starts. */
  isLeaving = false
  hasStopped = false
  /** When every node knew that it had stopped, and its replacement was ready. */
  replacedMs = Infinity
  readonly #control: Socket
  readonly #calls = new Map<number, PromiseWithResolvers<unknown>>()
  #lastCall = 0

  constructor(control: Socket, greeting: Greeting) {
    this.#control = control
    this.name = greeting.name
    this.group = greeting.group
    this.host = greeting.host
    this.addresses = greeting.addresses
  }

  /** Runs the function do_ACTION of peer.py. A failed system call rejects with the name of its errno. */
  call<T = void>(action: string, parameters: object = {}): Promise<T> {
    if (this.hasStopped) return Promise.reject(new Error(`${this.name} has stopped`))
    const outcome = Promise.withResolvers<unknown>()
    this.#calls.set(++this.#lastCall, outcome)
    this.#control.write(`${JSON.stringify({ call: this.#lastCall, action, ...parameters })}\n`)
    return outcome.promise as Promise<T>
  }

  /** Brings `hasStopped` up to date: another peer may notice an exit before this process does. */
  async refresh(): Promise<void> {
    await this.call('ping').catch(() => {})
  }

  settle({ call, error, result }: Outcome): void {
    const outcome = this.#calls.get(call)!
    this.#calls.delete(call)
    if (error === undefined) outcome.resolve(result)
    else outcome.reject(new Error(error))
  }

  noteExit(): void {
    this.isLeaving = true
    this.hasStopped = true
    for (const { reject } of this.#calls.values()) reject(new Error(`${this.name} has stopped`))
  }
}

export class Peers extends EventEmitter<{ start: [Peer]; stop: [Peer]; socket: [Peer, SocketEvent] }> {
  /** Including those that have stopped. */
  readonly all: Peer[] = []
  /** The lab's hosts share it with this process, and containers mount it. */
  readonly directory = mkdtempSync(join(tmpdir(), 'tapmesh-peers-'))

  constructor() {
    super()
    process.on('exit', () => rmSync(this.directory, { recursive: true, force: true }))
  }

  async listen(): Promise<void> {
    copyFileSync(join(import.meta.dirname, 'peer.py'), join(this.directory, 'peer.py'))
    const server = createServer(control => this.#follow(control.unref())).unref()
    await once(server.listen(join(this.directory, 'control')), 'listening')
  }

  command(group: string, host: string, port: number): string[] {
    const [program, control] = [join(this.directory, 'peer.py'), join(this.directory, 'control')]
    return ['/usr/bin/python3', '-S', program, control, group, host, String(port)]
  }

  running(group?: string): Peer[] {
    return this.all.filter(peer => !peer.hasStopped && (group === undefined || peer.group === group))
  }

  /** A peer may respond to another before this process has read its greeting. */
  named(name: string): Promise<Peer> {
    return until(`${name} has connected`, () => this.all.findLast(peer => peer.name === name))
  }

  #follow(control: Socket): void {
    let peer: Peer | undefined
    createInterface(control).on('error', () => {}).on('line', line => {
      const message = JSON.parse(line) as Greeting | Outcome | SocketEvent
      if ('call' in message) return peer!.settle(message)
      if ('event' in message) return void this.emit('socket', peer!, message)
      peer = new Peer(control, message)
      this.all.push(peer)
      this.emit('start', peer)
    })
    control.on('error', () => {}).on('close', () => {
      if (peer === undefined) return
      peer.noteExit()
      this.emit('stop', peer)
    })
  }
}
