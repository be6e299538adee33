// What a node must still know after the power was off: the rows of its tables, how far its clocks
// had come, and its boot epoch. SQLite in one file, one transaction per
// change set. A transaction survives the process at once, and a power failure when its log is synced: see StoreKeeper.
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { StatementSync } from 'node:sqlite'
import { crc32 } from 'node:zlib'
import { z } from 'zod'
import { syncPath } from '../../base/durable-files.ts'
import { ConfigError } from '../../base/errors.ts'
import { StorageError, unwritable } from '../../base/storage-error.ts'
import { FEATURES } from '../../cluster/features/level.ts'
import { isFqdnPolicy, TABLE_POLICY } from '../../cluster/policy/rows.ts'
import { TABLE_SERVICE } from '../../cluster/services/rows.ts'
import { levelOfRow } from '../../cluster/services/service-codec.ts'
import type { Persist, ReplicaMeta, Restored, StoredRow } from '../../cluster/tables/events.ts'
import { OctetReader, OctetWriter } from '../../cluster/tables/octets.ts'
import { readRow, writeRow } from '../../cluster/tables/row-codec.ts'
import { EPOCH_MAX, type Row } from '../../cluster/tables/rows.ts'
import { RowFormats } from './row-formats.ts'
import { createDatabase, Database, type DatabaseKind } from './sqlite.ts'

const CLUSTER_DB: DatabaseKind = {
  applicationId: 0x544d5348, // "TMSH"
  // Format 2: it holds services or policies of feature level 4. An older daemon would take them for removed.
  // Format 3: the same for level 5.
  // Format 4: it holds rows with positions, which an older daemon can neither verify nor order.
  // Format 5: it holds services of feature level 8.
  // Format 6: the same for level 9, such as one with a slot that has completed in Swarm.
  formatMax: 6,
  schema: `
    CREATE TABLE rows (
      name TEXT NOT NULL, key TEXT NOT NULL, row BLOB NOT NULL, born_run_ms REAL NOT NULL,
      checksum INTEGER NOT NULL, PRIMARY KEY (name, key)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE pieces (
      name TEXT NOT NULL PRIMARY KEY, octets BLOB NOT NULL, checksum INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;`,
  remedy: path => `move it and ${path}-wal aside and start the daemon to fetch the shared state from other nodes`,
}

const formatOfLevel = (level: number): number =>
  level > FEATURES.slotGaps ? 6 : level > FEATURES.nearestTask ? 5
    : level > FEATURES.serviceFields ? 3 : level === FEATURES.serviceFields ? 2 : 1

/** By table, the format that the store needs for a value. */
const FORMAT_OF = new Map<string, (value: Uint8Array) => number>([
  [TABLE_SERVICE, value => formatOfLevel(levelOfRow(value))],
  [TABLE_POLICY, value => isFqdnPolicy(value) ? 2 : 1],
])

const MARKS_FORMAT = 4

const EPOCH_PIECE = 'boot-epoch'
const REPLICA_PIECE = 'replica'
const VOTES_PIECE = 'votes'

const replicaMeta = z.object({
  epoch: z.int().min(0).max(EPOCH_MAX),
  hlcMs: z.number().min(0),
  hlcCounter: z.int().min(0).max(0xffff),
  runMs: z.number().min(0),
  wallMs: z.number(),
  awayMs: z.number().min(0),
  contactMs: z.number().min(0),
  forgottenMs: z.number().min(0).optional(),
  replicatedMs: z.number().min(0).optional(),
  present: z.array(z.string()).optional(),
  hasMarks: z.boolean().optional(),
  /** See birthOf(). Earlier releases drop it. */
  birthMs: z.number().optional(),
}) satisfies z.ZodType<ReplicaMeta>

/** Of a file that records no birth time: it is a copy if it was created this long after its last change. */
const COPY_MARGIN_MS = 60_000

const utf8 = new TextEncoder()

/**
 * The store in the file `path`; a new one when there is none.
 * @param wallMs  for the boot epoch
 * @throws ConfigError when the file is damaged, not ours, of a newer version, or in use. It is left
 *         as it is: a store is never begun anew over what is there.
 * @throws StorageError when it cannot be written at all; a full disk is none of these
 */
export function openStore(path: string, wallMs: number): Store {
  const database = new Database(path, CLUSTER_DB)
  try {
    return new Store(database, wallMs)
  } catch (error) {
    database.close()
    throw database.explain(error)
  }
}

/** As openStore(), for a daemon: no sync blocks the thread, and the boot epoch is on disk, unless the disk refuses it. */
export async function startStore(path: string, wallMs: number): Promise<Store> {
  await createDatabase(path, CLUSTER_DB)
  const store = openStore(path, wallMs)
  await Promise.all([syncPath(`${path}-wal`, 'data'), syncPath(dirname(path))])
    .catch((error: unknown) => store.syncFailure = unwritable(path, error))
  return store
}

export class Store {
  /** Why startStore() could not sync the log. */
  syncFailure: StorageError | undefined
  /** This run's boot epoch: never lower than before. */
  readonly epoch: number
  /** What the tables had, or null when they had nothing. */
  readonly restored: Restored | null
  /** The file is not the one that was last written: it was restored with tar, or moved to another file system. */
  readonly isCopy: boolean
  /** False if an earlier release wrote it last, and `isCopy` is an estimate. */
  readonly recordsBirth: boolean
  /** See votes.ts. */
  readonly votes: unknown
  readonly #database: Database
  readonly #putRow: StatementSync
  readonly #deleteRow: StatementSync
  readonly #putPiece: StatementSync
  readonly #getPiece: StatementSync
  readonly #birthMs: number
  readonly #formats = new RowFormats()
  #hasMarks: boolean

  constructor(database: Database, wallMs: number) {
    this.#database = database
    this.#putRow = database.prepare('INSERT OR REPLACE INTO rows VALUES (?, ?, ?, ?, ?)')
    this.#deleteRow = database.prepare('DELETE FROM rows WHERE name = ? AND key = ?')
    this.#putPiece = database.prepare('INSERT OR REPLACE INTO pieces VALUES (?, ?, ?)')
    this.#getPiece = database.prepare('SELECT octets, checksum FROM pieces WHERE name = ?')
    const stored = this.#readMeta()
    const { birthMs, ...known } = stored ?? {}
    const meta = stored && known as ReplicaMeta
    this.#hasMarks = meta?.hasMarks === true
    this.#birthMs = birthOf(database.path)
    this.recordsBirth = birthMs !== undefined
    this.isCopy = meta !== null && this.#birthMs > 0 && birthMs !== 0
      && (birthMs === undefined ? this.#birthMs > meta.wallMs + COPY_MARGIN_MS : birthMs !== this.#birthMs)
    const rows = this.#readRows()
    for (const { row } of rows) this.#note(row)
    this.restored = meta === null ? null : { meta, rows }
    const votes = this.#piece(VOTES_PIECE)
    this.votes = votes && JSON.parse(new TextDecoder().decode(votes))
    this.epoch = this.#nextEpoch(wallMs, meta)
  }

  /** All of it or nothing. @throws StorageError */
  save({ meta, removed, rows }: Persist, votes?: unknown): void {
    const hasMarks = meta.hasMarks === true
    this.#database.transaction(() => {
      for (const { bornRunMs, row } of rows) {
        const octets = rowOctets(row)
        const { key, table } = row
        const sum = rowChecksum(table, key, octets, bornRunMs)
        this.#putRow.run(table, key, octets, bornRunMs, sum)
      }
      for (const { key, table } of removed) this.#deleteRow.run(table, key)
      this.#putJson(REPLICA_PIECE, { ...meta, birthMs: this.#birthMs })
      if (votes !== undefined) this.#putJson(VOTES_PIECE, votes)
      const noted = [...rows.map(({ row }) => row), ...removed].filter(({ table }) => FORMAT_OF.has(table))
      for (const row of noted) this.#note(row)
      if (noted.length === 0 && this.#hasMarks === hasMarks) return
      this.#database.setFormat(Math.max(hasMarks ? MARKS_FORMAT : 1, this.#formats.highest()))
    })
    this.#hasMarks = hasMarks
  }

  /** See Database.checkpoint(). */
  checkpoint(): Promise<boolean> {
    return this.#database.checkpoint()
  }

  /** A consistent copy of the file. */
  snapshot(): Uint8Array {
    return this.#database.serialize()
  }

  close(): void {
    this.#database.close()
  }

  closeInBackground(): Promise<void> {
    return this.#database.closeInBackground()
  }

  #note({ key, table, value }: Pick<Row, 'key' | 'table'> & Partial<Pick<Row, 'value'>>): void {
    const formatOf = FORMAT_OF.get(table)
    if (formatOf !== undefined) this.#formats.set(`${table} ${key}`, value == null ? 1 : formatOf(value))
  }

  /** The piece of that name, or null. @throws ConfigError when it is damaged */
  #piece(name: string): Uint8Array | null {
    const found = this.#getPiece.get(name)
    if (found === undefined) return null
    const octets = found['octets'] as Uint8Array
    if (found['checksum'] !== checksum(name, octets)) {
      throw this.#database.corrupt(`checksum mismatch in "${name}"`)
    }
    return octets
  }

  #putJson(name: string, value: unknown): void {
    const octets = utf8.encode(JSON.stringify(value))
    this.#putPiece.run(name, octets, checksum(name, octets))
  }

  #readMeta(): z.output<typeof replicaMeta> | null {
    const octets = this.#piece(REPLICA_PIECE)
    if (octets === null) return null
    const result = replicaMeta.safeParse(JSON.parse(new TextDecoder().decode(octets)))
    if (!result.success) throw this.#database.corrupt('invalid replica state')
    return result.data
  }

  #readRows(): StoredRow[] {
    const rows: StoredRow[] = []
    const all = this.#database.prepare('SELECT name, key, row, born_run_ms, checksum FROM rows')
    for (const found of all.iterate()) {
      const { name, key, row: octets, born_run_ms: bornRunMs, checksum: sum } = found as {
        name: string; key: string; row: Uint8Array; born_run_ms: number; checksum: number
      }
      const row = parseRow(name, octets)
      if (row?.key !== key || sum !== rowChecksum(name, key, octets, bornRunMs)) {
        throw this.#database.corrupt(`invalid row "${key}" in table "${name}"`)
      }
      rows.push({ row, bornRunMs })
    }
    return rows
  }

  /** Unix seconds, but more than ever before (a clock may have been set back). */
  #nextEpoch(wallMs: number, meta: ReplicaMeta | null): number {
    const stored = this.#piece(EPOCH_PIECE)
    const before = stored === null ? 0 : Number(new TextDecoder().decode(stored))
    if (!Number.isInteger(before)) throw this.#database.corrupt('invalid boot epoch')
    const last = Math.max(before, meta?.epoch ?? 0)
    const seconds = Math.min(Math.max(Math.floor(wallMs / 1000), 1), EPOCH_MAX)
    const epoch = Math.max(last + 1, seconds)
    if (epoch > EPOCH_MAX) {
      throw new ConfigError(`${this.#database.path}: boot epochs are exhausted because the system clock was once `
        + 'set to a year after 2105; move the store aside and rejoin the cluster')
    }
    try {
      this.#database.transaction(() => this.#putJson(EPOCH_PIECE, epoch))
    } catch (error) {
      // It comes to disk with the next rows; until then the clock sees to it that it grows.
      if (!(error instanceof StorageError)) throw error
    }
    return epoch
  }
}

/** When the file was created; 0 if that is unknown. Without statx(2), Node reports the time of the last change instead. */
function birthOf(path: string): number {
  const { birthtimeMs, ctimeMs } = statSync(dirname(path))
  return birthtimeMs === ctimeMs ? 0 : statSync(path).birthtimeMs
}

function rowOctets(row: Row): Uint8Array {
  const writer = new OctetWriter()
  writeRow(writer, row, 0)
  return writer.done()
}

function parseRow(table: string, octets: Uint8Array): Row | null {
  const reader = new OctetReader(octets)
  const { row } = readRow(reader, table, reader.u8())
  return reader.isGood && reader.left === 0 ? row : null
}

function checksum(name: string, octets: Uint8Array): number {
  return crc32(octets, crc32(name))
}

function rowChecksum(table: string, key: string, octets: Uint8Array, bornRunMs: number): number {
  return checksum(`${table}\n${key}\n${bornRunMs}\n`, octets)
}
