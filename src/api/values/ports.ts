// Values of service options: published ports and weights.
import { UsageError } from '../../base/errors.ts'
import { canonicalIp } from '../../base/ip.ts'
import { PORT_FAMILIES } from '../../cluster/services/spec/modes.ts'
import { ALLOW_EXPECTED, allowedCidr } from '../../cluster/services/spec/port-allow.ts'
import { hostIpProblem } from '../../cluster/services/spec/port-claims.ts'
import type { ServiceCreate, ServiceUpdate } from '../client.ts'
import { pairsOf } from './words.ts'

type Publish = NonNullable<ServiceCreate['ports']>[number]

const PORT_MAX = 65_535
/** Ports of one range. */
const RANGE_MAX = 1024
const CHOICES = { mode: ['ingress', 'host'], protocol: ['tcp', 'udp'], family: PORT_FAMILIES } as const
const SHORT = /^(?:(\w+),)?(?:(\[.*\]|[^:]*):(?=[^:]*:))?(?:([\d-]*):)?([\d-]*)(?:\/(\w+))?$/

/**
 * "8080:80", "127.0.0.1:8080:80", "[::1]:8080:80", "host,8080:80/udp", "80", "8000-8002:80-82", or Docker's long form
 * "published=8080,target=80,protocol=udp,mode=host".
 */
export function portsOf(words: string): Publish[] {
  if (words.includes('=')) return [longPort(words)]
  const [, mode = 'ingress', address, published = '', target = '', protocol = 'tcp'] = SHORT.exec(words)
    ?? []
  if (target === '' && /^[^[]*:[^[]*:[^[]*:/.test(words) && /::|(?::.*){7}/.test(words)) {
    refuse(words, 'an IPv6 address needs brackets, as in [::1]:8080:80')
  }
  if (target === '') {
    throw new UsageError(`--publish "${words}" has no target port; expected PUBLISHED:TARGET, such as 8080:80 or `
      + 'host,8080:80/udp')
  }
  const targets = rangeOf(words, target)
  const publisheds = published === '' ? [] : rangeOf(words, published)
  if (publisheds.length > 0 && publisheds.length !== targets.length) {
    refuse(words, 'the two ranges have different lengths')
  }
  return targets.map((port, n) => ({ mode: choiceOf(words, 'mode', mode), published: publisheds[n],
    target: port, protocol: choiceOf(words, 'protocol', protocol), ...hostIpOf(words, address) }))
}

/** "80" or "80/udp", as --publish-rm has it; also "8080:80", whose target counts, and a host address. */
export function targetOf(words: string): NonNullable<ServiceUpdate['portsRemove']>[number] {
  const [{ hostIp, target, protocol = 'tcp' }] = portsOf(words) as [Publish]
  return { target, protocol, ...hostIp === undefined ? {} : { hostIp } }
}

/** ["1=5", "2=0"] -> { 1: 5, 2: 0 } */
export function weightsOf(words: string[]): Record<string, number> {
  return Object.fromEntries(words.map(word => {
    const [, slot, weight] = /^([1-9]\d{0,3})=(\d{1,5})$/.exec(word) ?? []
    if (slot === undefined || Number(weight) > PORT_MAX) {
      throw new UsageError(`--lb-weight "${word}": expected SLOT=WEIGHT, with a weight from 0 to 65535`)
    }
    return [slot, Number(weight)]
  }))
}

function longPort(words: string): Publish {
  const pairs = pairsOf('--publish', words,
    ['published', 'target', 'protocol', 'mode', 'source', 'host_ip', 'family', 'allow'])
  const allow = pairs.filter(([key]) => key === 'allow')
    .map(([, text]) => allowedCidr(text) ?? refuse(words, `invalid allow "${text}"; ${ALLOW_EXPECTED}`))
  const { target, published, protocol = 'tcp', mode = 'ingress', source, host_ip: address, family }
    = Object.fromEntries(pairs) as Record<string, string | undefined>
  if (target === undefined) throw new UsageError(`--publish "${words}" has no target port; add target=PORT`)
  if (source !== undefined && source !== 'node' && source !== 'preserve') {
    refuse(words, 'source must be "node" or "preserve"')
  }
  return { target: portOf(words, target), mode: choiceOf(words, 'mode', mode), source,
    published: published === undefined ? undefined : portOf(words, published),
    protocol: choiceOf(words, 'protocol', protocol), ...hostIpOf(words, address),
    ...family !== undefined && { family: choiceOf(words, 'family', family) }, ...allow.length > 0 && { allow } }
}

function hostIpOf(words: string, address: string | undefined): Pick<Publish, 'hostIp'> {
  if (address === undefined) return {}
  const host = address.replace(/^\[(.*)\]$/, '$1')
  const problem = hostIpProblem(host)
  return problem === null ? { hostIp: canonicalIp(host) } : refuse(words, `invalid host address "${address}": ${problem}`)
}

/** "80" -> [80], "80-82" -> [80, 81, 82] */
function rangeOf(words: string, text: string): number[] {
  const [first = '', last = first, ...rest] = text.split('-')
  const from = portOf(words, first)
  const length = portOf(words, last) - from + 1
  if (rest.length > 0 || length < 1 || length > RANGE_MAX) {
    refuse(words, `"${text}" is not a range of 1 to ${RANGE_MAX} ports`)
  }
  return Array.from({ length }, (_, n) => from + n)
}

function portOf(words: string, text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0
  return port >= 1 && port <= PORT_MAX ? port : refuse(words, `"${text}" is not a port from 1 to ${PORT_MAX}`)
}

function choiceOf<K extends keyof typeof CHOICES>(words: string, key: K, text: string): typeof CHOICES[K][number] {
  const quoted = CHOICES[key].map(one => `"${one}"`)
  return CHOICES[key].find(one => one === text)
    ?? refuse(words, `invalid ${key} "${text}"; expected ${quoted.slice(0, -1).join(', ')} or ${quoted.at(-1)}`)
}

function refuse(words: string, why: string): never {
  throw new UsageError(`--publish "${words}": ${why}`)
}
