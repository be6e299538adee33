// The networks and published ports of a new container.
import { isIPv4 } from 'node:net'
import { NotFoundError, UsageError } from '../../base/errors.ts'
import { CONTAINER_NETWORK_PREFIX, containerNamedIn } from '../../cluster/networks/container-network.ts'
import { NETWORKS_PER_TASK_MAX } from '../../cluster/services/spec/limits.ts'
import type { Control } from '../../daemon/control.ts'
import type { ImageFacts } from '../../daemon/runtime/images/image-config.ts'
import type { ContainerNetwork, PortRequest } from '../../daemon/store/container-record.ts'
import { endpointSpecOf } from './endpoint-spec.ts'
import type { Fields } from '../options/fields.ts'
import { findPredefined } from './predefined-networks.ts'

/** Each has a socket and an nftables rule. */
export const CONTAINER_PORTS_MAX = 1024
const PORT_MAX = 65_535

type Networking = { networks: ContainerNetwork[]; isIsolated: boolean; hostNetwork?: true | undefined;
  networkContainer?: string }

/** "default" and "bridge" mean egress alone, and "none" no interface, unless a network has that name. */
export function readNetworks(control: Control, config: Fields): Networking {
  const host = config.child('HostConfig')
  const mode = config.flag('NetworkDisabled') ? 'none' : host.text('NetworkMode') ?? 'default'
  const target = containerNamedIn(mode)
  if (target !== undefined) {
    checkGuest(config, mode, target)
    const networkContainer = idOrName(control, target)
    host.show('NetworkMode', CONTAINER_NETWORK_PREFIX + networkContainer)
    return { networks: [], isIsolated: true, networkContainer }
  }
  const names = config.child('NetworkingConfig').keys('EndpointsConfig')
  const endpoints = config.child('NetworkingConfig').child('EndpointsConfig')
  const networks = new Map<string, ContainerNetwork>()
  const builtIn = new Set<string>()
  for (const name of new Set([mode, ...names])) {
    const { aliases = [], ...spec } = endpointSpecOf(endpoints.child(name))
    const predefined = name === 'default' ? name : findPredefined(control, name)?.name
    if (predefined !== undefined) {
      if (aliases.length > 0 || Object.keys(spec).some(key => key !== 'links')) {
        throw endpoints.error(name, 'has aliases or addresses, which require a user-defined network; create one')
      }
      builtIn.add(predefined)
      if (predefined === 'none' && name === mode && name !== predefined) host.show('NetworkMode', predefined)
    } else {
      const { id } = control.network(name)
      networks.set(id, { ...spec, aliases: [...aliases], network: id })
    }
  }
  if (networks.size > NETWORKS_PER_TASK_MAX) {
    throw config.error('NetworkingConfig', `must have at most ${NETWORKS_PER_TASK_MAX} networks`)
  }
  builtIn.delete('default')
  if ((builtIn.has('host') || builtIn.has('none')) && builtIn.size + networks.size > 1) {
    throw host.error('NetworkMode', '"host" and "none" cannot be combined with other networks')
  }
  return { networks: [...networks.values()], isIsolated: builtIn.has('none'),
    hostNetwork: builtIn.has('host') || undefined }
}

/** The conflicts of "container:NAME" begin with Docker's words. */
function checkGuest(config: Fields, mode: string, target: string): void {
  const [host, networking] = [config.child('HostConfig'), config.child('NetworkingConfig')]
  if (!/^[a-zA-Z0-9][\w.-]{0,254}$/.test(target)) throw host.error('NetworkMode', 'must have the form container:NAME')
  const conflicts = {
    'hostname and the network mode': config.text('Hostname'),
    "container type network can't be used with links": host.texts('Links'),
    'dns and the network mode': host.texts('Dns'),
    'custom host-to-IP mapping and the network mode': host.texts('ExtraHosts'),
    'port publishing and the container type network mode': host.keys('PortBindings')[0] ?? host.flag('PublishAllPorts'),
    'port exposing and the container type network mode': config.keys('ExposedPorts')[0],
    'other networks, aliases or addresses and the container type network mode': networking.keys('EndpointsConfig')
      .find(name =>
        ![mode, 'default'].includes(name)
        || Object.keys(endpointSpecOf(networking.child('EndpointsConfig').child(name))).length > 0
      ),
  }
  const [conflict] = Object.entries(conflicts).find(([, value]) => value !== undefined) ?? []
  if (conflict !== undefined) {
    throw new UsageError(`conflicting options: ${conflict}; specify that for container "${target}" instead`)
  }
  for (const name of ['DnsSearch', 'DnsOptions']) host.ignore(name, `the container uses the resolv.conf of "${target}"`)
}

/** As in Docker, a container that does not exist yet is looked up by its name at each start. */
function idOrName({ tasks }: Control, which: string): string {
  try {
    return tasks.findContainer(which).id
  } catch (error) {
    if (error instanceof NotFoundError) return which
    throw error
  }
}

export function readPorts(config: Fields, { Config }: ImageFacts): PortRequest[] {
  const host = config.child('HostConfig')
  const keys = host.keys('PortBindings')
  const bindings = host.child('PortBindings')
  const ports = keys.flatMap(key => {
    const port = targetOf(key)
    if (port === null) throw bindings.error(key, 'must be a TCP or UDP port, such as 80/tcp')
    return bindings.children(key).map(binding => ({ ...port, ...hostPartOf(binding) }))
  })
  host.show('PortBindings', bindings.submitted())
  const exposed = new Set([...Object.keys(Config?.ExposedPorts ?? {}), ...config.keys('ExposedPorts'), ...keys]
    .map(key => key.includes('/') ? key : `${key}/tcp`))
  config.show('ExposedPorts', Object.fromEntries([...exposed].map(key => [key, {}])))
  for (const { protocol, target } of ports) exposed.delete(`${target}/${protocol}`)
  const others = host.flag('PublishAllPorts') ? [...exposed].flatMap(key => targetOf(key) ?? []) : []
  if (ports.length + others.length > CONTAINER_PORTS_MAX) {
    throw host.error('PortBindings', `must have at most ${CONTAINER_PORTS_MAX} ports; use --network host or a service`)
  }
  return [...ports, ...others.map(port => ({ ...port, first: 0, last: 0 }))]
}

function targetOf(key: string): Pick<PortRequest, 'protocol' | 'target'> | null {
  const [, digits, protocol] = /^(\d{1,5})(?:\/(tcp|udp))?$/.exec(key) ?? []
  const target = Number(digits)
  return target >= 1 && target <= PORT_MAX ? { target, protocol: protocol === 'udp' ? 'udp' : 'tcp' } : null
}

function hostPartOf(binding: Fields): Pick<PortRequest, 'first' | 'hostIp' | 'last'> {
  const [address, range] = ['HostIp', 'HostPort'].map(name => binding.show(name, binding.text(name) ?? ''))
  if (address && !isIPv4(address)) throw binding.error('HostIp', 'must be an IPv4 address; for IPv6, use a service')
  const [, from, to = from] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(range || '0') ?? []
  const [first, last] = [Number(from), Number(to)]
  if (!(first <= last && last <= PORT_MAX))
    throw binding.error('HostPort', 'must be a port or a range, such as 8000-8010')
  return { first, last, ...address && address !== '0.0.0.0' && { hostIp: address } }
}
