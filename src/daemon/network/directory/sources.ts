// What the directory and the forwarding tables are derived from, as streams of changed keys.
import type { WatchedMap, Watcher } from '../../../base/watched-map.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import type { EndpointRecord, ExposureRecord, TaskRecord } from '../../store/state.ts'

export { drain } from '../../../base/watched-map.ts'

/** Watches a table of whichever cluster this node is in. When the node leaves it, each row is reported as deleted. */
export function watchRows<V>(state: NodeState, tableOf: (records: ClusterRecords) => WatchedMap<V>,
  watcher: Watcher<V>): void {
  let leave = (): void => {}
  const enter = (): void => {
    leave()
    const table = state.link === null ? null : tableOf(state.link.records)
    const stop = table?.watch(watcher)
    leave = () => {
      stop?.()
      for (const [key, row] of table ?? []) watcher(key, undefined, row)
    }
  }
  enter()
  state.watch('link', enter)
}

/** A watcher that reports the old value of a key as absent, and then the new one as present. */
export function presence<V, K = string>(toggle: (value: V, isPresent: boolean, key: K) => void): Watcher<V, K> {
  return (key, after, before) => {
    if (before !== undefined) toggle(before, false, key)
    if (after !== undefined) toggle(after, true, key)
  }
}

/** The endpoint of a task, or that of the host in an exposed network or in the ingress network. */
export type LocalEndpoint = Readonly<{
  endpoint: Pick<EndpointRecord, 'address' | 'mac' | 'network' | 'slot'>
    & { interface?: string; noIpv6?: string | undefined; aliases?: string[] | undefined }
  task?: TaskRecord
  exposure?: ExposureRecord
}>

export function localEndpoint(state: NodeState, portId: number): LocalEndpoint | undefined {
  const exposure = state.exposureAt(portId)
  if (exposure !== undefined) return { endpoint: exposure, exposure }
  return state.host?.portId === portId ? { endpoint: state.host } : state.endpoints.get(portId)
}

/** Reports the port ID of each local endpoint that changes, or whose TAP, task name or network scope does. */
export function watchLocalEndpoints(state: NodeState, changed: (portId: number) => void): void {
  const taskChanged = (id: string): void => state.tasks.get(id)?.endpoints.forEach(({ portId }) => changed(portId))
  let { host } = state
  const hostChanged = (): void => {
    for (const one of [host, state.host]) if (one !== null) changed(one.portId)
    host = state.host
  }
  state.endpoints.watch(changed)
  state.exposures.watch((_, after, before) => {
    for (const one of [before, after]) if (one !== undefined) changed(one.portId)
  })
  state.taps.watch(changed)
  state.awaited.watch(taskChanged)
  state.watch('host', hostChanged)
  state.tasks.watch((id, after, before) => {
    const fields = ['name', 'hostname', 'promiscuous', 'labels'] as const
    if (fields.some(field => after?.[field] !== before?.[field])) taskChanged(id)
  })
  state.networks.watch((id, after, before) => {
    if (after?.scope === before?.scope) return
    for (const portId of state.endpointsIn(id).keys()) changed(portId)
    const exposure = state.exposures.get(id)
    if (exposure !== undefined) changed(exposure.portId)
    hostChanged()
  })
}
