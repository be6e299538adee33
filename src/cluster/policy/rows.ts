// The replicated table of network policies. Only managers write it, and older releases do not replicate it.
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { z } from 'zod'
import { LimitError } from '../../base/errors.ts'
import { idFromName } from '../../base/ids.ts'
import { LARGE_VALUE_OCTETS_MAX, VALUE_OCTETS_MAX } from '../tables/rows.ts'
import { hasFqdnRule } from './select.ts'
import { type PolicySpec, policySpec } from './spec.ts'

export const TABLE_POLICY = 'policy'

export const POLICIES_MAX = 4096
/** Of one policy as JSON. Compressed, it must also fit into a row. */
export const POLICY_BYTES_MAX = 2 << 20
/** Of all policies together as JSON, which every node keeps in memory. */
export const POLICIES_BYTES_MAX = 16 << 20

const ms = z.number().min(0).max(8.64e15)
const plainRow = z.object({ spec: policySpec, version: z.int().min(1), createdAt: ms, updatedAt: ms })
export type PolicyRow = z.output<typeof plainRow>

const compressedRow = z.object({ deflated: z.base64() }).transform(({ deflated }): unknown => {
  try {
    const json = inflateRawSync(Buffer.from(deflated, 'base64'), { maxOutputLength: 2 * POLICY_BYTES_MAX })
    return JSON.parse(json.toString())
  } catch {
    return null
  }
}).pipe(plainRow)

/** Key: policyIdOf(). */
export const policyRow = z.union([compressedRow, plainRow])

/** Whether a node below feature level 4 would ignore this value of a row. */
export function isFqdnPolicy(value: Uint8Array): boolean {
  try {
    return hasFqdnRule(policyRow.parse(JSON.parse(Buffer.from(value).toString())).spec)
  } catch {
    return false
  }
}

/** Managers that create a policy of the same name during a partition get the same ID. */
export function policyIdOf(name: string): string {
  return idFromName('policy', name)
}

const sizes = new WeakMap<PolicySpec, number>()

/** The size of a policy as JSON. */
export function policyBytes(spec: PolicySpec): number {
  if (!sizes.has(spec)) sizes.set(spec, Buffer.byteLength(JSON.stringify(spec)))
  return sizes.get(spec)!
}

/** The value of a policy's row. @throws LimitError */
export function encodePolicy({ createdAt, spec, updatedAt, version }: PolicyRow): Uint8Array {
  const checkSize = (bytes: number, limit: number, unit: string): void => {
    if (bytes <= limit) return
    throw new LimitError(`policy "${spec.name}" is too large (${bytes} ${unit}, limit ${limit}); `
      + 'split it into several policies', { policy: spec.name })
  }
  checkSize(policyBytes(spec), POLICY_BYTES_MAX, 'bytes')
  const plain = Buffer.from(JSON.stringify({ spec, version, createdAt, updatedAt }))
  if (plain.length <= VALUE_OCTETS_MAX) return plain
  const compressed = Buffer.from(JSON.stringify({ deflated: deflateRawSync(plain).toString('base64') }))
  checkSize(compressed.length, LARGE_VALUE_OCTETS_MAX, 'bytes compressed')
  return compressed
}
