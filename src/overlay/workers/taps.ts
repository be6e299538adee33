// The TAPs that the packet workers are given.
import type { Tap } from '../../kernel/device/tap-device.ts'

/** `netns` is null for the host's namespace. */
export type OpenPort = Readonly<{ slot: number; portId: number; tap: Tap; netns: string | null; device: string }>

/** What the packet workers do with TAPs, in this order. */
export type TapChanges = Readonly<{
  /** Slots. */
  detached: number[]
  closed: Tap[]
  attached: OpenPort[]
}>
