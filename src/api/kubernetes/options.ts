// The agent's options, from the environment that packaging/kubernetes/tapmesh.yaml sets.
import { createHash } from 'node:crypto'
import { parse as parseYaml } from 'yaml'
import { ConfigError, messageOf } from '../../base/errors.ts'
import { isAddress, parsePrefix } from '../../base/ip.ts'
import { checkPoolSubnet } from '../../cluster/networks/ipam.ts'
import { parseConfig } from '../../daemon/common/config.ts'
import type { ApiServer } from './api.ts'

const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'
const NAME_LENGTH_MAX = 63
const HASH_DIGITS = 8

type Environment = Readonly<Record<string, string | undefined>>

export type AgentOptions = Readonly<{
  server: ApiServer
  nodeName: string
  subnet: string
  encrypted: boolean
  uninstall: boolean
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
  const flag = (name: string): boolean => {
    const value = env[name] || 'false'
    if (value === 'true' || value === 'false') return value === 'true'
    throw new ConfigError(`${name}: must be "true" or "false", not "${value}"`)
  }
  const nodeName = toNodeName(required('NODE_NAME'))
  return {
    server: { host: required('KUBERNETES_SERVICE_HOST'), port: Number(required('KUBERNETES_SERVICE_PORT')),
      account: ACCOUNT },
    nodeName, subnet: checkedSubnet(required('TAPMESH_SUBNET')),
    encrypted: flag('TAPMESH_ENCRYPTED'), uninstall: flag('TAPMESH_UNINSTALL'),
    configText: configText(env['TAPMESH_SETTINGS'] ?? '', nodeName, required('NODE_IP')),
  }
}

function checkedSubnet(text: string): string {
  try {
    const subnet = parsePrefix(text)
    checkPoolSubnet(subnet)
    return subnet.toString()
  } catch (error) {
    throw new ConfigError(`TAPMESH_SUBNET: ${messageOf(error)}`)
  }
}

function configText(text: string, name: string, address: string): string {
  const { underlay } = parseConfig(text, 'TAPMESH_SETTINGS')
  const settings = (parseYaml(text) ?? {}) as Record<string, object | null>
  if (settings['node'] || settings['paths'] || underlay.address !== undefined) {
    throw new ConfigError('TAPMESH_SETTINGS: the DaemonSet sets node, paths and underlay.address; remove them')
  }
  if (underlay.device === undefined && !isAddress(address)) {
    throw new ConfigError(`the node IP ${address} is not an IPv4 address; set underlay.device in TAPMESH_SETTINGS`)
  }
  return JSON.stringify({ ...settings, node: { name },
    underlay: { ...settings['underlay'], ...underlay.device === undefined && { address } } })
}
