// Domain names in egress rules: "api.example.com", or "*.example.com" for every name below example.com.
import { IpAddress } from '../../base/ip.ts'

/** RFC 1035 section 2.3.4, as text. */
const NAME_LENGTH_MAX = 253
const PATTERN = /^(?:\*\.)?(?:[\w-]{1,63}\.)*[\w-]{1,63}$/

/** Lower case and without the trailing dot. Only ASCII letters have a case: RFC 4343. */
export function canonicalName(text: string): string {
  return text.replace(/\.$/, '').replace(/[A-Z]/g, letter => letter.toLowerCase())
}

/** @returns why a rule cannot have this name, or null */
export function fqdnProblem(text: string): string | null {
  const name = text.replace(/\.$/, '')
  if (name.length > NAME_LENGTH_MAX) return `a domain name has at most ${NAME_LENGTH_MAX} characters`
  if (IpAddress.tryParse(name) !== null) return `for an address, use cidr=${name}`
  if (PATTERN.test(name)) return null
  if (/[:/]/.test(name)) return 'specify only the domain name, without a scheme, port or path'
  if (name.includes('*')) return 'a wildcard must be the whole first label, as in *.example.com'
  return /[^ -~]/.test(name) ? 'specify an internationalized name in its ASCII form (xn--)'
    : 'expected a domain name such as api.example.com, with up to 63 letters, digits, "-" and "_" in each label'
}

/** The canonical patterns that match a canonical name. */
export function patternsMatching(name: string): string[] {
  return [name, ...Array.from(name.matchAll(/\./g), ({ index }) => `*${name.slice(index)}`)]
}

export function matchesName(pattern: string, name: string): boolean {
  return patternsMatching(name).includes(canonicalName(pattern))
}
