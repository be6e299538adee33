// A plugin for netavark, the network tool of podman 5. The arguments are a verb and a path, and everything else comes
// on stdin; see netavark's plugin-API.md.
import { messageOf, UsageError } from '../../base/errors.ts'
import type { Client } from '../client.ts'
import { cidrsOf, connectContainer, disconnectContainer } from './containers.ts'
import {
  checkMac, type EngineAnswer, type Fields, fieldsIn, listIn, parseFields, staticAddresses, textIn,
} from './input.ts'

const API_VERSION = '1.0.0'

/** @param version of tapmesh */
export async function answerNetavark(client: Client, [verb, netns]: readonly string[], input: () => Promise<string>,
  version: string): Promise<EngineAnswer> {
  try {
    switch (verb) {
      case 'info': return { exitCode: 0, answer: { version, api_version: API_VERSION } }
      case 'create': return { exitCode: 0, answer: await create(client, parseFields(await input())) }
      case 'setup': return { exitCode: 0, answer: await setup(client, netns ?? '', parseFields(await input())) }
      case 'teardown': {
        const { container, device } = containerIn(parseFields(await input()))
        await disconnectContainer(client, container, device)
        return { exitCode: 0, answer: null }
      }
      default: throw new UsageError(`unknown command "${verb}"; expected create, setup, teardown or info`)
    }
  } catch (error) {
    return { exitCode: 1, answer: { error: messageOf(error) } }
  }
}

/**
 * A podman network maps to an existing tapmesh network: the one with the same name, or that of `--opt network=NAME`.
 */
async function create(client: Client, network: Fields): Promise<object> {
  const { gateway, gateway6, internal, name, subnet, subnet6 } = await client.network(networkOf(network))
  const subnets = [{ subnet, gateway }, ...subnet6 === undefined ? [] : [{ subnet: subnet6, gateway: gateway6 }]]
  const own = subnets.map(one => one.subnet)
  const other = listIn(network, 'subnets').map(one => (one as Fields | null)?.['subnet'])
    .find(one => !own.includes(String(one)))
  if (other !== undefined) throw new UsageError(`tapmesh network "${name}" has subnet ${own.join(' and ')}, not ${other}`)
  if (network['ipv6_enabled'] === true && subnet6 === undefined) {
    throw new UsageError(`tapmesh network "${name}" has no IPv6 subnet; remove --ipv6, or recreate that network with it`)
  }
  // Podman must neither allocate addresses nor serve DNS.
  return { ...network, subnets, internal, ipv6_enabled: subnet6 !== undefined, dns_enabled: false,
    ipam_options: { driver: 'none' } }
}

async function setup(client: Client, netns: string, asked: Fields): Promise<object> {
  const { container, device, options } = containerIn(asked)
  const { address, address6 } = staticAddresses(listIn(options, 'static_ips'))
  checkMac(textIn(options, 'static_mac'), address)
  const { endpoint } = await connectContainer(client, {
    container, netns, interface: device, network: networkOf(fieldsIn(asked, 'network')),
    address, address6, name: textIn(asked, 'container_name'),
  })
  return {
    dns_search_domains: [], dns_server_ips: ['127.0.0.11'],
    interfaces: { [device]: { mac_address: endpoint.mac,
      subnets: cidrsOf(endpoint).map(ipnet => ({ ipnet })) } },
  }
}

function containerIn(asked: Fields): { container: string; device: string; options: Fields } {
  const options = fieldsIn(asked, 'network_options')
  const container = textIn(asked, 'container_id')
  const device = textIn(options, 'interface_name')
  if (container !== undefined && device !== undefined) return { container, device, options }
  throw new UsageError('"container_id" and "interface_name" are required')
}

function networkOf(network: Fields): string {
  const name = textIn(fieldsIn(network, 'options'), 'network') ?? textIn(network, 'name')
  if (name === undefined) throw new UsageError('the network name is required')
  return name
}
