// The commands of firewalld 1.0 and later that let dropped traffic pass: firewalld.policies(5). Pure.
import type { Family } from '../../../base/ip.ts'
import { HOST_END_PREFIX, INGRESS_DEVICE, POD_VETH_PREFIX } from '../../network/host/names.ts'
import type { HostFilter, Trace } from './firewall.ts'
import type { Allowance } from './needs.ts'

export const FIREWALLD_TABLE = 'inet firewalld'
export const FIREWALLD_RELOAD = 'firewall-cmd --reload'

const PERMANENT = 'firewall-cmd --permanent'
const FILTER_IN_PREROUTING = `sed -i '/^IPv6_rpfilter=/s/-forward//' /etc/firewalld/firewalld.conf`
const ZONE_CHAIN = /^filter_IN_(?!policy_)(.+)$/
/** A policy is named after its zone, and may have 18 characters. */
const ZONES: Readonly<Record<string, string>> = {
  [INGRESS_DEVICE]: 'tapmesh-ports',
  [`${HOST_END_PREFIX}*`]: 'tapmesh-tasks',
  [`${POD_VETH_PREFIX}*`]: 'tapmesh-pods',
}
const ZONE_OF_EXPOSED_NETWORKS = 'tapmesh-nets'

/** They take effect with FIREWALLD_RELOAD. Null if this is not firewalld, or if it cannot express the rule. */
export function firewalldCommands(
  { base, name }: HostFilter,
  allowance: Allowance,
  family: Family,
  trace: Trace,
): string[] | null {
  if (name !== FIREWALLD_TABLE) return null
  const { destinations, input, isEstablishedOnly, output, service, sources } = allowance
  const richRules = (side: string, addresses: readonly string[]): string[] =>
    addresses.flatMap(address =>
      service!.ports.map(port =>
        `--add-rich-rule='rule priority=-1 family=ipv${family} ${side} address=${address} `
        + `port port=${port} protocol=${service!.protocol} accept'`
      )
    )
  if (sources !== undefined) {
    const [zone] = trace.chains.flatMap(chain => ZONE_CHAIN.exec(chain)?.[1] ?? [])
    return zone === undefined ? null : richRules('source', sources).map(rule => `${PERMANENT} --zone=${zone} ${rule}`)
  }
  if (destinations !== undefined) return policy('tapmesh-nodes', 'HOST', 'ANY', richRules('destination', destinations))
  // firewalld accepts replies, unless its reverse path filter is in the forward hook, where they have their real source.
  if (input === INGRESS_DEVICE) return base.hook === 'forward' && family === 6 ? [FILTER_IN_PREROUTING] : null
  if (isEstablishedOnly) return null

  // Only policies filter forwarded traffic, and they match zones instead of devices.
  const device = (input ?? output)!
  const zone = ZONES[device] ?? ZONE_OF_EXPOSED_NETWORKS
  const rule = service?.ports.map(port => `--add-port=${port}/${service.protocol}`).join(' ') ?? '--set-target=ACCEPT'
  return [
    `${PERMANENT} --new-zone=${zone} || true`,
    `${PERMANENT} --zone=${zone} --change-interface=${device.replace('*', '+')}`,
    ...input !== undefined ? policy(`${zone}-out`, zone, 'ANY', [rule])
      : base.hook === 'output' ? policy(`${zone}-host`, 'HOST', zone, [rule])
      : policy(`${zone}-in`, 'ANY', zone, [rule]),
  ]
}

export function directForwardRule(family: Family, rule: string): string {
  return `${PERMANENT} --direct --add-rule ipv${family} filter FORWARD 0 ${rule}`
}

function policy(name: string, from: string, to: string, rules: readonly string[]): string[] {
  // Outgoing traffic is dropped only by another policy, whose default priority is -1.
  const priority = from === 'HOST' ? ['--set-priority=-100'] : []
  return [
    `${PERMANENT} --new-policy=${name} || true`,
    ...[`--add-ingress-zone=${from}`, `--add-egress-zone=${to}`, ...priority, ...rules]
      .map(option => `${PERMANENT} --policy=${name} ${option}`),
  ]
}
