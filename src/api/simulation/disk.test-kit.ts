// Faults of a host's state directory: slow syncs, crashes, and files that are lost, damaged or restored.
import { execFileSync } from 'node:child_process'
import fs, { existsSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { Host } from './host.test-kit.ts'
import { silently } from './network.test-kit.ts'

/** As in docs/how-to/upgrade-0.1.0.md. */
const ARCHIVED = /^(?:identity|secrets|cluster\.db.*)$/

/** How long a sync takes, by state directory. */
export const syncTimesMs = new Map<string, number>()
/** The last connection that has used each file. */
const databases = new Map<string | null, DatabaseSync>()

// The files are in memory, so the real call would do nothing.
Object.assign(fs, {
  fdatasync(fd: number, done: (error: null) => void): void {
    setTimeout(done, syncTimesMs.get(dirname(readlinkSync(`/proc/self/fd/${fd}`))) ?? 0, null)
  },
})
syncBuiltinESMExports()

const { prepare } = DatabaseSync.prototype
DatabaseSync.prototype.prepare = function(...args) {
  databases.set(this.location(), this)
  return prepare.apply(this, args)
}

export const pathIn = ({ config }: Host, name: string): string => `${config.paths.state}/${name}`

const filesIn = (directory: string): string[] =>
  readdirSync(directory, { withFileTypes: true }).filter(entry => entry.isFile()).map(({ name }) =>
    `${directory}/${name}`
  )

/** SQLite does this by itself after some hundred changes. */
export function checkpoint(host: Host): void {
  const database = databases.get(pathIn(host, 'cluster.db'))
  if (database?.isOpen === true) database.exec('PRAGMA wal_checkpoint')
}

/** Like SIGKILL: the daemon stops unheard, and its files get back the contents of this moment, in the same inodes. */
export async function kill(host: Host): Promise<void> {
  const { state } = host.config.paths
  const contents = new Map(filesIn(state).map(path => [path, readFileSync(path)]))
  await silently(host.address, () => host.stop())
  for (const path of filesIn(state)) if (!contents.has(path)) rmSync(path)
  for (const [path, content] of contents) writeFileSync(path, content, { mode: 0o600 })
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
}
