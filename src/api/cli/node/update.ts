// tapmesh node update: what managers decide about a node.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import type { NodeUpdate } from '../../client.ts'
import { reportingEndOfVoting } from '../cluster/voting.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { labelsOf } from '../../values/words.ts'
import { addExample, collect } from '../words.ts'
import { reportUpdate } from './role.ts'
import { volumesInUseOn } from './volumes.ts'

type Options = {
  availability?: string
  labelAdd?: string[]
  labelRm?: string[]
  role?: string
}

export function define(command: Command): void {
  command
    .description('Update the availability, labels or role of a node. An active node accepts new service tasks, a paused '
      + 'node only keeps its current tasks, and a drained node has its tasks stopped and rescheduled.')
    .argument('<node>', 'node name or ID, or "self"')
    .option('--availability <availability>', '"active", "pause" or "drain"')
    .option('--label-add <key=value>', 'add or update a label (repeatable)', collect)
    .option('--label-rm <key>', 'remove a label (repeatable)', collect)
    .option('--role <role>', '"worker" or "manager": see `tapmesh node promote` and `tapmesh node demote`')
    .action(async (node: string, options: Options) => {
      const client = clientOf(command)
      const change = changeOf(options)
      const update = () => client.updateNode(node, change)
      reportUpdate(await (change.role === 'worker' ? reportingEndOfVoting(client, update) : update()))
      const volumes = options.availability === 'drain' ? await volumesInUseOn(client, node) : null
      if (volumes !== null) {
        complain(`warning: tasks stop and wait for ${node}, which has their volumes: ${volumes}; `
          + 'move the volumes, or make the node active again')
      }
      print(node)
    })
  addExample(command, 'tapmesh node update --availability drain node2',
    'tapmesh node update --label-add zone=a --label-rm old node2')
}

/** What the words of an availability or role may be, the daemon says. */
function changeOf({ availability, labelAdd, labelRm, role }: Options): NodeUpdate {
  if ([availability, labelAdd, labelRm, role].every(option => option === undefined)) {
    throw new UsageError('nothing to update; specify --availability, --label-add, --label-rm or --role')
  }
  return {
    availability: availability as NodeUpdate['availability'], role: role as NodeUpdate['role'],
    labelsAdd: labelAdd === undefined ? undefined : labelsOf(labelAdd), labelsRemove: labelRm,
  }
}
