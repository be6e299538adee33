// A plugin of CNI, the Container Network Interface, versions 0.4.0 to 1.1.0: what podman 4, containerd and
// Kubernetes call. The command stands in the environment, the network's configuration comes on stdin.
import { ApiError, ConflictError, messageOf, TapmeshError, UsageError } from '../../base/errors.ts'
import type { Client } from '../client.ts'
import {
  connectContainer, type ContainerPort, containerOf, disconnectContainer, findPort, tasksOfContainers,
} from './containers.ts'
import { checkMac, type EngineAnswer, type Fields, fieldsIn, listIn, oneAddress, parseFields, textIn } from './input.ts'

const VERSIONS = ['0.4.0', '1.0.0', '1.1.0']
/** Name of the configuration by which a container came. */
const NETWORK_LABEL = 'tapmesh.cni'

// Section 5 of the specification, "Error".
const INCOMPATIBLE_VERSION = 1
const INVALID_ENVIRONMENT = 4
const INVALID_CONFIGURATION = 7
const TRY_AGAIN_LATER = 11
const NOT_AVAILABLE = 50
const REFUSED = 100

type Environment = Readonly<Record<string, string | undefined>>

/** @param input what comes on stdin; it is not read where no engine calls */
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
    const answer = await obey(client, command, env, conf)
    return { exitCode: 0, answer: answer === null ? null : { cniVersion, ...answer } }
  } catch (error) {
    const msg = messageOf(error)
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
    case 'STATUS':
      await client.network(networkOf(conf)).catch((error: Error) => { throw refusal(NOT_AVAILABLE, error.message) })
      return null
    default: throw refusal(INVALID_ENVIRONMENT, `unknown CNI_COMMAND "${command}"`)
  }
}

/** The result extends that of the earlier plugins in the chain. */
async function add(client: Client, port: ContainerPort, conf: Fields): Promise<object> {
  const { endpoint, task: { wayOut } } = await connectContainer(client, port)
  const isOld = textIn(conf, 'cniVersion') === '0.4.0'
  const previous = fieldsIn(conf, 'prevResult')
  const interfaces = listIn(previous, 'interfaces')
  const dns = fieldsIn(previous, 'dns')
  return {
    interfaces: [...interfaces, { name: endpoint.interface, mac: endpoint.mac, sandbox: port.netns }],
    ips: [...listIn(previous, 'ips'), { ...isOld ? { version: '4' } : {}, interface: interfaces.length,
      address: `${endpoint.address}/${endpoint.prefix}` }],
    routes: [...listIn(previous, 'routes'), ...wayOut === null ? [] : [{ dst: '0.0.0.0/0', gw: wayOut.gateway }]],
    // Resolvers ask the first server, and only ours knows the cluster's names.
    dns: { ...dns, nameservers: [...new Set(['127.0.0.11', ...listIn(dns, 'nameservers')])],
      options: [...new Set(['ndots:0', ...listIn(dns, 'options')])] },
  }
}

/** What the engine remembers of the interface must still be so. */
async function check(client: Client, env: Environment, conf: Fields): Promise<null> {
  const { address, interface: device, prefix } = await findPort(client, { container: needed(env, 'CNI_CONTAINERID'),
    interface: needed(env, 'CNI_IFNAME'), netns: needed(env, 'CNI_NETNS') })
  const known = listIn(fieldsIn(conf, 'prevResult'), 'ips').map(ip => (ip as Fields | null)?.['address'])
  if (known.length === 0 || known.includes(`${address}/${prefix}`)) return null
  throw new ConflictError(`${device} has address ${address}/${prefix}, expected ${known.join(', ')}`)
}

/** Take away what came by this configuration and is not in the engine's list. */
async function collect(client: Client, conf: Fields): Promise<null> {
  const given = conf['cni.dev/valid-attachments']
  const valid = given === null ? [] : given // Go encodes a nil slice as null
  if (!Array.isArray(valid)) throw new UsageError('GC requires the list "cni.dev/valid-attachments"')
  const kept = new Set(valid.map((one: Fields | null) => `${one?.['containerID']} ${one?.['ifname']}`))
  const { name } = await client.network(networkOf(conf))
  for (const task of await tasksOfContainers(client)) {
    if (task.labels[NETWORK_LABEL] !== textIn(conf, 'name')) continue
    for (const { interface: device, network } of task.endpoints) {
      if (network !== name || kept.has(`${containerOf(task)} ${device}`)) continue
      await disconnectContainer(client, containerOf(task), device)
    }
  }
  return null
}

function portOf(env: Environment, conf: Fields): ContainerPort {
  const args = new Map((env['CNI_ARGS'] ?? '').split(';').map(arg => {
    const at = arg.indexOf('=')
    return [arg.slice(0, at), arg.slice(at + 1)] as const
  }))
  const runtime = fieldsIn(conf, 'runtimeConfig')
  const ips = listIn(runtime, 'ips')
  const address = oneAddress(ips.length > 0 ? ips : args.get('IP')?.split(',') ?? [])
  checkMac(textIn(runtime, 'mac') ?? args.get('MAC'), address)
  return {
    container: needed(env, 'CNI_CONTAINERID'), netns: needed(env, 'CNI_NETNS'), interface: needed(env, 'CNI_IFNAME'),
    network: networkOf(conf), address,
    // Pods are called alike in different namespaces of Kubernetes.
    name: args.has('K8S_POD_NAMESPACE') ? undefined : args.get('K8S_POD_NAME'),
    labels: { [NETWORK_LABEL]: textIn(conf, 'name') ?? '' },
  }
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
