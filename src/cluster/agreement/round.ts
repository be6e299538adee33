// Sends one request to several managers, and waits until enough have replied.
import { messageOf } from '../../base/errors.ts'
import type { Reply, Request, Voters } from './messages.ts'
import { type AgreementParts, DismissedError, UnreachableError } from './parts.ts'

/** How long a round waits for nodes that are known to be down, or that it does not need. */
export const GRACE_MS = 1000
const POLL_MS = 250

export type Round = Readonly<{
  replies: ReadonlyMap<string, Reply>
  /** Why a node has not replied, for those that failed before the round ended. */
  failures: ReadonlyMap<string, string>
  /** Those of them that failed with an UnreachableError. */
  unreachable: ReadonlySet<string>
  /** A node that no longer regards this one as a manager. */
  dismissedBy: string | undefined
  tookMs: number
}>

export type RoundSpec = Readonly<{
  nodes: readonly string[]
  request: Request
  /** It does not apply to a node that reports that it is still working. */
  deadlineMs: number
  isEnough: (replies: Round['replies']) => boolean
  /** Give the other nodes GRACE_MS to reply, even if there are enough replies. */
  isPatient?: boolean
  /** Wait as long for nodes that are down as for the others. */
  awaitsDown?: boolean
}>

/** Never rejects. */
export function runRound({ call, clock, isDown }: AgreementParts, spec: RoundSpec): Promise<Round> {
  const { awaitsDown = false, deadlineMs, isEnough, isPatient = false, nodes, request } = spec
  const { promise, resolve } = Promise.withResolvers<Round>()
  const [replies, failures] = [new Map<string, Reply>(), new Map<string, string>()]
  const [waiting, pending, unreachable] = [new Set(nodes), new Set<string>(), new Set<string>()]
  const startMs = clock.nowMs()
  let dismissedBy: string | undefined
  let cancel = (): void => {}
  let isOver = false
  const check = (): void => {
    if (isOver) return
    cancel()
    const nowMs = clock.nowMs()
    const isGraceOver = nowMs >= startMs + GRACE_MS
    isOver = waiting.size === 0 || dismissedBy !== undefined || (isEnough(replies) && (!isPatient || isGraceOver))
      || (isGraceOver
        && [...waiting].every(node => !pending.has(node) && (nowMs >= deadlineMs || (!awaitsDown && isDown(node)))))
    if (isOver) {
      resolve({ replies: new Map(replies), failures: new Map(failures), unreachable: new Set(unreachable), dismissedBy,
        tookMs: nowMs - startMs })
    } else cancel = clock.after(POLL_MS, check)
  }
  for (const node of waiting) {
    void call(node, request, () => pending.add(node)).then(reply => replies.set(node, reply), (error: unknown) => {
      if (error instanceof DismissedError) dismissedBy = node
      if (error instanceof UnreachableError) unreachable.add(node)
      failures.set(node, messageOf(error))
    }).then(() => {
      waiting.delete(node)
      check()
    })
  }
  check()
  return promise
}

/** The voters whose reply satisfies `holds`. A reply with another token is not that voter's. */
export function votersWhere(voters: Voters, replies: Round['replies'], holds: (reply: Reply) => boolean): Voters {
  return voters.filter(({ node, token }) => {
    const reply = replies.get(node)
    return reply?.token === token && holds(reply)
  })
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1
}
