// The nftables table that enforces network policies on the veth pairs between tasks and their host. Pure.
//
// Every packet is checked against the rules for the direction in which its connection started, so a connection ends, in
// both directions, when its permission is removed. The hooks see a destination after DNAT and a source before SNAT.
import { hash } from 'node:crypto'
import { type Family, familyOf, IpAddress, Prefix } from '../../../base/ip.ts'
import { mergeRanges, type Range } from '../../../base/ranges.ts'
import { isAddressSelector, isFqdnSelector } from '../../../cluster/policy/select.ts'
import {
  type AddressSelector, type Direction, DIRECTIONS, type PolicyRule, type PolicySpec, type TaskSelector,
} from '../../../cluster/policy/spec.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { addSets, groupOf, nameTests, POLICY_TABLE_NAME } from '../fqdn/sets.ts'
import type { HostFacts } from '../host/facts.ts'
import { askKernel, listedTest } from '../host/local-addresses.ts'
import {
  ACCEPT, COUNTED, DROP, field, goto, match, meta, NftTable, PRIORITY_FILTER,
} from '../host/nft-rules.ts'
import { RuleParts } from './rule-parts.ts'
import type { Verdict } from './views.ts'

export const POLICY_TABLE = new NftTable('inet', POLICY_TABLE_NAME)
/** NFLOG groups. Denied packets have their own, so that a flood of them does not displace the others. */
export const LOG_GROUPS = { passed: 0x746d, denied: 0x746e } as const

export type DevicePolicy = Pick<PolicySpec, 'name' | 'audit' | Direction>

/** The host's end of the veth pair of a selected task. */
export type GuardedDevice = Readonly<{
  name: string
  policies: readonly DevicePolicy[]
  /** Only of a routed pod: its TAP, whose traffic the data plane checks, and the ID of its network. */
  pod?: Readonly<{ tap: string; network: string }> | undefined
}>

/** The CIDRs of the peers that a selector matches, among those that reach a pod of this network through the host. */
export type LocalPeers = (selector: TaskSelector, network: string) => readonly string[]

export type LogLabel = Readonly<{ direction: Direction; verdict: Verdict; allowedBy: string | null }>

/** The chain for the requests or the replies of one direction. `key` identifies its rules. */
type Check = Readonly<{ key: string; allowing: readonly DevicePolicy[]; isDenied: boolean; isAudited: boolean }>
type Hook = 'input' | 'forward' | 'output'
type Side = 'from' | 'to'

const FAMILIES = [4, 6] as const
const HOOKS: readonly (readonly [Hook, Side])[] =
  [['input', 'from'], ['forward', 'from'], ['output', 'to'], ['forward', 'to']]
/** By number, because nft resolves names in /etc/protocols, which container images lack. */
const ICMP = [1, 58]
const IS_REPLY = match('==', { ct: { key: 'direction' } }, 'reply')
const IS_NEW = match('in', { ct: { key: 'state' } }, 'new')
/** Conntrack confirms a connection when its first packet has passed. */
const IS_FIRST = match('==', { '&': [{ ct: { key: 'status' } }, 'confirmed'] }, 0)
const LINK_MESSAGES = ['nd-neighbor-solicit', 'nd-neighbor-advert', 'mld-listener-query', 'mld-listener-report',
  'mld-listener-done', 'mld2-listener-report']

/** What the rules depend on, apart from devices and policies. */
export type KernelTests = Readonly<{
  /** Alternatives. IPVS sends the packets that it forwards through the output hook, with the client's address. */
  isFromHost: readonly NftCommand[]
  canLog: boolean
}>

const ALL_MODULES: KernelTests = { isFromHost: [askKernel('saddr', '==')], canLog: true }

export function kernelTestsOf(host: HostFacts): KernelTests {
  const isFromHost = host.missingModules.has('fibInet')
    ? FAMILIES.map(family => listedTest(host, family)('saddr', '=='))
    : ALL_MODULES.isFromHost
  return { isFromHost, canLog: !host.missingModules.has('log') }
}

/** nftables limits comments and log prefixes to 127 bytes, and the name of a NetworkPolicy can be longer. */
export function loggedName(name: string): string {
  return name.length <= 100 ? name : `${name.slice(0, 90)}~${hash('sha256', name).slice(0, 9)}`
}

export function isEnforced(policies: readonly DevicePolicy[]): boolean {
  return policies.some(policy => !policy.audit && DIRECTIONS.some(direction => policy[direction] !== undefined))
}

/** Whether replacing one by the other leaves the table as it is. */
export function hasSameRules(a: GuardedDevice, b: GuardedDevice): boolean {
  return a.name === b.name && a.pod?.tap === b.pod?.tap
    && DIRECTIONS.every(direction => checksOf(a)[direction].every(({ key }, n) => key === checksOf(b)[direction][n]!.key))
}

export function parseLogLabel(prefix: string): LogLabel | null {
  const [, direction, verdict, allowedBy = null] = /^(ingress|egress) (allowed|audited|denied)(?: (.+))?$/.exec(prefix) ?? []
  return direction === undefined ? null : { direction: direction as Direction, verdict: verdict as Verdict, allowedBy }
}

/**
 * Replaces the rules. The chains stay, because a packet could pass between a deleted hook and its successor.
 * @param chains pass the same to the next call, so that only few of them change
 */
export function gatewayRules(devices: readonly GuardedDevice[], localPeers: LocalPeers, chains = new Chains(),
): NftCommand[] {
  const table = POLICY_TABLE
  chains.add(devices, localPeers)
  const kinds = Map.groupBy(devices, ({ pod, policies }) => [pod !== undefined, isEnforced(policies)].join())
  const hooks = HOOKS.flatMap(([hook, side]) => {
    const targets = [...kinds.values()].flatMap(some => {
      const target = goto(chains.ofKind(some, hook, side))
      return some.map(({ name }) => [name, target] as const)
    })
    return [
      table.chain(hook, 'filter', PRIORITY_FILTER, `${hook}-${side}-tasks`),
      table.rule(`${hook}-${side}-tasks`, 'selected tasks', byDevice(side, targets)),
    ]
  })
  return [...table.flush(), ...chains.parts.finish(), ...hooks]
}

function byDevice(side: Side, targets: readonly (readonly [device: string, verdict: NftCommand])[]): NftCommand {
  return { vmap: { key: meta(side === 'from' ? 'iifname' : 'oifname'), data: { set: targets } } }
}

/** Equal chains are created once, so the replicas of a service share theirs. */
export class Chains {
  readonly parts = new RuleParts()
  readonly tests: KernelTests
  #localPeers: LocalPeers = () => []

  constructor(tests = ALL_MODULES) {
    this.tests = tests
  }

  /** Does most of the work of the next gatewayRules() for some of its devices. */
  add(devices: readonly GuardedDevice[], localPeers: LocalPeers): void {
    this.#localPeers = localPeers
    for (const device of devices) {
      for (const direction of DIRECTIONS) for (const isReply of [true, false]) this.#ofDirection(device, direction, isReply)
    }
  }

  /**
   * As in Kubernetes, a pod accepts the connections that its own node opens, such as the kubelet's probes.
   * @param devices all or none of them are pods, and all or none have an enforced policy
   */
  ofKind(devices: readonly GuardedDevice[], hook: Hook, side: Side): string {
    const [isPod, isStrict] = [devices[0]!.pod !== undefined, isEnforced(devices[0]!.policies)]
    const [begun, answered] = side === 'from' ? ['egress', 'ingress'] as const : ['ingress', 'egress'] as const
    const check = (direction: Direction, isReply: boolean): NftCommand => {
      this.parts.markVolatile()
      return byDevice(side, devices.map(one => [one.name, goto(this.#ofDirection(one, direction, isReply))]))
    }
    const isExchangedWith = (other: (one: GuardedDevice) => string): NftCommand =>
      match('==', { concat: [meta('iifname'), meta('oifname')] },
        { set: devices.map(one => ({ concat: side === 'from' ? [one.name, other(one)] : [other(one), one.name] })) })
    return this.#chain([hook, side, isPod, isStrict], () => [
      ...isPod && hook === 'forward' ? [
        ['checked by the data plane', isExchangedWith(({ pod }) => pod!.tap), ACCEPT] as const,
        ['allow a pod to reach itself', isExchangedWith(({ name }) => name), ACCEPT] as const,
      ] : [],
      ...hook === 'forward' ? []
        : [['allow neighbor discovery', match('==', field('type', 'icmpv6'), { set: LINK_MESSAGES }), ACCEPT] as const],
      ['allow related errors', match('in', { ct: { key: 'state' } }, 'related'), protocolIn(ICMP), ACCEPT],
      ['replies', IS_REPLY, isPod && hook === 'input' ? ACCEPT : check(answered, true)],
      // Once conntrack has forgotten a revoked connection, it would take it for one in the opposite direction.
      ...isStrict ? [['drop TCP segments without a connection', IS_NEW,
        match('!=', { '&': [field('flags', 'tcp'), { '|': ['syn', 'ack'] }] }, 'syn'), COUNTED, DROP] as const] : [],
      ...isPod && hook === 'output' ? this.tests.isFromHost.map(test => ['allow the node of a pod', test, ACCEPT] as const)
        : [],
      ['requests', check(begun, false)],
    ])
  }

  #ofDirection(device: GuardedDevice, direction: Direction, isReply: boolean): string {
    const { allowing, isAudited, isDenied, key } = checksOf(device)[direction][+isReply]!
    return this.#chain([key], () => [
      ...allowing.map(policy => [`policy ${loggedName(policy.name)}`,
        { jump: { target: this.#ofPolicy(policy, direction, isReply, device.pod?.network) } }] as const),
      isDenied ? [`deny ${direction}`, COUNTED, ...isReply ? [] : this.#log(`${direction} denied`, 'denied'), DROP]
        : isAudited ? [`audit ${direction}`, IS_FIRST, COUNTED, ...this.#log(`${direction} audited`, 'passed')]
          : ['not restricted', ACCEPT],
    ])
  }

  #ofPolicy(policy: DevicePolicy, direction: Direction, isReply: boolean, network: string | undefined): string {
    return this.#chain(['policy', keyOf(policy), direction, isReply, network], () => {
      const address = (direction === 'egress') === isReply ? 'saddr' : 'daddr'
      const tests = policy[direction]!.flatMap(rule => this.#peerTests(rule, address, network)
        .concat(direction === 'egress' && network === undefined ? this.#nameTests(rule, isReply) : [])
        .flatMap(peer => partsOf(rule)[isReply ? 'sport' : 'dport'].map(port => [...peer, ...port])))
      const allow = (): NftCommand => isReply ? ACCEPT : goto(this.#chain(['allowed', policy.name, direction], () =>
        [['report', IS_FIRST, ...this.#log(`${direction} allowed ${loggedName(policy.name)}`, 'passed')], ['allow', ACCEPT]]))
      return tests.map(test => [`policy ${loggedName(policy.name)}`, ...test, allow()])
    })
  }

  /** The sets normally exist already, but the ruleset may be flushed at any time. */
  #nameTests(rule: PolicyRule, isReply: boolean): NftCommand[][] {
    const group = groupOf(rule)
    if (group === null) return []
    this.parts.use(`names ${group.id}`, () => addSets(group.id))
    return nameTests(group.id, isReply)
  }

  /** Alternatives. No task is a peer on an egress interface, so there only addresses can match. */
  #peerTests(rule: PolicyRule, address: 'saddr' | 'daddr', network: string | undefined): NftCommand[][] {
    if (rule.peers.length === 0) return [[]]
    const { addresses, pods, podsKey, tasks } = partsOf(rule)
    const sets = [...addresses]
    if (network !== undefined && tasks.length > 0) {
      this.parts.markVolatile()
      sets.push(...addressSets(tasks.flatMap(peer => this.#localPeers(peer, network)).map(cidr => ({ cidr }))))
    }
    if (network !== undefined && pods.length > 0) {
      const name = this.parts.use(podsKey + network, own => this.#podSets(own, pods, network))
      for (const family of FAMILIES) sets.push({ family, set: `@${name}-pods${family}` })
    }
    return sets.map(({ family, set }) => [match('==', field(address, family === 4 ? 'ip' : 'ip6'), set)])
  }

  /** Pods come and go, and their labels change. With named sets, that changes no rule of other pods. */
  #podSets(name: string, selectors: readonly TaskSelector[], network: string): NftCommand[] {
    this.parts.markVolatile()
    const addresses = new Set(selectors.flatMap(peer => this.#localPeers(peer, network)).map(cidr => cidr.split('/')[0]!))
    return FAMILIES.flatMap(family => {
      const set = { family: POLICY_TABLE.family, table: POLICY_TABLE.name, name: `${name}-pods${family}` }
      const elem = [...addresses].filter(address => familyOf(address) === family)
      return [{ add: { set: { ...set, type: `ipv${family}_addr` } } }, { flush: { set } },
        ...elem.length > 0 ? [{ add: { element: { ...set, elem } } }] : []]
    })
  }

  #log(prefix: string, group: keyof typeof LOG_GROUPS): NftCommand[] {
    return this.tests.canLog ? [{ log: { prefix, group: LOG_GROUPS[group] } }] : []
  }

  #chain(identity: readonly unknown[], rules: () => (readonly [comment: string, ...NftCommand[]])[]): string {
    return this.parts.use(identity.join(' '),
      name => [POLICY_TABLE.regularChain(name), ...rules().map(rule => POLICY_TABLE.rule(name, ...rule))])
  }
}

/** Audit policies matter only without an enforcing one: what that allows, all of them together allow too. */
function checkOf({ pod, policies }: GuardedDevice, direction: Direction, isReply: boolean): Check {
  const { audit = [], enforcing } = Object.groupBy(policies.filter(policy => policy[direction] !== undefined),
    policy => policy.audit ? 'audit' : 'enforcing')
  const deciding = enforcing ?? (isReply ? [] : audit)
  const isDenied = enforcing !== undefined
  const isAudited = !isDenied && deciding.length > 0
  // Tasks whose policies differ only in the tasks that they allow share a chain.
  const allowing = pod !== undefined ? deciding : deciding.filter(policy => policy[direction]!.some(hasOutsidePeer))
  const key = [direction, isReply, pod?.network, isDenied, isAudited, allowing.map(keyOf)].join(' ')
  return { key, allowing, isDenied, isAudited }
}

function hasOutsidePeer({ peers }: PolicyRule): boolean {
  return peers.length === 0 || peers.some(peer => isAddressSelector(peer) || isFqdnSelector(peer))
}

/** The table is planned in every pass of the reconciler, and policies are immutable. */
function memoized<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  const values = new WeakMap<K, V>()
  return key => values.getOrInsertComputed(key, compute)
}

/** A policy with named ports has other rules for each pod, under one name. */
const keyOf = memoized((policy: DevicePolicy) => hash('sha256', JSON.stringify(policy), 'base64'))

/** For requests and for replies. */
const checksOf = memoized((device: GuardedDevice): Record<Direction, Check[]> => {
  const both = (direction: Direction): Check[] => [false, true].map(isReply => checkOf(device, direction, isReply))
  return { ingress: both('ingress'), egress: both('egress') }
})

const partsOf = memoized((rule: PolicyRule) => {
  const selectors = rule.peers.flatMap(peer => isAddressSelector(peer) || isFqdnSelector(peer) ? [] : peer)
  const { pods = [], tasks = [] } = Object.groupBy(selectors, peer => peer.pods === undefined ? 'tasks' : 'pods')
  return { addresses: addressSets(rule.peers.filter(isAddressSelector)), tasks, pods, podsKey: JSON.stringify(pods),
    sport: portTests(rule, 'sport'), dport: portTests(rule, 'dport') }
})

function addressSets(selectors: readonly AddressSelector[]): Readonly<{ family: Family; set: unknown }>[] {
  return FAMILIES.flatMap(family => {
    const set = mergeRanges(selectors.flatMap(selector => rangesOf(selector, family)))
      .map(range => element(range, value => String(new IpAddress(family, value))))
    return set.length === 0 ? [] : { family, set: { set } }
  })
}

/** Alternatives. */
function portTests({ ports }: PolicyRule, name: 'sport' | 'dport'): NftCommand[][] {
  if (ports.length === 0) return [[]]
  return [...ports.some(({ protocol }) => protocol === 'icmp') ? [[protocolIn(ICMP)]] : [],
    ...(['tcp', 'udp', 'sctp'] as const).flatMap(protocol => {
      const set = mergeRanges(ports.flatMap(port => port.protocol !== 'icmp' && port.protocol === protocol
        ? { first: BigInt(port.first), last: BigInt(port.last) } : [])).map(range => element(range, Number))
      return set.length === 0 ? [] : [[match('==', field(name, protocol), { set })]]
    })]
}

function rangesOf({ cidr, except = [] }: AddressSelector, family: Family): Range[] {
  const ofFamily = (cidrs: readonly string[]): Range[] => cidrs.filter(text => familyOf(text) === family)
    .map(text => Prefix.tryParse(text)!).map(({ first, last }) => ({ first: first.value, last: last.value }))
  return ofFamily([cidr]).flatMap(({ first, last }) => {
    const holes = mergeRanges(ofFamily(except)).filter(hole => hole.first <= last && hole.last >= first)
    return [first, ...holes.map(hole => hole.last + 1n)]
      .map((start, n) => ({ first: start, last: (holes[n]?.first ?? last + 1n) - 1n }))
      .filter(range => range.first <= range.last)
  })
}

function element({ first, last }: Range, format: (value: bigint) => unknown): unknown {
  return first === last ? format(first) : { range: [format(first), format(last)] }
}

function protocolIn(set: readonly number[]): NftCommand {
  return match('==', meta('l4proto'), { set })
}
