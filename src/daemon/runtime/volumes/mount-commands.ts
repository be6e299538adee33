// Every access to the file system of a volume with options. Each one runs in a child process, because a server that
// does not respond blocks any process that touches its mount.
import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { AbsentError, messageOf } from '../../../base/errors.ts'
import { withoutPasswords } from '../../../base/redact.ts'
import { printableLine } from '../../../base/text.ts'
import {
  isAddressOption, isBind, mountOptionsOf, serverOf, type VolumeOptions,
} from '../../../cluster/services/spec/volume-options.ts'
import { closeDescriptor, openMemory } from '../../../kernel/descriptor.ts'
import { hasMountsBelow } from '../../../kernel/namespace/mountpoints.ts'
import { joinWords, makeCgroup, removeCgroup } from '../../../kernel/process/cgroup.ts'
import { signalProcess } from '../../../kernel/process/processes.ts'
import { runProgram } from '../../../kernel/process/spawn.ts'
import { COPY_MS_MAX, MOUNT_MS_MAX } from './store.ts'

const OUTPUT_BYTES_MAX = 1000

/**
 * The options arrive as an fstab on descriptor 5, and -i keeps mount(8) from passing them to a helper, so no command
 * line shows a password.
 */
const MOUNT = 'mount -n -i -c -T /proc/self/fd/5 --target "$1"'

/**
 * Unmounting a recursive bind mount that is still shared would also unmount what is below its source. rmdir detaches
 * the copies in the namespaces of other tasks, and the process that drops the last one waits for the server.
 */
const UNMOUNT = `[ -z "$2" ] || mount -n -c --make-rprivate -- "$1"
umount -n -i -c -l -- "$1"
rmdir -- "$1" 2>/dev/null || :`

/** The files get their names only when all are copied, and never replace others: another node may do the same. */
const POPULATE = `cd -- "$1"
[ -w . ] || exit 0
entries=$(find . -mindepth 1 -maxdepth 1 ! -name '.tapmesh-copy.*' -print -quit)
[ -z "$entries" ] || exit 0
chown --reference="$2" .
chmod --reference="$2" .
copy=$(mktemp -d .tapmesh-copy.XXXXXXXX)
trap 'rm -rf -- "$copy"' EXIT
cp -aT -- "$2" "$copy"
sync -f .
find "$copy" -mindepth 1 -maxdepth 1 -exec mv -n -t . -- {} +`

/** @param cgroup for mount(8), because that of the daemon may deny access to block devices */
export async function mountVolume(point: string, options: VolumeOptions, cgroup: string | null): Promise<void> {
  const fstab = fstabLine(point, await withServerAddress(options))
  if (cgroup !== null) makeCgroup(cgroup)
  const handed = openMemory(Buffer.from(fstab))
  try {
    await run(MOUNT, [point], MOUNT_MS_MAX, { cgroup, handed })
  } finally {
    closeDescriptor(handed)
    if (cgroup !== null) removeCgroup(cgroup)
  }
}

export function unmountVolume(point: string): Promise<void> {
  return run(UNMOUNT, [point, hasMountsBelow(point) ? 'recursive' : ''], MOUNT_MS_MAX)
}

/** statfs(2) is never served from a cache. */
export function probeVolume(point: string): Promise<void> {
  return run('stat -f -- "$1" >/dev/null', [point], MOUNT_MS_MAX)
}

/** Copies the files of `source` into the volume if that is empty and writable. */
export function populateVolume(point: string, source: string): Promise<void> {
  return run(POPULATE, [point, source], COPY_MS_MAX)
}

/** The kernel's NFS and SMB clients take only an address. */
export async function withServerAddress(options: VolumeOptions,
  resolve = (host: string) => lookup(host, { order: 'ipv4first' })): Promise<VolumeOptions> {
  const server = serverOf(options)
  if (server === null) return options
  const { address } = isIP(server) !== 0 ? { address: server } : await resolve(server).catch(error => {
    throw new AbsentError(`cannot resolve the server "${server}": ${messageOf(error)}`)
  })
  return { ...options, o: [`addr=${address}`, ...mountOptionsOf(options).filter(one => !isAddressOption(one))].join(',') }
}

/** fstab(5) */
export function fstabLine(point: string, options: VolumeOptions): string {
  const fields = [options.device, point, isBind(options) ? 'none' : options.type, options.o || 'defaults']
  return `${fields.map(field => field.replaceAll(/[ \t\n\\#]/g, octalEscape)).join(' ')} 0 0\n`
}

const octalEscape = (character: string): string => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`

/** @throws AbsentError with the first line of the output */
async function run(script: string, words: readonly string[], timeoutMs: number,
  { cgroup = null, handed }: Readonly<{ cgroup?: string | null; handed?: number }> = {}): Promise<void> {
  const { exitCode, output } = await runProgram({
    argv: [...joinWords([cgroup]), '/bin/sh', '-ec', script, 'sh', ...words],
    cwd: '/', env: { PATH: process.env['PATH'] ?? '' }, handed,
  }, timeoutMs, OUTPUT_BYTES_MAX, pid => signalProcess(-pid, 'SIGKILL'))
  if (exitCode === 0) return
  if (exitCode === null) throw new AbsentError(`no response within ${timeoutMs / 1000} seconds`)
  const line = output.trim().split('\n')[0]!.replace(`mount: ${words[0]}: `, '').replace(/\.$/, '')
  throw new AbsentError(printableLine(withoutPasswords(line)) || `exit code ${exitCode}`)
}
