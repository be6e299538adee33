// Keeps the table of rules.ts in step with the cluster's nodes and the static VTEPs.
import type { Family } from '../../../base/ip.ts'
import { allAddressesOf, localAddressesOf } from '../../store/records/addresses.ts'
import { watchRows } from '../directory/sources.ts'
import type { HostFacts } from '../host/facts.ts'
import type { HostFeature, HostPlan } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import type { Needs } from '../parts.ts'
import { CLUSTER_PORTS_TABLE, clusterPortRules, type ClusterPortsPlan } from './rules.ts'

type Parts = Needs<'config' | 'state' | 'plane'> & Readonly<{ reconciler: HostReconciler }>

export class ClusterPorts implements HostFeature {
  readonly name = 'cluster ports'
  readonly #parts: Parts
  #phase: 'created' | 'running' | 'stopped' = 'created'

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async start(): Promise<void> {
    const { reconciler, state } = this.#parts
    const request = (): void => reconciler.request()
    this.#phase = 'running'
    watchRows(state, ({ nodes }) => nodes, request)
    state.watch('link', request)
    state.vteps.watch(request)
    await reconciler.apply()
  }

  /** The table stays as it is while anything can forward without a daemon. */
  async stop(): Promise<void> {
    await this.#parts.reconciler.settled()
    this.#phase = 'stopped'
  }

  /** One table serves both families. */
  plan(_: HostFacts, family: Family): HostPlan {
    const { plane, state } = this.#parts
    if (family === 6 || this.#phase === 'created') return {}
    if (this.#phase === 'stopped') {
      const isNeeded = plane.isRestarting || state.tasks.size > 0 || state.exposures.size > 0
      return isNeeded ? {} : { obsolete: { tables: [CLUSTER_PORTS_TABLE] } }
    }
    const why = 'keeps tasks and clients of published ports away from the tunnel and gossip ports'
    return { tables: [{ table: CLUSTER_PORTS_TABLE, commands: clusterPortRules(clusterPortsPlan(this.#parts)), why }] }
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
