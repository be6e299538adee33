// tapmesh backup: saves what a node needs to return to its cluster.
import type { Command } from 'commander'
import { writeArchive } from '../archive-files.ts'
import { clientOf } from '../connect.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description("Save this node's identity, cluster tables and secrets as a compressed tar archive, while the daemon "
      + 'runs. Volumes are not included: see `tapmesh volume export`. The backup of a manager grants full control of '
      + 'the cluster.')
    .argument('<file>', 'file to create or replace, with mode 0600, or "-" for stdout')
    .action((file: string) => writeArchive(clientOf(command).backup(), file))
  addExample(command, 'tapmesh backup /root/tapmesh-backup.tar.gz', 'tapmesh backup - | ssh vault "cat >node1.tar.gz"')
}
