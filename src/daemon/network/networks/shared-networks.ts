// Networks of the cluster on this node: they follow the shared tables.
import { LogOnce } from '../../../base/log-once.ts'
import { isOpenToWorkers } from '../../../cluster/leases/wants.ts'
import { settleNetworks, type SettledNetwork } from '../../../cluster/networks/derived.ts'
import { tunnelOverheadOctets } from '../../../wire/sealed.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { NetworkRow } from '../../store/records/shapes.ts'
import type { NetworkRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import type { Networks } from './networks.ts'

type Parts = Needs<'log' | 'state' | 'plane'>

export class SharedNetworks {
  readonly #parts: Parts
  readonly #networks: Networks
  readonly #once = new LogOnce()

  constructor(parts: Parts, networks: Networks) {
    this.#parts = parts
    this.#networks = networks
  }

  /** Make this node's networks what the tables say; one that a task has here stays. */
  follow(cluster: ClusterLink): void {
    const { log, state } = this.#parts
    const claims = [...cluster.records.networks].map(([id, row]) => ({ ...row, id }))
    const settled = settleNetworks(claims)
    const local = state.networks.list().filter(({ scope }) => scope === 'local')
    const kept = new Set<string>()
    for (const claim of settled) {
      const fault = this.#faultOf(claim, local)
      if (fault !== null) {
        this.#tell(claim.id, fault)
        continue
      }
      kept.add(claim.id)
      if (claim.overlaps !== null) {
        this.#tell(claim.id, `network ${claim.name} overlaps ${claim.overlaps}, `
          + 'which was created on the other side of a partition; their tasks cannot share a host')
      }
      // A recreated network has the same ID, so a node that missed the removal still holds its lease.
      const isRecreated = state.networks.get(claim.id)?.createdAt !== claim.createdAt
      if (isRecreated && !cluster.isManager && !isOpenToWorkers(claim)) this.#networks.dropExposure(claim.id)
      this.#networks.adopt(this.#recordOf(claim))
    }
    for (const network of state.networks.list()) {
      if (network.scope === 'local' || kept.has(network.id)) continue
      if (this.#hasTasks(network.id)) {
        this.#tell(network.id, `network ${network.name} was removed, but tasks on this node are still connected to it`)
      } else {
        this.#networks.drop(network)
        log.info({ network: network.name }, 'network removed from the cluster')
      }
    }
  }

  /** The cluster is no more: networks that tasks here have become this node's own, others go. */
  release(): void {
    const { state } = this.#parts
    for (const network of state.networks.list().filter(one => one.scope === 'swarm')) {
      if (this.#hasTasks(network.id)) this.#networks.own(network)
      else this.#networks.drop(network)
    }
    this.#once.clear()
  }

  #hasTasks(networkId: string): boolean {
    return this.#parts.state.endpointsIn(networkId).size > 0
  }

  #recordOf(claim: SettledNetwork<NetworkRow & { id: string }>): Omit<NetworkRecord, 'lastGiven'> {
    const { id, name, subnet, subnet6, gateway, vni, labels, createdAt, attachable, internal } = claim
    const known = this.#parts.state.networks.get(id)
    // A plain network of its name may have been made behind a split: tasks that began sealed never speak in clear.
    const encrypted = claim.encrypted === true || (known?.encrypted === true && this.#hasTasks(id))
    // Likewise, tasks that began closed stay closed.
    const isDenying = claim.defaultDeny === true || (known?.defaultDeny === true && this.#hasTasks(id))
    const mtuMax = this.#parts.plane.underlay.mtu - tunnelOverheadOctets(encrypted)
    return {
      id, name, subnet, gateway, vni, labels, createdAt, attachable, internal, scope: 'swarm',
      ...(subnet6 ?? known?.subnet6) !== undefined && { subnet6 },
      ...(claim.ipRange ?? known?.ipRange) !== undefined && { ipRange: claim.ipRange },
      ...claim.expose === true || known?.expose === true ? { expose: claim.expose === true } : {},
      ...isDenying || known?.defaultDeny === true ? { defaultDeny: isDenying } : {},
      ...(claim.driverOptions ?? known?.driverOptions) && { driverOptions: claim.driverOptions },
      skipped: known?.skipped ?? [], mtu: Math.min(claim.mtu ?? mtuMax, mtuMax),
      ...(claim.mtu ?? known?.requestedMtu) !== undefined && { requestedMtu: claim.mtu ?? undefined },
      ...encrypted || known?.encrypted === true ? { encrypted } : {},
    }
  }

  /** Why a network of the cluster cannot be used on this node; null when it can. */
  #faultOf({ id, name, vni }: NetworkRow & { id: string }, local: readonly NetworkRecord[]): string | null {
    for (const own of local) {
      if (own.scope === 'swarm' || own.id === id) continue
      const what = own.name === name ? 'name' : own.vni === vni ? 'VNI' : null
      if (what === null) continue
      return `cluster network ${name} is unavailable on this node: local network ${own.name} has the same ${what}; `
        + `run \`tapmesh network rm ${own.name}\``
    }
    return null
  }

  #tell(id: string, text: string): void {
    if (this.#once.isNew(id, text)) this.#parts.log.warn({ network: id }, text)
  }
}
