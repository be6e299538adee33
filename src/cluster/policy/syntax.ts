// Selectors and ports as text: "stack=shop,label=tier=web", "cidr=10.0.0.0/8,except=10.1.0.0/16", "8000-8100/udp".
import { csvFields, csvRecord, INVALID_CSV } from '../../base/csv.ts'
import { UsageError } from '../../base/errors.ts'
import { IpAddress, ipv6Problem, Prefix } from '../../base/ip.ts'
import { canonicalName, fqdnProblem } from './fqdn.ts'
import { podSelectorText } from './pods.ts'
import { isAddressSelector, isFqdnSelector } from './select.ts'
import type { AddressSelector, FqdnSelector, PeerSelector, PolicyPort, TaskSelector } from './spec.ts'

export const ANY = 'any'
/** As the value of "stack": tasks of any stack or none. */
export const ANY_STACK = '*'
export const PORT_MAX = 65_535
export const FQDN_ONLY_IN_EGRESS = 'fqdn= can only be the peer of an egress rule, because it matches the addresses '
  + 'that the selected task has resolved'

const KEYS = ['service', 'stack', 'label', 'network', 'cidr', 'except', 'fqdn']
/** Stack files put "/" before a name that is not theirs, and call their own stack ".". */
const NAME_IN_STACK_FILE = /^(?:\/?[a-zA-Z0-9][\w.-]{0,62}|\.)$/
const NAME = /^[a-zA-Z0-9][\w.-]{0,62}$/

type Context = Readonly<{ inStackFile?: boolean; isIngress?: boolean }>
type Term = readonly [key: string, value: string]

/** @returns null for "any" @throws UsageError */
export function parsePeer(text: string, context: Context = {}): PeerSelector | null {
  if (text.toLowerCase() === ANY) return null
  const wrong = (why: string): UsageError => new UsageError(`invalid selector "${text}": ${why}`)
  const fields = csvFields(text)
  if (fields === null) throw wrong(INVALID_CSV)
  const terms = fields.map(field => field.trimStart()).map((field): Term => {
    const [, key = '', value = ''] = /^([^=]*)=(.*)$/s.exec(field) ?? []
    if (!KEYS.includes(key)) throw wrong(hintFor(field))
    if (value === '') throw wrong(`"${key}" has no value`)
    return [key, value]
  })
  for (const [key, all] of Map.groupBy(terms, term => term[0])) {
    if (all.length > 1 && key !== 'label' && key !== 'except') {
      throw wrong(`all terms must hold, so "${key}" can appear only once; use one selector for each alternative`)
    }
  }
  if (terms.some(([key]) => key === 'fqdn')) return fqdnOf(terms, context, wrong)
  return terms.some(([key]) => key === 'cidr' || key === 'except') ? addressesOf(terms, wrong)
    : tasksOf(terms, context, wrong)
}

/** @throws UsageError */
export function parseTarget(text: string, context: Context = {}): TaskSelector {
  const selector = parsePeer(text, context) ?? {}
  if (isFqdnSelector(selector)) throw new UsageError(`invalid selector "${text}": ${FQDN_ONLY_IN_EGRESS}`)
  if (!isAddressSelector(selector)) return selector
  throw new UsageError(`invalid selector "${text}": a policy selects tasks by service, stack, label or network; `
    + 'only a peer can be a CIDR')
}

function hintFor(field: string): string {
  if (field === ANY) return `"${ANY}" cannot be combined with other terms`
  if (prefixOf(field) !== null) return `for an address, use cidr=${field}`
  const expected = `expected ${KEYS.join('=, ')}= or "${ANY}"`
  if (field.includes('.') && fqdnProblem(field) === null) return `${expected}, such as fqdn=${field}`
  if (NAME.test(field)) return `${expected}, such as service=${field}`
  return field.includes('=') ? `unknown key "${field.split('=')[0]}"; ${expected}` : expected
}

const valuesOf = (terms: readonly Term[], wanted: string): string[] =>
  terms.filter(([key]) => key === wanted).map(([, value]) => value)

function tasksOf(terms: readonly Term[], { inStackFile }: Context, wrong: (why: string) => Error): TaskSelector {
  const selector: TaskSelector = {}
  for (const key of ['service', 'stack', 'network'] as const) {
    const [name] = valuesOf(terms, key)
    if (name === undefined) continue
    if (key === 'stack' && name === ANY_STACK) {
      if (inStackFile === true) selector.stack = name
    } else if ((inStackFile === true ? NAME_IN_STACK_FILE : NAME).test(name)) selector[key] = name
    else throw wrong(`"${name}" is not a ${key} name; use up to 63 letters, digits, "_", "." and "-", without wildcards`)
  }
  const labels = valuesOf(terms, 'label')
  if (labels.some(label => label.startsWith('='))) throw wrong('a label needs a key: label=KEY or label=KEY=VALUE')
  return labels.length === 0 ? selector : { ...selector, labels }
}

function fqdnOf(terms: readonly Term[], { isIngress }: Context, wrong: (why: string) => Error): FqdnSelector {
  if (isIngress === true) throw wrong(FQDN_ONLY_IN_EGRESS)
  if (terms.length > 1) throw wrong('fqdn cannot be combined with other terms')
  const [, name] = terms[0]!
  const problem = fqdnProblem(name)
  if (problem !== null) throw wrong(problem)
  return { fqdn: canonicalName(name) }
}

function addressesOf(terms: readonly Term[], wrong: (why: string) => Error): AddressSelector {
  if (terms.some(([key]) => key !== 'cidr' && key !== 'except')) {
    throw wrong('cidr and except cannot be combined with service, stack, label or network')
  }
  const [cidr, ...except] = [...valuesOf(terms, 'cidr'), ...valuesOf(terms, 'except')].map(text => {
    const prefix = prefixOf(text)
    if (prefix === null) throw wrong(`"${text}" is not an address or a CIDR such as 10.0.0.0/8 or fd00::/8`)
    if (text.includes('.') && text.includes(':')) throw wrong(ipv6Problem(text) ?? `write "${text}" in hexadecimal`)
    if (!prefix.address.equals(prefix.first)) {
      throw wrong(`${text} has host bits; use ${prefix} for the subnet, or ${prefix.address} for the one address`)
    }
    return prefix
  })
  if (valuesOf(terms, 'cidr').length === 0) throw wrong('except requires cidr')
  const outside = except.find(one => one.length <= cidr!.length || !cidr!.contains(one.first))
  if (outside !== undefined) throw wrong(`${outside} must be a smaller subnet within ${cidr}`)
  return { cidr: String(cidr), ...except.length > 0 && { except: except.map(String) } }
}

/** An address without a length stands for itself. */
export function prefixOf(text: string): Prefix | null {
  const address = IpAddress.tryParse(text)
  return address === null ? Prefix.tryParse(text) : new Prefix(address, address.family === 4 ? 32 : 128)
}

/** @returns null for "any" @throws UsageError */
export function parsePort(text: string): PolicyPort | null {
  const word = text.toLowerCase()
  if (word === ANY) return null
  if (word === 'icmp') return { protocol: word }
  if (word === 'tcp' || word === 'udp') return { protocol: word, first: 1, last: PORT_MAX }
  const wrong = (why: string): UsageError => new UsageError(`invalid port "${text}": ${why}`)
  const [, low, high = low, protocol = 'tcp'] = /^(\d+)(?:-(\d+))?(?:\/(tcp|udp))?$/.exec(word) ?? []
  if (low === undefined) {
    throw wrong(/^\d+:\d+/.test(word) ? 'specify only the port of the task, or a range as FIRST-LAST'
      : word.includes(',') ? 'specify each port or range separately'
      : `expected PORT[-PORT][/tcp|/udp], tcp, udp, icmp or ${ANY}`)
  }
  const [first, last] = [Number(low), Number(high)]
  if (Math.min(first, last) < 1 || Math.max(first, last) > PORT_MAX) throw wrong(`ports go from 1 to ${PORT_MAX}`)
  if (first > last) throw wrong('the first port is above the last')
  return { protocol: protocol as 'tcp' | 'udp', first, last }
}

export function peerText(peer: PeerSelector): string {
  if (isFqdnSelector(peer)) return `fqdn=${canonicalName(peer.fqdn)}`
  if (!isAddressSelector(peer) && peer.pods !== undefined) return podSelectorText(peer.pods)
  const terms: (readonly [string, string | undefined])[] = isAddressSelector(peer)
    ? [['cidr', peer.cidr], ...(peer.except ?? []).map(cidr => ['except', cidr] as const)]
    : [['service', peer.service], ['stack', peer.stack], ['network', peer.network],
      ...(peer.labels ?? []).map(label => ['label', label] as const)]
  return csvRecord(terms.flatMap(([key, value]) => value === undefined ? [] : `${key}=${value}`))
    || `stack=${ANY_STACK}`
}

export function targetText(target: TaskSelector): string {
  const text = peerText(target)
  return text === peerText({}) && target.stack === undefined ? ANY : text
}

export function portText(port: PolicyPort): string {
  if (port.protocol === 'icmp' || (port.first === 1 && port.last === PORT_MAX)) return port.protocol
  return `${port.first}${port.last === port.first ? '' : `-${port.last}`}/${port.protocol}`
}
