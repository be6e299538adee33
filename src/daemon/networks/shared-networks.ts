// Networks of the cluster on this node: they follow the shared tables.
import { LogOnce } from '../../base/log-once.ts'
import { settleNetworks, type SettledNetwork } from '../../cluster/networks/derived.ts'
import { tunnelOverheadOctets } from '../../wire/sealed.ts'
import type { Core } from '../core.ts'
import type { ClusterLink } from '../records/link.ts'
import type { NetworkRow } from '../records/shapes.ts'
import type { NetworkRecord } from '../storage/state.ts'
import type { Networks } from './networks.ts'

export class SharedNetworks {
  readonly #core: Core
  readonly #networks: Networks
  readonly #once = new LogOnce()

  constructor(core: Core, networks: Networks) {
    this.#core = core
    this.#networks = networks
  }

  /**
   * Make this node's networks what the tables say; one that a task has here stays.
   * @returns whether the packet path has to hear of a change
   */
  follow(cluster: ClusterLink): boolean {
    const { state, log } = this.#core
    const claims = [...cluster.records.networks].map(([id, row]) => ({ ...row, id }))
    const settled = settleNetworks(claims)
    const kept = new Set<string>()
    let isChanged = false
    for (const claim of settled) {
      const fault = this.#faultOf(claim)
      if (fault !== null) {
        this.#tell(claim.id, fault)
        continue
      }
      kept.add(claim.id)
      if (claim.overlaps !== null) {
        this.#tell(claim.id, `network ${claim.name} overlaps ${claim.overlaps}, `
          + 'which was created on the other side of a partition; their tasks cannot share a host')
      }
      isChanged = this.#networks.adopt(this.#recordOf(claim)) || isChanged
    }
    for (const network of state.networks.slice()) {
      if (network.scope === 'local' || kept.has(network.id)) continue
      if (this.#hasTasks(network.id)) {
        this.#tell(network.id, `network ${network.name} was removed, but tasks on this node are still connected to it`)
      } else {
        this.#networks.drop(network)
        log.info({ network: network.name }, 'network removed from the cluster')
      }
    }
    return isChanged
  }

  /** The cluster is no more: networks that tasks here have become this node's own, others go. */
  release(): void {
    const { state } = this.#core
    for (const network of state.networks.filter(one => one.scope === 'swarm')) {
      if (this.#hasTasks(network.id)) this.#networks.own(network)
      else this.#networks.drop(network)
    }
    this.#once.clear()
    this.#core.saveSurely()
    this.#core.publish()
  }

  #hasTasks(networkId: string): boolean {
    return this.#core.state.tasks.some(task => task.endpoints.some(({ network }) => network === networkId))
  }

  #recordOf(claim: SettledNetwork<NetworkRow & { id: string }>): Omit<NetworkRecord, 'lastGiven'> {
    const { id, name, subnet, gateway, vni, labels, createdAt, attachable, internal } = claim
    const known = this.#core.state.networks.find(network => network.id === id)
    // A plain network of its name may have been made behind a split: tasks that began sealed never speak in clear.
    const encrypted = claim.encrypted === true || (known?.encrypted === true && this.#hasTasks(id))
    const mtuMax = this.#core.underlay.mtu - tunnelOverheadOctets(encrypted)
    return {
      id, name, subnet, gateway, vni, labels, createdAt, attachable, internal, scope: 'swarm',
      skipped: known?.skipped ?? [], mtu: Math.min(claim.mtu ?? mtuMax, mtuMax),
      ...encrypted || known?.encrypted === true ? { encrypted } : {},
    }
  }

  /** Why a network of the cluster cannot be used on this node; null when it can. */
  #faultOf({ id, name, vni }: NetworkRow & { id: string }): string | null {
    for (const own of this.#core.state.networks) {
      if (own.scope === 'swarm' || own.id === id) continue
      const what = own.name === name ? 'name' : own.vni === vni ? 'VNI' : null
      if (what === null) continue
      return `cluster network ${name} is unavailable on this node: local network ${own.name} has the same ${what}; `
        + `run \`tapmesh network rm ${own.name}\``
    }
    return null
  }

  #tell(id: string, text: string): void {
    if (this.#once.isNew(id, text)) this.#core.log.warn({ network: id }, text)
  }
}
