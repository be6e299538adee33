// The agent's options, from the environment that packaging/kubernetes/tapmesh.yaml sets.
import { createHash } from 'node:crypto'
import { parse as parseYaml } from 'yaml'
import { ConfigError, messageOf } from '../../base/errors.ts'
import { isAddress, parsePrefix } from '../../base/ip.ts'
import { checkPoolSubnet } from '../../cluster/networks/ipam.ts'
import { checkSubnet6 } from '../../cluster/networks/subnets6.ts'
import { parseConfig } from '../../daemon/common/config.ts'
import type { ApiServer } from './http-client.ts'

export const MANAGERS_MAX = 5
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'
const NAME_LENGTH_MAX = 63
const HASH_DIGITS = 8
const PORT_MAX = 65_535

type Environment = Readonly<Record<string, string | undefined>>

export type AgentOptions = Readonly<{
  server: ApiServer
  /** The name of the Node object. `nodeName`, the name in tapmesh, may be shorter. */
  kubernetesName: string
  nodeName: string
  subnet: string
  subnet6?: string
  encrypted: boolean
  managersMax: number
  /** False if the settings choose the daemon's address. */
  usesNodeIp: boolean
  uninstall: boolean
  checksSubnet: boolean
  /** From the settings. */
  gossipPort: number | undefined
  /** The daemon's configuration file. */
  configText: string
}>

/** Kubernetes allows 253 characters. */
export function toNodeName(name: string): string {
  if (name.length <= NAME_LENGTH_MAX) return name
  const hash = createHash('sha256').update(name).digest('hex').slice(0, HASH_DIGITS)
  return `${name.slice(0, NAME_LENGTH_MAX - HASH_DIGITS - 1)}-${hash}`
}

/** @throws ConfigError that names the variable */
export function readOptions(env: Environment): AgentOptions {
  const required = (name: string): string => {
    if (env[name]) return env[name]
    throw new ConfigError(`${name} is not set; this command runs only in the tapmesh DaemonSet`)
  }
  const flag = (name: string, fallback = false): boolean => {
    const value = env[name] || String(fallback)
    if (value === 'true' || value === 'false') return value === 'true'
    throw new ConfigError(`${name}: must be "true" or "false", not "${value}"`)
  }
  const integer = (name: string, max: number): number | undefined => {
    const value = env[name]
    if (!value) return undefined
    if (/^[1-9]\d*$/.test(value) && Number(value) <= max) return Number(value)
    throw new ConfigError(`${name}: must be a number from 1 to ${max}, not "${value}"`)
  }
  const kubernetesName = required('NODE_NAME')
  const nodeName = toNodeName(kubernetesName)
  return {
    server: { host: required('KUBERNETES_SERVICE_HOST'), port: Number(required('KUBERNETES_SERVICE_PORT')),
      account: ACCOUNT },
    kubernetesName, nodeName, ...checkedSubnets(required('TAPMESH_SUBNET')),
    encrypted: flag('TAPMESH_ENCRYPTED'), uninstall: flag('TAPMESH_UNINSTALL'),
    checksSubnet: flag('TAPMESH_CHECK_SUBNET', true),
    managersMax: integer('TAPMESH_MANAGERS', MANAGERS_MAX) ?? MANAGERS_MAX,
    ...daemonSettings(env['TAPMESH_SETTINGS'] ?? '', nodeName, required('NODE_IP'),
      integer('TAPMESH_METRICS_PORT', PORT_MAX)),
  }
}

/** The format is that of kube-proxy's --cluster-cidr. */
function checkedSubnets(text: string): Pick<AgentOptions, 'subnet' | 'subnet6'> {
  const { ipv4 = [], ipv6 = [] } =
    Object.groupBy(text.split(',').map(one => one.trim()), one => one.includes(':') ? 'ipv6' : 'ipv4')
  try {
    if (ipv4.length !== 1 || ipv6.length > 1) {
      throw new ConfigError('specify one IPv4 subnet and at most one IPv6 subnet, such as 10.244.0.0/16,fd00:244::/64')
    }
    const subnet = parsePrefix(ipv4[0]!)
    checkPoolSubnet(subnet)
    return { subnet: subnet.toString(), ...ipv6[0] !== undefined && { subnet6: checkSubnet6(ipv6[0], []) } }
  } catch (error) {
    throw new ConfigError(`TAPMESH_SUBNET: ${messageOf(error)}`)
  }
}

function daemonSettings(text: string, name: string, address: string, metricsPort: number | undefined,
): Pick<AgentOptions, 'configText' | 'gossipPort' | 'usesNodeIp'> {
  const { mesh, underlay } = parseConfig(text, 'TAPMESH_SETTINGS')
  const settings = (parseYaml(text) ?? {}) as Record<string, object | null>
  if (settings['node'] || settings['paths'] || underlay.address !== undefined) {
    throw new ConfigError('TAPMESH_SETTINGS: the DaemonSet sets node, paths and underlay.address; remove them')
  }
  if (underlay.device === undefined && !isAddress(address)) {
    throw new ConfigError(`the node IP ${address} is not an IPv4 address; set underlay.device in TAPMESH_SETTINGS`)
  }
  const listen = metricsPort && `${isAddress(address) ? address : `[${address}]`}:${metricsPort}`
  const usesNodeIp = (underlay.device ?? mesh.listenAddress ?? mesh.advertiseAddress) === undefined
  const configText = JSON.stringify({ ...settings, node: { name }, metrics: { listen, ...settings['metrics'] },
    egress: { onDemand: true, ...settings['egress'] },
    underlay: { ...settings['underlay'], ...underlay.device === undefined && { address } } })
  return { configText, gossipPort: 'port' in (settings['mesh'] ?? {}) ? mesh.port : undefined, usesNodeIp }
}

export function withGossipPort(configText: string, port: number): string {
  const settings = JSON.parse(configText) as { mesh?: object | null }
  return JSON.stringify({ ...settings, mesh: { ...settings.mesh, port } })
}
