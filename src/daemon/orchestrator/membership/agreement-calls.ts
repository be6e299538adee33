// Carries the messages of the agreement between managers, over lasting TLS connections. A manager that is still working
// on a request, because its disk is slow or other requests come first, reports that instead of staying silent.
import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Cancel } from '../../../base/clock.ts'
import { TapmeshError } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { Reply, Request, WireRequest } from '../../../cluster/agreement/messages.ts'
import { type AgreementParts, CALL_MS_MAX, DismissedError, UnreachableError } from '../../../cluster/agreement/parts.ts'
import type { RpcClient } from '../../../cluster/rpc/client.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { Handler } from '../../../cluster/rpc/handlers.ts'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { RpcSession } from '../../../cluster/rpc/session.ts'

/** After this, a manager reports that it is still working. */
const PENDING_MS = 400
/** How long a reply is kept for a caller that does not come back for it. */
const UNCLAIMED_MS = 5000

/**
 * Each lane has its own connection, so that a vote never waits behind a request that waits for that vote. A connection
 * that is silent for so long is replaced: after a partition, TCP would resume it much later.
 */
const SILENCE_MS = { votes: 4000, turns: 1500 } as const
type Lane = keyof typeof SILENCE_MS

type Parts = Readonly<{
  nodeId: string
  rpc: RpcClient
  closing: AbortSignal
  handle: (from: string, request: Request) => Promise<Reply>
}>

export class AgreementCalls {
  readonly #parts: Parts
  readonly #run = randomBytes(6).toString('hex')
  #calls = 0
  /** By node ID and lane. */
  readonly #sessions = new Map<string, RpcSession>()
  /** By node ID: the last request for its vote. */
  readonly #latestVotes = new Map<string, Request>()
  /** The requests of other managers whose reply is due, by node ID and call ID. */
  readonly #pending = new Map<string, Readonly<{ reply: Promise<Reply>; keep: Cancel }>>()

  constructor(parts: Parts) {
    this.#parts = parts
    parts.closing.addEventListener('abort', () => this.#pending.forEach(({ keep }) => keep()))
  }

  readonly serve: Handler<'agreement'> = async ({ message }, { member: { nodeId } }) => {
    const { closing, handle, rpc: { clock } } = this.#parts
    const key = `${nodeId} ${message.call}`
    const earlier = this.#pending.get(key)
    earlier?.keep()
    this.#pending.delete(key)
    const reply = message.type === 'wait' ? earlier?.reply : handle(nodeId, message)
    if (reply === undefined) return refuse('not-observed', 'it has forgotten the request')
    try {
      if (message.call === undefined || await settlesWithin(reply, PENDING_MS, clock)) return { reply: await reply }
      if (!closing.aborted)
        this.#pending.set(key, { reply, keep: clock.after(UNCLAIMED_MS, () => this.#pending.delete(key)) })
      return {}
    } catch (error) {
      if (error instanceof TapmeshError) return refuse('not-observed', error.message)
      throw error
    }
  }

  readonly call: AgreementParts['call'] = async (to, message, onPending = () => {}) => {
    const { closing, handle, nodeId, rpc } = this.#parts
    if (to === nodeId) {
      onPending()
      await nextTurn() // the other managers store their votes while this one does
      const reply = handle(nodeId, message)
      return await settlesWithin(reply, CALL_MS_MAX, rpc.clock) ? reply : tooSlow()
    }
    try {
      // A copy can be slow, so votes do not wait behind it.
      if (message.type !== 'copy') return await this.#request(to, message, onPending)
      return await rpc.node(to, line => this.#poll(message, onPending, next => send(line, next)), { signal: closing })
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      if (['not-a-manager', 'removed-member'].includes(error.reason)) throw new DismissedError(error.message)
      throw error.reason === 'unreachable' ? new UnreachableError(error.message) : error
    }
  }

  #request(to: string, message: Request, onPending: () => void): Promise<Reply> {
    const { closing, rpc } = this.#parts
    const lane: Lane = message.type === 'turn' || message.type === 'propose' ? 'turns' : 'votes'
    const session = this.#sessions.get(`${to} ${lane}`) ?? new RpcSession(rpc, to, closing, true)
    this.#sessions.set(`${to} ${lane}`, session)
    // Rounds follow each other, so a later one has no use for this reply, and a slow voter gets no backlog.
    const isVote = message.type === 'prepare' || message.type === 'accept'
    if (isVote) this.#latestVotes.set(to, message)
    const isSuperseded = (): boolean => isVote && this.#latestVotes.get(to) !== message
    return this.#poll(message, onPending, async next => {
      const reply = session.request(async line => isSuperseded() ? undefined : send(line, next))
      if (!await settlesWithin(reply, SILENCE_MS[lane], rpc.clock)) {
        session.disconnect()
        throw new RpcError('no-answer', 'no reply')
      }
      if (await reply === undefined && isSuperseded()) throw new RpcError('cancelled', 'no reply')
      return reply
    })
  }

  async #poll(message: Request, onPending: () => void,
    exchange: (next: WireRequest) => Promise<Reply | undefined>): Promise<Reply> {
    const { clock } = this.#parts.rpc
    const [call, endMs] = [`${this.#run}.${++this.#calls}`, clock.nowMs() + CALL_MS_MAX]
    for (let next: WireRequest = { ...message, call }; clock.nowMs() < endMs; next = { type: 'wait', call }) {
      const reply = await exchange(next)
      if (reply !== undefined) return reply
      onPending()
    }
    return tooSlow()
  }
}

async function send(line: Line, message: WireRequest): Promise<Reply | undefined> {
  return (await line.call('agreement', { message })).reply
}

function tooSlow(): never {
  throw new RpcError('no-answer', `its disk has not stored the vote within ${CALL_MS_MAX / 1000} s`)
}
