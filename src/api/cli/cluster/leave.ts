// tapmesh leave: this node goes out of its cluster, and says so to the others.
import type { Command } from 'commander'
import { VOTERS_MIN } from '../../../cluster/agreement/advice.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { departureWarnings } from '../node/volumes.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { VOTING_ENDED } from './voting.ts'

export function define(command: Command): void {
  command
    .description("Leave the cluster and discard this node's identity.")
    .option('-f, --force', 'leave even if this is the last manager, tasks are attached to cluster networks, or '
      + 'services keep data in its volumes')
    .action(async ({ force }: { force?: boolean }) => {
      const client = clientOf(command)
      const { nameHolder, nodeName = '', voters = [] } = await client.cluster() ?? {}
      // A clone takes neither the volumes nor the vote of the original with it.
      const isActive = nameHolder === undefined
      const warnings = isActive ? await departureWarnings(client, 'self') : []
      // A cluster of one node ends, and its volumes stay where a new one finds them.
      const hasOthers = warnings.length > 0 && (await client.nodes()).length > 1
      await client.leaveCluster(force)
      const last = (await client.status().catch(() => null))?.lastCluster
      // If the others have not heard of it, they still count this node as a voter.
      const wasVoter = isActive && voters.includes(nodeName)
      if (last?.end !== 'left' && voters.length === VOTERS_MIN && wasVoter) complain(VOTING_ENDED)
      for (const warning of hasOthers ? warnings : []) complain(warning)
      print('Node left the cluster.')
      if (last?.end !== 'left') return
      complain("no manager acknowledged the departure, so a copy of this node's identity can rejoin until "
        + `${last.certificateUntil.slice(0, 10)}; unless this host is a clone of a node that stays, revoke it on a `
        + `manager: tapmesh node rm -f ${last.nodeId}`)
    })
  addExample(command, 'tapmesh leave')
}
