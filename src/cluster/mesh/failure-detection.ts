// The timings that decide how soon a silent node is doubtful, suspect and dead.
import { LAN_TIMINGS, type SwimTimings } from '../swim/timings.ts'
import { KEEP_ALIVE_TIMINGS, type KeepAliveTimings } from './keepalive-peer.ts'

export type FailureDetectionTimings = Readonly<{ timings: SwimTimings; keepAliveTimings: KeepAliveTimings }>

/**
 * Scales them together, so that a node is still doubtful well before it is dead: the orchestrator relies on that
 * order. The suspicion timeout is a multiple of the probe interval. Gossip and keep-alives keep their rate.
 */
export function failureDetectionTimings(multiplier: number): FailureDetectionTimings {
  const scaled = (ms: number): number => Math.round(ms * multiplier)
  return {
    timings: {
      ...LAN_TIMINGS,
      probeIntervalMs: scaled(LAN_TIMINGS.probeIntervalMs),
      probeTimeoutMs: scaled(LAN_TIMINGS.probeTimeoutMs),
      evidenceMs: scaled(LAN_TIMINGS.evidenceMs),
    },
    keepAliveTimings: {
      ...KEEP_ALIVE_TIMINGS,
      doubtfulAfterMs: scaled(KEEP_ALIVE_TIMINGS.doubtfulAfterMs),
      witnessMs: scaled(KEEP_ALIVE_TIMINGS.witnessMs),
    },
  }
}
