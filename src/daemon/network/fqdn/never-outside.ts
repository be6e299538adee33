// The addresses that no fqdn= rule allows, whatever a name resolves to.
import { type IpAddress, Prefix } from '../../../base/ip.ts'

/** Unspecified, loopback, link-local, multicast and broadcast addresses. */
const SPECIAL = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3', '::/80', 'fe80::/10', 'ff00::/8']
/** Cloud services that hand out the credentials of an instance, at addresses that are not link-local. */
const METADATA = [
  '100.100.100.200/32', // Alibaba Cloud
  'fd00:ec2::/32', // AWS
  '168.63.129.16/32', // Azure
  'fd20:ce::254/128', // Google Cloud
  'fd00:a9fe:a9fe::1/128', // Linode
  'fd00:c1::a9fe:a9fe/128', // Oracle Cloud
  'fd00:42::42/128', // Scaleway
]
const NEVER_OUTSIDE: readonly Prefix[] = [...SPECIAL, ...METADATA].map(cidr => Prefix.tryParse(cidr)!)

export function isNeverOutside(address: IpAddress): boolean {
  return NEVER_OUTSIDE.some(prefix => prefix.contains(address))
}
