// Whether the data of a volume ties a task to a node. Its driver options show that, or the user declares it with a label.
import { isBind, type VolumeOptions } from './volume-options.ts'

/** Docker's formats have no field for the declaration, so it is a label of the volume. */
export const STORAGE_LABEL = 'tapmesh.storage'

/** "shared": the volume has the same files on every node. "disposable": a task can do without its files. */
export const STORAGE_KINDS = ['shared', 'disposable'] as const
export type Storage = typeof STORAGE_KINDS[number]

type Labels = Readonly<Record<string, string>>

const NETWORK_TYPES = ['nfs', 'nfs4', 'cifs', 'smb3', 'ceph', 'lustre', 'afs']
const MEMORY_TYPES = ['tmpfs', 'ramfs']
/** Several nodes can mount these at once. Two mounts of an ordinary file system on one disk would destroy it. */
const SHAREABLE_TYPES = [...NETWORK_TYPES, 'gfs2', 'ocfs2', 'virtiofs', '9p']

const canBeShared = (options: VolumeOptions | undefined): boolean =>
  options !== undefined && (isBind(options) || SHAREABLE_TYPES.includes(options.type))

/** Undefined: the volume keeps its data on its node. */
export function storageOf(options: VolumeOptions | undefined, labels: Labels = {}): Storage | undefined {
  const declared = labels[STORAGE_LABEL]
  if (declared === 'disposable' || (declared === 'shared' && canBeShared(options))) return declared
  if (declared === 'local' || options === undefined || isBind(options)) return undefined
  if (MEMORY_TYPES.includes(options.type)) return 'disposable'
  return NETWORK_TYPES.includes(options.type) ? 'shared' : undefined
}

/** Why the label cannot apply to a volume with these options; null if it can, or is absent. */
export function storageProblem(options: VolumeOptions | undefined, labels: Labels = {}): string | null {
  const declared = labels[STORAGE_LABEL]
  if (declared === undefined || (storageOf(options, labels) ?? 'local') === declared) return null
  if (declared !== 'shared') {
    return `label ${STORAGE_LABEL} is ${JSON.stringify(declared)}; specify "shared", "disposable" or "local"`
  }
  return options !== undefined
    ? `label ${STORAGE_LABEL}=shared does not apply to type "${options.type}", which nodes cannot share; remove the label`
    : `label ${STORAGE_LABEL}=shared needs the driver options of the shared storage, such as type=none, o=bind and `
      + 'device=DIRECTORY; add them, or for an external volume give the label to `tapmesh volume create`'
}

export function withoutStorage(labels: Labels): Record<string, string> {
  const { [STORAGE_LABEL]: _, ...others } = labels
  return others
}
