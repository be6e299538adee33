// A manager's votes on disk. They are in cluster.db, so that one transaction stores them with the rows. A restored copy of
// that file would have forgotten promises, so each run marks its votes with a random ID, which it also writes to the file
// `voter`. That file is in no backup, and votes whose ID it does not list are discarded.
import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { z } from 'zod'
import { replaceFile } from '../../base/atomic-files.ts'
import { parseJson } from '../../base/parse-json.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import { unwritable } from '../../base/storage-error.ts'
import { type Votes, votesShape } from '../../cluster/agreement/messages.ts'

const VOTER_FILE = 'voter'

/** It lists two IDs while cluster.db may have either. */
const voterShape = z.object({ runs: z.array(z.string()), isVoter: z.boolean() })
type VoterFile = z.output<typeof voterShape>

const storedShape = z.object({ run: z.string(), votes: votesShape })

export class VoteStore {
  /** Null if there are none, or they cannot be trusted. */
  readonly votes: Votes | null
  /** The cluster had voters when this node last stored its votes. */
  readonly wasVoter: boolean
  readonly #directory: string
  readonly #save: (stored: z.output<typeof storedShape>) => void
  #file: VoterFile
  #run: string | null = null
  #last: Votes | null = null

  /** @param stored what `save` was last given */
  constructor(stateDirectory: string, stored: unknown, save: (stored: unknown) => void) {
    this.#directory = stateDirectory
    this.#save = save
    const { run = '', votes = null } = storedShape.safeParse(stored).data ?? {}
    const file = parseJson(readOrEmpty(`${stateDirectory}/${VOTER_FILE}`), voterShape)
    this.votes = file?.runs.includes(run) === true ? votes : null
    this.wasVoter = file?.isVoter ?? (votes?.head.voters.length ?? 0) > 0
    this.#file = { runs: this.votes === null ? [] : [run], isVoter: this.wasVoter }
  }

  /** @throws StorageError */
  save(votes: Votes): void {
    if (this.#run === null) {
      const run = randomBytes(12).toString('hex')
      this.#write({ ...this.#file, runs: [...this.#file.runs, run] })
      this.#run = run
    }
    this.#save({ run: this.#run, votes })
    this.#last = votes
    const { position, voters } = votes.head
    const isVoter = position === 0 ? this.wasVoter : voters.length > 0
    if (this.#file.runs.length > 1 || this.#file.isVoter !== isVoter) this.#write({ runs: [this.#run], isVoter })
  }

  /** Before a stop: copies of cluster.db from this run become invalid too. @throws StorageError */
  endRun(): void {
    this.#run = null
    if (this.#last !== null) this.save(this.#last)
  }

  #write(file: VoterFile): void {
    writeVoterFile(this.#directory, file)
    this.#file = file
  }
}

/** Makes every copy of the votes invalid. The file still shows whether this node has been a voter. */
export function discardVotes(stateDirectory: string): void {
  const file = parseJson(readOrEmpty(`${stateDirectory}/${VOTER_FILE}`), voterShape)
  if (file !== null) writeVoterFile(stateDirectory, { ...file, runs: [] })
}

function writeVoterFile(stateDirectory: string, file: VoterFile): void {
  try {
    replaceFile(stateDirectory, { name: VOTER_FILE, text: `${JSON.stringify(file)}\n`, mode: 0o600 })
  } catch (error) {
    throw unwritable(`${stateDirectory}/${VOTER_FILE}`, error)
  }
}

/** For a node that leaves its cluster. */
export function removeVoterFile(stateDirectory: string): void {
  rmSync(`${stateDirectory}/${VOTER_FILE}`, { force: true })
}
