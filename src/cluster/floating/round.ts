// One request for the lease of an address, and what the replies to it decide.
import type { Verdict } from './message.ts'

export type Round = {
  readonly sentMs: number
  readonly seconds: number
  /** By node. */
  readonly verdicts: Map<string, Verdict>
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

export function outcomeOf({ verdicts, voters }: Round,
  { hasWaited, isRenewal, peers, self }: Context): 'granted' | 'open' | 'refused' {
  const all = [...verdicts].flatMap(([node, verdict]) => node === self || peers.has(node) ? verdict : [])
  const granted = all.filter(verdict => verdict === 'granted' || (verdict === 'renewed' && isRenewal)).length
  const refused = all.filter(verdict => verdict === 'refused').length
  const isGranted = voters > 0 ? granted * 2 > voters
    : peers.size === 0 || (refused === 0 && (all.length > peers.size || hasWaited))
  if (isGranted) return 'granted'
  return refused > 0 && refused * 2 >= voters ? 'refused' : 'open'
}
