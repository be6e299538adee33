// Mounts of tasks in Docker's words: --mount, -v and --tmpfs become requests.
import { csvFields, INVALID_CSV } from '../../base/csv.ts'
import { resolve } from 'node:path'
import { UsageError } from '../../base/errors.ts'
import { withoutPasswords } from '../../base/redact.ts'
import type { MountInput } from '../client.ts'
import { memoryOf } from './resource-words.ts'

type Mount = MountInput & { type: NonNullable<MountInput['type']> }
type Key = Readonly<{
  /** The only type that has it. */
  type?: Mount['type']
  /** @param value "true" where only the key stands */
  take(mount: Mount, value: string, words: string): void
}>

const truth = (name: string, set: (mount: Mount, value: boolean) => void): Key['take'] => (mount, value, words) => {
  if (!/^(?:true|false|1|0)$/.test(value)) throw wrong(words, `${name} must be true or false`)
  set(mount, value === 'true' || value === '1')
}

const KEYS: Readonly<Record<string, Key>> = {
  type: { take: (mount, value, words) => {
    if (value !== 'bind' && value !== 'volume' && value !== 'tmpfs') {
      throw wrong(words, 'type must be bind, volume or tmpfs')
    }
    mount.type = value
  } },
  source: { take: (mount, value) => { mount.source = value } },
  target: { take: (mount, value) => { mount.target = value } },
  readonly: { take: truth('readonly', (mount, value) => { mount.readOnly = value }) },
  'bind-propagation': { type: 'bind', take: (mount, value) => {
    mount.propagation = value as NonNullable<Mount['propagation']>
  } },
  'volume-nocopy': { type: 'volume', take: truth('volume-nocopy', (mount, value) => { mount.noCopy = value }) },
  'volume-label': { type: 'volume', take: (mount, value) => {
    const at = value.indexOf('=')
    mount.labels = { ...mount.labels, [at < 0 ? value : value.slice(0, at)]: at < 0 ? '' : value.slice(at + 1) }
  } },
  'volume-driver': { type: 'volume', take: (_, value, words) => {
    if (value !== 'local') throw wrong(words, 'only the "local" volume driver is supported')
  } },
  'volume-opt': { type: 'volume', take: (mount, value) => {
    mount.driverOptions = { ...mount.driverOptions, ...driverOptionsOf([value])! }
  } },
  'tmpfs-size': { type: 'tmpfs', take: (mount, value) => { mount.sizeOctets = memoryOf('tmpfs-size')(value) } },
  'tmpfs-mode': { type: 'tmpfs', take: (mount, value, words) => { mount.mode = modeOf(value, words) } },
}
const ALIASES: Readonly<Record<string, string>> = { src: 'source', dst: 'target', destination: 'target', ro: 'readonly' }

/** "type=bind,source=/srv/a,target=/data,readonly", as CSV: with quotes a path may have commas. */
export function mountOf(words: string): MountInput {
  const mount: Mount = { type: 'volume', target: '' }
  const pairs = fieldsOf(words).map(field => {
    const at = field.indexOf('=')
    const name = (at < 0 ? field : field.slice(0, at)).toLowerCase()
    const key = ALIASES[name] ?? name
    if (!Object.hasOwn(KEYS, key)) {
      throw wrong(words, `unknown key "${name}"; valid keys: ${Object.keys(KEYS).join(', ')}${
        words.includes('volume-opt=o=') ? '; enclose "volume-opt=o=A,B" in double quotes' : ''}`)
    }
    if (at < 0 && !['readonly', 'volume-nocopy'].includes(key)) throw wrong(words, `"${name}" requires a value`)
    return [key, at < 0 ? 'true' : field.slice(at + 1)] as const
  })
  for (const [key, value] of pairs) KEYS[key]!.take(mount, value, words)
  const stray = pairs.find(([key]) => (KEYS[key]!.type ?? mount.type) !== mount.type)
  if (stray !== undefined) throw wrong(words, `${stray[0]} cannot be used with type=${mount.type}`)
  if (mount.target === '') throw wrong(words, 'target is required')
  if (mount.source === '') delete mount.source
  if (mount.type === 'bind' && mount.source === undefined) throw wrong(words, 'source is required for a bind mount')
  return mount.type === 'bind' && /^\.\.?(?:\/|$)/.test(mount.source!)
    ? { ...mount, source: resolve(mount.source!) } : mount
}

/** ["type=nfs", "o=addr=a"] -> { type: "nfs", o: "addr=a" }. The daemon checks them. */
export function driverOptionsOf(pairs: readonly string[]): MountInput['driverOptions'] {
  return pairs.length === 0 ? undefined : Object.fromEntries(pairs.map(pair => {
    const [key = '', ...value] = pair.split('=')
    return [key, value.join('=')]
  })) as MountInput['driverOptions']
}

const VOLUME_MODES = ['ro', 'rw', 'nocopy', 'private', 'rprivate', 'slave', 'rslave']

/** "/srv/a:/data:ro", "data:/data", "/data": paths begin with "/" or ".", all else is a volume. */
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
  const at = words.indexOf(':')
  const mount: MountInput = { type: 'tmpfs', target: at < 0 ? words : words.slice(0, at) }
  for (const option of at < 0 ? [] : words.slice(at + 1).split(',')) {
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

function fieldsOf(line: string): string[] {
  const fields = csvFields(line)
  if (fields === null) throw wrong(line, INVALID_CSV)
  return fields
}

function wrong(words: string, why: string): UsageError {
  return new UsageError(`--mount "${withoutPasswords(words)}": ${why}`)
}
