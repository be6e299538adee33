// The one table that the library gossips, and what follows from it.
//
// A host claims an overlay address with the row NODE/ADDRESS, for an endpoint or for a VIP. Gossip shows a row only
// while its host is alive. No host coordinates the others, so two can claim one address at once. Every host therefore
// applies the same rule to the same rows: the oldest claim wins, and the lower node ID breaks a tie.
import { z } from 'zod'
import { isAddress, type Prefix } from '../../base/ip.ts'
import { parseJson } from '../../base/parse-json.ts'
import { compareText } from '../../base/text.ts'
import type { TableSpec, Write } from '../../cluster/tables/events.ts'
import { ownerOfKey, type Row } from '../../cluster/tables/rows.ts'
import { isAssignable, namespaceName, scheduler, VIP_BACKENDS_MAX } from './options.ts'
import type { Endpoint, Vip } from './types.ts'

export const CLAIMS = { name: 'claim', owned: true } as const satisfies TableSpec

const claimValue = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('endpoint'), sinceMs: z.int().min(0), namespace: namespaceName }),
  z.object({
    kind: z.literal('vip'),
    sinceMs: z.int().min(0),
    scheduler,
    backends: z.array(z.string().refine(isAddress)).max(VIP_BACKENDS_MAX),
  }),
])

export type ClaimValue = z.output<typeof claimValue>
export type Claim = ClaimValue & Readonly<{ node: string; address: string }>
export type Conflict = Readonly<{ address: string; winner: string; loser: string }>

export type Resolution = Readonly<{
  /** By NODE/ADDRESS. */
  endpoints: Map<string, Endpoint>
  vip: Vip | undefined
  /** By the NODE/ADDRESS of the loser. */
  conflicts: Map<string, Conflict>
}>

export function claimKey(node: string, address: string): string {
  return `${node}/${address}`
}

/** @param value null withdraws the claim */
export function claimWrite(node: string, address: string, value: ClaimValue | null): Write {
  return { table: CLAIMS.name, key: claimKey(node, address), value: value && Buffer.from(JSON.stringify(value)) }
}

/** Rows are replaced, never changed, so each is parsed once. */
const decoded = new WeakMap<Row, Claim | null>()

/** null for a deleted or malformed row. */
export function claimOf(row: Row): Claim | null {
  if (!decoded.has(row)) {
    const node = ownerOfKey(row.key)
    const value = row.value && parseJson(Buffer.from(row.value).toString(), claimValue)
    decoded.set(row, value && { ...value, node, address: row.key.slice(node.length + 1) })
  }
  return decoded.get(row)!
}

/** Why a row from another host is refused, or null. */
export function rowProblem(subnet: Prefix, row: Row): string | null {
  const node = ownerOfKey(row.key)
  // The tables would otherwise let one node remove another, as a manager does in a cluster.
  if (row.stamp.node !== node) return 'the row belongs to another host'
  if (row.table !== CLAIMS.name) return null
  if (!isAssignable(subnet, row.key.slice(node.length + 1))) return 'the address is not assignable in the subnet'
  return row.value === null || claimOf(row) !== null ? null : 'the claim is malformed'
}

/** Whether two hosts can both make these claims for one address. */
export function isShared(a: ClaimValue, b: ClaimValue): boolean {
  return a.kind === 'vip' && b.kind === 'vip' && a.scheduler === b.scheduler
}

/** The claims for one address, oldest first. */
export function ranked(claims: Iterable<Claim>): Claim[] {
  return [...claims].sort((a, b) => a.sinceMs - b.sinceMs || compareText(a.node, b.node))
}

/**
 * What an address is. A VIP also depends on the claims for its backends, because a host can add only its own endpoints.
 * @param claimsFor the ranked claims of live hosts
 */
export function resolveAddress(address: string, claimsFor: (address: string) => readonly Claim[],
  nameOf: (node: string) => string): Resolution {
  const rivals = claimsFor(address)
  const winner = rivals[0]
  const [endpoints, conflicts] = [new Map<string, Endpoint>(), new Map<string, Conflict>()]
  const backends = new Set<string>()
  for (const claim of rivals) {
    const [key, host] = [claimKey(claim.node, address), nameOf(claim.node)]
    const holds = claim === winner || isShared(claim, winner!)
    if (!holds) conflicts.set(key, { address, winner: nameOf(winner!.node), loser: host })
    if (claim.kind === 'endpoint') {
      endpoints.set(key, { address, host, namespace: claim.namespace, state: holds ? 'active' : 'conflict' })
    } else if (holds) {
      for (const backend of claim.backends) {
        const [owner] = claimsFor(backend)
        if (owner?.kind === 'endpoint' && owner.node === claim.node) backends.add(backend)
      }
    }
  }
  const vip = winner?.kind === 'vip' ? { address, scheduler: winner.scheduler, backends: [...backends].sort() }
    : undefined
  return { endpoints, conflicts, vip }
}
