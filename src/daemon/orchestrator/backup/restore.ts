// Restores a stopped node from a backup. What the node still has and is newer than the backup is kept: keys, secrets
// and the list of nodes. Volumes, state.db and tasks are not touched.
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { replaceFile, syncDirectory } from '../../../base/atomic-files.ts'
import { ConfigError, ConflictError, TapmeshError } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { errnoName, unwritable } from '../../../base/storage-error.ts'
import { plural } from '../../../base/text.ts'
import { readAuthority, readNodeCertificate, tryPem, validityFault } from '../../../cluster/identity/certificates.ts'
import { identityDirectory, loadIdentity } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { compareNotices, noticeOf } from '../../../cluster/identity/keyring.ts'
import { keyStorePath, loadNetworkKeys } from '../../../cluster/sealing/key-store.ts'
import { EPOCHS_TABLE } from '../../../cluster/tables/epochs.ts'
import type { StoredRow } from '../../../cluster/tables/events.ts'
import { FUTURE_MAX_MS } from '../../../cluster/tables/parts.ts'
import { ownerOfKey } from '../../../cluster/tables/rows.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import { tryLockDirectory } from '../../../kernel/file-lock.ts'
import { Vault } from '../../runtime/secrets/vault.ts'
import { ArchiveError } from '../../runtime/volumes/archive.ts'
import { TABLE_NODE } from '../../store/records/shapes.ts'
import { readMarker, writeMarker } from '../../store/replica/history.ts'
import { commitRestore, finishRestore, FROM_BACKUP, RESTORED_FILE, stagingDirectory } from '../../store/restored.ts'
import { openStore } from '../../store/store.ts'
import { copyTables, unpackBackup } from './unpack.ts'

export type RestoreSpec = Readonly<{
  stateDirectory: string
  /** The setting `node.name`. */
  nodeName: string
  /** The cluster has no other node, and is to be rolled back. */
  force: boolean
  wallMs: number
}>

export type RestoreResult = Readonly<{ node: string; cluster: string; warnings: string[] }>

export function daemonRunsError(): ConflictError {
  return new ConflictError(
    'cannot restore while the daemon or another restore is running; run `systemctl stop tapmesh` first, '
      + 'which leaves tasks running',
  )
}

/** @throws ArchiveError, ConflictError: nothing has changed */
export async function restoreBackup(source: AsyncIterable<Buffer>, spec: RestoreSpec): Promise<RestoreResult> {
  const { stateDirectory } = spec
  let lock: number | null = null
  try {
    makeDirectory(stateDirectory, 0o700)
    lock = tryLockDirectory(stateDirectory)
    if (lock === null) throw daemonRunsError()
    finishRestore(stateDirectory)
    try {
      return await prepare(source, spec)
    } finally {
      finishRestore(stateDirectory)
    }
  } catch (error) {
    if (error instanceof ArchiveError) {
      throw new ArchiveError(`cannot restore this backup: ${error.message}; nothing was changed`)
    }
    throw error instanceof TapmeshError || errnoName(error) === null ? error : unwritable(stateDirectory, error)
  } finally {
    if (lock !== null) closeDescriptor(lock)
  }
}

async function prepare(source: AsyncIterable<Buffer>, spec: RestoreSpec): Promise<RestoreResult> {
  const { stateDirectory, wallMs } = spec
  const scratch = stagingDirectory(stateDirectory)
  mkdirSync(scratch, { mode: 0o700 })
  const { directory, identity } = await unpackBackup(source, scratch, wallMs)
  checkOwner(identity, spec)
  const warnings = await mergeTables(directory, identity, spec)
  warnings.push(...await mergeSecrets(stateDirectory, directory))
  keepNewerIdentity(stateDirectory, directory, identity)
  checkCertificate(loadIdentity(directory)!, wallMs)
  replaceFile(directory, { name: RESTORED_FILE, text: FROM_BACKUP, mode: 0o600 })
  commitRestore(stateDirectory, directory)
  return { node: identity.certificate.nodeName, cluster: identity.cluster.name, warnings }
}

/** The certificates show whose files these are, even if other files of the identity are damaged. */
function checkOwner({ authority, certificate, cluster }: Identity, { nodeName, stateDirectory }: RestoreSpec): void {
  const directory = identityDirectory(stateDirectory)
  const read = (name: string): Uint8Array =>
    tryPem(unlessMissing(() => readFileSync(`${directory}/${name}`, 'utf8')) ?? '') ?? new Uint8Array()
  const refuse = (owner: string, here: string): never => {
    throw new ConflictError(
      `the backup is of ${owner}, but this host is ${here}; restore it on its own host, or first run \`tapmesh leave\``
        + ' here',
    )
  }
  const clusterId = readAuthority(read('ca.crt'))?.clusterId ?? cluster.id
  if (clusterId !== cluster.id) refuse(`cluster ${cluster.id}`, `in cluster ${clusterId}`)
  const own = readNodeCertificate(authority, read('node.crt'))
  if (typeof own !== 'string') {
    if (own.nodeId === certificate.nodeId) return
    refuse(`node ${certificate.nodeName} (${certificate.nodeId})`, `node ${own.nodeName} (${own.nodeId})`)
  }
  if (nodeName === certificate.nodeName) return
  throw new ConflictError(
    `the backup is of node ${certificate.nodeName}, but this host is named ${nodeName}; if it replaces that node, set `
      + `node.name to ${certificate.nodeName} in tapmesh.yaml`,
  )
}

/** A node renews an expired certificate when it starts. */
function checkCertificate({ authority: { notAfterMs }, certificate }: Identity, wallMs: number): void {
  const fault = validityFault({ notBeforeMs: certificate.notBeforeMs, notAfterMs }, wallMs)
  if (fault === null) return
  const time = (ms: number): string => new Date(ms).toISOString()
  throw new ConflictError(
    fault === 'expired-certificate'
      ? `the certificate in the backup expired at ${time(notAfterMs)}; check this host's clock`
      : `the certificate in the backup is not valid until ${time(certificate.notBeforeMs)}; set this host's clock`,
  )
}

/** The node must know every other node, because it waits for their changes. @returns warnings */
async function mergeTables(directory: string, { certificate }: Identity, spec: RestoreSpec): Promise<string[]> {
  const { force, stateDirectory, wallMs } = spec
  const ofOthers = (rows: Iterable<StoredRow> = []): StoredRow[] =>
    [...rows].filter(({ row: { key, table } }) =>
      (table === TABLE_NODE || table === EPOCHS_TABLE) && ownerOfKey(key) !== certificate.nodeId
    )
  const hasNode = (rows: readonly StoredRow[]): boolean =>
    rows.some(({ row }) => row.table === TABLE_NODE && row.value !== null)
  const present = unlessDamaged(() => {
    // Opening it writes to it.
    const copy = stagingDirectory(stateDirectory)
    copyTables(stateDirectory, copy)
    const store = openStore(`${copy}/cluster.db`, wallMs)
    store.close()
    return store.restored
  })
  const others = ofOthers(present?.rows)
  if (present !== null && !hasNode(others) && !force) {
    throw new ConflictError(
      'cluster.db is intact and has no other node, so a restore would undo every change since the backup: removed '
        + 'services would start again; specify --force to do that',
    )
  }
  const store = openStore(`${directory}/cluster.db`, wallMs)
  try {
    if (store.restored === null) throw new ArchiveError('its cluster.db is empty')
    const { meta, rows } = store.restored
    const epoch = Math.max(meta.epoch, present?.meta.epoch ?? 0)
    // The node ran on after the backup, so the others have received all of its rows.
    const replicatedMs = Math.max(meta.replicatedMs ?? 0, Math.min(meta.hlcMs, meta.wallMs + FUTURE_MAX_MS, wallMs))
    store.save({ meta: { ...meta, epoch, replicatedMs }, rows: others, removed: [] })
    if (hasNode([...others, ...ofOthers(rows)])) return []
    const loss = `the backup has no other node, so changes since ${new Date(meta.wallMs).toISOString()} may be lost`
    const marker = readMarker(stateDirectory, certificate.nodeId)
    if (force && marker === undefined) await writeMarker(stateDirectory, certificate.nodeId, 'alone')
    return marker === 'alone' || (force && marker === undefined) ? [loss]
      : [`${loss}; the node waits for nodes that have `
        + 'joined since; if there are none, start the daemon and run `tapmesh init --force-new-cluster`']
  } finally {
    store.close()
  }
}

/** Adds the secrets that only this node has, under the key of the backup. @returns warnings */
async function mergeSecrets(stateDirectory: string, directory: string): Promise<string[]> {
  const [present, restored] = [new Vault(stateDirectory), new Vault(directory)]
  const names = [...restored.entries]
  const damaged = names.filter(entry => restored.read(entry) === null)
  for (const entry of present.entries) {
    const content = restored.entries.has(entry) ? null : unlessDamaged(() => present.read(entry))
    if (content !== null) await restored.save(entry, content)
  }
  const lost = damaged.filter(entry => !restored.entries.has(entry)).length
  return lost === 0 ? [] : [`the backup has ${plural(lost, 'corrupt file')} in secrets/; other managers resend them`]
}

/** Old files would bring back rotated keys and join tokens, or the role of a demoted manager. */
function keepNewerIdentity(stateDirectory: string, directory: string, restored: Identity): void {
  const present = unlessDamaged(() => loadIdentity(stateDirectory))
  if (present === null || compareNotices(noticeOf(present.ring), noticeOf(restored.ring)) < 0) return
  if (present.certificate.notBeforeMs < restored.certificate.notBeforeMs) return
  const [from, to] = [identityDirectory(stateDirectory), identityDirectory(directory)]
  const names = ['node.crt', 'node.key', 'keyring', 'cluster.json']
  if ((unlessDamaged(() => loadNetworkKeys(keyStorePath(stateDirectory))) ?? []).length > 0) names.push('network-keys')
  if (present.authorityKey !== null) names.push('ca.key')
  else {
    for (const name of ['ca.key', 'sealing.key']) rmSync(`${to}/${name}`, { force: true })
    for (const name of readdirSync(`${directory}/secrets`)) rmSync(`${directory}/secrets/${name}`)
    syncDirectory(`${directory}/secrets`)
  }
  for (const name of names) replaceFile(to, { name, text: readFileSync(`${from}/${name}`, 'utf8'), mode: 0o600 })
}

/** Damage is the usual reason for a restore. */
function unlessDamaged<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (error instanceof ConfigError || errnoName(error) === 'EIO') return null
    throw error
  }
}
