// A backup of a running node: its identity, cluster tables and secrets, as a compressed tar archive.
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { pipeline, Readable } from 'node:stream'
import { createGzip } from 'node:zlib'
import { ConflictError } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { isThere } from '../../../base/storage-error.ts'
import { TAR_END, tarMember } from '../../../base/tar.ts'
import { loadIdentity } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { sealingKey } from '../../../cluster/identity/sealing-key.ts'
import type { Needs } from '../../network/parts.ts'
import { notInCluster } from '../../store/records/link.ts'
import { FROM_BACKUP, RESTORED_FILE } from '../../store/restored.ts'

export const BACKUP_DIRECTORIES = ['identity', 'secrets'] as const

/** @throws ConfigError a file is damaged */
export function checkIdentity(stateDirectory: string): Identity | null {
  if (isThere(`${stateDirectory}/identity/sealing.key`)) sealingKey(stateDirectory)
  return loadIdentity(stateDirectory)
}

/** The archive has the state of one moment, however slowly it is read. */
export async function* createBackup(
  { clock, config, state }: Needs<'clock' | 'config' | 'state'>,
): AsyncGenerator<Buffer> {
  // Between jobs, the files and the tables match.
  while (state.disk.lastJob !== null) await state.disk.lastJob
  const { link } = state
  if (link === null) throw notInCluster()
  const directory = config.paths.state
  const [unsaved] = state.unsaved.values()
  if (unsaved !== undefined) {
    throw new ConflictError(`cannot back up this node while it has unsaved changes: ${unsaved.error}`)
  }
  checkIdentity(directory) // a restore would refuse a damaged one
  const owner = { uid: process.getuid!(), gid: process.getgid!(), modifiedMs: clock.wallMs() }
  const member = (path: string, content: Uint8Array | null): Buffer =>
    tarMember({ ...owner, path, content, mode: content === null ? 0o700 : 0o600 })
  // The daemon replaces these files only by renaming, so an open one keeps its content.
  const files = new Map<string, number>()
  try {
    for (const name of BACKUP_DIRECTORIES) {
      for (const entry of unlessMissing(() => readdirSync(`${directory}/${name}`, { withFileTypes: true })) ?? []) {
        const path = `${name}/${entry.name}`
        if (!entry.isDirectory()) files.set(path, openSync(`${directory}/${path}`, 'r'))
      }
    }
    const tables = link.snapshot()
    function* members(): Generator<Buffer> {
      yield member(RESTORED_FILE, Buffer.from(FROM_BACKUP))
      yield member('cluster.db', tables)
      for (const name of BACKUP_DIRECTORIES) yield member(name, null)
      for (const [path, fd] of files) yield member(path, readFileSync(fd))
      yield TAR_END
    }
    // An error reaches the reader through the last stream.
    yield* pipeline(Readable.from(members(), { objectMode: false }), createGzip(), () => {})
  } finally {
    for (const fd of files.values()) closeSync(fd)
    files.clear()
  }
}
