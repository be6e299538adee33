// The ways to the other nodes: what the probes of the underlay and the tunnels' keep-alives found,
// and a closer look at one of them for `tapmesh ping`.
import { randomInt } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { makeRandom } from '../../base/prng.ts'
import { parseIpv4 } from '../../base/text.ts'
import { openEcho } from '../../kernel/socket/echo.ts'
import { setPathMtu } from '../underlay/path-mtu.ts'
import { PathProber } from '../underlay/path-prober.ts'
import type { ClusterHost } from './host.ts'
import type { ClusterNode } from './node.ts'
import { pingLineOf } from './ping-line.ts'
import type { SeenMember } from './show.ts'
import type { NodeView, PingLine, PingView } from './views.ts'

/** Of an ICMP echo as `ping` sends it: 20 of IP, 8 of ICMP, 56 of data. */
const PING_OCTETS = 84
/** Between two looks; a keep-alive comes every 300 ms. */
const PING_INTERVAL_MS = 300
/** What has not come back by then is lost. */
const PING_WAIT_MS = 1000

export class ClusterPaths {
  readonly #host: ClusterHost
  readonly #node: ClusterNode
  #prober: PathProber

  constructor(host: ClusterHost, node: ClusterNode) {
    this.#host = host
    this.#node = node
    this.#prober = makeProber(host)
  }

  start(): void {
    this.#prober.start([])
  }

  /** The underlay has another address: all paths are other ones. */
  move(): void {
    this.#prober.close()
    this.#prober = makeProber(this.#host)
    this.#prober.start([])
    this.follow(this.#node.members())
  }

  /** Probe those that are here; who is gone is not asked. */
  follow(members: readonly SeenMember[]): void {
    this.#prober.setMembers(members
      .filter(({ id, state }) => id !== null && (state === 'alive' || state === 'suspect'))
      .map(({ address, name }) => ({ name, address: parseIpv4(address.split(':')[0]!) })))
  }

  /** Octets of the largest packet that gets there whole; null: not known. */
  mtuTo(name: string): number | null {
    return this.#prober.path(name)?.pathMtuOctets ?? null
  }

  async ping(node: NodeView, count: number, signal: AbortSignal): Promise<PingView> {
    const notes: string[] = []
    this.#prober.rise(node.name) // who asks wants to know what it is now
    const [underlay, mesh] = await Promise.all([
      this.#pingUnderlay(node, count, signal, notes), this.#pingMesh(node, count, signal, notes),
    ])
    return { node: node.name, underlay, mesh, pathMtuOctets: this.mtuTo(node.name), notes }
  }

  close(): void {
    this.#prober.close()
  }

  async #pingUnderlay(node: NodeView, count: number, signal: AbortSignal,
    notes: string[]): Promise<PingLine | null> {
    const { absent } = this.#prober.view()
    if (absent !== null) {
      notes.push(`underlay latency not measured: ${absent}`)
      return null
    }
    const times: number[] = []
    const all = Promise.withResolvers<void>()
    const echo = openEcho({
      address: this.#host.core.underlay.number,
      nowMs: () => this.#host.clock.nowMs(),
      onAnswer: answer => {
        if (answer.type === 'reply') times.push(answer.rttMs)
        else notes.push(`underlay probe failed: ${answer.type}`)
        if (times.length === count) all.resolve()
      },
      onError: error => notes.push(`cannot measure underlay latency: ${error.message}`),
    })
    try {
      for (let sequence = 0; sequence < count && !signal.aborted; sequence++) {
        if (sequence > 0) await pause(PING_INTERVAL_MS)
        echo.send(parseIpv4(node.address), PING_OCTETS, sequence)
      }
      await Promise.race([all.promise, pause(PING_WAIT_MS)])
    } finally {
      echo.close()
    }
    return pingLineOf(count, times)
  }

  /** The keep-alives of the tunnel, as they come anyway. */
  async #pingMesh(node: NodeView, count: number, signal: AbortSignal,
    notes: string[]): Promise<PingLine | null> {
    const tunnel = () => this.#node.mesh.tunnel(node.name)
    if (tunnel() === undefined) {
      notes.push('no keepalives are sent to that node: it is down, its gossip port is blocked, '
        + 'or the cluster is too large to probe every node')
      return null
    }
    const times: number[] = []
    for (let n = 0; n < count && !signal.aborted; n++) {
      await pause(PING_INTERVAL_MS)
      const now = tunnel()
      if (now === undefined || now.silentMs > PING_INTERVAL_MS * 2) continue
      if (now.roundTripMs !== null) times.push(now.roundTripMs)
    }
    return pingLineOf(count, times)
  }
}

function makeProber({ changes, clock, core, log }: ClusterHost): PathProber {
  return new PathProber({
    clock, random: makeRandom(randomInt(2 ** 32)), log: log.child({ room: 'paths' }),
    underlay: core.underlay, beforeOctets: core.state.pathMtu,
    onPathMtu: octets => void changes.runSurely(() => setPathMtu(core, octets))
      .catch(error => log.warn({ err: error }, 'failed to apply the path MTU')),
  })
}
