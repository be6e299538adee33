// What the tables count. daemon/diagnostics/counters/ describes each counter.
import { zeroCounters } from '../swim/context.ts'

const NAMES = [
  'messagesIn', 'messagesOut', 'octetsIn', 'octetsOut', 'malformed', 'misdirected', 'replayed',
  'accepted', 'known', 'unknownTable', 'notOwner', 'oldEpoch', 'ownerGone', 'expiredTombstone', 'refusedByCheck',
  'notAgreed', 'overtaken', 'twin', 'rowsFull', 'ownerFull', 'quarantined', 'quarantineFull',
  'newsDropped', 'exchanges', 'throttled', 'bulkRefused', 'crowded', 'inboxFull',
  'tombstonesPurged', 'tombstonesCut', 'staleDropped', 'staleRefused', 'epochRaises', 'restampsFull', 'clockSteps',
] as const
export type TablesCounters = Record<(typeof NAMES)[number], number>

export const makeCounters = (): TablesCounters => zeroCounters(NAMES)
