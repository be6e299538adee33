// Which node has which named volume. A node writes its rows from its volumes directory. The table is not owned, because
// a new boot voids owned rows, and a slot must not start elsewhere while they are written again.
import { z } from 'zod'
import { STORAGE_KINDS } from './spec/volume-storage.ts'

export const TABLE_VOLUME = 'volume'

/** The slots, such as "db.1,db.2", whose data a volume had before any task of this cluster used it. */
export const SLOTS_LABEL = 'tapmesh.slots'
/** The time of such a use. It is the earliest, so that the use of any other copy by a task counts more. */
export const DECLARED_USE_MS = 1

/** A volume remembers this many slots: those that used it last. */
export const VOLUME_USES_MAX = 32

/** By slotKey(): when the slot last started a task on this volume, in milliseconds since 1970. */
export const volumeUses = z
  .record(z.string().max(64), z.number().min(0))
  .refine(uses => Object.keys(uses).length <= VOLUME_USES_MAX)
export type VolumeUses = z.output<typeof volumeUses>

/** By volumeKey(). Written by the node, and deleted by a manager once the node has been removed. */
export const volumeRow = z.object({
  uses: volumeUses,
  /** It has no files, and no slot has used it. */
  isBlank: z.boolean().optional(),
  /** Its directory is gone, although the volume was never removed. */
  isLost: z.boolean().optional(),
  /** Absent: its data is on the node. 0.2.0 takes every row for such a volume, and so keeps its slots in place. */
  storage: z.enum(STORAGE_KINDS).optional(),
})
export type VolumeRow = z.output<typeof volumeRow>

/** One node's volume. Other nodes can have volumes of the same name, with other data. */
export type VolumeFact = Readonly<VolumeRow & { name: string; node: string }>

export const volumeKey = (node: string, name: string): string => `${node}/${name}`

export function volumeFactOf(key: string, { isBlank, isLost, storage, uses }: VolumeRow): VolumeFact {
  const slash = key.indexOf('/')
  return { node: key.slice(0, slash), name: key.slice(slash + 1), uses, isBlank, isLost, storage }
}

export function lostVolumeText(volume: string, node: string): string {
  return `the data of volume "${volume}" is missing on ${node}; restore it there with `
    + `\`tapmesh volume import ${volume} FILE\`, or give it up with \`tapmesh volume rm ${volume}\``
}
