// A manager's votes on disk. They are in cluster.db, so that one transaction stores them with the rows. That file can
// forget them: when it is restored, or when its log loses a byte, which SQLite takes for a transaction that never ended.
// So the votes are numbered, and a vote counts only when its number is also in the file `voter`, which is in no backup.
// That file is written second: after a power failure it may be behind, but it is ahead only if votes were lost.
import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { z } from 'zod'
import { overwriteFile, replaceFile } from '../../base/atomic-files.ts'
import type { Clock } from '../../base/clock.ts'
import { checkWritable, saveFile } from '../../base/durable-files.ts'
import { parseJson } from '../../base/parse-json.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import { unwritable } from '../../base/storage-error.ts'
import { type Votes, votesShape } from '../../cluster/agreement/messages.ts'
import type { Disk } from './disk.ts'
import { FileSync } from './file-sync.ts'

const VOTER_FILE = 'voter'
/** Fixed, and less than a sector, so that it can be overwritten in place. */
const VOTER_BYTES = 128

/** `runs` identifies a series of votes. Release 0.2.0 starts one at each start, and has no `count`. */
const voterShape = z.strictObject({ runs: z.array(z.string()), isVoter: z.boolean(), count: z.int().default(0) })
type VoterFile = z.output<typeof voterShape>

const storedShape = z.object({ run: z.string(), count: z.int().default(0), votes: votesShape })

type Parts = Readonly<{
  directory: string
  clock: Clock
  disk: Disk
  /** What `save` was last given. */
  stored: unknown
  /** cluster.db is a copy, and `voter` may have been copied with it. */
  isCopy: boolean
  save: (stored: z.output<typeof storedShape>) => void
  /** Resolves when that is on disk. */
  sync: () => Promise<void>
}>

export class VoteStore {
  /** Null if there are none, or they cannot be trusted. */
  readonly votes: Votes | null
  /** The cluster had voters when this node last stored its votes. */
  readonly wasVoter: boolean
  /** cluster.db lacks votes that it had, and so may lack rows too. */
  readonly isRolledBack: boolean
  readonly #parts: Parts
  readonly #fileSync: FileSync
  /** What `voter` must have for the last votes. */
  #wanted: VoterFile | null
  #writtenCount = 0
  /** Resolves when the file can be overwritten in place. Null: it must be replaced first. */
  #prepared: Promise<void> | null

  /** @throws StorageError */
  constructor(parts: Parts) {
    const { clock, directory, isCopy, stored } = parts
    this.#parts = parts
    this.#fileSync = new FileSync(`${directory}/${VOTER_FILE}`, clock)
    const { count = 0, run = '', votes = null } = storedShape.safeParse(stored).data ?? {}
    const text = readOrEmpty(`${directory}/${VOTER_FILE}`)
    const file = parseJson(text, voterShape)
    const isValid = !isCopy && file?.runs.includes(run) === true && count >= file.count
    this.votes = isValid ? votes : null
    this.wasVoter = isValid ? isVoterBy(votes!, file.isVoter) : file?.isVoter === true || isVoterBy(votes, false)
    this.isRolledBack = !isValid && file !== null && file.runs.length > 0 && file.count > 0
    this.#wanted = isValid ? { runs: [run], isVoter: this.wasVoter, count } : null
    this.#prepared = isValid && text.length === VOTER_BYTES ? Promise.resolve() : null
    this.#writtenCount = isValid ? file.count : 0
    // The next save of any row would make the copy pass for the original.
    if (isCopy) discardVotes(directory)
  }

  /** They survive the process, and after sync() a power failure. @throws StorageError */
  save(votes: Votes): void {
    const { save } = this.#parts
    const before = this.#wanted ?? { runs: [randomBytes(12).toString('hex')], isVoter: this.wasVoter, count: 0 }
    this.#prepared ??= this.#prepare(before)
    this.#wanted = before
    save({ run: before.runs[0]!, count: before.count + 1, votes })
    this.#wanted = { runs: before.runs, isVoter: isVoterBy(votes, before.isVoter), count: before.count + 1 }
  }

  /** @throws StorageError */
  async sync(): Promise<void> {
    const wanted = this.#wanted
    if (wanted !== null && wanted.count > this.#writtenCount) {
      await Promise.all([this.#prepared ??= this.#prepare(wanted), this.#parts.sync()])
    }
    if (wanted !== null && wanted.count > this.#writtenCount) {
      writeVoterFile(this.#parts.directory, wanted,
        (directory, text) => overwriteFile(`${directory}/${VOTER_FILE}`, text, 0o600))
      this.#writtenCount = wanted.count
      this.#fileSync.noteWrite()
    }
    await this.#fileSync.sync()
  }

  /** The votes wait behind this job. @throws StorageError */
  #prepare(file: VoterFile): Promise<void> {
    const { directory, disk } = this.#parts
    writeVoterFile(directory, file, checkWritable)
    const content = { name: VOTER_FILE, text: textOf({ ...file, count: this.#writtenCount }), mode: 0o600 }
    const prepared = disk.run(() => saveFile(directory, content))
      .catch((error: unknown) => Promise.reject(unwritable(`${directory}/${VOTER_FILE}`, error)))
    prepared.catch(() => this.#prepared = null)
    return prepared
  }
}

/** Restarted votes show nothing until they have a head. */
function isVoterBy(votes: Votes | null, otherwise: boolean): boolean {
  return votes === null || votes.head.position === 0 ? otherwise : votes.head.voters.length > 0
}

/** Makes every copy of the votes invalid. The file still shows whether this node has been a voter. */
export function discardVotes(stateDirectory: string): void {
  const file = parseJson(readOrEmpty(`${stateDirectory}/${VOTER_FILE}`), voterShape)
  if (file !== null) writeVoterFile(stateDirectory, { ...file, runs: [] }, replaceVoterFile)
}

const textOf = (file: VoterFile): string => `${JSON.stringify(file).padEnd(VOTER_BYTES - 1)}\n`

function replaceVoterFile(directory: string, text: string): void {
  replaceFile(directory, { name: VOTER_FILE, text, mode: 0o600 })
}

function writeVoterFile(directory: string, file: VoterFile, write: typeof replaceVoterFile): void {
  try {
    write(directory, textOf(file))
  } catch (error) {
    throw unwritable(`${directory}/${VOTER_FILE}`, error)
  }
}

/** For a node that leaves its cluster. */
export function removeVoterFile(stateDirectory: string): void {
  rmSync(`${stateDirectory}/${VOTER_FILE}`, { force: true })
}
