// Decides when the tables that forwarding was resumed with, and the standby's names, are replaced by those of this
// daemon.
import type { Forwarding } from './network/restart/forwarding.ts'
import type { DnsServers } from './network/dns/servers.ts'
import type { Ingress } from './network/ingress/ingress.ts'
import type { Needs } from './network/parts.ts'
import type { Cluster } from './orchestrator/membership/cluster.ts'

type Parts = Needs<'log' | 'state' | 'plane' | 'changes'>
  & Readonly<{ cluster: Pick<Cluster, 'rowsLoaded'>; ingress: Pick<Ingress, 'refresh'> }>
  & Readonly<{ dns: Pick<DnsServers, 'takeOver'>; forwarding: Pick<Forwarding, 'discardAtStop' | 'dismissStandby'> | null }>

export class Resumption {
  readonly #parts: Parts
  #hasChanges = false
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Start it after the tasks have been adopted. It does not wait for the cluster. */
  start(): void {
    const { log, plane: { publisher }, state } = this.#parts
    if (!publisher.isHeld) return this.#takeOverDns()
    for (const table of [state.endpoints, state.exposures, state.networks, state.vteps]) {
      let isWatching = false // a new watcher is first called with each existing entry
      table.watch(() => { this.#hasChanges ||= isWatching })
      isWatching = true
    }
    void this.#complete().catch(err => {
      if (!this.#isStopped) log.error({ err }, 'failed to complete the forwarding tables')
    }).then(() => {
      if (this.#isStopped) return
      publisher.release()
      this.#takeOverDns()
      log.info('forwarding tables replaced')
    })
  }

  /** The saved state stays as after a crash, unless no connection can depend on it. Call it before the cluster stops. */
  stop(): void {
    const { forwarding, state: { exposures, link, tasks } } = this.#parts
    this.#isStopped = true
    if (link === null && tasks.size === 0 && exposures.size === 0) forwarding?.discardAtStop()
  }

  /** Resolves when local changes no longer wait behind the resumed tables. */
  async forChanges(): Promise<void> {
    const { publisher } = this.#parts.plane
    if (this.#hasChanges && publisher.isHeld) await publisher.released
  }

  #takeOverDns(): void {
    this.#parts.dns.takeOver()
    this.#parts.forwarding?.dismissStandby()
  }

  async #complete(): Promise<void> {
    const { changes, cluster, ingress, log, plane, state } = this.#parts
    if (plane.tunnel.resumed?.node !== (state.link?.nodeId ?? null)) {
      return log.info({ reason: 'it is from another cluster' }, 'saved forwarding state discarded')
    }
    await cluster.rowsLoaded
    plane.publisher.publish()
    // The host's port must be in the first tables.
    ingress.refresh()
    await changes.runSurely(() => {})
  }
}
