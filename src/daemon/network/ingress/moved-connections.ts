// Brings the open connections of a floating address over to its new holder.
//
// A task's node sends its replies through the node from which the client's last packet came. A client that only
// receives sends nothing by itself, so after a move it would wait forever. The new holder therefore asks the tasks'
// nodes for such connections, and sends each client a TCP keepalive from the address. The client's ACK then arrives at
// the new holder, and moves the flow like any other packet of the client.
//
// No flow changes here, so a wrong guess is harmless: a client without that connection responds with a reset, and the
// holder drops it because it has no flow.
import { sleep } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'
import { supports } from '../../../cluster/features/level.ts'
import type { Request, Response } from '../../../cluster/rpc/calls.ts'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { RpcSession } from '../../../cluster/rpc/session.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { sendIpPackets } from '../../../kernel/socket/ip-packets.ts'
import { keepalivePacket } from '../../../wire/tcp-keepalive.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { Needs } from '../parts.ts'
import { movableConnections, movablePorts } from './movable.ts'

type Parts = Needs<'clock' | 'handlers' | 'log' | 'plane' | 'state'> & Readonly<{
  /** The ID of the node, or null. */
  holderOf: (address: string) => string | null
  send?: typeof sendIpPackets
}>
type Question = Request<'moved-connections'>
type Page = Response<'moved-connections'>

/** Before each round. The first lets the announcement arrive; the last ones are for nodes that did not respond. */
export const ROUND_DELAYS_MS = [100, 1000, 2000, 4000, 8000, 16_000] as const
/** A keepalive can be lost, or overtake the announcement. */
export const KEEPALIVES_MAX = 3
/** A batch fits into a socket's default send buffer. */
const BATCH = { packets: 64, pauseMs: 5 } as const

export class MovedConnections {
  readonly #parts: Parts
  readonly #closing = new AbortController()
  /** By node row, so that addresses that move together share one connection. */
  readonly #sessions = new WeakMap<object, RpcSession>()
  /** The last takeover of each address that is being worked on. */
  readonly #takeovers = new Map<string, object>()

  constructor(parts: Parts) {
    this.#parts = parts
    parts.handlers.register('moved-connections', (question, { member }) => {
      const { link } = parts.state
      return link !== null && parts.holderOf(question.address) === member.nodeId
        ? this.#pageFor(link, member.nodeId, question)
        : refuse('not-observed', `the client is not known to hold ${question.address}`)
    })
  }

  /**
   * This node has just taken the address, and announced it.
   * @param previous the ID of the node that held it before, if that is known
   */
  async takeOver(address: string, previous: string | null): Promise<void> {
    const { clock, holderOf, log, state } = this.#parts
    const { link } = state
    if (link === null || !this.#parts.plane.balancing.all.some(one => movablePorts(one, address).length > 0)) return
    const { signal } = this.#closing
    const takeover = {}
    this.#takeovers.set(address, takeover)
    const isCurrent = (): boolean =>
      !signal.aborted && state.link === link && this.#takeovers.get(address) === takeover
      && holderOf(address) === link.nodeId
    const roundsLeft = new Map<string, number>()
    const failures = new Map<string, string>()
    for (const delayMs of ROUND_DELAYS_MS) {
      await sleep(clock, delayMs, signal)
      if (!isCurrent()) break
      await Promise.all(this.#nodesWithTasks(link, address).map(async node => {
        const left = roundsLeft.get(node) ?? KEEPALIVES_MAX
        if (left === 0) return
        try {
          const count = await this.#sendKeepalives(link, node, { address, previous, from: 0 }, isCurrent)
          roundsLeft.set(node, count === 0 ? 0 : left - 1)
          failures.delete(node)
        } catch (error) {
          failures.set(node, messageOf(error))
        }
      }))
    }
    for (const [node, reason] of isCurrent() ? failures : []) {
      log.warn({ address, member: link.records.nodes.get(node)?.name, reason },
        'failed to take over the connections to the tasks of a node; they continue when their clients send')
    }
    if (this.#takeovers.get(address) === takeover) this.#takeovers.delete(address)
  }

  stop(): void {
    this.#closing.abort()
  }

  #nodesWithTasks({ records }: ClusterLink, address: string): string[] {
    const nodes = this.#parts.plane.balancing.all.filter(one => movablePorts(one, address).length > 0)
      .flatMap(({ service }) => service.tasks.map(({ node }) => node))
    return [...new Set(nodes)].filter(node => supports(records.nodes.get(node), 'movedConnections'))
  }

  /** For the connections to the tasks of one node. @returns their number */
  async #sendKeepalives(link: ClusterLink, node: string, first: Question, isCurrent: () => boolean): Promise<number> {
    const { clock, send = sendIpPackets } = this.#parts
    const { address } = first
    const source = octetsOfIp(address)
    let count = 0
    for (let from: number | null = first.from; from !== null && isCurrent();) {
      const { connections, next }: Page = await this.#ask(link, node, { ...first, from })
      const packets = connections.filter(({ client }) => familyOf(client) === familyOf(address))
        .map(({ client, clientPort, port, ...numbers }) => ({ destination: client,
          bytes: keepalivePacket(source, octetsOfIp(client), { sourcePort: port, destinationPort: clientPort,
            ...numbers }) })
        )
      let sent = 0
      do {
        if (packets.length > 0 && isCurrent()) send(address, packets.slice(sent, sent + BATCH.packets))
        await sleep(clock, BATCH.pauseMs)
        sent += BATCH.packets
      } while (sent < packets.length)
      count += packets.length
      from = next !== null && next > from ? next : null
    }
    return count
  }

  async #ask(link: ClusterLink, node: string, question: Question): Promise<Page> {
    if (node === link.nodeId) return this.#pageFor(link, node, question)
    const row = link.records.nodes.get(node)
    if (row === undefined) return { connections: [], next: null }
    if (!this.#sessions.has(row)) this.#sessions.set(row, new RpcSession(link.rpc, node, this.#closing.signal))
    return this.#sessions.get(row)!.request(line => line.call('moved-connections', question))
  }

  #pageFor({ nodeId: self, records }: ClusterLink, holder: string, question: Question): Page {
    const { balancing, datapath } = this.#parts.plane
    return movableConnections({ self, records, balanced: balancing.all, shards: datapath.flows }, holder, question)
  }
}
