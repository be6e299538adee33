// Keeps the table of cluster-port-rules.ts in the kernel, and in step with the cluster's nodes and the static VTEPs.
import type { Cancel } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { watchTables } from '../../../kernel/firewall/nft-watch.ts'
import { allAddressesOf, localAddressesOf } from '../../store/records/addresses.ts'
import { watchRows } from '../directory/sources.ts'
import type { Needs } from '../parts.ts'
import { CLUSTER_PORTS_TABLE, clusterPortRules, type ClusterPortsPlan } from './cluster-port-rules.ts'
import { KeptTable } from './kept-table.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane'>

export class ClusterPorts {
  readonly #parts: Parts
  readonly #table = new KeptTable(CLUSTER_PORTS_TABLE)
  readonly #once = new LogOnce()
  #cancel: Cancel | undefined
  #unwatch: (() => void) | undefined
  #written: Promise<void> = Promise.resolve()
  #isWaiting = false
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async start(): Promise<void> {
    const { clock, config, state } = this.#parts
    const write = (): void => this.#writeNext()
    watchRows(state, ({ nodes }) => nodes, write)
    state.watch('link', write)
    state.vteps.watch(write)
    this.#cancel = clock.every(config.timers.reconcileSeconds * 1000, write)
    write()
    await this.#written
  }

  /** The table stays while anything can forward without a daemon. */
  async stop(): Promise<void> {
    const { log, plane, state } = this.#parts
    this.#isStopped = true
    this.#cancel?.()
    await this.#written
    this.#unwatch?.()
    this.#table.close()
    if (plane.isRestarting || state.tasks.size > 0 || state.exposures.size > 0) return
    await this.#table.remove().catch((err: unknown) => log.warn({ err }, 'failed to remove an nftables table'))
  }

  /** Changes that arrive during a write share the next one. */
  #writeNext(): void {
    if (this.#isWaiting) return
    this.#isWaiting = true
    this.#written = this.#written.then(() => {
      this.#isWaiting = false
      return this.#isStopped ? undefined : this.#write()
    })
  }

  async #write(): Promise<void> {
    try {
      this.#unwatch ??= watchTables(CLUSTER_PORTS_TABLE.name, () => this.#writeNext())
      await this.#table.set(clusterPortRules(clusterPortsPlan(this.#parts)))
      this.#once.forget('write')
    } catch (error) {
      const reason = messageOf(error)
      if (!this.#once.isNew('write', reason)) return
      this.#parts.log.warn({ reason }, 'cannot protect the tunnel and gossip ports from tasks; will retry')
    }
  }
}

export function clusterPortsPlan(parts: Needs<'config' | 'state' | 'plane'>): ClusterPortsPlan {
  const { config, plane: { underlay }, state: { link, vteps } } = parts
  const nodes = [...link?.records.nodes.values() ?? []]
  return {
    uid: process.geteuid!(),
    tunnelPort: config.underlay.port,
    gossipPort: config.mesh.port,
    own: [underlay.address, underlay.address6 ?? [], localAddressesOf(link?.records.nodes.get(link.nodeId))].flat(),
    tunnels: [...nodes.flatMap(node => allAddressesOf(node).map(address => ({ address, port: node.port }))),
      ...vteps.list()],
    gossip: nodes.flatMap(node => allAddressesOf(node).map(address => ({ address, port: node.meshPort }))),
  }
}
