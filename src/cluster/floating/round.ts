// One request for the lease of an address, and what the replies to it decide.
import type { ClaimResult, Verdict } from './message.ts'
import { leaseMs } from './timings.ts'

export type Vote = Pick<ClaimResult, 'isUnsaved' | 'verdict'>

export type Round = {
  readonly sentMs: number
  readonly seconds: number
  /** By node. */
  readonly votes: Map<string, Vote>
  /** The number of nodes of which a majority must grant it; 0 without a majority rule. */
  voters: number
}

type Context = Readonly<{
  self: string
  peers: ReadonlySet<string>
  /** Whether `renewed` counts as a grant. */
  isRenewal: boolean
  /** Without a majority rule, the nodes that have not replied by then are taken to be down. */
  hasWaited: boolean
}>
type Verdicts = Readonly<{ verdicts: ReadonlyMap<string, Verdict>; voters: number }>

export function outcomeOf({ verdicts, voters }: Verdicts,
  { hasWaited, isRenewal, peers, self }: Context): 'granted' | 'open' | 'refused' {
  const all = [...verdicts].flatMap(([node, verdict]) => node === self || peers.has(node) ? verdict : [])
  const granted = all.filter(verdict => verdict === 'granted' || (verdict === 'renewed' && isRenewal)).length
  const refused = all.filter(verdict => verdict === 'refused').length
  const isGranted = voters > 0 ? granted * 2 > voters
    : peers.size === 0 || (refused === 0 && (all.length > peers.size || hasWaited))
  if (isGranted) return 'granted'
  return refused > 0 && refused * 2 >= voters ? 'refused' : 'open'
}

/**
 * The end of the lease that a round has won: the latest time until which enough nodes are bound. Unsaved grants and
 * pledges can end sooner than the request asks for, so they decide only after the other nodes have had time to reply.
 * @param pledges when they end, by node
 * @param usualSeconds the usual lifetime; no shorter lease is taken
 */
export function leaseEndOf({ seconds, sentMs, voters, votes }: Round, pledges: ReadonlyMap<string, number>,
  usualSeconds: number, context: Context): number | 'open' | 'refused' {
  const [fullMs, usualMs] = [sentMs + leaseMs(seconds), sentMs + leaseMs(usualSeconds)]
  const outcomeUntil = (endMs: number): ReturnType<typeof outcomeOf> => {
    const verdicts = new Map<string, Verdict>()
    for (const [node, { isUnsaved = false, verdict }] of votes) {
      if (verdict === 'refused' || !isUnsaved || endMs <= usualMs) verdicts.set(node, verdict)
    }
    for (const [node, untilMs] of pledges) if (untilMs >= endMs && !verdicts.has(node)) verdicts.set(node, 'renewed')
    return outcomeOf({ verdicts, voters }, context)
  }
  const outcome = outcomeUntil(fullMs)
  if (outcome !== 'open' || !context.hasWaited) return outcome === 'granted' ? fullMs : outcome
  return [...pledges.values(), usualMs].filter(endMs => endMs >= usualMs && endMs < fullMs).sort((a, b) => b - a)
    .find(endMs => outcomeUntil(endMs) === 'granted') ?? 'open'
}
