// tapmesh restore: replaces the cluster state of a stopped node. It works on files, without a daemon.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { openArchive } from '../archive-files.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

type Options = Readonly<{ config?: string; force?: boolean; socket?: string }>

export function define(command: Command): void {
  command
    .description("Restore this node's identity, cluster tables and secrets from a backup, while the daemon is stopped. "
      + 'The whole archive is checked first. Volumes, local tasks and newer keys are kept, and the other nodes then '
      + 'send the changes made since the backup.')
    .argument('<file>', 'backup to read, or "-" for stdin')
    .option('--config <file>', 'YAML configuration file (default: /etc/tapmesh/tapmesh.yaml)')
    .option('--force',
      'the cluster has no other node: wait for none, and undo later changes even if the state is intact')
    .action(async (file: string) => {
      const { config, force = false, socket } = command.optsWithGlobals<Options>()
      if (socket !== undefined) throw new UsageError('restore does not use --socket; select the node with --config')
      const { restoreNode } = await import('../../server/serve.ts')
      const archive = await openArchive(file)
      const restored = await restoreNode(config, archive, force).finally(() => archive.destroy())
      restored.warnings.forEach(warning => complain(warning))
      print(`Restored node ${restored.node} of cluster "${restored.cluster}". Start the daemon to continue.`)
    })
  addExample(command, 'tapmesh restore /root/tapmesh-backup.tar.gz')
}
