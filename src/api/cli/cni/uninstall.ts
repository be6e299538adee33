// tapmesh cni uninstall: undoes `cni install` on this node.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { ConflictError } from '../../../base/errors.ts'
import type { Client } from '../../client.ts'
import { containersOfConfig } from '../../engines/cni.ts'
import { removeContainer } from '../../engines/containers.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import {
  addDirectoryOptions, checkDirectory, CONFIG_NAME, type Directories, networkIn, otherConfigs, PLUGIN_NAME,
  readConfigList,
} from './files.ts'

type Options = Directories & Readonly<{ force?: boolean }>

export function define(command: Command): void {
  command.description(`Remove ${CONFIG_NAME} and the CNI plugin from this node, and hide the network from the host. `
    + 'The network remains, and so does whatever other CNI configurations need.')
  addDirectoryOptions(command)
  command
    .option('-f, --force', 'disconnect the pods that are still running')
    .action((options: Options) => uninstall(clientOf(command), options))
  addExample(command, 'tapmesh cni uninstall')
}

async function uninstall(client: Client, { binDir, confDir, force = false }: Options): Promise<void> {
  checkDirectory(binDir, '--bin-dir')
  checkDirectory(confDir, '--conf-dir')
  const configPath = join(confDir, CONFIG_NAME)
  const config = readConfigList(configPath)
  if (config === null) return print(`Nothing to remove: ${configPath} does not exist`)
  const pods = await containersOfConfig(client, String(config['name']))
  if (pods.length > 0 && !force) {
    throw new ConflictError(`pods are still connected (${pods.length}, such as ${pods[0]!.name}); drain this node `
      + 'first, or specify --force to disconnect them')
  }
  for (const pod of pods) await removeContainer(client, pod)
  const stillUsed = otherConfigs(confDir).flatMap(other => (other.config && networkIn(other.config)) ?? [])
  const network = (await client.networks()).find(({ name }) => name === networkIn(config))
  if (network?.exposure !== undefined && !stillUsed.includes(network.name)) await client.hideNetwork(network.id)
  if (stillUsed.length === 0) rmSync(join(binDir, PLUGIN_NAME), { force: true })
  // Last, so that an interrupted run can be repeated.
  rmSync(configPath, { force: true })
  print(`Removed ${configPath}${stillUsed.length === 0 ? ` and ${join(binDir, PLUGIN_NAME)}` : ''}`)
  if (network !== undefined) print(`Network ${network.name} remains; \`tapmesh network rm ${network.name}\` removes it`)
}
