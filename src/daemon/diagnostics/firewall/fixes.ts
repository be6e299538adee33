// The commands that let dropped traffic pass, in the terms of the program that manages the firewall. Pure.
import type { Family } from '../../../base/ip.ts'
import type { HostFilter, Trace } from './firewall.ts'
import { directForwardRule, FIREWALLD_RELOAD, firewalldCommands } from './fixes-firewalld.ts'
import type { Allowance } from './needs.ts'

export type Blocked = Readonly<{ allowance: Allowance; family: Family; trace: Trace }>
export type Neighbors = Readonly<{ hasFirewalld: boolean; hasDockerUnit: boolean }>
type Fix = Readonly<{ firewall: string; commands: string[] }>

/** Docker jumps to this chain first, and never changes its rules. */
const DOCKER_CHAIN = 'DOCKER-USER'
const DOCKER_DROP_INS = '/etc/systemd/system/docker.service.d'
const UFW_USER_CHAIN = /^ufw6?-user-(input|forward|output)$/

export function chainTitle({ base, name, syntax }: HostFilter): string {
  return `chain ${base.name} of ${syntax === 'nft' ? 'nftables table ' : ''}${name}`
}

/** Any command may run twice, because both address families can have the same fix. */
export function fixFor(filter: HostFilter, blocked: readonly Blocked[], neighbors: Neighbors): Fix {
  const ofUfw = forAll(blocked, one => ufwCommands(filter, one))
  if (ofUfw !== null) return { firewall: 'ufw', commands: ofUfw }
  const ofFirewalld = forAll(blocked, one => firewalldCommands(filter, one.allowance, one.family, one.trace))
  if (ofFirewalld !== null) return { firewall: 'firewalld', commands: [...ofFirewalld, FIREWALLD_RELOAD] }
  return { firewall: chainTitle(filter), commands: plainCommands(filter, blocked, neighbors) }
}

/** Null unless each of them has commands. */
function forAll(blocked: readonly Blocked[], commandsFor: (one: Blocked) => string[] | null): string[] | null {
  const lists = blocked.map(commandsFor)
  return lists.every(list => list !== null) ? [...new Set(lists.flat())] : null
}

/** Null if the packet is dropped before it reaches the rules of ufw's users, which cannot match a state either. */
function ufwCommands({ base }: HostFilter, { allowance, trace }: Blocked): string[] | null {
  const { destinations = ['any'], input, isEstablishedOnly, output, service, sources = ['any'] } = allowance
  if (isEstablishedOnly || !trace.chains.some(chain => UFW_USER_CHAIN.test(chain))) return null
  const device = input ?? output
  const start = words(
    base.hook === 'forward' ? 'ufw route' : 'ufw',
    `prepend allow ${input === undefined ? 'out' : 'in'}`,
    device && `on ${device.replace('*', '+')}`,
  )
  if (service === undefined) return [start]
  return sources.flatMap(from =>
    destinations.map(to =>
      words(start, `proto ${service.protocol}`, from !== 'any' && `from ${from}`,
        `to ${to} port ${service.ports.join(',')}`)
    )
  )
}

function plainCommands({ base, name, syntax }: HostFilter, blocked: readonly Blocked[],
  neighbors: Neighbors): string[] {
  if (syntax === 'nft') return blocked.map(one => `nft insert rule ${name} ${base.name} ${nftRuleOf(one)}`)
  if (!blocked.every(({ trace }) => trace.chains.includes(DOCKER_CHAIN))) {
    return blocked.map(one => `${name} -I ${base.name} ${iptablesRuleOf(one)}`)
  }
  // A reload of firewalld flushes Docker's chains.
  if (neighbors.hasFirewalld) {
    return [...blocked.map(one => directForwardRule(one.family, iptablesRuleOf(one))), FIREWALLD_RELOAD]
  }
  const rules = blocked.map(one => `${DOCKER_CHAIN} ${iptablesRuleOf(one)}`)
  const inserts = rules.map(rule => `${name} -I ${rule}`)
  if (!neighbors.hasDockerUnit) return inserts
  // The rules outlast a restart of Docker. The drop-in restores them after a boot.
  const lines = ['[Service]',
    ...rules.map(rule => `ExecStartPost=-/bin/sh -c "${name} -C ${rule} || ${name} -I ${rule}"`)]
  return [
    ...inserts,
    `mkdir -p ${DOCKER_DROP_INS}`,
    ...lines.map(line => `echo '${line}' >>${DOCKER_DROP_INS}/tapmesh.conf`),
    'systemctl daemon-reload',
  ]
}

function nftRuleOf({ allowance, family }: Blocked): string {
  const { destinations, input, isEstablishedOnly, output, service, sources } = allowance
  const device = (name: string): string => name.endsWith('*') ? `"${name}"` : name
  const set = (values: readonly (string | number)[]): string =>
    values.length === 1 ? String(values[0]) : `{ ${values.join(', ')} }`
  const header = family === 4 ? 'ip' : 'ip6'
  return words(
    input && `iifname ${device(input)}`,
    output && `oifname ${device(output)}`,
    sources && `${header} saddr ${set(sources)}`,
    destinations && `${header} daddr ${set(destinations)}`,
    service && `${service.protocol} dport ${set(service.ports)}`,
    isEstablishedOnly && 'ct state established,related',
    'accept',
  )
}

function iptablesRuleOf({ allowance }: Blocked): string {
  const { destinations, input, isEstablishedOnly, output, service, sources } = allowance
  return words(
    input && `-i ${input.replace('*', '+')}`,
    output && `-o ${output.replace('*', '+')}`,
    sources && `-s ${sources.join(',')}`,
    destinations && `-d ${destinations.join(',')}`,
    service && `-p ${service.protocol}`,
    service && `${service.ports.length === 1 ? '--dport' : '-m multiport --dports'} ${service.ports.join(',')}`,
    isEstablishedOnly && '-m conntrack --ctstate ESTABLISHED,RELATED',
    '-j ACCEPT',
  )
}

function words(...parts: (string | false | undefined)[]): string {
  return parts.filter(Boolean).join(' ')
}
