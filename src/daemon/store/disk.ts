// Orders the daemon's writes to its state directory, and reports when they are durable.
//
// A write that needs a sync between its steps is a job, and jobs run one at a time. Cluster rows wait for the jobs
// before them, and so do the votes and messages that rely on those rows. After a crash, no row refers to a key or a
// volume that the disk lacks.
import { AsyncLocalStorage } from 'node:async_hooks'
import { StorageError, UnsavedChangeError } from '../../base/storage-error.ts'

const ignore = (): void => {}

/** `error` is that of the first required write that has failed. For `saveFacts`, see requireFacts(). */
type Request = { error?: unknown; saveFacts?: (() => void) | undefined }

export class Disk {
  /** Runs a job while no local change is in progress. The daemon sets it. */
  betweenChanges: (job: () => Promise<void>) => Promise<void> = job => job()
  /** Why the job that saves new keys has failed. Cluster rows are refused meanwhile, because they announce those keys. */
  keysFailure: Error | null = null
  #last: Promise<void> | null = null
  readonly #required = new Set<Promise<unknown>>()
  /** Those in progress. */
  readonly #requests = new Set<Request>()
  /** The request that has caused the running code. It may have ended. */
  readonly #origin = new AsyncLocalStorage<Request>()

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

  /**
   * The caller has made a change that the disk cannot prevent, such as a removal. Only its own request depends on it, so
   * that background work on a full disk fails no command.
   * @param save called when that request ends; it throws a StorageError if the disk still refuses the change
   */
  requireFacts(save: () => void): void {
    const request = this.#current()
    if (request !== undefined) request.saveFacts = save
  }

  /** Returns the result of a request once its writes are durable. @throws StorageError, UnsavedChangeError */
  async durably<T>(change: () => Promise<T> | T): Promise<T> {
    const request: Request = {}
    this.#requests.add(request)
    try {
      const result = await this.#origin.run(request, change)
      await this.#finish(request).catch((error: unknown) => {
        throw error instanceof StorageError ? new UnsavedChangeError(error) : error
      })
      return result
    } finally {
      this.#requests.delete(request)
    }
  }

  /**
   * Resolves when the writes that the caller has made since its last `await`, and the facts of its request, are durable.
   * @throws StorageError
   */
  async saved(): Promise<void> {
    const request: Request = { saveFacts: this.#current()?.saveFacts }
    this.#requests.add(request)
    try {
      await undefined // facts are written in a microtask
      await this.#finish(request)
    } finally {
      this.#requests.delete(request)
    }
  }

  /** Resolves when the writes so far have succeeded or failed. */
  async settled(): Promise<void> {
    await this.#last
    await Promise.all(this.#required)
  }

  #current(): Request | undefined {
    const request = this.#origin.getStore()
    return request !== undefined && this.#requests.has(request) ? request : undefined
  }

  async #finish(request: Request): Promise<void> {
    await this.settled()
    if (request.saveFacts !== undefined && !('error' in request)) {
      request.saveFacts()
      await Promise.all(this.#required)
    }
    if ('error' in request) throw request.error
  }
}
