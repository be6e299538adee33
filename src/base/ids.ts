// Identifiers: tasks have 64 hex digits, as containers do; networks have 25 digits of base 36, as
// Swarm's objects do.
import { createHash, randomBytes } from 'node:crypto'
import { ConflictError, NotFoundError } from './errors.ts'
import { similarName } from './similar-name.ts'

export const HOSTNAME_DIGITS = 12

/** Its first digits become a hostname, which resolvers would take for an address if it had no letter. */
export function makeTaskId(random: (count: number) => Buffer = randomBytes): string {
  const id = random(32).toString('hex')
  return /[a-f]/.test(id.slice(0, HOSTNAME_DIGITS)) ? id : makeTaskId(random)
}

export function makeObjectId(): string {
  const digits = BigInt(`0x${randomBytes(17).toString('hex')}`).toString(36)
  return digits.padStart(25, '0').slice(-25)
}

/** An object ID that follows from the name, so that managers on both sides of a partition choose the same one. */
export function idFromName(kind: string, name: string): string {
  const digest = createHash('sha256').update(`${kind} ${name}`).digest('hex')
  return BigInt(`0x${digest}`).toString(36).padStart(50, '0').slice(-25)
}

/**
 * The one thing that `which` names: by name, whole id, or an id prefix that fits no other.
 * @param kind for the error's text: "network"
 */
export function findNamed<T extends { id: string; name: string }>(kind: string, things: Iterable<T>,
  which: string): T {
  const all = [...things]
  const exact = all.find(thing => thing.name === which) ?? all.find(thing => thing.id === which)
  if (exact !== undefined) return exact
  const matches = which === '' ? [] : all.filter(thing => thing.id.startsWith(which))
  if (matches.length === 1) return matches[0]!
  if (matches.length > 1) {
    throw new ConflictError(
      `${kind} ID prefix "${which}" is ambiguous (${matches.length} matches found); specify a longer prefix`, { which })
  }
  // The CLI prints the suggestion. It is not in the message, which clients of the APIs may match.
  const similar = similarName(which, all.map(({ name }) => name))
  throw new NotFoundError(`${kind} "${which}" not found`, { which, ...similar !== undefined && { similar } })
}
