// tapmesh cluster update: the settings of the whole cluster.
import { type Command, Option } from 'commander'
import type { ClusterUpdate } from '../../schema/schema.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { reportingEndOfVoting } from './voting.ts'

export function onPartitionOption(suffix = ''): Option {
  return new Option('--on-partition <mode>', 'majority: only a majority accepts changes and replaces tasks; continue: '
    + `every side of a partition does, and concurrent changes can be lost${suffix}`).choices(['majority', 'continue'])
}

export function define(command: Command): void {
  command
    .description('Set what the cluster does during a partition. `tapmesh status` shows the current mode.')
    .addOption(onPartitionOption().makeOptionMandatory())
    .action(async ({ onPartition }: ClusterUpdate) => {
      const client = clientOf(command)
      const cluster = await reportingEndOfVoting(client, () => client.updateCluster({ onPartition }))
      print(`On partition: ${cluster.onPartition}\n`)
    })
  addExample(command, 'tapmesh cluster update --on-partition majority')
}
