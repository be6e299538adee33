// Assembles the initramfs of one boot, in the "newc" format of the kernel's
// Documentation/driver-api/early-userspace/buffer-format.rst.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Images } from './images.ts'

/** A directory of this machine in the guest. Changes to a "copy" stay in the guest. */
export type Share = Readonly<{ source: string; target: string; mode: 'read_only' | 'writable' | 'copy' }>

const OWN_FILES = ['init', 'agent.py', 'guest-agent.service']
const REGULAR_FILE = 0o100000

export const tagOf = (index: number): string => `share${index}`

export function makeInitramfs({ kind, kernel }: Images, shares: readonly Share[]): Buffer {
  const mounts = shares.map(({ target, mode }, index) => `share_${mode} ${tagOf(index)} ${quote(`/root${target}`)}`)
  const cached = join(kernel, 'initramfs')
  return Buffer.concat([
    ...readdirSync(cached).map(name => entry(name, 0o755, readFileSync(join(cached, name)))),
    ...OWN_FILES.map(name =>
      entry(name, name === 'init' ? 0o755 : 0o644, readFileSync(join(import.meta.dirname, name)))
    ),
    entry('settings', 0o644, Buffer.from(`kind=${kind}\nmount_shares() {\n${mounts.join('\n')}\n}\n`)),
    entry('TRAILER!!!', 0, Buffer.alloc(0)),
  ])
}

const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`

function entry(name: string, permissions: number, data: Buffer): Buffer {
  // ino, mode, uid, gid, nlink, mtime, filesize, four device numbers, namesize, checksum
  const fields = [0, REGULAR_FILE | permissions, 0, 0, 1, 0, data.length, 0, 0, 0, 0, name.length + 1, 0]
  const header = Buffer.from(`070701${fields.map(field => field.toString(16).padStart(8, '0')).join('')}${name}\0`)
  return Buffer.concat([header, data].flatMap(part => [part, Buffer.alloc(-part.length & 3)]))
}
