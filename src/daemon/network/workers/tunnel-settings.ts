// What the sockets and packet workers are started with. Forwarding is resumed only if all of it is unchanged.
import type { TapFeatures } from '../../../kernel/device/features.ts'
import type { Config } from '../../common/config.ts'
import { defaultRealtimePercent } from '../../../base/realtime-default.ts'
import type { UringUse } from './packet-worker.ts'

const PLANE = ['flowCache', 'flows', 'foldSegments', 'multiQueue', 'nice', 'policyConnections',
  'recorderOctets', 'spinMicros', 'udpGro', 'udpSegment', 'workers'] as const
const UNDERLAY = ['dscp', 'port', 'sourcePorts', 'ttl', 'udpChecksum'] as const

export type TunnelSettings = Readonly<{
  config: Readonly<{
    /** Newer settings are omitted at their defaults, because a release does not resume with one that it does not know. */
    plane: Pick<Config['plane'], (typeof PLANE)[number]> & { realtimePercent?: number; queueing?: false }
    underlay: Pick<Config['underlay'], (typeof UNDERLAY)[number]>
  }>
  offload: TapFeatures
  uring: UringUse
}>

export function tunnelConfigOf({ plane, underlay }: Config): TunnelSettings['config'] {
  const { nice, queueing, realtimePercent } = plane
  return { plane: { ...pick(plane, PLANE), ...realtimePercent !== defaultRealtimePercent(nice) && { realtimePercent },
    ...!queueing && { queueing } }, underlay: pick(underlay, UNDERLAY) }
}

export function realtimePercentOf({ plane }: TunnelSettings['config']): number {
  return plane.realtimePercent ?? defaultRealtimePercent(plane.nice)
}

/** `saved`, completed with the settings that the release which saved it did not have. */
export function withNewSettings(saved: TunnelSettings, { config }: TunnelSettings): TunnelSettings {
  const { realtimePercent: _, queueing: _queueing, ...plane } = config.plane
  return { ...saved, config: {
    plane: { ...plane, ...saved.config.plane }, underlay: { ...config.underlay, ...saved.config.underlay },
  } }
}

function pick<T, Key extends keyof T>(from: T, keys: readonly Key[]): Pick<T, Key> {
  return Object.fromEntries(keys.map(key => [key, from[key]])) as Pick<T, Key>
}
