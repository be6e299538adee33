// Why a call to another node failed: the server's refusal, or a fault that the client found.
import { ConflictError, type Facts } from '../../base/errors.ts'

/** The reasons in refusals, which are also counter names. */
export const REFUSALS = [
  'wrong-token', 'too-many-failures', 'bad-request', 'bad-proof', 'other-protocol', 'not-a-manager',
  'name-in-use', 'not-admitted', 'no-certificate', 'wrong-cluster', 'expired-certificate',
  'removed-member', 'no-log', 'no-content', 'not-entitled', 'not-observed', 'failed',
] as const
export type Refusal = (typeof REFUSALS)[number]

/** The request was for something that the server does not have. That is not logged, and affects no other request. */
export function isRoutine(reason: string): boolean {
  return reason === 'no-log' || reason === 'no-content' || reason === 'not-observed'
}

/** What the asking side finds out by itself. */
export type RpcFault =
  | 'unreachable' | 'no-answer' | 'not-a-tapmesh' | 'clock' | 'no-manager' | 'bad-answer'
  | 'cancelled' | 'not-reached'

/** Nothing was changed on this node. `reason` is for programs, the text for people. */
export class RpcError extends ConflictError {
  readonly reason: Refusal | RpcFault
  constructor(reason: Refusal | RpcFault, message: string, facts: Facts = {}) {
    super(message, { ...facts, reason })
    this.reason = reason
  }
}

/** @param from name of the node that refused */
export function refusalError(
  { reason, text, retryAfterMs }: Readonly<{ reason: Refusal; text: string; retryAfterMs: number | null }>,
  from?: string,
): RpcError {
  return new RpcError(reason, text, { retryAfterMs, from })
}
