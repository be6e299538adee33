// The nftables sets behind fqdn= peers. Pure.
//
// The names of one rule form a group, which has two sets in each family. Their keys are the egress device of a task,
// which is named after its ID, and an address that it has resolved. "new" admits new connections, and its elements
// expire. "open" admits the packets of existing connections, so these outlast the TTL but not the rule.
import { hash } from 'node:crypto'
import type { Family } from '../../../base/ip.ts'
import { canonicalName } from '../../../cluster/policy/fqdn.ts'
import type { PolicyRule } from '../../../cluster/policy/spec.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { INGRESS_DEVICE } from '../host/names.ts'
import { field, match, meta, otherDevice } from '../host/nft-rules.ts'

export const POLICY_TABLE_NAME = 'tapmesh_policy'

/** Rules with the same names have the same ID. */
export type NameGroup = Readonly<{ id: string; patterns: readonly string[] }>
type Kind = 'new' | 'open'

const FAMILIES = [4, 6] as const
const IFNAMSIZ = 16
const IS_CONFIRMED = match('in', { ct: { key: 'status' } }, 'confirmed')
/** A packet for the host has no output interface, unless it is for a published port. */
const IS_NOT_TO_HOST = [match('!=', meta('oif'), 0), ...otherDevice('oifname', [INGRESS_DEVICE])]

const groups = new WeakMap<PolicyRule, NameGroup | null>()

/** null: the rule has no fqdn= peer. */
export function groupOf(rule: PolicyRule): NameGroup | null {
  if (!groups.has(rule)) {
    const patterns = [...new Set(rule.peers.flatMap(peer => 'fqdn' in peer ? canonicalName(peer.fqdn) : []))].sort()
    groups.set(rule, patterns.length === 0 ? null : { id: hash('sha256', patterns.join()).slice(0, 20), patterns })
  }
  return groups.get(rule)!
}

const setName = (group: string, kind: Kind, family: Family): string => `fqdn-${group}-${kind}${family}`

/** null: it is another kind of set. */
export const groupOfSet = (name: string): string | null => /^fqdn-(\w+)-/.exec(name)?.[1] ?? null

export function setsOf(group: string): Readonly<{ name: string; kind: Kind; family: Family }>[] {
  return FAMILIES.flatMap(family =>
    (['open', 'new'] as const).map(kind => ({ name: setName(group, kind, family), kind, family }))
  )
}

export function elementKey(device: string, address: string): Buffer {
  return Buffer.concat([Buffer.from(device.padEnd(IFNAMSIZ, '\0')), octetsOfIp(address)])
}

/** Existing sets keep their elements. */
export function addSets(group: string): NftCommand[] {
  return setsOf(group).map(({ family, kind, name }) => {
    const type = ['ifname', `ipv${family}_addr`]
    return { add: { set: { ...setId(name), type, ...kind === 'new' && { flags: ['timeout'] } } } }
  })
}

/** Whether they exist or not. */
export function deleteSets(group: string): NftCommand[] {
  return [...addSets(group), ...setsOf(group).map(({ name }) => ({ delete: { set: setId(name) } }))]
}

/** The alternatives by which a packet matches the names of an egress rule. */
export function nameTests(group: string, isReply: boolean): NftCommand[][] {
  return FAMILIES.flatMap(family => {
    const address = field(isReply ? 'saddr' : 'daddr', family === 4 ? 'ip' : 'ip6')
    const isIn = (kind: Kind): NftCommand =>
      match('==', { concat: [meta(isReply ? 'oifname' : 'iifname'), address] }, `@${setName(group, kind, family)}`)
    return isReply ? [[isIn('open')]] : [[IS_CONFIRMED, isIn('open')], [isIn('new'), ...IS_NOT_TO_HOST]]
  })
}

function setId(name: string): object {
  return { family: 'inet', table: POLICY_TABLE_NAME, name }
}
