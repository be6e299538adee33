// Orders the daemon's writes to its state directory, and reports when they are durable.
//
// A write that needs a sync between its steps is a job, and jobs run one at a time. Cluster rows wait for the jobs
// before them, and so do the votes and messages that rely on those rows. After a crash, no row refers to a key or a
// volume that the disk lacks.
const ignore = (): void => {}

export class Disk {
  /** Runs a job while no local change is in progress. The daemon sets it. */
  betweenChanges: (job: () => Promise<void>) => Promise<void> = job => job()
  /** Why the job that saves new keys has failed. Cluster rows are refused meanwhile, because they announce those keys. */
  keysFailure: Error | null = null
  #last: Promise<void> | null = null
  readonly #required = new Set<Promise<unknown>>()
  /** For each request in progress, the first required write that has failed. */
  readonly #requests = new Set<{ error?: unknown }>()

  /** Resolves when the jobs so far have ended. Null if there are none; each new job replaces it. */
  get lastJob(): Promise<void> | null {
    return this.#last
  }

  /** The job must not wait for another job, for cluster rows or for a local change. */
  run<T>(job: () => Promise<T> | T): Promise<T> {
    const result = (this.#last ?? Promise.resolve()).then(job).finally(() => {
      if (this.#last === ended) this.#last = null
    })
    const ended: Promise<void> = this.#last = result.then(ignore, ignore)
    return result
  }

  /** The requests in progress wait for this write, and fail with it. */
  require(write: Promise<void>): void {
    const ended: Promise<unknown> = write.catch((error: unknown) => {
      for (const request of this.#requests) request.error ??= error
    }).then(() => this.#required.delete(ended))
    this.#required.add(ended)
  }

  /** Returns the result of a request once its writes are durable. @throws StorageError if a sync fails */
  async durably<T>(change: () => Promise<T> | T): Promise<T> {
    const request: { error?: unknown } = {}
    this.#requests.add(request)
    try {
      const result = await change()
      await this.settled()
      if ('error' in request) throw request.error
      return result
    } finally {
      this.#requests.delete(request)
    }
  }

  /** As durably(), for the writes that the caller has made since its last `await`. */
  saved(): Promise<void> {
    return this.durably(ignore)
  }

  /** Resolves when the writes so far have succeeded or failed. */
  async settled(): Promise<void> {
    await this.#last
    await Promise.all(this.#required)
  }
}
