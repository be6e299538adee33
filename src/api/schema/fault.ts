// The schema of an injected fault.
import { z } from 'zod'
import {
  DURATION_MS_MAX, FAULT_DELAY_MS_MAX, FAULT_NODES_MAX, FAULT_RATE_BITS_MAX, FAULT_RATE_BITS_MIN,
} from '../limits.ts'

const which = z.string().min(1).max(128)
const percent = between(0, 100, 'percent').optional()
const SUFFERED = ['lossPercent', 'delayMs', 'duplicatePercent', 'reorderPercent', 'rateBits'] as const

/** POST /v1/faults */
export const faultAdd = z.strictObject({
  to: z.array(which).min(1).max(FAULT_NODES_MAX).optional()
    .describe('Node names or IDs, or VTEP addresses; default: all other nodes'),
  network: which.optional().describe('Affect only this network'),
  partition: z.boolean().optional().describe('Drop all traffic in both directions, including gossip'),
  mesh: z.boolean().optional().describe('Also affect gossip datagrams; the rate limit applies only to the tunnel'),
  lossPercent: percent,
  delayMs: between(0, FAULT_DELAY_MS_MAX, 'milliseconds').optional(),
  jitterMs: between(0, FAULT_DELAY_MS_MAX, 'milliseconds').optional()
    .describe('Maximum random variation of the delay, in either direction'),
  duplicatePercent: percent,
  reorderPercent: percent
    .describe('Percentage of packets that skip the delay; without a delay, they are held for 1 ms'),
  rateBits: between(FAULT_RATE_BITS_MIN, FAULT_RATE_BITS_MAX, 'bits per second').optional()
    .describe('Rate limit in bits per second, including headers, shared by all destinations'),
  seed: z.int().min(0).max(2 ** 31 - 1).optional().describe('Random seed; default: chosen at random'),
  forMs: between(1, DURATION_MS_MAX, 'milliseconds').optional()
    .describe('Remove the fault automatically after this time'),
}).superRefine((fault, context) => {
  const message = faultFault(fault)
  if (message !== null) context.addIssue({ code: 'custom', message })
})
export type FaultAdd = z.input<typeof faultAdd>

/** Describes a conflict between the options, or returns null. */
function faultFault({ delayMs = 0, jitterMs = 0, mesh, network, partition, ...fault }: FaultAdd): string | null {
  const suffers = SUFFERED.some(name => ({ ...fault, delayMs }[name] ?? 0) > 0)
  if (jitterMs > delayMs) return 'the jitter must not exceed the delay'
  if (partition !== true) {
    if (!suffers) return 'no fault specified; specify loss, delay, duplication, reordering, a rate or a partition'
    return mesh === true && network !== undefined ? 'conflicting options: --mesh cannot be combined with --network'
      : null
  }
  if (suffers) return 'conflicting options: --partition cannot be combined with other faults'
  return network === undefined ? null
    : 'conflicting options: --partition affects all networks and cannot be combined with --network'
}

function between(min: number, max: number, unit: string) {
  const error = `must be a number of ${unit} from ${min} to ${max}`
  return z.number({ error }).min(min, error).max(max, error)
}
