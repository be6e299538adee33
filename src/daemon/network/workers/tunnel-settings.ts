// What the sockets and packet workers are started with. Forwarding is resumed only if all of it is unchanged.
import type { TapFeatures } from '../../../kernel/device/features.ts'
import type { Config } from '../../common/config.ts'
import type { UringUse } from './packet-worker.ts'

const PLANE = ['flowCache', 'flows', 'foldSegments', 'multiQueue', 'nice', 'policyConnections', 'recorderOctets',
  'spinMicros', 'udpGro', 'udpSegment', 'workers'] as const
const UNDERLAY = ['dscp', 'port', 'sourcePorts', 'ttl', 'udpChecksum'] as const

export type TunnelSettings = Readonly<{
  config: Readonly<{
    plane: Pick<Config['plane'], (typeof PLANE)[number]>
    underlay: Pick<Config['underlay'], (typeof UNDERLAY)[number]>
  }>
  offload: TapFeatures
  uring: UringUse
}>

export function tunnelConfigOf({ plane, underlay }: Config): TunnelSettings['config'] {
  return { plane: pick(plane, PLANE), underlay: pick(underlay, UNDERLAY) }
}

/** `saved`, completed with the settings that the release which saved it did not have. */
export function withNewSettings(saved: TunnelSettings, { config }: TunnelSettings): TunnelSettings {
  return { ...saved, config: {
    plane: { ...config.plane, ...saved.config.plane }, underlay: { ...config.underlay, ...saved.config.underlay },
  } }
}

function pick<T, Key extends keyof T>(from: T, keys: readonly Key[]): Pick<T, Key> {
  return Object.fromEntries(keys.map(key => [key, from[key]])) as Pick<T, Key>
}
