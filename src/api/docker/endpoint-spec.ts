// Converts Docker's EndpointSettings: how a container is connected to one network.
import { endpointNames } from '../../cluster/dns/endpoint-names.ts'
import type { ConnectSpec } from '../../daemon/network/networks/views.ts'
import { networkConnect } from '../schema/schema.ts'
import { check } from '../http/http.ts'
import type { Fields } from '../options/fields.ts'

const INTERFACE_OPTION = 'com.docker.network.endpoint.ifname'
/** Clients copy these from an inspection when they recreate a container. Docker does not read them either. */
const OUTPUTS = ['NetworkID', 'EndpointID', 'Gateway', 'IPPrefixLen', 'IPv6Gateway', 'GlobalIPv6PrefixLen']

const endpointSpec = networkConnect.omit({ task: true }).extend(endpointNames.shape)

/** Leaves its warnings in `fields`. @throws UsageError */
export function endpointSpecOf(fields: Fields): Omit<ConnectSpec, 'task'> {
  const ipam = fields.child('IPAMConfig')
  const addressOf = (name: string, output: string): string | undefined => {
    const address = ipam.text(name)
    if (fields.text(output) !== address) fields.ignore(output, `to choose an address, specify IPAMConfig.${name}`)
    return address
  }
  for (const name of OUTPUTS) fields.any(name)
  ipam.refuse('LinkLocalIPs')
  fields.refuse('MacAddress', 'the MAC address follows from the IP address, so remove it')
  fields.ignore('DNSNames', 'to add names, specify Aliases')
  fields.ignore('GwPriority', 'the default route always uses the egress interface')
  const options = fields.child('DriverOpts')
  const device = options.text(INTERFACE_OPTION)
  options.refuseUnread()
  const aliases = fields.texts('Aliases')
  const spec = {
    address: addressOf('IPv4Address', 'IPAddress'),
    address6: addressOf('IPv6Address', 'GlobalIPv6Address'),
    interface: device,
    aliases: aliases && [...new Set(aliases)],
    links: fields.texts('Links'),
  }
  return check(endpointSpec, Object.fromEntries(Object.entries(spec).filter(([, value]) => value !== undefined)))
}
