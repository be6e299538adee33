// A node's identity on disk, below <paths.state>/identity. It appears whole when a node joins and
// goes whole when it leaves. A file that cannot be understood is named and left as it is: nothing
// ever starts over it. Keys, the ring and the join secrets are for root alone.
import { type KeyObject, randomBytes } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { z } from 'zod'
import { sweepAround, type FileContent } from '../../base/atomic-files.ts'
import { checkWritable, makeDirectoryWith, removeDirectory, saveFile } from '../../base/durable-files.ts'
import { ConfigError, ConflictError } from '../../base/errors.ts'
import { errnoName, isThere, storageText } from '../../base/storage-error.ts'
import { formatBase36, tryBase36 } from './base36.ts'
import {
  formatPem, isPairOf, readAuthority, readNodeCertificate, tryPem, tryPrivateKey,
} from './certificates.ts'
import type { ClusterFacts, Identity } from './identity.ts'
import { decodeRing, encodeRing, KEY_OCTETS, type KeyRing, placeholderRing } from './keyring.ts'
import { NODE_NAME, OBJECT_ID } from './member.ts'
import { SECRET_OCTETS, type JoinSecrets } from './token.ts'

const FORMAT = 1
const FILE_LENGTH_MAX = 65_536
const PUBLIC_MODE = 0o644
const SECRET_MODE = 0o600
const SECRET_FILES = ['ca.key', 'node.key', 'keyring', 'cluster.json']

const clusterFile = z.strictObject({
  format: z.literal(FORMAT),
  id: z.string().regex(OBJECT_ID),
  name: z.string().regex(NODE_NAME),
  insecure: z.boolean(),
  secrets: z.strictObject({ worker: z.string(), manager: z.string() }).nullable(),
})

export function identityDirectory(stateDirectory: string): string {
  return `${stateDirectory}/identity`
}

/**
 * The identity below `stateDirectory`, or null when the node is in no cluster.
 * @throws ConfigError that names the file that is damaged, missing or open to others
 */
export function loadIdentity(stateDirectory: string): Identity | null {
  const directory = identityDirectory(stateDirectory)
  sweepAround(directory)
  if (!isThere(directory)) return null
  for (const name of SECRET_FILES) checkMode(directory, name)
  const { facts, secrets } = readCluster(directory)
  const authority = parsed(directory, 'ca.crt', text => {
    const found = readAuthority(tryPem(text) ?? new Uint8Array())
    return found?.clusterId === facts.id ? found : null
  })
  const certificate = parsed(directory, 'node.crt', text => {
    const found = readNodeCertificate(authority, tryPem(text) ?? new Uint8Array())
    return typeof found === 'string' ? null : found
  })
  const privateKey = parsed(directory, 'node.key', text => {
    return privateKeysIn(text).find(key => isPairOf(key, certificate.publicKey)) ?? null
  })
  const ring = parsed(directory, 'keyring', decodeRing)
  const isManager = certificate.role === 'manager'
  const authorityKey = !isManager ? null : parsed(directory, 'ca.key', text => {
    return privateKeysIn(text).find(key => isPairOf(key, authority.publicKey)) ?? null
  })
  if (isManager && secrets === null) throw damaged(directory, 'cluster.json')
  return { cluster: facts, authority, certificate, privateKey, ring, authorityKey,
    secrets: isManager ? secrets : null }
}

/**
 * Become a member on disk: all files are there when this returns, or none.
 * @throws ConflictError the node is a member already; ConfigError the disk refuses
 */
export async function createIdentity(stateDirectory: string, identity: Identity): Promise<void> {
  const directory = identityDirectory(stateDirectory)
  const files: FileContent[] = [
    { name: 'ca.crt', text: formatPem(identity.authority.octets), mode: PUBLIC_MODE },
    { name: 'node.crt', text: formatPem(identity.certificate.octets), mode: PUBLIC_MODE },
    { name: 'node.key', text: privatePem(identity.privateKey), mode: SECRET_MODE },
    ringContent(identity.ring),
    clusterContent(identity.cluster, identity.secrets),
  ]
  if (identity.authorityKey !== null) files.push(authorityKeyContent(identity.authorityKey))
  try {
    await makeDirectoryWith(directory, files)
  } catch (error) {
    if (!isThere(directory)) throw unwritable(directory, error)
    throw new ConflictError('this node is already part of a cluster; run `tapmesh leave` first', { directory })
  }
}

/**
 * Write down what of `saved`, which is on disk, has changed. The certificate decides the role at the next start, so
 * what a manager needs is written before it, and is not removed here.
 * @throws ConfigError the disk refuses
 */
export async function saveIdentity(stateDirectory: string, saved: Identity, now: Identity): Promise<void> {
  if (now.ring !== saved.ring) await saveRing(stateDirectory, now.ring)
  if (now.authorityKey !== null && now.authorityKey !== saved.authorityKey) {
    await replace(stateDirectory, authorityKeyContent(now.authorityKey))
  }
  if (now.secrets !== null && now.secrets !== saved.secrets) await saveCluster(stateDirectory, now.cluster, now.secrets)
  if (now.certificate !== saved.certificate) await saveCertificate(stateDirectory, saved, now)
}

/** The other nodes have the gossip keys too. @returns whether they were missing @throws ConfigError */
export async function replaceLostRing(stateDirectory: string): Promise<boolean> {
  const directory = identityDirectory(stateDirectory)
  if (isThere(`${directory}/keyring`) || !isThere(`${directory}/node.key`)) return false
  await saveRing(stateDirectory, placeholderRing(randomBytes(KEY_OCTETS)))
  return true
}

/** After a rotation. @throws ConfigError the disk refuses; the file is as it was */
export async function saveRing(stateDirectory: string, ring: KeyRing): Promise<void> {
  await replace(stateDirectory, ringContent(ring))
}

/** After a join secret was rotated. @throws ConfigError the disk refuses */
export async function saveCluster(
  stateDirectory: string, facts: ClusterFacts, secrets: JoinSecrets | null,
): Promise<void> {
  await replace(stateDirectory, clusterContent(facts, secrets))
}

/**
 * After a renewal. For a moment the key file holds both keys, so that certificate and key fit
 * whenever the power goes. @throws ConfigError the disk refuses
 */
export async function saveCertificate(
  stateDirectory: string, before: Identity,
  now: Readonly<Pick<Identity, 'certificate' | 'privateKey'>>,
): Promise<void> {
  const key = (text: string) => ({ name: 'node.key', text, mode: SECRET_MODE })
  const [old, renewed] = [privatePem(before.privateKey), privatePem(now.privateKey)]
  await replace(stateDirectory, key(old + renewed))
  const text = formatPem(now.certificate.octets)
  await replace(stateDirectory, { name: 'node.crt', text, mode: PUBLIC_MODE })
  await replace(stateDirectory, key(renewed))
}

/** Be a member no more. @throws ConfigError the disk refuses */
export async function removeIdentity(stateDirectory: string): Promise<void> {
  const directory = identityDirectory(stateDirectory)
  try {
    await removeDirectory(directory)
  } catch (error) {
    throw unwritable(directory, error)
  }
}

/** @throws ConfigError if the disk would refuse to save this file now */
export function checkCanSave(stateDirectory: string, name: 'cluster.json' | 'keyring'): void {
  const directory = identityDirectory(stateDirectory)
  try {
    checkWritable(directory)
  } catch (error) {
    throw unwritable(`${directory}/${name}`, error)
  }
}

async function replace(stateDirectory: string, content: FileContent): Promise<void> {
  const directory = identityDirectory(stateDirectory)
  try {
    await saveFile(directory, content)
  } catch (error) {
    throw unwritable(`${directory}/${content.name}`, error)
  }
}

function readCluster(directory: string): { facts: ClusterFacts; secrets: JoinSecrets | null } {
  return parsed(directory, 'cluster.json', text => {
    const { id, name, insecure, secrets } = clusterFile.parse(JSON.parse(text))
    const facts = { id, name, insecure }
    if (secrets === null) return { facts, secrets }
    const worker = tryBase36(secrets.worker, SECRET_OCTETS)
    const manager = tryBase36(secrets.manager, SECRET_OCTETS)
    return worker === null || manager === null ? null : { facts, secrets: { worker, manager } }
  })
}

/** What `parse` makes of the file. Null and whatever it throws mean that the file is damaged. */
function parsed<T>(directory: string, name: string, parse: (text: string) => T | null): T {
  const path = `${directory}/${name}`
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    const code = errnoName(error)
    if (code === 'ENOENT') throw damaged(directory, name, 'is missing')
    throw new ConfigError(storageText('cannot read', path, code), { path, code }, error)
  }
  if (text.length > FILE_LENGTH_MAX) throw damaged(directory, name)
  try {
    const value = parse(text)
    if (value !== null) return value
  } catch {
    // Not told apart, and not given as the cause: JSON's errors quote the text, here of secrets.
  }
  throw damaged(directory, name)
}

function damaged(directory: string, name: string, what = 'is corrupt'): ConfigError {
  const path = `${directory}/${name}`
  const refetch = name === 'keyring' ? 'start the daemon without it to fetch the keys from the other nodes, or ' : ''
  return new ConfigError(`${path} ${what}; ${refetch}`
    + `restore it from a backup, or move ${directory} aside and rejoin the cluster with a join token`, { path })
}

function unwritable(path: string, error: unknown): ConfigError {
  const code = errnoName(error)
  const message = `${storageText('cannot write', path, code)}; nothing was changed`
  return new ConfigError(message, { path, code }, error)
}

function checkMode(directory: string, name: string): void {
  const path = `${directory}/${name}`
  const mode = statSync(path, { throwIfNoEntry: false })?.mode ?? 0
  if ((mode & 0o077) === 0) return
  throw new ConfigError(`${path} contains secrets but is accessible by other users; `
    + `check that it has not been compromised, then run \`chmod 600 ${path}\``, { path })
}

function privateKeysIn(text: string): KeyObject[] {
  const blocks = text.match(/-----BEGIN PRIVATE KEY-----[^-]*-----END PRIVATE KEY-----\n/g) ?? []
  return blocks.map(tryPrivateKey).filter(key => key !== null)
}

function privatePem(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }) as string
}

function authorityKeyContent(key: KeyObject): FileContent {
  return { name: 'ca.key', text: privatePem(key), mode: SECRET_MODE }
}

function ringContent(ring: KeyRing): FileContent {
  return { name: 'keyring', text: encodeRing(ring), mode: SECRET_MODE }
}

function clusterContent(facts: ClusterFacts, secrets: JoinSecrets | null): FileContent {
  const encoded = secrets === null ? null : {
    worker: formatBase36(secrets.worker), manager: formatBase36(secrets.manager),
  }
  const { id, name, insecure } = facts
  const text = JSON.stringify({ format: FORMAT, id, name, insecure, secrets: encoded }, null, 1)
  return { name: 'cluster.json', text, mode: SECRET_MODE }
}
