// Finds out which nodes enforce a change of a policy. Gossip delivers the row; a call only waits for its effect.
import { setMaxListeners } from 'node:events'
import { z } from 'zod'
import { ConflictError, messageOf, UsageError } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { compareText } from '../../../base/text.ts'
import type { Needs } from '../../network/parts.ts'
import { GUEST_WARNINGS_MAX, type GuestWarnings } from '../../network/policy-tables/guests.ts'
import { type ClusterLink, notInCluster } from '../../store/records/link.ts'

type Parts = Needs<'clock' | 'handlers' | 'state'> & Readonly<{
  enforced: () => Promise<void>
  guestWarnings: Pick<GuestWarnings, 'ofPolicy'>
}>

export type Acknowledged = Readonly<{
  /** A message for each node that has not applied the change. */
  pending: string[]
  /** What only the nodes know about the policy. */
  warnings: string[]
}>

/** How long a node waits for the row and its enforcement. */
export const APPLY_WAIT_MS = 5000
const CALL_MS = APPLY_WAIT_MS + 1000
const SUBJECT = 'policy-applied'
const question = z.object({ id: z.string(), stamp: z.string().regex(/^\d{1,20}$/).transform(BigInt) })
/** Nodes of earlier releases send no warnings. */
const reply = z.object({ warnings: z.array(z.string().regex(/^[ -~]{1,1024}$/)).max(GUEST_WARNINGS_MAX) })

export class Acknowledgements {
  readonly #parts: Parts
  readonly #stopping = new AbortController()

  constructor(parts: Parts) {
    this.#parts = parts
    setMaxListeners(0, this.#stopping.signal)
    parts.handlers.observe(SUBJECT, async body => {
      const { link } = parts.state
      if (link === null) throw notInCluster()
      const { data } = question.safeParse(body)
      if (data === undefined) throw new UsageError('invalid request')
      return { warnings: await this.#applied(link, data.id, data.stamp) }
    })
  }

  /** Waits for the last change of a policy on all nodes. */
  async collect(link: ClusterLink, id: string): Promise<Acknowledged> {
    const { nodes, policyStamps, restarting } = link.records
    const stamp = policyStamps.get(id) ?? 0n
    const sorted = [...nodes].sort(([, a], [, b]) => compareText(a.name, b.name))
    const warnings = new Map<string, string[]>()
    const messages = await Promise.all(sorted.map(async ([node, { hidden, name }]) => {
      if (hidden || restarting.has(node)) {
        return [`${name} is ${hidden ? 'down' : 'restarting'}: it will apply the change when it returns`]
      }
      try {
        const found = await (node === link.nodeId ? this.#applied(link, id, stamp) : this.#ask(link, node, id, stamp))
        warnings.set(node, found.map(text => `${name}: ${text}`))
        return []
      } catch (error) {
        return [`${name} has not confirmed the change: ${messageOf(error)}`]
      }
    }))
    return { pending: messages.flat(), warnings: sorted.flatMap(([node]) => warnings.get(node) ?? []) }
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #ask({ rpc }: ClusterLink, node: string, id: string, stamp: bigint): Promise<string[]> {
    const answer = rpc.node(node, line => line.observe(SUBJECT, { id, stamp: String(stamp) }),
      { signal: this.#stopping.signal })
    if (await settlesWithin(answer, CALL_MS, this.#parts.clock)) return reply.safeParse(await answer).data?.warnings ?? []
    throw new ConflictError(`no response within ${CALL_MS / 1000} s`)
  }

  /** Resolves with its warnings when this node enforces that change of the policy, or a later one. */
  async #applied({ records }: ClusterLink, id: string, stamp: bigint): Promise<string[]> {
    const arrived = Promise.withResolvers<void>()
    const unwatch = records.policyStamps.watch((key, known) => {
      if (key === id && known !== undefined && known >= stamp) arrived.resolve()
    })
    try {
      if (await settlesWithin(arrived.promise.then(this.#parts.enforced), APPLY_WAIT_MS, this.#parts.clock)) {
        return this.#parts.guestWarnings.ofPolicy(id)
      }
      throw new ConflictError(`not applied within ${APPLY_WAIT_MS / 1000} s`)
    } finally {
      unwatch()
    }
  }
}
