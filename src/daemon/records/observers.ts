// What a node observes and tells managers of, who show the whole cluster: who answers for which subject,
// and how another node is asked.
import type { Clock } from '../../base/clock.ts'
import { NotFoundError } from '../../base/errors.ts'
import type { AskObserved } from '../../cluster/identity/observe-client.ts'
import type { ClusterLink } from './link.ts'

/** Answers JSON of at most OBSERVED_OCTETS_MAX; what comes as `body` is a stranger's until it is parsed. */
export type Observer = (body: unknown) => Promise<unknown>

/** By subject, such as "traffic"; each has one owner. */
export type Observers = Map<string, Observer>

export type ObserveOptions = Readonly<{ clock: Clock; version: string; signal?: AbortSignal }>

/**
 * Ask another node once.
 * @throws JoinError it cannot be asked, or is of a release that knows no such subject; NotFoundError
 */
export function observeNode(link: ClusterLink, nodeId: string, subject: string, body: unknown,
  options: ObserveOptions): Promise<unknown> {
  return observeNodeOften(link, nodeId, options, ask => ask(subject, body))
}

/** As observeNode(), as often as `talk` wants, over one connection that lives for CONNECTION_TIMEOUT_MS. */
export async function observeNodeOften<T>(link: ClusterLink, nodeId: string, options: ObserveOptions,
  talk: (ask: AskObserved) => Promise<T>): Promise<T> {
  const node = link.records.nodes.get(nodeId)
  if (node === undefined) throw new NotFoundError(`node ${nodeId} not found; run \`tapmesh node ls\` to list nodes`)
  // Loaded when somebody asks: most nodes never do.
  const { askObserved } = await import('../../cluster/identity/observe-client.ts')
  const target = { host: node.address, port: node.meshPort }
  return askObserved({ identity: link.identity, target, nodeId, ...options }, talk)
}
