// Brings the content of secrets and configs to where it is needed. Managers store all of it, and fetch what they lack
// from one another. A node whose tasks need some requests it from a manager, and stores nothing. A keeper lives for
// one membership.
import type { KeyObject } from 'node:crypto'
import { ConflictError, messageOf, NotFoundError, TapmeshError } from '../../../base/errors.ts'
import { LogOnce } from '../../../base/log-once.ts'
import type { Loop } from '../../../base/loop.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { Turns } from '../../../base/turns.ts'
import { until } from '../../../base/until.ts'
import type { Member } from '../../../cluster/identity/member.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { Handler } from '../../../cluster/rpc/handlers.ts'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { contentId } from '../../../cluster/secrets/content-id.ts'
import { CONTENT_KINDS, type ContentKind } from '../../../cluster/secrets/limits.ts'
import { loginScopeOf, mayHaveLogin } from '../../../cluster/secrets/registry-logins.ts'
import { mayHave } from '../../../cluster/secrets/rights.ts'
import { type ContentPin, type FilledFile, type PlacedFile } from '../../../cluster/secrets/rows.ts'
import { digestOf } from '../../../cluster/secrets/seal.ts'
import type { Needs } from '../../network/parts.ts'
import { keptContents, rightsFacts } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { entryOf, Vault } from './vault.ts'

/** The delay from a change of rows to the check for missing content. */
const GATHER_MS = 50
/** The delay before content that no manager supplied is requested again. */
const AGAIN_MS = 5000
/**
 * How long content without a row is kept: a node that was absent for long drops its rows, and has them again a moment
 * later.
 */
export const SURPLUS_MS = 30_000
/** Concurrent connections to managers, which accept only a few and have other callers too. */
const CALLS_AT_ONCE = 4
/** A TLS handshake costs more than a copy, but a connection has a time limit. */
const COPIES_PER_CONNECTION = 32
/** A task's row may reach a manager later than its node's request. */
const ROW_WAIT_MS = 4000
const ROW_LOOK_MS = 50
/** The removal of a secret may arrive before that of its service. */
export const KEPT_LOG_DELAY_MS = 5000

type KeeperParts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state'>

type Wanted = Readonly<{ kind: ContentKind; name: string; digest: string; entry: string; isPinned: boolean }>

export class SecretKeeper {
  readonly #parts: KeeperParts
  readonly #link: ClusterLink
  readonly #ended: AbortSignal
  readonly #looks: Loop
  readonly #copies: Loop
  readonly #calls = new Turns(CALLS_AT_ONCE)
  /** The pending requests, so that many tasks that start together share one. */
  readonly #asked = new Map<string, Promise<Uint8Array>>()
  /** Since when each entry has had no row. */
  readonly #surplus = new Map<string, number>()
  /** Since when each service has kept a content that has no row, by its name and the entry. */
  #keptSince = new Map<string, number>()
  /** The callbacks that wait until another manager has copied an entry. */
  readonly #copied = new Map<string, () => void>()
  readonly #once = new LogOnce()
  /** Each promotion brings a new object, and starts with an empty directory. */
  #vaultOwner: KeyObject | null = null
  #vault: Vault | null = null

  constructor(parts: KeeperParts, link: ClusterLink, ended: AbortSignal) {
    this.#parts = parts
    this.#link = link
    this.#ended = ended
    const schedule = { backoff: { firstMs: AGAIN_MS, maxMs: AGAIN_MS }, signal: ended }
    this.#looks = parts.loops.add({ ...schedule, what: 'sync the secret store' }, () => this.#look())
    this.#copies = parts.loops.add(
      { ...schedule, what: 'replicate secrets and configs to this manager', severity: 'warning', callsPeers: true },
      () => this.#copy())
  }

  /** Call when rows have changed. */
  follow(): void {
    if (this.#link.isManager) this.#looks.request(GATHER_MS)
  }

  /** The digest that distinguishes a content from others of the same name. */
  digestOf(kind: ContentKind, name: string, content: Uint8Array): string {
    return digestOf(this.#link.identity.authorityKey!, contentId(kind, name), content)
  }

  /**
   * Stores a content that has no row yet.
   * @returns the digest for the row
   */
  async put(kind: ContentKind, name: string, content: Uint8Array): Promise<string> {
    const digest = this.digestOf(kind, name, content)
    const entry = entryOf(contentId(kind, name), digest)
    await this.#save(entry, content)
    this.#surplus.delete(entry)
    return digest
  }

  /** Keeps a content that is about to get its row from being swept. @returns false if it is not on disk */
  retain(kind: ContentKind, name: string, digest: string): boolean {
    const entry = entryOf(contentId(kind, name), digest)
    this.#surplus.delete(entry)
    return this.#openVault().read(entry) !== null
  }

  /** Whether another manager has copied it within the timeout. */
  isCopied(kind: ContentKind, name: string, digest: string, timeoutMs: number): Promise<boolean> {
    const entry = entryOf(contentId(kind, name), digest)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#copied.set(entry, resolve)
    return settlesWithin(promise, timeoutMs, this.#parts.clock).finally(() => this.#copied.delete(entry))
  }

  /** Removes this manager's copy after its row was deleted. */
  drop(kind: ContentKind, name: string): void {
    // The deletion may be queued, and a crash would then bring the row back. The sweep removes the content later.
    if (this.#parts.state.disk.lastJob !== null) return
    const vault = this.#openVault()
    const id = contentId(kind, name)
    for (const entry of vault.entries) if (entry.startsWith(`${id}-`)) vault.remove(entry)
  }

  /** @throws NotFoundError if it no longer exists; ConflictError if no reachable manager has it */
  async content(kind: ContentKind, name: string, pin?: ContentPin): Promise<Uint8Array> {
    const row = pin ?? this.#link.records.contents[kind].get(contentId(kind, name))
    if (row === undefined) throw new NotFoundError(`${kind} "${name}" no longer exists`, { name })
    const wanted = { kind, name, digest: row.digest, entry: entryOf(contentId(kind, name), row.digest),
      isPinned: pin !== undefined }
    const kept = hasVault(this.#link) ? this.#openVault().read(wanted.entry) : null
    if (kept !== null) return kept
    this.follow() // a manager that lacks it gets it again
    try {
      return await this.#fetch(wanted)
    } catch (error) {
      if (!(error instanceof TapmeshError)) throw error
      throw new ConflictError(`cannot fetch ${kind} "${name}" from any manager: ${error.message}`, { name })
    }
  }

  /**
   * All the files of a task, with their content.
   * @param service the ID of the task's service
   * @throws as content()
   */
  filled(files: readonly PlacedFile[], service = ''): Promise<FilledFile[]> {
    return Promise.all(files.map(async file => {
      const id = contentId(file.kind, file.name)
      const pin = this.#link.records.services.get(service)?.pins?.[id]
      const row = pin ?? this.#link.records.contents[file.kind].get(id)
      const content = await this.content(file.kind, file.name, pin)
      return { ...file, content, ...row?.templateDriver !== undefined && { isTemplate: true } }
    }))
  }

  /**
   * Stores everything that another manager has and this one lacks.
   * @param isThorough read every file, in order to replace damaged ones too
   * @throws RpcError, StorageError
   */
  async copyFrom(nodeId: string, isThorough = true): Promise<void> {
    const link = this.#link
    const isCurrent = (): boolean => !this.#ended.aborted && hasVault(link)
    const left = isCurrent() ? wantedOf(link).filter(({ entry }) =>
      isThorough ? this.#openVault().read(entry) === null : !this.#openVault().entries.has(entry)) : []
    while (left.length > 0 && isCurrent()) {
      await link.rpc.node(nodeId, async line => {
        const count = line.hello.repeatsContent === true ? COPIES_PER_CONNECTION : 1
        for (let n = 0; n < count && left.length > 0; n += 1) {
          const wanted = left.pop()!
          const content = await askFor(line, link, wanted)
          if (!isCurrent()) return
          await this.#save(wanted.entry, content)
        }
      }).catch((error: unknown) => {
        if (!(error instanceof RpcError && error.reason === 'no-content')) throw error
      })
    }
  }

  /** Handles another member's request for a content. */
  readonly give: Handler<'content'> = async ({ digest, kind, name }, { member }) => {
    const missing = refuseMissing(kind, name)
    const link = this.#link
    if (!await this.#isEntitled(kind, name, member)) {
      return refuse('not-entitled', `${member.nodeName} runs no task of a service that uses ${kind} ${name}`)
    }
    if (!hasVault(link)) return missing
    const id = contentId(kind, name)
    const entry = entryOf(id, digest ?? link.records.contents[kind].get(id)?.digest ?? '')
    const content = isWanted(link, { kind, name, entry }) ? this.#openVault().read(entry) : null
    if (content === null) return missing
    if (member.role === 'manager') this.#copied.get(entry)?.()
    return { octets: content }
  }

  async #isEntitled(kind: ContentKind, name: string, member: Member): Promise<boolean> {
    const isEntitled = (): boolean => {
      const facts = rightsFacts(this.#link.records, member.nodeId)
      const row = kind === 'secret' ? this.#link.records.contents.secret.get(contentId(kind, name)) : undefined
      const scope = row === undefined ? null : loginScopeOf(row)
      return mayHave(member, kind, name, facts) || (scope !== null && mayHaveLogin(member, scope, facts))
    }
    return await until(this.#parts.clock, isEntitled, { pollMs: ROW_LOOK_MS, timeoutMs: ROW_WAIT_MS }) ?? false
  }

  #fetch(wanted: Wanted): Promise<Uint8Array> {
    const { entry } = wanted
    const asked = this.#asked.get(entry)
    if (asked !== undefined) return asked
    const fetched = this.#calls.run(() => this.#link.rpc.anyManager(line => askFor(line, this.#link, wanted)))
      .finally(() => this.#asked.delete(entry))
    this.#asked.set(entry, fetched)
    return fetched
  }

  // ---- the copies of a manager ----

  #save(entry: string, content: Uint8Array): Promise<void> {
    return this.#parts.state.disk.run(() => {
      if (!this.#ended.aborted && hasVault(this.#link)) return this.#openVault().save(entry, content)
      throw new ConflictError('cannot store the secret or config: this node is no longer a manager; use another manager')
    })
  }

  #openVault(): Vault {
    if (this.#vaultOwner !== this.#link.identity.authorityKey) {
      this.#vault = null
      this.#surplus.clear()
    }
    this.#vaultOwner = this.#link.identity.authorityKey
    return this.#vault ??= new Vault(this.#parts.config.paths.state)
  }

  #look(): void {
    const link = this.#link
    if (!link.isManager) return
    const vault = this.#openVault()
    const wanted = wantedOf(link)
    this.#sweep(vault, new Set(wanted.map(({ entry }) => entry)))
    this.#logKept()
    if (wanted.some(({ entry }) => !vault.entries.has(entry))) this.#copies.run()
  }

  #sweep(vault: Vault, wanted: ReadonlySet<string>): void {
    const nowMs = this.#parts.clock.nowMs()
    for (const entry of vault.entries) {
      if (wanted.has(entry) || !this.#link.replica.may('delete secrets')) {
        this.#surplus.delete(entry)
        continue
      }
      const sinceMs = this.#surplus.get(entry) ?? nowMs
      this.#surplus.set(entry, sinceMs)
      if (nowMs - sinceMs >= SURPLUS_MS) {
        vault.remove(entry)
        this.#surplus.delete(entry)
      }
    }
    const due = Math.min(...this.#surplus.values()) + SURPLUS_MS
    if (due < Infinity) this.#looks.request(due - nowMs)
    else if (!this.#link.replica.may('delete secrets')) this.#looks.request(AGAIN_MS)
  }

  #logKept(): void {
    const { records } = this.#link
    const { clock, log } = this.#parts
    const before = this.#keptSince
    this.#keptSince = new Map()
    for (const { digest, id, kind, name, service } of keptContents(records)) {
      const key = `${service} ${entryOf(id, digest)}`
      const sinceMs = before.get(key) ?? clock.nowMs()
      const waitMs = sinceMs + KEPT_LOG_DELAY_MS - clock.nowMs()
      this.#keptSince.set(key, sinceMs)
      if (waitMs > 0) this.#looks.request(waitMs)
      else if (this.#once.isNew(key, String(sinceMs))) {
        log.warn({ kind, name, service }, 'secret or config in use was removed or replaced on another manager; '
          + 'the service keeps its content')
      }
    }
  }

  async #copy(): Promise<void> {
    const link = this.#link
    const isCurrent = (): boolean => !this.#ended.aborted && link.isManager
    for (const wanted of wantedOf(link)) {
      const { entry, kind, name } = wanted
      if (!isCurrent()) return
      if (this.#openVault().entries.has(entry)) continue
      this.#copies.noteProgress()
      try {
        const content = await this.#fetch(wanted)
        if (!isCurrent() || !isWanted(link, wanted)) continue
        await this.#save(entry, content)
        this.#looks.request(GATHER_MS) // its row may have been deleted meanwhile
      } catch (error) {
        this.#copies.fail(new ConflictError(`${kind} ${name}: ${messageOf(error)}`))
      }
    }
  }
}

export function refuseMissing(kind: ContentKind, name: string): ReturnType<typeof refuse> {
  return refuse('no-content', `${kind} ${name} not found on this manager`)
}

/** A demoted manager serves its copies until another manager has them. */
function hasVault({ identity }: ClusterLink): boolean {
  return identity.authorityKey !== null
}

/** A manager verifies the content by its digest. A worker cannot, and trusts managers. */
async function askFor(line: Line, { identity: { authorityKey }, records }: ClusterLink,
  { digest, isPinned, kind, name }: Wanted): Promise<Uint8Array> {
  const id = contentId(kind, name)
  const isByDigest = isPinned && line.hello.knowsPins === true
  if (isPinned && !isByDigest && records.contents[kind].get(id)?.digest !== digest) {
    throw new RpcError('no-content', `${line.peer.nodeName} runs an older release, which does not keep ${kind} ${name}`)
  }
  const { octets } = await line.call('content', { kind, name, ...isByDigest && { digest } })
  if (authorityKey === null || digestOf(authorityKey, id, octets) === digest) return octets
  throw new RpcError('no-content', `${line.peer.nodeName} returned different content for ${kind} ${name}`)
}

function wantedOf({ records }: ClusterLink): Wanted[] {
  const listed = CONTENT_KINDS.flatMap(kind => [...records.contents[kind]].map(([id, { digest, name }]) =>
    ({ kind, name, digest, entry: entryOf(id, digest), isPinned: false })))
  const kept = keptContents(records).map(({ digest, id, kind, name }) =>
    ({ kind, name, digest, entry: entryOf(id, digest), isPinned: true }))
  return [...listed, ...new Map(kept.map(one => [one.entry, one])).values()]
}

function isWanted({ records }: ClusterLink, { entry, kind, name }: Pick<Wanted, 'entry' | 'kind' | 'name'>): boolean {
  const id = contentId(kind, name)
  const row = records.contents[kind].get(id)
  return (row !== undefined && entry === entryOf(id, row.digest))
    || keptContents(records).some(kept => entry === entryOf(kept.id, kept.digest))
}
