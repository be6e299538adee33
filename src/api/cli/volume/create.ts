// tapmesh volume create: prints the name, as Docker does.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { labelWarnings } from '../../../cluster/services/spec/labels.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { driverOptionsOf } from '../../values/mounts.ts'
import { print } from '../output.ts'
import { labelsOf } from '../../values/words.ts'
import { DRIVER, LOCAL_DRIVER_HINT } from '../../docker/views/volume.ts'
import { addExample, collect } from '../words.ts'

type Options = { driver?: string; label?: string[]; opt?: string[] }

export function define(command: Command): void {
  command
    .description('Create a volume on this node. An existing volume is left unchanged, except for the label '
      + 'tapmesh.storage. Services create their volumes '
      + 'automatically on the nodes that run their tasks. With the options type, device and o, the volume is a file '
      + 'system that is mounted while tasks use it: a directory (type=none, o=bind), tmpfs, nfs, cifs, or any other '
      + 'that the kernel mounts without a helper. Removing such a volume never deletes its data. A volume keeps '
      + 'the tasks of a service on its node, unless it is a network file system or tmpfs, or has the label '
      + 'tapmesh.storage=shared or tapmesh.storage=disposable.')
    .argument('[name]', 'volume name (default: generated)')
    .option('-d, --driver <name>', 'volume driver; only "local" is supported')
    .option('--label <key=value>', 'set a label (repeatable)', collect)
    .option('-o, --opt <key=value>', 'set a driver option: type, device or o (repeatable)', collect)
    .action(async (name: string | undefined, { driver = DRIVER, label = [], opt = [] }: Options) => {
      if (driver !== DRIVER) {
        throw new UsageError(`volume driver "${driver}" is not supported; ${LOCAL_DRIVER_HINT}`)
      }
      const body = { name, labels: labelsOf(label), options: driverOptionsOf(opt) }
      for (const line of labelWarnings('volume', body)) complain(line)
      const created = await clientOf(command).createVolume(body)
      for (const line of created.warnings ?? []) complain(line)
      print(created.name)
    })
  addExample(command, 'tapmesh volume create --label team=blue data',
    'tapmesh volume create -o type=nfs -o o=addr=nas.example.com,nfsvers=4 -o device=:/export media',
    'tapmesh volume create -o type=none -o o=bind -o device=/mnt/gluster/site --label tapmesh.storage=shared site')
}
