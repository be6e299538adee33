// Derives policies from observed connections: one for each service and direction, which allows what was seen and no more.
import { IpAddress, Prefix } from '../../base/ip.ts'
import { compareText } from '../../base/text.ts'
import { INGRESS_NETWORK } from '../networks/subnets.ts'
import { STACK_LABEL } from '../services/spec/stack-label.ts'
import { matchesName } from './fqdn.ts'
import { hasSameTargets, ruleCount } from './rules.ts'
import {
  defaultDenyPolicy, isAddressSelector, isFqdnSelector, matchesTask, peerLabels, selects, type TaskIdentity,
} from './select.ts'
import {
  type Direction, DIRECTIONS, type PeerSelector, POLICY_LIST_MAX, POLICY_NAME_MAX, type PolicyPort, type PolicyRule,
  type PolicySpec, type TaskSelector,
} from './spec.ts'
import { AddressRules, type PeerAddress } from './suggest-addresses.ts'
import { peerText, portText } from './syntax.ts'
import { matchesTranslatedClients } from './translated.ts'

/** With more public addresses on one port, the rule allows every public address. */
export const PUBLIC_ADDRESSES_MAX = 16

/** `name`: of the service, or of the standalone task. */
export type ObservedTask = TaskIdentity & Readonly<{ name: string }>

export type Observed = Readonly<{
  direction: Direction
  target: ObservedTask
  /** Both null: several unknown senders. */
  peer: Readonly<{ task: ObservedTask | null }> & PeerAddress
  /** null: the egress interface */
  network: string | null
  protocol: string
  port: number | null
  verdict: 'allowed' | 'audited' | 'denied'
}>

export type Situation = Readonly<{
  connections: readonly Observed[]
  policies: readonly PolicySpec[]
  /** The names of the networks that deny by default. */
  closedNetworks: readonly string[]
  /** Of all known networks, in both address families. */
  subnets: readonly string[]
  /** The audit policies that are meant to be enforced. */
  candidates: readonly PolicySpec[]
  services: readonly ObservedTask[]
  /** Whether connections that enforced policies deny are to be allowed too. */
  allowDenied: boolean
}>

export type Suggested = Readonly<{
  /** It may be the name of an existing policy with the same target, which then gets these rules too. */
  name: string
  target: TaskSelector
  direction: Direction
  rules: PolicyRule[]
}>

export type Suggestion = Readonly<{
  policies: Suggested[]
  /** Names of suggested and existing policies. Enforcing them in this order interrupts no observed connection. */
  enforce: string[]
  /** Observed connections that the rules do not allow, because no selector or port describes them. */
  gaps: string[]
  notes: string[]
}>

export function suggest(situation: Situation): Suggestion {
  const { allowDenied, candidates, closedNetworks, connections, policies, services, subnets } = situation
  const addresses = new AddressRules(subnets, connections.map(({ peer }) => peer))
  const isAllowed = (policy: Rules, one: Observed): boolean =>
    allows(policy, one, one.network === INGRESS_NETWORK && addresses.isInternal(one.peer.address))
  const [gaps, notes] = [new Set<string>(), new Set<string>()]
  const enforced = [...policies.filter(({ audit }) => !audit), ...closedNetworks.map(defaultDenyPolicy)]
  const ready = candidates.filter(policy => {
    if (ruleCount(policy) > 0 || connections.some(one => applies(policy, one))) return true
    notes.add(`policy ${policy.name} stays in audit mode: no connection of its tasks was recorded`)
    return false
  }).sort((a, b) => ruleCount(b) - ruleCount(a) || compareText(a.name, b.name))
  const names = new Names(policies)
  const suggested: Suggested[] = []
  const groups = Map.groupBy(connections, ({ direction, target }) =>
    JSON.stringify([target.service === null, direction, selectorOf(target) ?? target.name]))
  // Services come first: the labels of a standalone task may select them too.
  for (const [, all] of [...groups].sort(([a], [b]) => compareText(a, b))) {
    const [{ direction, target: task }] = all as [Observed]
    const inForce = enforced.filter(policy => applies(policy, all[0]!))
    const missing = all.filter(one => !inForce.some(policy => isAllowed(policy, one))).filter(one => {
      // Whatever its verdict was at the time: the permission may have been revoked since.
      const isDenied = one.verdict === 'denied' || inForce.length > 0
      if (isDenied && !allowDenied) notes.add('connections that enforced policies deny are left out; --denied allows them too')
      return allowDenied || !isDenied
    })
    // A task is restricted from the moment that the first of its policies is enforced.
    const first = ready.find(policy => applies(policy, all[0]!))
    if (missing.every(one => first !== undefined && isAllowed(first, one))) continue
    const target = selectorOf(task)
    if (target === null) {
      gaps.add(`no selector describes task ${task.name}; run it with a --label, or as a service`)
      continue
    }
    const rules = rulesFor(missing, addresses, gaps, notes)
    if (rules.length > 0) suggested.push({ name: names.choose(task.name, target, direction), target, direction, rules })
  }
  for (const direction of DIRECTIONS) {
    const seen = new Set(connections.filter(one => one.direction === direction).map(({ target }) => target.service))
    const idle = services.filter(target => !seen.has(target.service)
      && ready.some(policy => applies(policy, { direction, target }))).map(({ name }) => name)
    if (idle.length > 0) notes.add(`no ${direction} connection was recorded for ${idle.join(', ')}, so no rule allows one`)
  }
  const isEnforced = new Set(policies.filter(({ audit }) => !audit).map(({ name }) => name))
  const enforce = [...new Set([...suggested, ...ready].map(({ name }) => name))].filter(name => !isEnforced.has(name))
  return { policies: suggested, enforce, gaps: [...gaps], notes: [...notes] }
}

type Rules = Pick<PolicySpec, 'targets' | 'ingress' | 'egress'>

export function applies(policy: Rules, { direction, target }: Pick<Observed, 'direction' | 'target'>): boolean {
  return policy[direction] !== undefined && selects(policy, target)
}

/** @param isTranslated the peer appears with a node's address, which only a CIDR for every address matches */
function allows(policy: Rules, connection: Observed, isTranslated: boolean): boolean {
  const { direction, port, protocol } = connection
  return policy[direction]!.some(({ peers, ports }) =>
    (ports.length === 0 || ports.some(one => one.protocol === protocol
      && (one.protocol === 'icmp' || (port !== null && one.first <= port && port <= one.last))))
    && (peers.length === 0 || peers.some(peer => matchesPeer(peer, connection)
      && (!isTranslated || !isAddressSelector(peer) || matchesTranslatedClients(peer)))))
}

function matchesPeer(selector: PeerSelector, { network, peer }: Pick<Observed, 'network' | 'peer'>): boolean {
  if (isFqdnSelector(selector)) return peer.dnsName !== undefined && matchesName(selector.fqdn, peer.dnsName)
  if (isAddressSelector(selector)) {
    const address = IpAddress.tryParse(peer.address ?? '')
    const has = (cidr: string): boolean => address !== null && Prefix.tryParse(cidr)!.contains(address)
    return has(selector.cidr) && selector.except?.some(has) !== true
  }
  return (network !== null && peerText(selector) === peerText({ network }))
    || (peer.task !== null && matchesTask(selector, peer.task))
}

function selectorOf({ labels, service }: TaskIdentity): TaskSelector | null {
  if (service !== null) return { service }
  // Control characters would not survive being printed.
  const terms = Object.entries(labels).filter(([key]) => !key.includes('=')).map(([key, value]) => `${key}=${value}`)
    .filter(term => !/\p{Cc}/u.test(term)).sort(compareText)
  return terms.length === 0 ? null : { labels: terms }
}

function peerOf({ network, peer }: Observed, addresses: AddressRules): PeerSelector | null {
  if (network === INGRESS_NETWORK) return { network }
  return peer.task === null ? addresses.selectorOf(peer) : selectorOf({ ...peer.task, labels: peerLabels(peer.task) })
}

/** For a peer that peerOf() cannot name. */
function adviceFor({ network, peer: { address, isInternal, task } }: Observed, addresses: AddressRules): string {
  if (task !== null) return 'run it with a --label, or as a service'
  if (address === null) return 'allow it by CIDR or network'
  if (isInternal === undefined && !addresses.isInternal(address)) {
    return 'a node of an older release recorded it, so allow it by CIDR if it is not an address of tapmesh'
  }
  return `its address is in a subnet of tapmesh and may be reused; allow it by ${network === null
    ? 'CIDR if it is the host\'s' : `service or label, or with network=${network}`}`
}

function portOf({ port, protocol }: Observed): PolicyPort | null {
  if (protocol === 'icmp') return { protocol }
  return (protocol === 'tcp' || protocol === 'udp') && port !== null && port > 0 ? { protocol, first: port, last: port } : null
}

/** Peers that use the same ports share a rule. */
function rulesFor(connections: readonly Observed[], addresses: AddressRules, gaps: Set<string>,
  notes: Set<string>): PolicyRule[] {
  const isPublic = (one: Observed): boolean => one.peer.task === null && one.network === null
    && one.peer.dnsName === undefined
    && addresses.internet.some(range => matchesPeer(range, one))
  const pairs: { peer: PeerSelector; port: PolicyPort }[] = []
  for (const same of Map.groupBy(connections, ({ port, protocol }) => `${port}/${protocol}`).values()) {
    const port = portOf(same[0]!)
    const publics = new Set(same.filter(isPublic).map(({ peer }) => peer.address))
    for (const one of same) {
      const { direction, peer: { address, task }, protocol, target } = one
      const what = `${direction} of ${target.name} ${direction === 'ingress' ? 'from' : 'to'}`
      const other = task?.name ?? address ?? 'unknown addresses'
      const peer = peerOf(one, addresses)
      if (port === null) gaps.add(`${what} ${other}: no port describes protocol ${protocol}; allow it with --port any`)
      else if (peer === null) {
        gaps.add(`${what} ${other} on ${portText(port)}: no selector describes the peer; ${adviceFor(one, addresses)}`)
      } else if (publics.size > PUBLIC_ADDRESSES_MAX && isPublic(one)) {
        notes.add(`${what} ${publics.size} public addresses on ${portText(port)}: the rule allows every public address`)
        pairs.push(...addresses.internet.map(range => ({ peer: range, port })))
      } else pairs.push({ peer, port })
    }
  }
  const peers = [...Map.groupBy(pairs, ({ peer }) => peerText(peer))].sort(([a], [b]) => compareText(a, b))
    .map(([, all]) => ({ peer: all[0]!.peer, ports: asRanges(all.map(({ port }) => port)) }))
  return [...Map.groupBy(peers, ({ ports }) => ports.map(portText).join()).values()].flatMap(all =>
    chunks(all.map(({ peer }) => peer)).flatMap(some => chunks(all[0]!.ports).map(ports => ({ peers: some, ports }))))
}

/** Sorts single ports and joins adjacent ones. */
function asRanges(ports: readonly PolicyPort[]): PolicyPort[] {
  const firstOf = (port: PolicyPort): number => port.protocol === 'icmp' ? 0 : port.first
  const ranges: PolicyPort[] = []
  for (const port of ports.toSorted((a, b) => compareText(a.protocol, b.protocol) || firstOf(a) - firstOf(b))) {
    const before = ranges.at(-1)
    if (before?.protocol !== port.protocol) ranges.push({ ...port })
    else if (before.protocol === 'icmp') continue
    else if (firstOf(port) <= before.last + 1) before.last = firstOf(port)
    else ranges.push({ ...port })
  }
  return ranges
}

function chunks<T>(all: readonly T[]): T[][] {
  return Array.from({ length: Math.ceil(all.length / POLICY_LIST_MAX) },
    (_, n) => all.slice(n * POLICY_LIST_MAX, (n + 1) * POLICY_LIST_MAX))
}

/** `base`, or `base` with a number, within `lengthMax`. */
export function freeName(base: string, lengthMax: number, isFree: (name: string) => boolean): string {
  for (let number = 1; ; number++) {
    const suffix = number === 1 ? '' : `-${number}`
    const name = base.slice(0, Math.max(1, lengthMax - suffix.length)) + suffix
    if (isFree(name)) return name
  }
}

class Names {
  readonly #existing: ReadonlyMap<string, PolicySpec>
  readonly #chosen = new Set<string>()

  constructor(policies: readonly PolicySpec[]) {
    this.#existing = new Map(policies.map(policy => [policy.name, policy]))
  }

  /** An earlier suggestion is extended, but not the policy of a stack: the next deploy would undo that. */
  choose(task: string, target: TaskSelector, direction: Direction): string {
    const base = `${direction === 'ingress' ? 'to' : 'from'}-${task.replaceAll(/[^\w.-]/g, '-')}`
    const name = freeName(base, POLICY_NAME_MAX, one => {
      const other = this.#existing.get(one)
      return !this.#chosen.has(one) && (other === undefined || (other.labels[STACK_LABEL] === undefined
        && hasSameTargets(other, { targets: [target] })
        && DIRECTIONS.every(each => (other[each] !== undefined) === (each === direction))))
    })
    this.#chosen.add(name)
    return name
  }
}
