// The CNI (Container Network Interface) plugin, for containerd, CRI-O, Nomad and podman 4. The command is in the
// environment, and the network configuration on stdin.
import { adaptAdvice } from '../../base/daemonset.ts'
import { ApiError, ConflictError, messageOf, TapmeshError, UsageError } from '../../base/errors.ts'
import type { Client, TaskView } from '../client.ts'
import { identityOf } from './cni-identity.ts'
import {
  cidrsOf, connectContainer, type ContainerPort, containerOf, disconnectContainer, findPort, tasksOfContainers,
} from './containers.ts'
import {
  checkMac, type EngineAnswer, type Fields, fieldsIn, listIn, parseFields, staticAddresses, textIn,
} from './input.ts'

const VERSIONS = ['0.3.1', '0.4.0', '1.0.0', '1.1.0']
/** The label with the name of the CNI configuration that added a container. */
const NETWORK_LABEL = 'tapmesh.cni'

// Section 5 of the specification, "Error".
const INCOMPATIBLE_VERSION = 1
const INVALID_ENVIRONMENT = 4
const INVALID_CONFIGURATION = 7
const TRY_AGAIN_LATER = 11
const NOT_AVAILABLE = 50
const NOT_AVAILABLE_AND_DISCONNECTED = 51
const REFUSED = 100

type Environment = Readonly<Record<string, string | undefined>>

/** @param input reads stdin; it is not called unless an engine is the caller */
export async function answerCni(client: Client, env: Environment, input: () => Promise<string>): Promise<EngineAnswer> {
  let cniVersion = '1.0.0'
  try {
    const command = needed(env, 'CNI_COMMAND')
    const conf = parseFields(await input())
    const version = textIn(conf, 'cniVersion') ?? cniVersion
    if (command === 'VERSION') return { exitCode: 0, answer: { cniVersion: version, supportedVersions: VERSIONS } }
    if (!VERSIONS.includes(version)) {
      throw refusal(INCOMPATIBLE_VERSION,
        `unsupported CNI version ${version}; set "cniVersion" to one of ${VERSIONS.join(', ')}`)
    }
    cniVersion = version
    const answer = await obey(client, command, env, { ...conf, cniVersion })
    return { exitCode: 0, answer: answer === null ? null : { cniVersion, ...answer } }
  } catch (error) {
    const msg = adaptAdvice(messageOf(error))
    return { exitCode: 1, answer: { cniVersion, code: codeOf(error), msg, details: '' } }
  }
}

async function obey(client: Client, command: string, env: Environment, conf: Fields): Promise<object | null> {
  switch (command) {
    case 'ADD': return add(client, portOf(env, conf), conf)
    case 'CHECK': return check(client, env, conf)
    case 'DEL':
      await disconnectContainer(client, needed(env, 'CNI_CONTAINERID'), needed(env, 'CNI_IFNAME'))
      return null
    case 'GC': return collect(client, conf)
    case 'STATUS': return status(client, conf)
    default: throw refusal(INVALID_ENVIRONMENT, `unknown CNI_COMMAND "${command}"`)
  }
}

/** The result extends that of the earlier plugins in the chain. */
async function add(client: Client, port: ContainerPort, conf: Fields): Promise<object> {
  const { endpoint, task: { routed, wayOut } } = await connectContainer(client, port)
  const version = textIn(conf, 'cniVersion')!
  const previous = fieldsIn(conf, 'prevResult')
  const interfaces = listIn(previous, 'interfaces')
  const dns = fieldsIn(previous, 'dns')
  const via = routed ?? wayOut
  const families = cidrsOf(endpoint).map((address, n) => n === 0
    ? { address, family: '4', dst: '0.0.0.0/0', gateway: via?.gateway }
    : { address, family: '6', dst: '::/0', gateway: via?.gateway6 })
  return {
    interfaces: [...interfaces,
      { name: endpoint.interface, mac: endpoint.mac, ...version === '1.1.0' && { mtu: endpoint.mtu },
        sandbox: port.netns },
      // The bandwidth plugin finds the host's end of the veth pair here.
      ...routed === undefined ? [] : [{ name: routed.device, mac: routed.mac }]],
    ips: [...listIn(previous, 'ips'), ...families.map(({ address, family, gateway }) => ({
      ...version.startsWith('0.') && { version: family }, interface: interfaces.length, address,
      ...routed !== undefined && { gateway } }))],
    routes: [...listIn(previous, 'routes'),
      ...families.flatMap(({ dst, gateway }) => gateway === undefined ? [] : [{ dst, gw: gateway }])],
    // Resolvers query the first server, and only tapmesh's knows the cluster's names.
    dns: { ...dns, nameservers: [...new Set(['127.0.0.11', ...listIn(dns, 'nameservers')])],
      options: [...new Set(['ndots:0', ...listIn(dns, 'options')])] },
  }
}

/** The runtime's record, the daemon's record and the device itself must agree. */
async function check(client: Client, env: Environment, conf: Fields): Promise<null> {
  const netns = needed(env, 'CNI_NETNS')
  const { endpoint, task } = await findPort(client,
    { container: needed(env, 'CNI_CONTAINERID'), interface: needed(env, 'CNI_IFNAME'), netns })
  const device = endpoint.interface
  const known = listIn(fieldsIn(conf, 'prevResult'), 'ips').map(ip => (ip as Fields | null)?.['address'])
  const other = cidrsOf(endpoint).find(cidr => !known.includes(cidr))
  if (known.length > 0 && other !== undefined) {
    throw new ConflictError(`${device} has address ${other}, expected ${known.join(', ')}`)
  }
  const fault = await (await import('./cni-device.ts')).deviceFault(netns, endpoint, task.routed?.device)
  if (fault === null) return null
  throw new ConflictError(`interface ${device} of ${task.name} ${fault}; check for chained plugins or programs that `
    + 'change it, and recreate the container')
}

/** Whether ADD can succeed. */
async function status(client: Client, conf: Fields): Promise<null> {
  const [which, routed] = [networkOf(conf), isRouted(conf)]
  const { attachable, exposure, name } = await client.network(which).catch((error: Error) => {
    throw refusal(error instanceof ApiError ? NOT_AVAILABLE_AND_DISCONNECTED : NOT_AVAILABLE, error.message)
  })
  if (!attachable) throw refusal(NOT_AVAILABLE, `network "${name}" is not attachable; recreate it`)
  if (!routed || exposure?.address != null) return null
  throw refusal(NOT_AVAILABLE, `network "${name}" has no host access on this node`
    + (exposure?.error == null ? `; run \`tapmesh network expose ${name}\`` : `: ${exposure.error}`))
}

/** The containers that the configuration with this name has added. */
export async function containersOfConfig(client: Client, name: string): Promise<TaskView[]> {
  return (await tasksOfContainers(client)).filter(({ labels }) => labels[NETWORK_LABEL] === name)
}

/** Removes the attachments of this configuration that the runtime does not list. One failure does not stop it. */
async function collect(client: Client, conf: Fields): Promise<null> {
  const given = conf['cni.dev/valid-attachments']
  const valid = given === null ? [] : given // Go encodes a nil slice as null
  if (!Array.isArray(valid) || !valid.every((one: Fields | null) => one?.['containerID'] && one['ifname'])) {
    throw new UsageError('GC requires the list "cni.dev/valid-attachments", each with "containerID" and "ifname"')
  }
  const kept = new Set(valid.map((one: Fields) => `${one['containerID']} ${one['ifname']}`))
  const tasks = await containersOfConfig(client, textIn(conf, 'name') ?? '')
  if (tasks.length === 0) return null
  const { name } = await client.network(networkOf(conf))
  const failures: unknown[] = []
  for (const task of tasks) {
    for (const { interface: device, network } of task.endpoints) {
      if (network !== name || kept.has(`${containerOf(task)} ${device}`)) continue
      await disconnectContainer(client, containerOf(task), device).catch((error: unknown) => failures.push(error))
    }
  }
  if (failures.length > 0) throw failures[0]
  return null
}

function portOf(env: Environment, conf: Fields): ContainerPort {
  const args = new Map((env['CNI_ARGS'] ?? '').split(';').map(arg => {
    const at = arg.indexOf('=')
    return [arg.slice(0, at), arg.slice(at + 1)] as const
  }))
  const runtime = fieldsIn(conf, 'runtimeConfig')
  const ips = listIn(runtime, 'ips')
  const { address, address6 } = staticAddresses(ips.length > 0 ? ips : args.get('IP')?.split(',') ?? [])
  checkMac(textIn(runtime, 'mac') ?? args.get('MAC'), address)
  const container = needed(env, 'CNI_CONTAINERID')
  const { labels, name } = identityOf(container, args, conf)
  return {
    container, netns: needed(env, 'CNI_NETNS'), interface: needed(env, 'CNI_IFNAME'), network: networkOf(conf),
    address, address6, name, routed: isRouted(conf),
    labels: { ...labels, [NETWORK_LABEL]: textIn(conf, 'name') ?? '' },
  }
}

function isRouted(conf: Fields): boolean {
  const mode = textIn(conf, 'mode')
  if (mode === undefined) return false
  if (mode !== 'routed') throw new UsageError(`unknown "mode" "${mode}"; set it to "routed", or remove it`)
  // Configurations without a mode may have these keys, because earlier releases ignored them.
  const key = fieldsIn(conf, 'ipam')['type'] ? 'ipam' : conf['mtu'] ? 'mtu' : undefined
  if (key === undefined) return true
  throw new UsageError(`"${key}" is not supported, because the tapmesh network determines addresses and MTU; remove it`)
}

function networkOf(conf: Fields): string {
  const network = textIn(conf, 'network') ?? textIn(conf, 'name')
  if (network === undefined) throw new UsageError('the CNI configuration names no tapmesh network; set "network"')
  return network
}

function needed(env: Environment, name: string): string {
  const value = env[name] ?? ''
  if (value !== '') return value
  throw refusal(INVALID_ENVIRONMENT, `${name} is not set; this CNI plugin must be run by a container runtime`)
}

const refusal = (code: number, message: string): UsageError => new UsageError(message, { cni: code })

function codeOf(error: unknown): number {
  const code = error instanceof TapmeshError ? error.facts['cni'] : undefined
  if (typeof code === 'number') return code
  return error instanceof ApiError ? TRY_AGAIN_LATER : error instanceof UsageError ? INVALID_CONFIGURATION : REFUSED
}
