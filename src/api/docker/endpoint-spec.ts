// Converts Docker's EndpointSettings: how a container is connected to one network.
import { isIPv4 } from 'node:net'
import { macOf } from '../../base/ip.ts'
import { endpointNames } from '../../cluster/dns/endpoint-names.ts'
import type { ConnectSpec } from '../../daemon/network/networks/views.ts'
import { networkConnect } from '../schema/schema.ts'
import { check } from '../http/http.ts'
import type { Fields } from '../options/fields.ts'

export const INTERFACE_OPTION = 'com.docker.network.endpoint.ifname'
/** Clients copy these from an inspection when they recreate a container. Docker does not read them either. */
const OUTPUTS = ['EndpointID', 'Gateway', 'IPPrefixLen', 'IPv6Gateway', 'GlobalIPv6PrefixLen']
const DERIVED_MAC_PREFIX = '02:42:'

const endpointSpec = networkConnect.omit({ task: true }).extend(endpointNames.shape)

/** Leaves its warnings in `fields`. @throws UsageError */
export function endpointSpecOf(fields: Fields): Omit<ConnectSpec, 'task'> {
  const ipam = fields.child('IPAMConfig')
  // The addresses and names of an inspected endpoint describe the old container, and ask for nothing.
  const isCopy = fields.text('NetworkID') !== undefined
  const addressOf = (name: string, output: string): string | undefined => {
    const address = ipam.text(name)
    if (fields.text(output) !== address && !isCopy) {
      fields.ignore(output, `to choose an address, specify IPAMConfig.${name}`)
    }
    return address
  }
  for (const name of OUTPUTS) fields.any(name)
  ipam.refuse('LinkLocalIPs')
  if (!hasDerivedMac(fields, isCopy))
    fields.refuse('MacAddress', 'the MAC address follows from the IP address, so remove it')
  if (isCopy) fields.any('DNSNames')
  else fields.ignore('DNSNames', 'to add names, specify Aliases')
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

/** Whether the MAC address is the one that the endpoint had or will have anyway. Some clients clear the old address. */
function hasDerivedMac(fields: Fields, isCopy: boolean): boolean {
  const mac = fields.text('MacAddress')?.toLowerCase() ?? ''
  const address = fields.child('IPAMConfig').text('IPv4Address') ?? fields.text('IPAddress') ?? ''
  return isIPv4(address) && mac === macOf(address) || isCopy && mac.startsWith(DERIVED_MAC_PREFIX)
}
