// The deployment of each service for which this node has pulled its tag. Later tasks share that pull, also after a
// restart of the daemon or the host, so they do not wait for a registry that hangs or limits its rate.
import { z } from 'zod'
import { replaceUnsynced } from '../../../base/atomic-files.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import type { TaskSpec } from '../tasks/views.ts'

const FILE = 'deployments'
/** The services whose last pull is remembered. One that is forgotten has its tag pulled again. */
const DEPLOYMENTS_MAX = 4096

const stored = z.array(z.tuple([z.string(), z.object({ deployment: z.string(), reference: z.string() })]))

/** `reference`: the image to run, or the pull that gives it. */
type Pull = { deployment: string; reference: string | Promise<string> }

export class Deployments {
  readonly #directory: string
  readonly #onError: (error: unknown) => void
  /** By service, the oldest first. */
  readonly #pulls: Map<string, Pull>

  /** @param onError for a failed write, which only costs another pull */
  constructor(stateDirectory: string, onError: (error: unknown) => void) {
    this.#directory = `${stateDirectory}/images`
    this.#onError = onError
    this.#pulls = new Map(read(`${this.#directory}/${FILE}`))
  }

  /** Calls `pull` unless it has succeeded, or still runs, for this deployment. @returns the reference to run */
  async once({ deployment, service }: NonNullable<TaskSpec['pullsFor']>, pull: () => Promise<string>): Promise<string> {
    const known = this.#pulls.get(service)
    if (known?.deployment === deployment) return known.reference
    const entry: Pull = { deployment, reference: pull() }
    this.#pulls.delete(service)
    this.#pulls.set(service, entry)
    if (this.#pulls.size > DEPLOYMENTS_MAX) this.#pulls.delete(this.#pulls.keys().next().value!)
    try {
      entry.reference = await entry.reference
    } catch (error) {
      if (this.#pulls.get(service) === entry) this.#pulls.delete(service)
      throw error
    }
    this.#save()
    return entry.reference
  }

  #save(): void {
    const finished = [...this.#pulls].filter(([, { reference }]) => typeof reference === 'string')
    try {
      makeDirectory(this.#directory, 0o700)
      replaceUnsynced(this.#directory, { name: FILE, text: JSON.stringify(finished), mode: 0o600 })
    } catch (error) {
      this.#onError(error)
    }
  }
}

function read(path: string): z.output<typeof stored> {
  try {
    return stored.parse(JSON.parse(readOrEmpty(path)))
  } catch {
    // The file does not exist yet, or a power failure has truncated it.
    return []
  }
}
