// tapmesh network create: prints the id of the new network, as Docker does.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { MTU_OPTION } from '../../../cluster/networks/mtu-option.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { labelsOf, wholeNumber } from '../../values/words.ts'
import { byFamily, driverOptionsOf } from '../../values/network-options.ts'
import { addExample, collect } from '../words.ts'

type Options = {
  driver: 'overlay'
  subnet?: string[]
  ipRange?: string
  gateway?: string[]
  ipv6?: boolean
  vni?: number
  mtu?: number
  opt?: string[]
  label?: string[]
  attachable?: boolean
  internal?: boolean
  ingress?: boolean
  replace?: boolean
  expose?: boolean
  defaultDeny?: boolean
  /** Commander's name of the option --attachable=false. */
  'attachable=false'?: boolean
}
// The daemon says what is allowed; here is only what a number can be at all.
const NUMBER_MAX = 2 ** 32 - 1

export function define(command: Command): void {
  command
    .description('Create a network and print its ID. In a cluster, run this on a manager; the network spans all nodes. '
      + 'Outside a cluster it is local: create it with the same --subnet and --vni on each host, and connect the hosts '
      + 'with `tapmesh vtep add`.')
    .argument('<name>', 'network name; host, bridge and none are reserved')
    .option('-d, --driver <driver>', 'network driver; only "overlay" is supported', 'overlay')
    .option('--subnet <cidr>', 'subnet in CIDR format, one per address family (default: the first /24 from 10.0.1.0/24 '
      + 'that overlaps no network, and no route or address of a node; with --ipv6, also a unique local /64)', collect)
    .option('--ip-range <cidr>', 'allocate addresses only from this part of the IPv4 --subnet; the rest stays free for chosen ones')
    .option('--gateway <ip>', 'gateway address (default: the first address of the subnet)', collect)
    .option('--ipv6', 'give tasks and VIPs an IPv6 address as well, with the host number of their IPv4 address')
    .option('--vni <n>', 'VXLAN network identifier, 1 to 16777215 (default: the next free one from 4097)',
      wholeNumber('--vni', 0, NUMBER_MAX))
    .option('--mtu <n>', 'MTU of task interfaces, and the largest of their egress interfaces (default: the underlay MTU '
      + 'minus 50, or minus 84 if encrypted)', wholeNumber('--mtu', 0, NUMBER_MAX))
    .option('-o, --opt <option>', 'driver option; "encrypted" encrypts traffic between nodes, "default-deny" is '
      + `--default-deny, and "${MTU_OPTION}=N" is --mtu, lowered if the underlay cannot carry it`, collect)
    .option('--label <key=value>', 'set a label (repeatable)', collect)
    .option('--attachable', 'allow tasks started by `tapmesh run` to attach (default)')
    // An option with a value that may be left out would take the name of the network for it.
    .option('--attachable=false', 'allow only service tasks to attach')
    .option('--internal', 'give tasks no egress through this network')
    .option('--ingress', 'create the network of published ports, after `tapmesh network rm ingress`; it is always named '
      + '"ingress", and another name becomes an alias')
    .option('--replace', 'with --ingress, give the existing network this --subnet and --gateway while ports stay '
      + 'published; their open connections end unless the new subnet contains the old one')
    .option('--default-deny', 'its tasks accept only the connections that a policy allows, also on their other networks '
      + 'and published ports: see `tapmesh policy create`')
    .option('--expose', 'give every node access, as `tapmesh network expose` does')
    .action(async (name: string, options: Options) => {
      const { driver, ipRange, ipv6, vni, mtu, label, internal = false } = options
      const [subnet, subnet6] = byFamily('--subnet', options.subnet)
      const [gateway, gateway6] = byFamily('--gateway', options.gateway)
      const attachable = options['attachable=false'] !== true
      const labels = labelsOf(label ?? [])
      const { defaultDeny, encrypted, ...ofOption } = driverOptionsOf(options.opt ?? [])
      if (mtu !== undefined && mtu !== (ofOption.mtu ?? mtu)) {
        throw new UsageError(`--mtu ${mtu} conflicts with --opt ${MTU_OPTION}=${ofOption.mtu}; specify only one of them`)
      }
      const body = { name, driver, subnet, ipRange, gateway, ipv6, subnet6, gateway6, vni, mtu, labels, attachable, internal,
        ...ofOption, ...options.expose === true && { expose: true }, ...options.ingress === true && { ingress: true },
        ...options.replace === true && { replace: true },
        ...encrypted && { encrypted }, ...(defaultDeny || options.defaultDeny === true) && { defaultDeny: true } }
      const { id, warnings = [] } = await clientOf(command).createNetwork(body)
      for (const warning of warnings) complain(warning)
      print(id)
    })
  addExample(command, 'tapmesh network create mynet', 'tapmesh network create --opt encrypted private',
    'tapmesh network create --ipv6 --subnet fd00:9::/64 dual',
    'tapmesh network create --subnet 10.9.0.0/24 --vni 5000 --label team=blue mynet',
    'tapmesh network create --ingress --replace --subnet 10.11.0.0/16 ingress')
}
