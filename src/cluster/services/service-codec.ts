// Converts a service to and from its row. From feature level 4, the row has the specification as it is, under the key
// `service`. Older nodes expect `spec`, so they cannot mistake such a row for a service without its options.
import { z } from 'zod'
import { LimitError } from '../../base/errors.ts'
import { FEATURES } from '../features/level.ts'
import { legacySpec, legacySpecOf } from '../legacy/service-layout.ts'
import { isLegacy } from '../legacy/template.ts'
import { LARGE_VALUE_OCTETS_MAX, VALUE_OCTETS_MAX } from '../tables/rows.ts'
import { completedElsewhere } from './placement/origins.ts'
import { serviceHistory, type ServiceRow, type ServiceSpec, storedSettings, storedTemplate,
  templateIdentity } from './rows.ts'
import { withoutDefaults } from './spec/effect.ts'
import { storedRanges } from './spec/port-ranges.ts'

const FIELDS_PREFIX = Buffer.from('{"service":')

const fieldsSpec = storedSettings.extend({ task: storedTemplate.extend({ identity: templateIdentity }) })

/** Key: the service's id; the spec from before the last update is at "ID/previous". */
export const serviceRow = z.union([
  serviceHistory.extend({ service: fieldsSpec }).transform(({ service, ...row }): ServiceRow => ({ ...row,
    spec: service })
  ),
  serviceHistory.extend({ spec: legacySpec }),
])

/** Whether the value of a service's row needs feature level 4. */
export const hasFields = (value: Uint8Array): boolean => FIELDS_PREFIX.equals(value.subarray(0, FIELDS_PREFIX.length))

const storedLevel = z.object({ service: z.object({ task: z.object({ identity: z.object({ level: z.int() }) }) }) })

/** The feature level that the records of a service's slots need. */
export function levelOfSlots(row: Pick<ServiceRow, 'origins' | 'slots'>): number {
  return completedElsewhere(row).length > 0 ? FEATURES.completedSlots : row.slots === undefined ? 1 : FEATURES.slotGaps
}

/** The feature level of a row, also if this release cannot read the rest of it. All older layouts count as level 1. */
export function levelOfRow(value: Uint8Array): number {
  const least = hasFields(value) ? FEATURES.serviceFields : 1
  try {
    const row: Pick<ServiceRow, 'origins' | 'slots'> = JSON.parse(new TextDecoder().decode(value))
    const level = storedLevel.safeParse(row).data?.service.task.identity.level ?? least
    return Math.max(level, least, levelOfSlots(row))
  } catch {
    return least
  }
}

/** The value of a service's row. The lineage is left out if it would take the row over a size limit. */
export function encodeService(row: ServiceRow): Uint8Array {
  const { spec, version, generation, spreads, isRenewal, createdAt, updatedAt, lineage, awaitedPolicies, pins, givenUp,
    slots, kept, origins } = row
  const stored = {
    [isLegacy(spec.task) ? 'spec' : 'service']: storedSpec(spec),
    version,
    generation,
    spreads,
    isRenewal,
    createdAt,
    updatedAt,
    awaitedPolicies,
    pins,
    givenUp,
    slots,
    kept,
    origins,
  }
  const value = new TextEncoder().encode(JSON.stringify({ ...stored, lineage }))
  if (value.length <= VALUE_OCTETS_MAX) return value
  const bare = new TextEncoder().encode(JSON.stringify(stored))
  return bare.length <= VALUE_OCTETS_MAX || value.length > LARGE_VALUE_OCTETS_MAX ? bare : value
}

/** @param value the row of the service @throws LimitError */
export function checkLength(name: string, { length }: Uint8Array): void {
  if (length <= LARGE_VALUE_OCTETS_MAX) return
  throw new LimitError(`service "${name}" is too large (${length} bytes, limit ${LARGE_VALUE_OCTETS_MAX}); `
    + 'shorten its command, environment or labels, or move data into a config', { service: name })
}

/** The specification as every node will decode it, or why none can. */
export function decodedSpec(spec: ServiceSpec): z.ZodSafeParseResult<ServiceSpec> {
  return (isLegacy(spec.task) ? legacySpec : fieldsSpec).safeParse(JSON.parse(JSON.stringify(storedSpec(spec))))
}

function storedSpec(spec: ServiceSpec): object {
  if (isLegacy(spec.task)) return legacySpecOf(spec)
  const { command, constraints, entrypoint, env, force, networks, stopGraceMs } = spec.task
  const task = { ...withoutDefaults(spec.task), command, constraints, entrypoint, env, force, networks, stopGraceMs }
  return { ...spec, ports: storedRanges(spec.ports), task }
}
