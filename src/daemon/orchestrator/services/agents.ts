// Creates the agent of each membership, and removes the tasks of services when the node is in no cluster any more.
import { NotFoundError } from '../../../base/errors.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { type AgentParts, ServiceAgent } from './agent.ts'

type Parts = Omit<AgentParts, 'remove'>

export class ServiceAgents {
  readonly #parts: Parts
  /** Ends the current agent. That precedes the end of its membership, whose rows change while the node leaves. */
  #ending = new AbortController()
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  create(link: ClusterLink, ended: AbortSignal): ServiceAgent {
    if (!this.#isStopped) this.#ending = new AbortController()
    return new ServiceAgent({ ...this.#parts, remove: container => this.#remove(container) }, link,
      AbortSignal.any([ended, this.#ending.signal]))
  }

  /** This node is about to leave its cluster, or is in none: no task of a service stays. */
  async leave(): Promise<void> {
    const { state, tasks } = this.#parts
    this.#ending.abort()
    await Promise.all(state.tasks.list().filter(task => task.service !== null).map(task => this.#remove(task.id)))
    await tasks.remnants.stopped()
  }

  /** Tasks keep running, and the next daemon adopts them. */
  stop(): void {
    this.#isStopped = true
    this.#ending.abort()
  }

  async #remove(container: string): Promise<void> {
    const { log, tasks } = this.#parts
    try {
      await tasks.stop(container)
      await tasks.remove(container, true, true, true)
    } catch (error) {
      if (error instanceof NotFoundError || this.#isStopped) return
      log.error({ task: container, err: error }, 'failed to remove service task')
    }
  }
}
