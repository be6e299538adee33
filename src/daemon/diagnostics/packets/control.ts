// Packets as they are asked for: networks by name, and records with names and in pieces that fit a line.
import { UsageError } from '../../../base/errors.ts'
import { PROBE_VNI } from '../../../path/probes.ts'
import { bpfFault } from '../../../wire/bpf.ts'
import type { NodeState } from '../../store/node-state.ts'
import { endpointKey } from '../../store/records/shapes.ts'
import {
  type ClusterRecords, type ClusterRecordsParts, type ClusterWatch, type NodeRecord, watchCluster,
} from '../trace/cluster-records.ts'
import type { PacketRecordView, PacketsView } from './views.ts'

type Parts = Readonly<{ state: NodeState }>
/** `network` is a name or an ID. */
type PacketsSpec = ClusterWatch & Readonly<{ network?: string | undefined }>

/** Records of one line, which is then below 1 MiB. */
const LINE_RECORDS_MAX = 1000

export function makePackets(parts: Parts, records: ClusterRecordsParts) {
  return {
    /** As watchCluster(). @throws also NotFoundError for a network, and UsageError for a program */
    watch: ({ filters, network, nodes, ...choice }: PacketsSpec, signal: AbortSignal): AsyncIterable<PacketsView> => {
      const fault = choice.program === undefined ? null : bpfFault(choice.program)
      if (fault !== null) throw new UsageError(`the BPF program ${fault}`)
      const watch = { ...choice, nodes, filters: ofNetwork(parts, filters, network) }
      return linesOf(parts, watchCluster(records, watch, signal))
    },
  }
}

function ofNetwork(parts: Parts, filters: PacketsSpec['filters'], which: string | undefined): PacketsSpec['filters'] {
  if (which === undefined) return filters
  const { vni } = parts.state.networks.find(which)
  return filters.map(filter => ({ ...filter, vni }))
}

async function* linesOf(parts: Parts, batches: AsyncIterable<ClusterRecords>): AsyncGenerator<PacketsView> {
  for await (const { records: all, observedMs: _, ...rest } of batches) {
    const networks = new Map(parts.state.networks.list().map(({ name, vni }) => [vni, name]))
    // Nodes probe their tunnels by frames of no network: no task has sent them.
    const records = all.filter(({ vni }) => vni !== PROBE_VNI || networks.has(vni))
    for (let at = 0; at === 0 || at < records.length; at += LINE_RECORDS_MAX) {
      const some = records.slice(at, at + LINE_RECORDS_MAX).map(record => recordView(parts, networks, record))
      // The other fields are reported only once.
      const more = at === 0 ? rest : { ...rest, missed: 0, notes: [] }
      yield { ...more, records: some, notes: [...more.notes], awaited: [...rest.awaited], clocks: [...rest.clocks],
        past: rest.past === undefined ? undefined : [...rest.past] }
    }
  }
}

function recordView(parts: Parts, networks: ReadonlyMap<number, string>, record: NodeRecord): PacketRecordView {
  const { details: _, head, portId, ...shown } = record
  const { nodeId, vni } = shown
  return { ...shown, network: networks.get(vni) ?? `vni ${vni}`, task: taskAt(parts, nodeId, portId),
    head: Buffer.from(head.buffer, head.byteOffset, head.length).toString('base64') }
}

function taskAt({ state, state: { link } }: Parts, nodeId: string, portId: number): string {
  if (portId < 0) return ''
  const isOwn = link === null || link.nodeId === nodeId
  if (!isOwn) return link.records.endpoints.get(endpointKey(nodeId, portId))?.task ?? ''
  return state.tasks.list().find(({ endpoints }) => endpoints.some(endpoint => endpoint.portId === portId))?.name ?? ''
}
