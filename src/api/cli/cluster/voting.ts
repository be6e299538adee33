// Every command that ends the voting of the managers reports that.
import type { Client } from '../../client.ts'
import { complain } from '../failure.ts'

export const VOTING_ENDED = 'the managers no longer vote on changes, so each accepts them alone, and a partition can '
  + 'lose one; voting needs three managers and --on-partition majority'

export async function reportingEndOfVoting<T>(client: Client, change: () => Promise<T>): Promise<T> {
  const hasVoters = (): Promise<boolean | null> =>
    client.cluster().then(view => view && view.voters !== undefined, () => null)
  const before = await hasVoters()
  try {
    return await change()
  } finally {
    if (before === true && await hasVoters() === false) complain(VOTING_ENDED)
  }
}
