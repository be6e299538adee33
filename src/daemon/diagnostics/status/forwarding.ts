// This node's FDB entries and VTEPs, each with its origin.
import { compareText, formatMac } from '../../../base/text.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { shortTaskName } from '../../../cluster/services/task-names.ts'
import { FROM_UNDERLAY } from '../../../path/fdb/fdb.ts'
import { vtepText } from '../../../path/vtep-numbers.ts'
import { localEndpoint } from '../../network/directory/sources.ts'
import type { FdbEntryView, LearnedView, VtepEntryView } from '../../network/networks/views.ts'
import type { Needs } from '../../network/parts.ts'
import { INGRESS_ENDPOINT } from '../../store/records/shapes.ts'

type Parts = Needs<'config' | 'state' | 'plane'>

export async function learnedEntries(parts: Parts): Promise<LearnedView[]> {
  return (await learned(parts)).map(({ ageMs, mac, network, task, vtep }) => ({
    network,
    mac,
    via: vtep ?? task ?? 'a local port',
    ageMs,
  }))
}

export async function fdbEntries(parts: Parts): Promise<FdbEntryView[]> {
  const learnedOnes = await learned(parts)
  // In numeric order, and learned entries last.
  const order = ({ address }: FdbEntryView): string => address?.replaceAll(/\d+/g, n => n.padStart(3, '0')) ?? '999'
  return [...staticEntries(parts), ...learnedOnes]
    .map(entry => {
      const { node, task } = entry
      return { ...entry, task: task === null ? null : shortTaskName({ fullName: task, node: node ?? '' }) }
    })
    .sort((a, b) => compareText(a.network, b.network) || compareText(order(a), order(b)) || compareText(a.mac, b.mac))
}

export function staticEntries(parts: Parts): FdbEntryView[] {
  return [...local(parts), ...replicated(parts)]
}

/** One entry for each network of a VTEP. */
export function vtepEntries({ plane, state }: Parts): VtepEntryView[] {
  return plane.publisher.remotes
    .vteps()
    .flatMap(({ network: id, node, ...vtep }): VtepEntryView[] => {
      const network = state.networks.get(id)
      const origin = node === null ? 'static' : 'replicated'
      return network === undefined ? [] : [{ ...vtep, network: network.name, vni: network.vni, node, origin }]
    })
    .sort((a, b) => compareText(a.network, b.network) || compareText(a.address, b.address))
}

function local({ config, state }: Parts): FdbEntryView[] {
  const ofHost = [...state.exposures.list(), ...(state.host === null ? [] : [state.host])].map(({ portId }) => portId)
  return [...state.endpoints.keys(), ...ofHost].flatMap(portId => {
    const { endpoint, exposure, task } = localEndpoint(state, portId)!
    const name = task?.name ?? exposure?.name ?? INGRESS_ENDPOINT
    return entryOf(state, endpoint, { task: name, node: config.node.name, vtep: null, origin: 'local' })
  })
}

function replicated({ plane, state }: Parts): FdbEntryView[] {
  return plane.publisher.remotes.endpoints().flatMap(({ key, node, vtep }) => {
    const row = state.link?.records.endpoints.get(key)
    return row === undefined ? [] : entryOf(state, row, { task: row.task, node, vtep, origin: 'replicated' })
  })
}

function entryOf(
  state: Parts['state'],
  endpoint: Readonly<{ address: string; mac: string; network: string; noIpv6?: unknown }>,
  owner: Pick<FdbEntryView, 'node' | 'origin' | 'task' | 'vtep'>,
): FdbEntryView[] {
  const { address, mac, noIpv6 } = endpoint
  const network = state.networks.get(endpoint.network)
  if (network === undefined) return []
  const address6 = noIpv6 === undefined ? ipv6Of(network, address) : null
  return [{ network: network.name, vni: network.vni, mac, address, address6, ...owner, ageMs: null }]
}

async function learned({ config, plane, state }: Parts): Promise<(FdbEntryView & { ageMs: number })[]> {
  const rows = await plane.datapath.learned()
  const networks = new Map(state.networks.list().map(({ name, vni }) => [vni, name]))
  const owners = new Map([...state.endpoints.values()].map(({ endpoint, task }) => [endpoint.slot, task.name]))
  return rows.map(({ address, ageMs, macHigh, macLow, port, vni }) => ({
    network: networks.get(vni) ?? `vni ${vni}`,
    vni,
    mac: formatMac(macHigh, macLow),
    address: null,
    address6: null,
    ...(port === FROM_UNDERLAY
      ? { task: null, node: null, vtep: vtepText(address) }
      : { task: owners.get(port) ?? null, node: config.node.name, vtep: null }),
    origin: 'learned',
    ageMs,
  }))
}
