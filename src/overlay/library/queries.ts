// Asks a peer a yes-or-no question about an overlay address. Gossiped rows cannot replace this: they do not show what
// another host has learned so far, or what it is about to do.
import { z } from 'zod'
import type { Clock } from '../../base/clock.ts'
import { parseJson } from '../../base/parse-json.ts'
import { settlesWithin } from '../../base/promises.ts'
import type { ClusterNode } from '../gossip.ts'

/** The first byte of a message: "Q". */
export const QUERY_MESSAGE = 0x51
export const RESEND_MS = 200
export const SENDS_MAX = 10

/**
 * `claims`: I am about to claim the address; do you know of a claim or a reservation for it?
 * `balances`: can a VIP still send your clients' packets to it?
 * `reaches`: do you forward to my endpoint at it?
 */
const question = z.enum(['claims', 'balances', 'reaches'])
const message = z.union([
  z.object({ id: z.int(), question, address: z.ipv4() }),
  z.object({ id: z.int(), response: z.boolean() }),
])

export type Question = z.output<typeof question>
export type Responders = Readonly<Record<Question, (address: string, peer: string) => boolean | Promise<boolean>>>
type Gossip = Pick<ClusterNode, 'onMessage' | 'send' | 'acceptsQueries'>

export class Queries {
  readonly #gossip: Gossip
  readonly #clock: Clock
  /** By ID and peer. */
  readonly #pending = new Map<string, (response: boolean) => void>()
  #lastId = 0

  constructor(gossip: Gossip, clock: Clock, responders: Responders) {
    this.#gossip = gossip
    this.#clock = clock
    gossip.onMessage(QUERY_MESSAGE, async ({ name: peer }, bytes) => {
      const received = parseJson(Buffer.from(bytes.subarray(1)).toString(), message)
      if (peer === null || received === null) return
      const { id } = received
      if ('response' in received) this.#pending.get(`${id} ${peer}`)?.(received.response)
      else this.#send(peer, { id, response: await responders[received.question](received.address, peer) })
    })
  }

  /** `unsupported`: the peer runs 0.4.0. */
  async ask(peer: string, question: Question, address: string): Promise<'yes' | 'no' | 'silent' | 'unsupported'> {
    if (!this.#gossip.acceptsQueries(peer)) return 'unsupported'
    const id = ++this.#lastId
    const { promise, resolve } = Promise.withResolvers<boolean>()
    this.#pending.set(`${id} ${peer}`, resolve)
    try {
      for (let sends = 0; sends < SENDS_MAX; sends += 1) {
        this.#send(peer, { id, question, address })
        if (await settlesWithin(promise, RESEND_MS, this.#clock)) return await promise ? 'yes' : 'no'
      }
      return 'silent'
    } finally {
      this.#pending.delete(`${id} ${peer}`)
    }
  }

  #send(peer: string, content: z.output<typeof message>): void {
    this.#gossip.send(peer, Buffer.concat([Uint8Array.of(QUERY_MESSAGE), Buffer.from(JSON.stringify(content))]))
  }
}
