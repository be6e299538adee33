// Carries the messages of the agreement between managers, over one TLS connection for each.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { TapmeshError } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { Reply, Request } from '../../../cluster/agreement/messages.ts'
import { DismissedError, UnreachableError } from '../../../cluster/agreement/parts.ts'
import type { RpcClient } from '../../../cluster/rpc/client.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { Handler } from '../../../cluster/rpc/handlers.ts'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { RpcSession } from '../../../cluster/rpc/session.ts'

/** A connection that is silent for so long is replaced: after a partition, TCP would resume it much later. */
const SILENCE_MS = 4000

type Parts = Readonly<{
  nodeId: string
  rpc: RpcClient
  closing: AbortSignal
  handle: (from: string, request: Request) => Promise<Reply>
}>

export class AgreementCalls {
  readonly #parts: Parts
  readonly #sessions = new Map<string, RpcSession>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  readonly serve: Handler<'agreement'> = async ({ message }, { member }) => {
    try {
      return { reply: await this.#parts.handle(member.nodeId, message) }
    } catch (error) {
      if (error instanceof TapmeshError) return refuse('not-observed', error.message)
      throw error
    }
  }

  readonly call = async (to: string, message: Request): Promise<Reply> => {
    const { closing, handle, nodeId, rpc } = this.#parts
    if (to === nodeId) {
      await nextTurn() // the other managers store their votes while this one does
      return handle(nodeId, message)
    }
    const use = async (line: Line): Promise<Reply> => (await line.call('agreement', { message })).reply
    try {
      // A copy can be slow, so votes do not wait behind it.
      return await (message.type === 'copy' ? rpc.node(to, use, { signal: closing }) : this.#request(to, use))
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      if (['not-a-manager', 'removed-member'].includes(error.reason)) throw new DismissedError(error.message)
      throw error.reason === 'unreachable' ? new UnreachableError(error.message) : error
    }
  }

  async #request(to: string, use: (line: Line) => Promise<Reply>): Promise<Reply> {
    const { closing, rpc } = this.#parts
    const session = this.#sessions.get(to) ?? new RpcSession(rpc, to, closing)
    this.#sessions.set(to, session)
    const reply = session.request(use)
    if (await settlesWithin(reply, SILENCE_MS, rpc.clock)) return reply
    session.disconnect()
    throw new RpcError('no-answer', 'no reply')
  }
}
