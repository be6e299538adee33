// Reads a backup, which `tapmesh backup` or tar has written, and checks all of it.
import { lstatSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { pipeline, Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { makeDirectoryWith } from '../../../base/durable-files.ts'
import { ConfigError } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { isThere } from '../../../base/storage-error.ts'
import { printableLine } from '../../../base/text.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { ArchiveError, unpack } from '../../runtime/volumes/archive.ts'
import { RESTORED_FILE } from '../../store/restored.ts'
import { openStore } from '../../store/store.ts'
import { BACKUP_DIRECTORIES, checkIdentity } from './backup.ts'

/** Uncompressed. The largest tables and the most secrets and configs together take about half of it. */
export const BACKUP_BYTES_MAX = 4 * 2 ** 30
const GZIP_MAGIC = 0x1f

/**
 * @param scratch a private, empty directory
 * @returns a state directory inside `scratch` with the files of the backup, which now belong to this user only
 * @throws ArchiveError
 */
export async function unpackBackup(
  source: AsyncIterable<Buffer>,
  scratch: string,
  wallMs: number,
): Promise<{ directory: string; identity: Identity }> {
  const [raw, directory] = [`${scratch}/archive`, `${scratch}/state`]
  for (const path of [raw, directory]) mkdirSync(path, { mode: 0o700 })
  const archive = Readable.from(decompressed(source), { objectMode: false })
  await unpack(archive, raw, false, new AbortController().signal)
  for (const name of readdirSync(raw)) {
    const isDirectory = BACKUP_DIRECTORIES.some(one => one === name)
    // The documented tar command takes "cluster.db*", which includes copies that were moved aside.
    if (!isDirectory && name !== RESTORED_FILE && !name.startsWith('cluster.db')) {
      throw new ArchiveError(`it contains "${printableLine(name)}", so it is not a backup of a node`)
    }
    checkType(raw, name, isDirectory)
  }
  for (const name of ['identity', 'cluster.db']) {
    if (!isThere(`${raw}/${name}`)) throw new ArchiveError(`it lacks "${name}"`)
  }
  for (const name of BACKUP_DIRECTORIES) {
    const files = (unlessMissing(() => readdirSync(`${raw}/${name}`)) ?? []).map(file => {
      checkType(raw, `${name}/${file}`, false)
      return { name: file, text: readFileSync(`${raw}/${name}/${file}`, 'utf8'), mode: 0o600 }
    })
    await makeDirectoryWith(`${directory}/${name}`, files)
  }
  copyTables(raw, directory)
  try {
    const identity = checkIdentity(directory)!
    openStore(`${directory}/cluster.db`, wallMs).close()
    return { directory, identity }
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    // Without the advice, which is to restore the file from a backup.
    throw new ArchiveError(error.message.replaceAll(`${directory}/`, '').replace(/; restore it .*/, ''))
  }
}

/** Copies cluster.db, which no process has open, with its log. */
export function copyTables(from: string, to: string): void {
  for (const name of ['cluster.db', 'cluster.db-wal']) {
    const content = unlessMissing(() => readFileSync(`${from}/${name}`))
    if (content !== undefined) writeFileSync(`${to}/${name}`, content, { mode: 0o600, flush: true })
  }
}

function checkType(root: string, path: string, isDirectory: boolean): void {
  const stat = lstatSync(`${root}/${path}`)
  const name = printableLine(path)
  if (!(isDirectory ? stat.isDirectory() : stat.isFile())) {
    throw new ArchiveError(`"${name}" is not a ${isDirectory ? 'directory' : 'regular file'}`)
  }
  // A sparse file is larger than its archive.
  if (stat.size > BACKUP_BYTES_MAX / 8) throw new ArchiveError(`"${name}" is too large (${stat.size} bytes)`)
}

/** Also accepts an archive that is not compressed. */
async function* decompressed(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const chunks = source[Symbol.asyncIterator]()
  const first = await chunks.next()
  if (first.done === true) return
  async function* all(): AsyncGenerator<Buffer> {
    yield first.value
    yield* { [Symbol.asyncIterator]: () => chunks }
  }
  let bytes = 0
  try {
    for await (const chunk of first.value[0] === GZIP_MAGIC ? pipeline(all(), createGunzip(), () => {}) : all()) {
      bytes += chunk.length
      if (bytes > BACKUP_BYTES_MAX) throw new ArchiveError(`it has more than ${BACKUP_BYTES_MAX} bytes`)
      yield chunk
    }
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    if (!code.startsWith('Z_')) throw error
    throw new ArchiveError(code === 'Z_BUF_ERROR' ? 'the archive is truncated' : `the archive is corrupt (${message})`)
  }
}
