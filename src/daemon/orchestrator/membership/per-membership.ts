// Finds the instance of a component that belongs to a membership, for commands that hold its link across an `await`.
import type { ClusterLink } from '../../store/records/link.ts'

export class PerMembership<T> {
  readonly #all = new WeakMap<ClusterLink, T>()
  readonly #make: (link: ClusterLink, ended: AbortSignal) => T

  constructor(make: (link: ClusterLink, ended: AbortSignal) => T) {
    this.#make = make
  }

  /** Call it with the followers of that membership, which are created before its link is in use. */
  create(link: ClusterLink, ended: AbortSignal): T {
    const component = this.#make(link, ended)
    this.#all.set(link, component)
    return component
  }

  readonly of = (link: ClusterLink): T => this.#all.get(link)!
}
