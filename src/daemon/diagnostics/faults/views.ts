// The views of injected faults, and the operations on them.
import { z } from 'zod'
import { count, time } from '../../common/view-parts.ts'

export const faultShape = z.strictObject({
  id: z.string().describe('Sequential ID ("1", "2", …), not reused while the daemon runs'),
  to: z.array(z.string()).nullable().describe('Target nodes and VTEPs as specified; null for all'),
  network: z.string().nullable().describe('The affected network; null for all'),
  partition: z.boolean().describe('Whether all traffic, including gossip, is blocked in both directions'),
  mesh: z.boolean().describe('Whether gossip datagrams are also affected'),
  lossPercent: z.number(),
  delayMs: z.number(),
  jitterMs: z.number().describe('Maximum random deviation from the delay'),
  duplicatePercent: z.number(),
  reorderPercent: z.number(),
  rateBits: z.number().describe('Rate limit in bits per second, including headers; 0 for unlimited'),
  seed: z.int().describe('Random seed; the same seed and traffic give the same result'),
  createdAt: time,
  endsAt: time.nullable().describe('Expiry time; null if it lasts until removed or until the daemon stops'),
  counts: z.strictObject({
    passed: count,
    lost: count,
    delayed: count,
    doubled: count,
    reordered: count,
    full: count.describe('Dropped because the rate limit queue or the delay queue was full'),
  }).describe('Datagram counts by outcome'),
}).meta({ id: 'Fault' })
export interface FaultView extends z.output<typeof faultShape> {}

/** An absent field means that the effect is not applied. */
export type FaultSpec = Readonly<{
  to?: readonly string[] | undefined
  network?: string | undefined
  partition?: boolean | undefined
  mesh?: boolean | undefined
  lossPercent?: number | undefined
  delayMs?: number | undefined
  jitterMs?: number | undefined
  duplicatePercent?: number | undefined
  reorderPercent?: number | undefined
  rateBits?: number | undefined
  seed?: number | undefined
  /** The fault ends by itself after this time. */
  forMs?: number | undefined
}>
