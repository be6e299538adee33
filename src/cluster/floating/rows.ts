// A floating address in the table `cluster`. Its holder is in no row: see election.ts.
import { z } from 'zod'

export const FLOATING_ADDRESSES_MAX = 256
export const FLOATING_CONSTRAINTS_MAX = 16
export const CONSTRAINT_BYTES_MAX = 200
export const FLOATING_SERVICES_MAX = 32

export const FLOATING_PREFIX = 'floating/'

/** @param address in canonical form */
export const floatingKey = (address: string): string => FLOATING_PREFIX + address

/** Milliseconds since 1970. */
const time = z.number().min(0).max(8.64e15)

export const floatingRow = z.object({
  constraints: z.array(z.string()),
  /** Names of the services that it follows. Absent: it follows all. */
  services: z.array(z.string()).optional(),
  /** Its holder needs no majority. Absent: the cluster's rule applies. */
  onPartition: z.literal('continue').optional(),
  createdAt: time,
  updatedAt: time,
})
export type FloatingRow = z.output<typeof floatingRow>
