// This node's rows in the endpoint and `sealing` tables of the cluster.
import { isDeepStrictEqual } from 'node:util'
import { LimitError } from '../../../base/errors.ts'
import { MultiMap } from '../../../base/multi-map.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { TABLE_SEALING } from '../../../cluster/sealing/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { Known } from '../../store/records/records.ts'
import {
  encodeRow, endpointKey, type EndpointRow, HOSTNAME_MAX, hostTaskId, INGRESS_ENDPOINT, INGRESS_TASK, ownerOf,
  TABLE_ENDPOINT,
} from '../../store/records/shapes.ts'
import { drain, localEndpoint, presence, watchLocalEndpoints, watchRows } from '../directory/sources.ts'
import { INGRESS_DEVICE } from '../host/names.ts'
import { lacksHostIpv6 } from '../endpoints/host-ipv6.ts'
import { announcedLabels } from '../policy-tables/labels.ts'

export class OwnRows {
  readonly #state: NodeState
  /** By port ID. */
  readonly #endpoints = new WatchedMap<EndpointRow, number>()
  readonly #inNetwork = new MultiMap<string, number>()
  readonly #stale = new Set<number>()
  /** Keys of the `sealing` rows that this node has. */
  readonly #sealings = new Set<string>()
  #refusedSealings: Write[] = []

  /** @param onServed called when this node gets its first endpoint in a network, or loses its last one */
  constructor(state: NodeState, onServed: () => void) {
    this.#state = state
    const isOwn = (key: string): boolean => ownerOf(key) === state.link?.nodeId
    watchLocalEndpoints(state, portId => this.#stale.add(portId))
    state.watch('link', () => this.#endpoints.forEach((_, portId) => this.#stale.add(portId)))
    // Rows from before a restart, and rows that the tables have dropped, are corrected too.
    watchRows(state, ({ endpoints }) => endpoints, key => {
      if (isOwn(key)) this.#stale.add(portIdOf(key))
    })
    watchRows(state, ({ sealings }) => sealings, (key, after) => {
      if (after !== undefined && isOwn(key)) this.#sealings.add(key)
      else this.#sealings.delete(key)
    })
    this.#endpoints.watch(presence(({ network }, isPresent, portId) => {
      const wasServed = this.#inNetwork.has(network)
      this.#inNetwork.toggle(network, portId, isPresent)
      if (this.#inNetwork.has(network) !== wasServed) onServed()
    }))
  }

  /**
   * The writes that bring this node's endpoint rows up to date.
   * @param isResumed resumed tables are in force, so the previous daemon's ingress endpoint still works
   */
  endpointWrites(isResumed: boolean): Write[] {
    const { link } = this.#state
    return drain(this.#stale).flatMap(portId => {
      const row = this.#rowOf(portId) ?? (isResumed ? this.#keepIngress(portId) : undefined)
      if (row === undefined) this.#endpoints.delete(portId)
      else if (!isDeepStrictEqual(row, this.#endpoints.get(portId))) this.#endpoints.set(portId, row)
      return link === null ? [] : writeOf(TABLE_ENDPOINT, link.records.endpoints, endpointKey(link.nodeId, portId), row)
    })
  }

  /**
   * Writes the result of endpointWrites(). Rows that the tables have no room for are tried again in the next call.
   * @param withSealings also brings this node's `sealing` rows up to date
   * @returns why a row was refused, or null
   */
  write(link: ClusterLink, endpoints: readonly Write[], withSealings: boolean): LimitError | null {
    const writes = [...withSealings ? this.#sealingWrites(link) : this.#refusedSealings, ...endpoints]
    this.#refusedSealings = []
    if (refusalOf(link, writes) === null) return null
    let reason: LimitError | null = null
    for (const write of writes) {
      const refusal = refusalOf(link, [write])
      if (refusal === null) continue
      reason = refusal
      if (write.table === TABLE_SEALING) this.#refusedSealings.push(write)
      else this.#stale.add(portIdOf(write.key))
    }
    return reason
  }

  #sealingWrites({ records, sealing }: ClusterLink): Write[] {
    const rows = sealing.serve(new Set(this.#inNetwork.keys()))
    return [...new Set([...this.#sealings, ...rows.keys()])]
      .flatMap(key => writeOf(TABLE_SEALING, records.sealings, key, rows.get(key)))
  }

  /** The previous daemon's ingress row, until this one has its own. It is checked again in the next call. */
  #keepIngress(portId: number): EndpointRow | undefined {
    const { host, link, taps } = this.#state
    const known = link?.records.endpoints.get(endpointKey(link.nodeId, portId))
    if (known?.taskId !== INGRESS_TASK || (host !== null && taps.has(host.portId))) return undefined
    this.#stale.add(portId)
    const { key: _, hidden: __, stamp: ___, writer: ____, ...row } = known
    return row
  }

  /** An endpoint in a network of the cluster has a row while its device is held, or soon will be. */
  #rowOf(portId: number): EndpointRow | undefined {
    const { awaited, link, networks, taps } = this.#state
    const { endpoint, exposure, task } = localEndpoint(this.#state, portId) ?? {}
    if (endpoint === undefined || networks.get(endpoint.network)?.scope !== 'swarm') return undefined
    if (exposure !== undefined) {
      const { address, interface: device, mac, name, network } = exposure
      return { network, address, mac, task: name, taskId: hostTaskId(link?.nodeId ?? ''), interface: device,
        promiscuous: false, ...lacksHostIpv6(networks.get(network)) && { noIpv6: true },
        ...exposure.route && { route: true } }
    }
    if (!taps.has(portId) && !awaited.has(task?.id ?? '')) return undefined
    const hostname = task?.hostname ?? ''
    const labels = task && announcedLabels(task)
    const permitted = networks.get(endpoint.network)!.vni === VNI_INGRESS ? [] : task?.permittedAddresses ?? []
    return { network: endpoint.network, address: endpoint.address, mac: endpoint.mac,
      task: task?.name ?? INGRESS_ENDPOINT, taskId: task?.id ?? INGRESS_TASK,
      interface: endpoint.interface ?? INGRESS_DEVICE, promiscuous: task?.promiscuous ?? false,
      ...endpoint.noIpv6 !== undefined && { noIpv6: true }, ...labels !== undefined && { labels },
      ...endpoint.aliases !== undefined && { aliases: endpoint.aliases }, ...permitted.length > 0 && { permitted },
      // A default host name follows from the id, and one that is no DNS name is not announced.
      ...hostname.length <= HOSTNAME_MAX && /^[\w.-]+$/.test(hostname) && { hostname } }
  }
}

const portIdOf = (key: string): number => Number(key.slice(key.indexOf('/') + 1))

function refusalOf(link: ClusterLink, writes: readonly Write[]): LimitError | null {
  try {
    link.write(writes)
    return null
  } catch (error) {
    if (error instanceof LimitError) return error
    throw error
  }
}

/** Empty if the table has this row already. */
function writeOf<T extends Record<string, unknown>>(table: string, rows: ReadonlyMap<string, Known<T>>, key: string,
  row: T | undefined): Write[] {
  const known = rows.get(key)
  if (row === undefined) return known === undefined ? [] : [{ table, key, value: null }]
  const { hidden, stamp, writer } = known ?? {}
  return isDeepStrictEqual(known, { ...row, key, hidden, stamp, writer }) ? [] : [{ table, key, value: encodeRow(row) }]
}
