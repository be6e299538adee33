// The local state on disk: state.db has one JSON row for each record and each setting.
//
// Releases up to 3c06d54 keep all of it in state.json, so that file determines which of the two is valid. With format 1
// it holds the state, and any state.db is a leftover. With format 2 it is a marker, which those releases refuse to
// load. Migration and export write the new copy first and replace state.json last, so they can be interrupted anywhere.
import { readFileSync } from 'node:fs'
import type { StatementSync } from 'node:sqlite'
import { z } from 'zod'
import { replaceFile } from '../../base/atomic-files.ts'
import type { Clock } from '../../base/clock.ts'
import { ConfigError, ConflictError, LimitError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { errnoName, isThere, storageText, unwritable } from '../../base/storage-error.ts'
import { newerOptionsIn } from '../../cluster/legacy/ignored-options.ts'
import { laterFeatures } from '../../cluster/services/spec/levels.ts'
import { rowsOfStateJson, stateJson, stateJsonOf } from '../../cluster/legacy/state-json.ts'
import { damagedStateName } from './damaged-states.ts'
import { Disk } from './disk.ts'
import { makeRoom } from './reserve.ts'
import { RowFormats } from './row-formats.ts'
import { Saver, type UnsavedFiles } from './saver.ts'
import { Database, type DatabaseKind, removeDatabase } from './sqlite.ts'
import { emptyState, type NetworkRecord, settings, type State, TABLES, type TaskRecord } from './state.ts'
import type { RowKind, StateWriter } from './table.ts'
import { hasEnded } from './task-phase.ts'
import { issuesOf, sharedNetworkOf } from './task-record.ts'
import { WalSync } from './wal-sync.ts'

export const STATE_OCTETS_MAX = 64 << 20

const JSON_FILE = 'state.json'
const MARKER = JSON.stringify({ format: 2, note: 'The state is in state.db. Do not remove this file. To go back to '
  + 'an older release, run `tapmesh daemon --export-state` with the newer one first.' })

const STATE_DB: DatabaseKind = {
  applicationId: 0x544d534c, // "TMSL"
  // Format 2: it has a record that an older daemon would not adopt, or whose options it would ignore: see isNewer().
  // Format 3: the same for options of feature level 5.
  // Format 4: it has a guest, whose shared network namespace an older daemon would configure as the guest's own.
  formatMax: 5,
  schema:
    'CREATE TABLE records (kind TEXT NOT NULL, key TEXT NOT NULL, json TEXT NOT NULL, UNIQUE (kind, key)) STRICT;',
  remedy: path => `move it, ${path}-wal and ${JSON_FILE} aside to start with an empty state`,
}

const jsonFile = z.discriminatedUnion('format', [stateJson, z.object({ format: z.literal(2) })])

type Row = Readonly<{ kind: RowKind; key: string; value: unknown }>
/** `json` is null for a row to delete. */
type Write = Readonly<{ kind: RowKind; key: string; json: string | null }>

type Parts = Readonly<{ directory: string; clock: Clock; log: Log }>

export class StateFile implements StateWriter {
  /** The valid records that were on disk. */
  readonly loaded: State
  readonly unsaved: UnsavedFiles = new Map()
  readonly disk = new Disk()
  readonly #directory: string
  readonly #path: string
  readonly #saver: Saver
  readonly #log: WalSync
  /** Null until the migration has created it. */
  #database: Database | null = null
  #statements: Readonly<{ put: StatementSync; remove: StatementSync }> | undefined
  #isMarked: boolean
  /** Facts that are not on disk yet, by kind and key. Before the migration, that is every record. */
  readonly #pending = new Map<string, Write>()
  /** Whether any of them must survive a power failure. */
  #hasLastingFacts = false
  #transactions = 0
  #request: Write | null = null
  /** A request arrived during a checkpoint, and is among the pending facts. */
  #hasPendingRequest = false
  /** Invalid records as JSON, until they are copied to a file of their own. */
  #damaged: string | null = null
  readonly #sizes = new Map<string, number>()
  #size = 0
  #formats = new RowFormats()

  /**
   * Reads the state, and changes nothing.
   * @throws ConfigError if a file is corrupt or in use; it is left as it is
   */
  constructor({ clock, directory, log }: Parts) {
    this.#directory = directory
    this.#path = `${directory}/state.db`
    this.#saver = new Saver({ path: this.#path, unsaved: this.unsaved, clock, log, write: () => this.#write() })
    // A change relies on its records surviving the process at once, so no checkpoint runs during one.
    this.#log = new WalSync({ path: this.#path, clock, checkpoint: () => this.#database!.checkpoint(),
      schedule: job => this.disk.betweenChanges(() => this.disk.run(job)), onChange: () => this.#resume() })
    const json = readJsonFile(`${directory}/${JSON_FILE}`)
    this.#isMarked = json?.format === 2
    if (json?.format !== 1 && (this.#isMarked || isThere(this.#path))) {
      this.#database = new Database(this.#path, STATE_DB, { mustExist: true })
    }
    this.loaded = this.#load(json?.format === 1 ? rowsOfStateJson(json, TABLES, settings.shape) : this.#readRows(), log)
    for (const record of newerRecords(this.loaded)) this.#formats.set(record.id, formatOf(record))
  }

  /** Migrates the state of an older release: now, or as soon as the disk has room. */
  start(): void {
    this.#saver.saveSurely()
  }

  /** Call it when the disk has no jobs. */
  stop(): void {
    this.#saveLast()
    this.#database?.close()
  }

  /** As stop(), with the syncs on the thread pool. */
  async stopInBackground(): Promise<void> {
    this.#saveLast()
    await this.#database?.closeInBackground()
  }

  commit(kind: RowKind, key: string, value: unknown): void {
    const json = JSON.stringify(value)
    const { error } = schemaOf({ kind, key }).safeParse(JSON.parse(json))
    if (error !== undefined) {
      throw new ConfigError(`cannot save state: ${labelOf({ kind, key, value })} is invalid (${issuesOf(error)})`)
    }
    const request = { kind, key, json }
    if (this.#size - (this.#sizes.get(idOf(request)) ?? 0) + json.length > STATE_OCTETS_MAX) {
      throw new LimitError(`the state of this node would exceed ${STATE_OCTETS_MAX} bytes; `
        + 'run `tapmesh rm` to remove tasks')
    }
    this.#request = request
    try {
      this.#saver.save()
    } finally {
      this.#request = null
    }
    this.#count(request)
  }

  // What happens to an existing task needs no sync: a power failure ends the task anyway.
  note(kind: RowKind, key: string, value: unknown, isLasting = kind !== 'tasks' || value === undefined): void {
    this.#queue({ kind, key, json: JSON.stringify(value) ?? null })
    if (isLasting) {
      this.#hasLastingFacts = true
      const transaction = this.#transactions
      this.disk.requireFacts(() => this.#retry(transaction))
    }
    queueMicrotask(() => { if (this.#pending.size > 0) this.#saver.saveSurely() })
  }

  /** Moves the state back to state.json, for releases up to 3c06d54. Call it in place of start() and stop(). */
  export(): void {
    if (this.#database === null) return
    try {
      const text = stateJsonOf(this.loaded)
      this.#keepDamaged()
      this.#replace(JSON_FILE, text)
    } finally {
      this.#database.close()
    }
    removeDatabase(this.#path)
    const names = newerRecords(this.loaded).map(({ name }) => name).join(', ')
    if (names === '') return
    const kinds = this.loaded.networks.some(isNewer) ? 'networks or tasks' : 'tasks'
    throw new ConflictError(`an older release cannot adopt these ${kinds}: ${names}; start the daemon, and remove them`)
  }

  /** Repeats a transaction if the disk has refused it. A removal may have freed some space since. */
  #retry(transaction: number): void {
    if (this.#transactions === transaction) makeRoom(this.#directory, () => this.#saver.saveNow())
    if (this.#transactions === transaction) this.#saver.save()
  }

  #saveLast(): void {
    this.#log.close()
    if (this.#isMarked && this.#pending.size > 0) this.#saver.saveSurely()
    this.#saver.close()
  }

  #readRows(): Row[] {
    return this.#database?.all('SELECT kind, key, json FROM records ORDER BY rowid').map(({ json, key, kind }) =>
      ({ kind: kind as RowKind, key: key as string, value: parseOrKeep(json as string) })) ?? []
  }

  #load(rows: readonly Row[], log: Log): State {
    const state = emptyState()
    const skipped: { row: Row; reason: string }[] = []
    for (const row of rows) {
      const { data, error } = schemaOf(row).safeParse(row.value)
      if (error !== undefined) {
        skipped.push({ row, reason: issuesOf(error) })
        if (this.#database !== null) this.#queue({ ...row, json: null })
        continue
      }
      const { kind } = row
      if (kind === 'settings') Object.assign(state, { [row.key]: data })
      else (state[kind] as unknown[]).push(data)
      const key = kind === 'settings' ? row.key : TABLES[kind].keyOf(data as never)
      const write = { kind, key, json: JSON.stringify(data) }
      if (this.#database === null) this.#queue(write)
      else this.#count(write)
    }
    if (skipped.length > 0) this.#damaged = JSON.stringify(skipped.map(({ row }) => row))
    for (const { reason, row } of skipped) {
      log.error({ record: labelOf(row), reason, keptIn: `${this.#directory}/${damagedStateName(this.#damaged!)}` },
        'skipped invalid record in state file')
    }
    const portIds = [...state.tasks.flatMap(task => task.endpoints), ...state.exposures].map(({ portId }) => portId + 1)
    return { ...state, nextPortId: Math.max(state.nextPortId, ...portIds) }
  }

  #queue(write: Write): void {
    this.#pending.set(idOf(write), write)
    this.#count(write)
  }

  #count(write: Write): void {
    const id = idOf(write)
    this.#size += (write.json?.length ?? 0) - (this.#sizes.get(id) ?? 0)
    if (write.json === null) this.#sizes.delete(id)
    else this.#sizes.set(id, write.json.length)
  }

  #resume(): void {
    try {
      this.#saver.save()
    } catch (error) {
      if (this.#hasPendingRequest) this.disk.require(Promise.reject(error))
    }
    if (this.#database?.isCheckpointing !== true) this.#hasPendingRequest = false
  }

  #write(): void {
    this.#log.check()
    if (this.#database?.isCheckpointing === true && !this.#saver.isWaiting) {
      if (this.#request === null) return
      this.#hasPendingRequest = true
      return this.#queue(this.#request)
    }
    if (this.#database === null) {
      removeDatabase(this.#path)
      this.#database = new Database(this.#path, STATE_DB)
    }
    this.#keepDamaged()
    if (!this.#isMarked) {
      // Without the request, which must not stay in the database if the marker cannot be written.
      this.#transact(this.#database, null)
      this.#replace(JSON_FILE, MARKER)
      this.#isMarked = true
    }
    this.#transact(this.#database, this.#request)
  }

  #transact(database: Database, request: Write | null): void {
    // An upsert keeps the rowid, and so the order of the records.
    const { put, remove } = this.#statements ??= {
      put: database.prepare('INSERT INTO records VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET json = excluded.json'),
      remove: database.prepare('DELETE FROM records WHERE kind = ? AND key = ?'),
    }
    const writes = [...this.#pending.values(), ...request === null ? [] : [request]]
    const isSynced = request !== null || this.#hasPendingRequest || this.#hasLastingFacts
    const formats = new RowFormats(this.#formats)
    database.transaction(() => {
      for (const { json, key, kind } of writes) {
        if (json === null) remove.run(kind, key)
        else put.run(kind, key, json)
        if (kind !== 'tasks' && kind !== 'networks') continue
        formats.set(key, json === null ? 1 : formatOf(JSON.parse(json)))
      }
      if (formats.highest() > 1 || this.#formats.highest() > 1) database.setFormat(formats.highest())
    }, { isBlocking: !this.#isMarked })
    this.#formats = formats
    this.#pending.clear()
    this.#hasLastingFacts = false
    this.#transactions += 1
    if (!this.#isMarked || writes.length === 0) return
    this.#log.noteWrite()
    if (isSynced) this.disk.require(this.#log.sync())
  }

  #keepDamaged(): void {
    if (this.#damaged !== null) this.#replace(damagedStateName(this.#damaged), this.#damaged)
    this.#damaged = null
  }

  #replace(name: string, text: string): void {
    try {
      replaceFile(this.#directory, { name, text, mode: 0o600 })
    } catch (error) {
      throw unwritable(`${this.#directory}/${name}`, error)
    }
  }
}

/** A bridge network, a container in any state, or a running task that is paused or has options above feature level 3. */
function isNewer(record: TaskRecord | NetworkRecord): boolean {
  if ('vni' in record) return record.bridge !== undefined
  if (record.container !== undefined || sharesInterface(record)) return true
  return !hasEnded(record)
    && (record.paused === true || newerOptionsIn(record).length > 0 || hasLaterOption(record) || isGuest(record))
}

const isGuest = (record: TaskRecord | NetworkRecord): boolean => !('vni' in record) && record.networkContainer !== undefined

const sharesInterface = (record: TaskRecord | NetworkRecord): boolean =>
  !('vni' in record) && sharedNetworkOf(record) !== undefined

/** Level 4 adopts a task with any number of networks. */
const hasLaterOption = (record: TaskRecord | NetworkRecord): boolean => !('vni' in record) && laterFeatures(record).size > 0

const formatOf = (record: TaskRecord | NetworkRecord): number =>
  !isNewer(record) ? 1 : sharesInterface(record) ? 5 : isGuest(record) ? 4 : hasLaterOption(record) ? 3 : 2

const newerRecords = ({ networks, tasks }: State): (TaskRecord | NetworkRecord)[] => [...networks, ...tasks].filter(isNewer)

const idOf = ({ key, kind }: Write): string => `${kind} ${key}`

function schemaOf({ key, kind }: Pick<Row, 'key' | 'kind'>): z.ZodType {
  return (kind === 'settings' ? settings.shape[key as keyof typeof settings.shape] : TABLES[kind]?.schema) ?? z.never()
}

/** 'tasks "web"' */
function labelOf({ key, kind, value }: Row): string {
  if (kind === 'settings') return key
  const name = z.object({ name: z.string() }).safeParse(value).data?.name
  return name === undefined ? kind : `${kind} "${name}"`
}

function parseOrKeep(json: string): unknown {
  try {
    return JSON.parse(json)
  } catch {
    return json
  }
}

/** @returns null if there is no such file */
function readJsonFile(path: string): z.output<typeof jsonFile> | null {
  try {
    return jsonFile.parse(JSON.parse(readFileSync(path, 'utf8')))
  } catch (error) {
    const errno = errnoName(error)
    if (errno === 'ENOENT') return null
    if (errno !== null) throw new ConfigError(storageText('cannot read', path, errno), { path, errno }, error)
    const what = error instanceof z.ZodError ? issuesOf(error) : String(error)
    throw new ConfigError(`${path} is corrupt (${what}); restore it from a backup, or move it aside to start with `
      + 'what is in state.db, if anything', { path }, error)
  }
}
