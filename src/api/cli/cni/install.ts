// tapmesh cni install: makes a tapmesh network the pod network of this node's container runtime.
import { existsSync, rmSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Command } from 'commander'
import { DAEMONSET_VARIABLE, isInDaemonSet } from '../../../base/daemonset.ts'
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { parsePrefix } from '../../../base/ip.ts'
import type { Client, NetworkView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import {
  addDirectoryOptions, checkDirectory, CONFIG_NAME, type ConfigList, type Directories, installFile, isTapmesh,
  networkIn, otherConfigs, PLUGIN_NAME, readConfigList,
} from './files.ts'

type Options = Directories & Readonly<{ network: string; subnet?: string; plugin?: string }>

const DEFAULT_SUBNET = '10.244.0.0/16'
/** The latest that containerd 1.6 accepts. */
const CNI_VERSION = '1.0.0'
const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

export function define(command: Command): void {
  command
    .description('Set up this node for Kubernetes or Nomad: create the network if it is missing (on a manager), expose '
      + `it to the host, and install the CNI plugin and ${CONFIG_NAME}. Running it again keeps your additions to that `
      + 'file.')
    .option('--network <name>', 'network for the pods', 'pods')
    .option('--subnet <cidr>', `subnet of the network, for the whole cluster (default: ${DEFAULT_SUBNET})`)
  addDirectoryOptions(command)
  command
    .option('--plugin <path>', "path of tapmesh-plugin on the host (default: this installation's)")
    .action((options: Options) => install(clientOf(command), options))
  addExample(command, 'tapmesh cni install', 'tapmesh cni install --conf-dir /opt/cni/config   # Nomad')
}

async function install(client: Client, options: Options): Promise<void> {
  const subnet = options.subnet === undefined ? undefined : parsePrefix(options.subnet).toString()
  const script = pluginScript(options.plugin, client.socketPath)
  checkDirectory(options.binDir, '--bin-dir')
  checkDirectory(options.confDir, '--conf-dir')
  const [pluginPath, configPath] = [join(options.binDir, PLUGIN_NAME), join(options.confDir, CONFIG_NAME)]
  const config = configList(configPath, options)
  const undo: (() => unknown)[] = []
  try {
    const network = await findNetwork(client, options.network)
      ?? await createNetwork(client, options.network, subnet, undo)
    checkNetwork(network, subnet)
    await client.exposeNetwork(network.id, { pods: true })
    if (network.exposure === undefined) undo.push(() => client.hideNetwork(network.id))
    // Another manager may have created the network at the same time, with another subnet.
    checkNetwork(await client.network(network.id), subnet)
    const { obstacles } = await client.status()
    if (!existsSync(pluginPath)) undo.push(() => rmSync(pluginPath, { force: true }))
    installFile(pluginPath, script, 0o755)
    // Last, because the runtime starts pods as soon as it sees this file.
    installFile(configPath, `${JSON.stringify(config, null, 2)}\n`, 0o644)
    print(`Installed ${pluginPath} and ${configPath} for network ${network.name} (${network.subnet})`)
    for (const warning of warnings(network, options)) complain(`warning: ${warning}`)
    for (const { help, hinders, reason } of obstacles) {
      if (hinders === 'pods') complain(`warning: ${reason}; run: ${help.join(' && ')}`)
    }
  } catch (error) {
    for (const step of undo.toReversed()) await Promise.resolve().then(step).catch(() => {})
    throw error
  }
}

/** Runtimes pass on their own environment, which has neither our socket nor a reliable PATH. */
function pluginScript(plugin: string | undefined, socketPath: string): string {
  if (plugin !== undefined && !isAbsolute(plugin)) throw new UsageError(`--plugin "${plugin}" is not an absolute path`)
  const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`
  const path = plugin === undefined ? `${dirname(process.execPath)}:${SYSTEM_PATH}` : SYSTEM_PATH
  return ['#!/bin/sh', '# Written by `tapmesh cni install`.',
    `export PATH=${quote(path)} TAPMESH_SOCKET=${quote(resolve(socketPath))}`,
    ...isInDaemonSet() ? [`export ${DAEMONSET_VARIABLE}=true`] : [],
    `exec ${quote(plugin ?? fileURLToPath(new URL('../../../../bin/tapmesh-plugin', import.meta.url)))}`, ''].join('\n')
}

/** The configuration to write: the installed one, if any, with whatever it lacks. */
function configList(path: string, { binDir, network }: Options): ConfigList {
  const old = readConfigList(path)
  if (old !== null && networkIn(old) !== network) {
    const other = networkIn(old)
    throw new ConflictError(other === undefined ? `${path} does not configure a tapmesh network; remove the file`
      : `${path} is installed for network "${other}", not "${network}"; specify --network ${other}, or run `
        + '`tapmesh cni uninstall` first')
  }
  if (old?.plugins.some(plugin => plugin['type'] === 'tuning' && plugin['mac'])) {
    throw new ConflictError(`${path} sets "mac" for the tuning plugin, but tapmesh derives the MAC address from the IP `
      + 'address; remove that key')
  }
  const plugins = (old?.plugins ?? [{ type: PLUGIN_NAME }]).map(plugin => !isTapmesh(plugin) ? plugin
    : { type: PLUGIN_NAME, network, mode: 'routed', capabilities: { 'io.kubernetes.cri.pod-annotations': true },
      ...plugin })
  if (existsSync(join(binDir, 'portmap')) && plugins.every(({ type }) => type !== 'portmap')) {
    plugins.push({ type: 'portmap', capabilities: { portMappings: true } })
  }
  return { ...old, cniVersion: old?.['cniVersion'] || CNI_VERSION, name: old?.['name'] || network, plugins }
}

/** By name only: a name such as "a1" can also be the prefix of an ID. */
async function findNetwork(client: Client, name: string): Promise<NetworkView | undefined> {
  return (await client.networks()).find(network => network.name === name)
}

async function createNetwork(client: Client, name: string, subnet: string | undefined, undo: (() => unknown)[],
): Promise<NetworkView> {
  const cluster = await client.cluster()
  if (cluster?.role === 'worker') {
    throw new NotFoundError(`network "${name}" does not exist, and this node is a worker; run \`tapmesh cni install\` `
      + 'on a manager first, then here again')
  }
  try {
    const network = await client.createNetwork({ name, subnet: subnet ?? DEFAULT_SUBNET })
    undo.push(async () => {
      // Another node may have installed it meanwhile.
      const { peers } = await client.network(network.id)
      if (peers.every(({ id }) => id === cluster?.nodeId)) await client.removeNetwork(network.id)
    })
    return network
  } catch (error) {
    const concurrent = await findNetwork(client, name)
    if (concurrent !== undefined) return concurrent
    const isOverlap = error instanceof ConflictError && error.message.endsWith(' choose another')
    throw isOverlap ? new ConflictError(`${error.message} with --subnet`, error.facts) : error
  }
}

function checkNetwork({ attachable, driver, name, subnet }: NetworkView, wanted: string | undefined): void {
  if (driver !== 'overlay' || !attachable) {
    throw new ConflictError(`network "${name}" is not an attachable overlay network; specify another with --network`)
  }
  if (wanted === undefined || wanted === subnet) return
  throw new ConflictError(`network "${name}" already exists with subnet ${subnet}, not ${wanted}; omit --subnet to use `
    + `it, or run \`tapmesh network rm ${name}\` first`)
}

function warnings({ name, scope, subnet }: NetworkView, options: Options): string[] {
  const { binDir, confDir } = options
  const first = otherConfigs(confDir).find(other => other.name < CONFIG_NAME)
  return [
    options.subnet === undefined && subnet !== DEFAULT_SUBNET
      && `using the existing network "${name}", whose subnet is ${subnet} instead of the default ${DEFAULT_SUBNET}`,
    scope === 'local' && `network "${name}" exists only on this node; for several nodes, run \`tapmesh init\` or `
      + '`tapmesh join` before creating it',
    first !== undefined && `Kubernetes uses only the first configuration, ${join(confDir, first.name)}; remove that `
      + 'file to use tapmesh',
    !existsSync(join(binDir, 'loopback')) && `${binDir} has no "loopback" plugin, without which containerd starts no `
      + 'pods; install the standard CNI plugins',
    !existsSync(join(binDir, 'portmap')) && `${binDir} has no "portmap" plugin, so host ports will not work; install `
      + 'the standard CNI plugins and run this command again',
  ].filter(warning => warning !== false)
}
