// The calls that wait for other hosts. They only read, so they run beside the changes and do not hold them up.
import { type Clock, sleep } from '../../base/clock.ts'
import { ConflictError, LimitError, TapmeshError } from '../../base/errors.ts'
import { settlesWithin } from '../../base/promises.ts'
import { formatMeshAddress, type MeshAddress, sameAddress } from '../../cluster/mesh/address.ts'
import type { ClusterNode } from '../gossip.ts'
import type { Directory } from './directory.ts'
import { closedError } from './messages.ts'
import { type Queries, RESEND_MS } from './queries.ts'
import type { Endpoint, EndpointFilter } from './types.ts'

export const WAITS_MAX = 4096
/** Of this host's own state, and of other hosts. */
const POLL_MS = 20
const QUERY_POLL_MS = 100

type Parts = Readonly<
  { name: string; clock: Clock; gossip: ClusterNode; directory: Directory; queries: Queries; closing: AbortSignal }
>

export class Waits {
  readonly #parts: Parts
  #count = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** @returns the name of the first seed that is a live peer */
  async forSeed(seeds: readonly MeshAddress[], timeoutMs: number): Promise<string> {
    const { gossip, name } = this.#parts
    const peer = await this.#poll('join', POLL_MS, timeoutMs, () => {
      if (gossip.nameHolder !== null) {
        throw new ConflictError(
          `cannot join as "${name}": the host at ${gossip.nameHolder.host} has that name; `
            + 'set the option "name" to a unique one',
        )
      }
      return gossip.members().find(({ address, state }) =>
        state === 'alive' && seeds.some(seed => sameAddress(seed, address))
      )
    })
    if (peer !== undefined) return peer.name
    throw new TapmeshError(
      'TM_UNREACHABLE',
      `cannot join ${seeds.map(formatMeshAddress).join(' or ')} within ${timeoutMs} ms (${gossip.joinFailure}); check `
        + 'that an overlay is open there with the same key, subnet, vni and vxlanPort, and that no firewall blocks it',
    )
  }

  /** @param newestOwn the address of this host's latest endpoint. The other host must know it, or replies are lost. */
  async forEndpoint(filter: EndpointFilter, timeoutMs: number, newestOwn: () => string | undefined): Promise<Endpoint> {
    const { directory, name, queries } = this.#parts
    let found: Endpoint | undefined
    const endpoint = await this.#poll('waitForEndpoint', POLL_MS, timeoutMs, async () => {
      found = directory.findEndpoint(filter)
      const own = found === undefined || found.host === name ? undefined : newestOwn()
      if (own === undefined) return found
      return ['yes', 'unsupported'].includes(await queries.ask(found!.host, 'reaches', own)) ? found : undefined
    })
    if (endpoint !== undefined) return endpoint
    const problem = found === undefined ? `no active endpoint matches ${JSON.stringify(filter)}`
      : `host ${found.host} of endpoint ${found.address} has not confirmed this host's endpoints`
    throw new TapmeshError('TM_TIMEOUT',
      `waitForEndpoint: ${problem} after ${timeoutMs} ms; check that its host has joined and attached it`)
  }

  /** Waits until no live host has the backend at `address` in a VIP. @param isBalancedHere whether this host does */
  async forDrain(namespace: string, address: string, timeoutMs: number, isBalancedHere: () => boolean): Promise<void> {
    const { directory, name, queries } = this.#parts
    const done = new Set<string>()
    const busyPeers = () => directory.peerNames('alive', 'suspect').filter(peer => !done.has(peer))
    const busyHosts = () => [...isBalancedHere() ? [name] : [], ...busyPeers()]
    const isDrained = await this.#poll('drain', QUERY_POLL_MS, timeoutMs, async () => {
      await Promise.all(busyPeers().map(async peer => {
        if (['no', 'unsupported'].includes(await queries.ask(peer, 'balances', address))) done.add(peer)
      }))
      return busyHosts().length === 0 || undefined
    })
    const busy = busyHosts()
    if (isDrained || busy.length === 0) return
    throw new TapmeshError('TM_TIMEOUT',
      `drain: namespace "${namespace}" may still have connections from ${busy.join(', ')} after ${timeoutMs} ms; `
        + 'call drain() again, or detach() to break them', { namespace })
  }

  /** Returns the first result of `attempt`, or undefined after the timeout. Each attempt has time for one round trip. */
  async #poll<Value>(call: string, pollMs: number, timeoutMs: number,
    attempt: () => Value | undefined | Promise<Value | undefined>): Promise<Value | undefined> {
    if (this.#count >= WAITS_MAX)
      throw new LimitError(`${call}: ${WAITS_MAX} calls are already waiting; await some first`)
    const { clock, closing } = this.#parts
    const endMs = clock.nowMs() + timeoutMs
    this.#count += 1
    try {
      for (;;) {
        const isLast = clock.nowMs() >= endMs
        const attempted = Promise.resolve(attempt())
        const isInTime = await settlesWithin(attempted, Math.max(endMs - clock.nowMs(), RESEND_MS), clock)
        if (closing.aborted) throw closedError(call)
        if (!isInTime) return undefined
        const result = await attempted
        if (result !== undefined || isLast) return result
        await sleep(clock, pollMs)
      }
    } finally {
      this.#count -= 1
    }
  }
}
