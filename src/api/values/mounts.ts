// Parses Docker's mount options --mount, -v and --tmpfs into requests.
import { csvFields, INVALID_CSV } from '../../base/csv.ts'
import { resolve } from 'node:path'
import { UsageError } from '../../base/errors.ts'
import { withoutPasswords } from '../../base/redact.ts'
import type { MountInput } from '../client.ts'
import { memoryOf } from './resources.ts'
import { keyAndValue } from './words.ts'

type Mount = MountInput & { type: NonNullable<MountInput['type']> }

/** The keys of --mount, each with the only mount type that accepts it, or null for all types. */
const KEYS: Readonly<Record<string, Mount['type'] | null>> = {
  type: null, source: null, target: null, readonly: null, 'bind-propagation': 'bind', 'volume-nocopy': 'volume',
  'volume-label': 'volume', 'volume-driver': 'volume', 'volume-opt': 'volume', 'tmpfs-size': 'tmpfs', 'tmpfs-mode': 'tmpfs',
}
const ALIASES: Readonly<Record<string, string>> = { src: 'source', dst: 'target', destination: 'target', ro: 'readonly' }

/** "type=bind,source=/srv/a,target=/data,readonly", as CSV: with quotes a path may have commas. */
export function mountOf(words: string): MountInput {
  const mount: Mount = { type: 'volume', target: '' }
  const fields = csvFields(words)
  if (fields === null) throw wrong(words, INVALID_CSV)
  const pairs = fields.map(field => {
    const [written, value] = keyAndValue(field)
    const name = written.toLowerCase()
    const key = ALIASES[name] ?? name
    if (!Object.hasOwn(KEYS, key)) {
      throw wrong(words, `unknown key "${name}"; valid keys: ${Object.keys(KEYS).join(', ')}${
        words.includes('volume-opt=o=') ? '; enclose "volume-opt=o=A,B" in double quotes' : ''}`)
    }
    if (value === undefined && !['readonly', 'volume-nocopy'].includes(key)) throw wrong(words, `"${name}" requires a value`)
    return [key, value ?? 'true'] as const
  })
  for (const [key, value] of pairs) Object.assign(mount, fieldsOfKey(key, value, mount, words))
  const stray = pairs.find(([key]) => (KEYS[key] ?? mount.type) !== mount.type)
  if (stray !== undefined) throw wrong(words, `${stray[0]} cannot be used with type=${mount.type}`)
  if (mount.target === '') throw wrong(words, 'target is required')
  if (mount.source === '') delete mount.source
  if (mount.type === 'bind' && mount.source === undefined) throw wrong(words, 'source is required for a bind mount')
  return mount.type === 'bind' && /^\.\.?(?:\/|$)/.test(mount.source!)
    ? { ...mount, source: resolve(mount.source!) } : mount
}

function fieldsOfKey(key: string, value: string, mount: Mount, words: string): Partial<Mount> {
  switch (key) {
    case 'type':
      if (value === 'bind' || value === 'volume' || value === 'tmpfs') return { type: value }
      throw wrong(words, 'type must be bind, volume or tmpfs')
    case 'readonly':
    case 'volume-nocopy':
      if (!/^(?:true|false|1|0)$/.test(value)) throw wrong(words, `${key} must be true or false`)
      return { [key === 'readonly' ? 'readOnly' : 'noCopy']: value === 'true' || value === '1' }
    case 'bind-propagation': return { propagation: value as Mount['propagation'] }
    case 'volume-label': return { labels: { ...mount.labels, ...mappingOf([value]) } }
    case 'volume-driver':
      if (value === 'local') return {}
      throw wrong(words, 'only the "local" volume driver is supported; its volume-opt can mount NFS, SMB or a directory')
    case 'volume-opt': return { driverOptions: { ...mount.driverOptions, ...driverOptionsOf([value])! } }
    case 'tmpfs-size': return { sizeOctets: memoryOf(key)(value) }
    case 'tmpfs-mode': return { mode: modeOf(value, words) }
    default: return { [key]: value }
  }
}

function mappingOf(pairs: readonly string[]): Record<string, string> {
  return Object.fromEntries(pairs.map(pair => keyAndValue(pair)).map(([key, value = '']) => [key, value]))
}

/** ["type=nfs", "o=addr=a"] -> { type: "nfs", o: "addr=a" }. The daemon checks them. */
export function driverOptionsOf(pairs: readonly string[]): MountInput['driverOptions'] {
  return pairs.length === 0 ? undefined : mappingOf(pairs) as MountInput['driverOptions']
}

const VOLUME_MODES = ['ro', 'rw', 'nocopy', 'private', 'rprivate', 'slave', 'rslave']

/** "/srv/a:/data:ro", "data:/data", "/data". A source that starts with "/" or "." is a path; any other is a volume. */
export function volumeOf(words: string): MountInput {
  const parts = words.split(':')
  const [source, target, modes = ''] = parts.length === 1 ? [undefined, words] : parts
  if (parts.length > 3 || target === undefined || target === '' || source === '') {
    throw new UsageError(`--volume "${words}": expected SOURCE:TARGET[:ro]; use --mount if a path contains ":"`)
  }
  const said = modes === '' ? [] : modes.split(',')
  const strange = said.find(mode => !VOLUME_MODES.includes(mode))
  if (strange !== undefined) {
    throw new UsageError(`--volume "${words}": unknown option "${strange}"; valid options: ${VOLUME_MODES.join(', ')}`)
  }
  const propagation = said.find(mode => /private|slave/.test(mode)) as MountInput['propagation']
  const readOnly = said.includes('ro') || undefined
  if (source !== undefined && /^[/.]/.test(source)) {
    return { type: 'bind', source: resolve(source), target, readOnly, propagation, createSource: true }
  }
  return { type: 'volume', source, target, readOnly, noCopy: said.includes('nocopy') || undefined, propagation }
}

/** "/run" or "/run:size=64m,mode=755,exec" */
export function tmpfsOf(words: string): MountInput {
  const [target, options] = keyAndValue(words, ':')
  const mount: MountInput = { type: 'tmpfs', target }
  for (const option of options?.split(',') ?? []) {
    const [key = '', value = ''] = option.split('=')
    if (key === 'size') mount.sizeOctets = memoryOf('--tmpfs size')(value)
    else if (key === 'mode') mount.mode = modeOf(value, words)
    else if (key === 'exec') mount.exec = true
    else if (key === 'ro') mount.readOnly = true
    else if (!['rw', 'noexec', 'nosuid', 'nodev'].includes(key)) {
      throw new UsageError(`--tmpfs "${words}": unknown option "${key}"; valid options: size=, mode=, exec, noexec, `
        + 'nosuid, nodev, ro, rw')
    }
  }
  return mount
}

function modeOf(text: string, words: string): number {
  if (!/^[0-7]{1,5}$/.test(text)) throw wrong(words, `"${text}" is not an octal mode such as 1777`)
  return Number.parseInt(text, 8)
}

function wrong(words: string, why: string): UsageError {
  return new UsageError(`--mount "${withoutPasswords(words)}": ${why}`)
}
