// Faults of the network between the daemons of this process, by their addresses. The product's own `Cables` know only
// the destination of a packet, so this wraps the functions that also know its source.
import { randomInt, X509Certificate } from 'node:crypto'
import { Socket, type TcpSocketConnectOpts } from 'node:net'
import { NodeTransport } from '../../cluster/mesh/transport.node.ts'

/** Larger datagrams carry tables; smaller ones are enough for a node to stay up. */
const SMALL_BYTES = 250

/** `held` waits for the link, in order, as TCP would retransmit it. */
type Connection = Readonly<{ from: string; to: string; socket: Socket; held: (() => void)[] }>

const connections = new Set<Connection>()
const cuts = new Set<string>()
const silenced = new Set<string>()
/** Until `allMs` every large datagram to that address is lost, and until `halfMs` half of them. */
const losses = new Map<string, Readonly<{ allMs: number; halfMs: number; smallBytes: number }>>()
/** By node name, for the hosts whose certificates may still have an earlier address. */
export const changedAddresses = new Map<string, string>()

export const isCut = (from: string, to: string): boolean =>
  cuts.has(`${from} ${to}`) || silenced.has(from) || silenced.has(to)

export const isSilenced = (address: string): boolean => silenced.has(address)
export const hasCuts = (): boolean => cuts.size > 0

export function cut(one: string, other: string): void {
  cuts.add(`${one} ${other}`).add(`${other} ${one}`)
}

/** Replaces all cuts, with no moment between them in which the network is whole. */
export function split(side: readonly string[], others: readonly string[]): void {
  cuts.clear()
  for (const one of side) for (const other of others) cut(one, other)
  release()
}

export function loseLargeDatagrams(to: string, ms: number, smallBytes = SMALL_BYTES): void {
  losses.set(to, { allMs: performance.now() + ms, halfMs: performance.now() + 2 * ms, smallBytes })
}

export function heal(): void {
  cuts.clear()
  losses.clear()
  release()
}

/** Nothing that the host sends during `work` arrives, and its connections are reset. */
export async function silently(address: string, work: () => Promise<void>): Promise<void> {
  silenced.add(address)
  await work()
  for (const { from, held, socket, to } of connections) {
    if (from !== address && (to !== address || socket.connecting)) continue
    held.length = 0
    socket.destroy(Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' }))
  }
  silenced.delete(address)
  release()
}

function release(): void {
  for (const { from, held, socket, to } of connections) {
    while (held.length > 0 && !isCut(from, to) && !socket.destroyed) held.shift()!()
  }
}

function isLost(to: string, bytes: number): boolean {
  const { allMs = 0, halfMs = 0, smallBytes = 0 } = losses.get(to) ?? {}
  return bytes > smallBytes && performance.now() < (randomInt(2) === 0 ? allMs : halfMs)
}

/** Both directions are held at the end that connects. @returns the options to connect with */
function track(socket: Socket, from: string, options: TcpSocketConnectOpts): Partial<TcpSocketConnectOpts> {
  const connection: Connection = { from, to: options.host!, socket, held: [] }
  const { held, to } = connection
  connections.add(connection)
  socket.once('close', () => connections.delete(connection))
  for (const name of ['_write', '_writev', 'push'] as const) {
    const real = socket[name] as (...args: unknown[]) => unknown
    socket[name] = (...args: unknown[]): boolean =>
      isCut(from, to) ? held.push(() => real.apply(socket, args)) > 0 : real.apply(socket, args) as boolean
  }
  if (!isCut(from, to)) return { localAddress: from }
  // Node calls `lookup` only for a name.
  return { localAddress: from, host: 'cut.invalid', autoSelectFamily: false,
    lookup: (_name, _options, done) => held.push(() => done(null, to, 4)) }
}

/** The address of the transport that is opening a stream. */
let exchanging: string | undefined
const { connect } = Socket.prototype

/** @param prototype each release has its own class */
export function applyFaultsTo(prototype: NodeTransport): void {
  const { exchange, send } = prototype
  prototype.send = function(to, bytes) {
    if (!isCut(this.address.host, to.host) && !isLost(to.host, bytes.length)) send.call(this, to, bytes)
  }
  prototype.exchange = function(request) {
    exchanging = this.address.host
    try {
      exchange.call(this, request)
    } finally {
      exchanging = undefined
    }
  }
}

applyFaultsTo(NodeTransport.prototype)

function addressOf(certificate: string): string {
  const [, name, address] = /DNS:(.+), IP Address:([\d.]+)/.exec(new X509Certificate(certificate).subjectAltName!)!
  return changedAddresses.get(name!) ?? address!
}

// A call names its source in the client's certificate. A node that joins has none yet, so its calls always pass.
Socket.prototype.connect = function(this: Socket, ...args: unknown[]) {
  const options = args.flat()[0] as TcpSocketConnectOpts & { cert?: string }
  const from = options.cert === undefined ? exchanging : addressOf(options.cert)
  if (from !== undefined) Object.assign(options, track(this, from, options))
  return connect.apply(this, args as Parameters<typeof connect>)
}
