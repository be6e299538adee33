// Asks other nodes about one subject of the `observe` call, and explains each response that is missing.
import type { z } from 'zod'
import { settlesWithin } from '../../base/promises.ts'
import { compareText } from '../../base/text.ts'
import { RpcSession } from '../../cluster/rpc/session.ts'
import type { ClusterLink } from '../store/records/link.ts'
import type { ClusterRecords } from '../store/records/records.ts'

/** A node that does not respond must not delay the view of all nodes for longer. */
export const ANSWER_MS = 3000

export type NamedNode = Readonly<{ id: string; name: string; isHere: boolean }>
export type Answers<T> = { nodes: T[]; notes: string[] }

export function namedNodes(records: ClusterRecords): NamedNode[] {
  return [...records.nodes].map(([id, { hidden, name }]) => ({ id, name, isHere: !hidden }))
}

export class NodeQueries<T extends { node: string }> {
  readonly #subject: string
  readonly #loadShape: () => Promise<z.ZodType<T>>
  readonly #closing = new AbortController()
  /** By node row, so that a session does not outlive its node or this membership. */
  readonly #sessions = new WeakMap<object, RpcSession>()

  constructor(subject: string, loadShape: () => Promise<z.ZodType<T>>) {
    this.#subject = subject
    this.#loadShape = loadShape
  }

  /** `own`, followed by the responses of all other nodes if this one is a manager. */
  async all(link: ClusterLink | null, own: T, body: unknown = {}): Promise<Answers<T>> {
    if (link === null) return { nodes: [own], notes: [] }
    if (!link.isManager) {
      return { nodes: [own], notes: ['only this worker node is shown; run the command on a manager to see all nodes'] }
    }
    const others = namedNodes(link.records).filter(({ id }) => id !== link.nodeId)
      .sort((a, b) => compareText(a.name, b.name))
    const answers = await Promise.all(others.map(node => this.one(link, node, body)))
    return { nodes: [own, ...answers.flatMap(({ nodes }) => nodes)], notes: answers.flatMap(({ notes }) => notes) }
  }

  async one(link: ClusterLink, { id, isHere, name }: NamedNode, body: unknown = {}): Promise<Answers<T>> {
    if (!isHere) return { nodes: [], notes: [`no data from ${name}: the node is down`] }
    try {
      const session = this.#sessionOf(link, id)
      const answer = session.request(line => line.observe(this.#subject, body))
      if (!await settlesWithin(answer, ANSWER_MS, link.rpc.clock)) {
        session.disconnect()
        throw new Error(`no response within ${ANSWER_MS / 1000} s`)
      }
      const response = await answer
      const { data, success } = (await this.#loadShape()).safeParse(response)
      if (!success) throw new Error('invalid response')
      return { nodes: [{ ...data, node: name }], notes: [] }
    } catch (error) {
      return { nodes: [], notes: [`no data from ${name}: ${(error as Error).message}`] }
    }
  }

  /** Ends the connections to other nodes. */
  stop(): void {
    this.#closing.abort()
  }

  #sessionOf(link: ClusterLink, nodeId: string): RpcSession {
    const row = link.records.nodes.get(nodeId)!
    if (!this.#sessions.has(row)) this.#sessions.set(row, new RpcSession(link.rpc, nodeId, this.#closing.signal))
    return this.#sessions.get(row)!
  }
}
