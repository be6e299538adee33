// The counters of the election of floating addresses.
import { zeroCounters } from '../swim/context.ts'

export const FLOATING_COUNTERS = ['malformed', 'wrongSender', 'grantsFull'] as const
export type FloatingCounters = Record<(typeof FLOATING_COUNTERS)[number], number>

export const makeFloatingCounters = (): FloatingCounters => zeroCounters(FLOATING_COUNTERS)
