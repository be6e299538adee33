// Faults of a host's state directory: slow syncs, crashes, power cuts, and files that are lost, damaged or restored.
// A power cut returns each file directly in that directory to its content at its last sync. Subdirectories and file
// names are not modeled: they count as synced at once.
import { execFileSync } from 'node:child_process'
import fs, { existsSync, readdirSync, readFileSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { Host } from './host.test-kit.ts'
import { silently } from './network.test-kit.ts'

/** As in docs/how-to/upgrade.md#from-010. */
const ARCHIVED = /^(?:identity|secrets|cluster\.db.*)$/
const SYNCHRONOUS_FULL = 2
const SQLITE_IOERR = 10

/** How long a sync takes, by state directory. */
export const syncTimesMs = new Map<string, number>()
/** `hang`: no sync ends. `fail`: every sync fails. `refuse`: every transaction fails, although the disk has room. */
export const DISK_FAULTS = ['hang', 'fail', 'refuse'] as const
type DiskFault = typeof DISK_FAULTS[number]
/** By state directory, with the syncs that hang. */
const faults = new Map<string, Readonly<{ kind: DiskFault; hanging: (() => void)[] }>>()
const faultAt = (path: string) => [...faults].find(([directory]) => `${path}/`.startsWith(`${directory}/`))?.[1]
/** The last connection that has used each file. */
const databases = new Map<string | null, DatabaseSync>()

/** What is on disk, by inode, so that it follows a rename. `serial` orders syncs that overlap. */
const synced = new Map<string, Readonly<{ content: Buffer; serial: number }>>()
let syncCount = 0

function inodeOf(path: string): string {
  const { birthtimeMs, ino } = statSync(path)
  return `${ino} ${birthtimeMs}`
}

/**
 * A sync covers only what was written before it started.
 * @returns what completes it
 */
function beginSync(path: string, content: Buffer = readFileSync(path)): () => void {
  const [inode, serial] = [inodeOf(path), ++syncCount]
  return () => {
    if (serial > (synced.get(inode)?.serial ?? 0)) synced.set(inode, { content, serial })
  }
}

function syncNow(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.isFile() === true) beginSync(path)()
}

/** SQLite writes to the main file only in a checkpoint, which syncs it. */
const contentOnDisk = (path: string): Buffer =>
  path.endsWith('.db') ? readFileSync(path) : synced.get(inodeOf(path))?.content ?? Buffer.alloc(0)

function syncLater(fd: number, done: (error: Error | null) => void): void {
  const link = `/proc/self/fd/${fd}`
  const complete = statSync(link).isFile() ? beginSync(link) : () => {}
  const path = readlinkSync(link)
  const end = (): void => {
    const fault = faultAt(path)
    if (fault?.kind === 'hang') return void fault.hanging.push(end)
    if (fault?.kind === 'fail') return done(Object.assign(new Error('EIO: i/o error, fsync'), { code: 'EIO' }))
    complete()
    done(null)
  }
  setTimeout(end, syncTimesMs.get(dirname(path)) ?? 0)
}

// The files are in memory, so the real calls would do nothing.
Object.assign(fs, { fsyncSync: (fd: number): void => syncNow(`/proc/self/fd/${fd}`), fsync: syncLater,
  fdatasync: syncLater })
syncBuiltinESMExports()

// SQLite's own syncs cannot be intercepted, so they are inferred. It syncs the log before a checkpoint, which any commit
// may start, and in every commit with `synchronous = FULL`.
const { exec, prepare } = DatabaseSync.prototype

DatabaseSync.prototype.prepare = function(...args) {
  databases.set(this.location(), this)
  if (args[0].startsWith('PRAGMA wal_checkpoint')) syncNow(`${this.location()}-wal`)
  return prepare.apply(this, args)
}

DatabaseSync.prototype.exec = function(sql) {
  const path = this.location()
  if (sql !== 'COMMIT' || path === null) return exec.call(this, sql)
  if (faultAt(path)?.kind === 'refuse') throw Object.assign(new Error('disk I/O error'), { errcode: SQLITE_IOERR })
  const modifiedMs = (): number | undefined => statSync(path, { throwIfNoEntry: false })?.mtimeMs
  const beforeMs = modifiedMs()
  exec.call(this, sql)
  const isFull = Number(prepare.call(this, 'PRAGMA synchronous').get()!['synchronous']) >= SYNCHRONOUS_FULL
  if (isFull || modifiedMs() !== beforeMs) syncNow(`${path}-wal`)
}

export const pathIn = ({ config }: Host, name: string): string => `${config.paths.state}/${name}`

const filesIn = (directory: string): string[] =>
  readdirSync(directory, { withFileTypes: true }).filter(entry => entry.isFile()).map(({ name }) =>
    `${directory}/${name}`
  )

const taskDirectories = (state: string): string[] =>
  existsSync(`${state}/tasks`) ? readdirSync(`${state}/tasks`).map(name => `${state}/tasks/${name}`) : []

export function breakDisk(host: Host, kind: DiskFault): void {
  repairDisk(host)
  faults.set(host.config.paths.state, { kind, hanging: [] })
}

export const hasBrokenDisk = ({ config }: Host): boolean => faults.has(config.paths.state)

export function repairDisk({ config }: Host): void {
  for (const end of faults.get(config.paths.state)?.hanging ?? []) setTimeout(end, 0)
  faults.delete(config.paths.state)
}

/** SQLite does this by itself after some hundred changes. */
export function checkpoint(host: Host): void {
  const database = databases.get(pathIn(host, 'cluster.db'))
  if (database?.isOpen === true) database.prepare('PRAGMA wal_checkpoint').all()
}

/** The kernel does this by itself after about half a minute. */
export function writeBack({ config }: Host): void {
  for (const path of filesIn(config.paths.state)) syncNow(path)
}

/** Like SIGKILL: the daemon stops unheard, and its files get back the contents of this moment, in the same inodes. */
export async function kill(host: Host): Promise<void> {
  const { state } = host.config.paths
  const contents = new Map(
    filesIn(state).map(path => [path, { written: readFileSync(path), onDisk: contentOnDisk(path) }]),
  )
  const [directories, processes] = [new Set(taskDirectories(state)), new Set(host.processes)]
  await silently(host.address, () => host.stop())
  // The orderly stop lets a start finish that a real kill would have ended.
  for (const one of host.processes) if (!processes.has(one)) one.signal('SIGKILL')
  for (const path of taskDirectories(state)) if (!directories.has(path)) rmSync(path, { recursive: true })
  for (const path of filesIn(state)) if (!contents.has(path)) rmSync(path)
  for (const [path, { onDisk, written }] of contents) {
    writeFileSync(path, written, { mode: 0o600 })
    // Overrides the syncs of the orderly stop, and those that are still running.
    beginSync(path, onDisk)()
  }
}

/** Like kill(), but the tasks end too, and what was not synced is lost. */
export async function cutPower(host: Host): Promise<void> {
  await kill(host)
  for (const path of filesIn(host.config.paths.state)) writeFileSync(path, contentOnDisk(path))
  await host.powerOff()
}

export function deleteFiles(host: Host, names: readonly string[]): void {
  for (const name of names) rmSync(pathIn(host, name), { recursive: true, force: true })
}

/** Inverts the byte that follows `percent` of the file. */
export function damage(host: Host, name: string, percent: number): void {
  const path = pathIn(host, name)
  if (!existsSync(path)) return
  const content = readFileSync(path)
  content[Math.floor(content.length * percent / 100)]! ^= 0xff
  writeFileSync(path, content)
}

const archivedNames = ({ config }: Host): string[] =>
  readdirSync(config.paths.state).filter(name => ARCHIVED.test(name))

export function tar(host: Host, archive: string): void {
  execFileSync('tar', ['-czf', archive, '-C', host.config.paths.state, ...archivedNames(host)])
}

export function untar(host: Host, archive: string): void {
  deleteFiles(host, archivedNames(host))
  execFileSync('tar', ['-xzmf', archive, '-C', host.config.paths.state])
}

export function forgetDisks(): void {
  syncTimesMs.clear()
  databases.clear()
  synced.clear()
}
