// Options of Docker's "local" volume driver: the volume is a file system that is mounted while tasks use it.
import { z } from 'zod'
import { text } from '../../../base/schemas.ts'

/** The kernel reads one page of mount options. */
export const VOLUME_OPTION_LENGTH_MAX = 4000

/** Operations of mount(8) on other mounts, and its own extensions. */
const UNSUPPORTED = /^(?:remount|move|r?shared|nofail|u?helper|x-mount\..*)$/i

const value = text.min(1, 'must not be empty').max(VOLUME_OPTION_LENGTH_MAX)
  .regex(/^\P{Cc}*$/u, 'must not contain control characters')

export const volumeOptions = z.object({
  type: z.string().describe('File system type, such as "nfs", "cifs" or "tmpfs"; "none" for a bind mount'),
  device: z.string().describe('What to mount, such as ":/export", "//server/share", "/dev/sdb1" or a directory'),
  o: z.string().optional().describe('Mount options, such as "addr=nfs.example.com,nfsvers=4" or "bind"'),
})
export type VolumeOptions = z.output<typeof volumeOptions>

export const requestedVolumeOptions = z.strictObject({
  type: z.string('is required: a file system type such as nfs or tmpfs, or "none" with o=bind')
    .regex(/^(?:[\w.]{1,32})?$/, 'must be a file system type such as nfs or tmpfs, or "none" with o=bind')
    .describe(volumeOptions.shape.type.description!),
  device: z.string('is required: what to mount, such as :/export, tmpfs or a directory').pipe(value)
    .describe(volumeOptions.shape.device.description!),
  o: value.or(z.literal('')).optional().describe(volumeOptions.shape.o.description!),
}, { error: issue => issue.code !== 'unrecognized_keys' ? undefined
  : `unsupported volume option "${issue.keys[0]}"; the local driver takes type, device and o` })
  .superRefine((options, context) => {
    const message = problemOf(options)
    if (message !== null) context.addIssue({ code: 'custom', message })
  })

function problemOf(options: VolumeOptions): string | null {
  const { device, type } = options
  const unsupported = mountOptionsOf(options).map(option => option.split('=')[0]!).find(name => UNSUPPORTED.test(name))
  if (unsupported !== undefined) return `the mount option "${unsupported}" is not supported for a volume; remove it`
  if (isBind(options)) return /^(?:\/|\{\{)/.test(device) ? null : 'the device of a bind volume must be an absolute path'
  if (['', 'none', 'bind'].includes(type)) return 'a volume without a file system type requires o=bind'
  if (/^(?:fuse|glusterfs|sshfs|davfs)/.test(type)) {
    return `type "${type}" needs a mount helper, and only kernel file systems are supported; mount it on each node, `
      + 'and use type=none with o=bind'
  }
  return type.startsWith('nfs') && serverOf(options) === null
    ? 'an NFS volume needs its server: specify o=addr=HOST and device=:/PATH' : null
}

/** "addr=a,ro" -> ["addr=a", "ro"]. A doubled comma is part of a password: mount.cifs(8). */
export function mountOptionsOf({ o = '' }: VolumeOptions): string[] {
  return o.match(/pass(?:word2?)?=(?:[^,]|,,)*|[^,]+/g) ?? []
}

export function isBind(options: VolumeOptions): boolean {
  return mountOptionsOf(options).some(option => option === 'bind' || option === 'rbind')
}

/** Host name or address of an NFS or SMB server: that of "addr=", or else that in the device. */
export function serverOf(options: VolumeOptions): string | null {
  const { device, type } = options
  const pattern = /^nfs4?$/.test(type) ? /^(\[[^\]]+\]|[^:/]+):/ : /^(?:cifs|smb3)$/.test(type) ? /^[/\\]{2}([^/\\]+)/
    : null
  if (pattern === null || isBind(options)) return null
  const given = mountOptionsOf(options).findLast(isAddressOption)?.replace(/^\w+=/, '')
  return (given || pattern.exec(device)?.[1])?.replace(/^\[(.*)\]$/, '$1') ?? null
}

export const isAddressOption = (option: string): boolean => /^(?:addr|ip)=/.test(option)
