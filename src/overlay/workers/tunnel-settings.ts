// What the sockets and packet workers are started with. Forwarding is resumed only if all of it is unchanged.
import type { TapFeatures } from '../../kernel/device/features.ts'
import { defaultRealtimePercent } from '../../base/realtime-default.ts'
import type { UringUse } from './packet-worker.ts'

const PLANE = ['flowCache', 'flows', 'foldSegments', 'multiQueue', 'nice', 'policyConnections',
  'recorderOctets', 'spinMicros', 'udpGro', 'udpSegment', 'workers'] as const
const UNDERLAY = ['dscp', 'port', 'sourcePorts', 'ttl', 'udpChecksum'] as const

/** The daemon's settings of the same names, which docs/reference/settings.md describes. */
export type WorkerSettings = Readonly<{ plane: PlaneSettings; underlay: UnderlaySettings }>

type PlaneSettings = Readonly<{
  flowCache: boolean; flows: number; foldSegments: boolean; multiQueue: boolean; nice: number
  policyConnections: number; queueing: boolean; realtimePercent: number; recorderOctets: number; spinMicros: number
  udpGro: boolean; udpSegment: boolean; workers: number
}>
type UnderlaySettings = Readonly<{
  dscp: 'inherit' | 'zero'; port: number; sourcePorts: number; ttl: number; udpChecksum: boolean
}>

export type TunnelSettings = Readonly<{
  config: Readonly<{
    /** Newer settings are omitted at their defaults, because a release does not resume with one that it does not know. */
    plane: Pick<PlaneSettings, (typeof PLANE)[number]> & { realtimePercent?: number; queueing?: false }
    underlay: UnderlaySettings
  }>
  offload: TapFeatures
  uring: UringUse
}>

export function tunnelConfigOf({ plane, underlay }: WorkerSettings): TunnelSettings['config'] {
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
