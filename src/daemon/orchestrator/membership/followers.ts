// The parts of the daemon that act on cluster rows, and which changes each of them is run for.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, LimitError } from '../../../base/errors.ts'
import { EVERY_SECOND, type Loop, type Loops } from '../../../base/loop.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import { StorageError } from '../../../base/storage-error.ts'
import type { Watcher } from '../../../base/watched-map.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ownerOf } from '../../store/records/shapes.ts'

/** What a refused write throws. After any other error the follower's state is unknown, and the daemon must restart. */
const REFUSALS = [ConflictError, LimitError, StorageError]

type Source<V, K> = Readonly<{ watch(watcher: Watcher<V, K>): () => void }>
type Input = Readonly<{ watch(onChange: () => void): () => void }>

export type Follower = Readonly<{
  follow: (link: ClusterLink) => void
  /**
   * It runs in the first pass, and then in each pass after one of these has changed. Without inputs it runs in every
   * pass, so it must track the changed keys itself.
   */
  inputs?: (link: ClusterLink) => readonly Input[]
}>

/** The changes of a map that meet a condition. */
export function where<V, K>(source: Source<V, K>, matters: (...change: Parameters<Watcher<V, K>>) => boolean): Input {
  return { watch: onChange => source.watch((...change) => { if (matters(...change)) onChange() }) }
}

/** Runs followers in their order, in one pass for all changes of a turn of the event loop. */
export class Followers {
  readonly #link: ClusterLink
  readonly #all: readonly Follower[]
  readonly #due: Set<Follower>
  readonly #retries: Loop
  #unwatch: (() => void)[] | null = null
  #pass: NodeJS.Immediate | undefined
  #isStopped = false

  constructor(link: ClusterLink, all: readonly Follower[], { loops }: Readonly<{ loops: Loops }>) {
    this.#link = link
    this.#all = all
    this.#due = new Set(all)
    // The followers run outside the loop, which would catch the errors that must stop the daemon.
    this.#retries = loops.add({ what: 'apply a change of the cluster', backoff: EVERY_SECOND }, () => {
      this.schedule()
      return nextTurn()
    })
  }

  get isScheduled(): boolean {
    return this.#pass !== undefined
  }

  /** Runs the first pass at once, unless `stop` was called. */
  start(): void {
    if (this.#isStopped) return
    this.#unwatch = this.#all.flatMap(follower => (follower.inputs?.(this.#link) ?? []).map(input => input.watch(() => {
      this.#due.add(follower)
      this.schedule()
    })))
    this.#run()
  }

  schedule(): void {
    if (this.#unwatch === null) return
    this.#pass ??= setImmediate(() => {
      this.#pass = undefined
      this.#run()
    })
  }

  stop(): void {
    this.#isStopped = true
    for (const unwatch of this.#unwatch ?? []) unwatch()
    this.#unwatch = null
    clearImmediate(this.#pass)
    this.#retries.stop()
  }

  #run(): void {
    for (const follower of this.#all) {
      if (this.#due.delete(follower) || follower.inputs === undefined) this.#runOne(follower)
    }
  }

  #runOne(follower: Follower): void {
    try {
      follower.follow(this.#link)
    } catch (err) {
      if (!REFUSALS.some(kind => err instanceof kind)) throw err
      this.#due.add(follower)
      this.#retries.fail(err)
    }
  }
}

type Parts = Readonly<Record<'agent' | 'floating' | 'ingress' | 'keeper' | 'leases' | 'ports' | 'subnets'
  | 'volumes', Pick<Follower, 'follow'>> & {
  volumes: Readonly<{ followReplica(): void }>
  /** The networks of this node, and the ports that its load balancer publishes. */
  networks: Input
  published: Input
}>

/** Those that run after the networks and the forwarding tables have followed the rows. */
export function daemonFollowers(parts: Parts): Follower[] {
  const follower = (part: Pick<Follower, 'follow'>, inputs?: Follower['inputs']): Follower =>
    ({ follow: link => part.follow(link), inputs })
  return [
    follower(parts.leases),
    // Before the agent claims slots.
    follower(parts.volumes, ({ nodeId, records }) => [records.removed, where(records.nodes, id => id === nodeId),
      where(records.facts.volumes, key => ownerOf(key) === nodeId || !records.nodes.has(ownerOf(key)))]),
    follower({ follow: () => parts.volumes.followReplica() }),
    follower(parts.agent),
    follower(parts.subnets, ({ records }) => [records.subnets, parts.networks]),
    follower(parts.ports, () => []),
    // A removed address goes before its ports do.
    follower(parts.floating, ({ nodeId, records }) => [records.floating, records.facts.nodes, records.closedTunnels,
      where(records.facts.services, () => records.floating.size > 0),
      where(records.facts.tasks, (_, after, before) =>
        records.floating.size > 0 && ((after ?? before)!.node === nodeId || records.closedTunnels.size > 0))]),
    follower(parts.ingress, ({ nodeId, records }) => [parts.published, parts.networks, records.floating,
      where(records.leases, key => key.endsWith(`/node/${nodeId}`)),
      where(records.facts.services, (_, after, before) =>
        !isDeepStrictEqual(after?.spec.ports ?? [], before?.spec.ports ?? []))]),
    follower(parts.keeper, ({ nodeId, records }) =>
      [...Object.values(records.contents), where(records.nodes, id => id === nodeId),
        where(records.services, (_, after, before) => !isDeepStrictEqual(after?.pins, before?.pins))]),
  ]
}
