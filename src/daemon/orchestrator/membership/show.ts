// How nodes are shown: their rows, joined with their health.
import { rendezvousFirst } from '../../../base/rendezvous.ts'
import { pendingRole } from '../../../cluster/identity/roles.ts'
import { formatMeshAddress } from '../../../cluster/mesh/address.ts'
import { withoutOwnLabels } from '../../../cluster/features/node-labels.ts'
import type { NodeSpecRow } from '../../../cluster/services/rows.ts'
import type { Tables } from '../../../cluster/tables/tables.ts'
import type { DiskFault, GossipMember } from '../../../overlay/gossip.ts'
import { meshAddressOf } from '../../store/records/addresses.ts'
import type { ClusterRecords, Known } from '../../store/records/records.ts'
import type { NodeRow } from '../../store/records/shapes.ts'
import type { NodeView } from './views.ts'

const AVAILABILITY = { active: 'Active', pause: 'Pause', drain: 'Drain' } as const

type Whole = Readonly<{
  records: ClusterRecords
  nodeId: string
  epoch: number
  /** Of this node. */
  diskFault?: DiskFault | undefined
  members: readonly GossipMember[]
  restarts: ReturnType<Tables['restarts']>
}>

export function nodeViews(whole: Whole): NodeView[] {
  const leader = leaderOf(whole)
  return [...whole.records.nodes]
    .map(([id, row]) => nodeView(whole, id, row, leader))
    .sort((a, b) => a.name < b.name ? -1 : a.name > b.name ? 1 : a.id < b.id ? -1 : 1)
}

/** The manager on which derived work falls: all nodes that see the same members find the same. */
function leaderOf({ records, nodeId, members }: Whole): string | null {
  const present = new Set(members.filter(isPresent).map(({ id }) => id)).add(nodeId)
  const managers = [...records.nodes]
    .filter(([id, row]) => row.role === 'manager' && present.has(id)).map(([id]) => id)
    .filter(id => !records.restarting.has(id) && !records.suspended.has(id))
  return rendezvousFirst('leader', managers)
}

export function isPresent({ state }: Pick<GossipMember, 'state'>): boolean {
  return state === 'alive' || state === 'suspect'
}

/** 0 until a manager changes the node. */
export function specVersionOf(spec: NodeSpecRow | undefined): number {
  return spec === undefined ? 0 : spec.version ?? 1
}

/** The fields that depend on what managers have decided. */
export function specFields(row: NodeRow | undefined, spec: NodeSpecRow | undefined,
): Pick<NodeView, 'availability' | 'labels' | 'specVersion'> {
  return { availability: AVAILABILITY[spec?.availability ?? 'active'],
    labels: { ...withoutOwnLabels(row?.labels ?? {}), ...spec?.labels }, specVersion: specVersionOf(spec) }
}

function nodeView(whole: Whole, id: string, row: Known<NodeRow>, leader: string | null): NodeView {
  const self = id === whole.nodeId
  const spec = whole.records.nodeSpecs.get(id)
  const member = whole.members.find(one => one.id === id)
  const restart = whole.restarts.get(id)
  const { 'tapmesh.platform.os': os, 'tapmesh.platform.arch': arch } = row.labels
  const isRestarting = restart?.isAssumed === false
  const present = member !== undefined && isPresent(member) ? member : undefined
  const diskFault = self ? whole.diskFault : present?.diskFault
  const ready = !isRestarting && (self || (present !== undefined && diskFault === undefined))
  const pending = pendingRole(whole.records.roleOf(id))
  return {
    id, self, name: row.name, role: row.role, status: ready ? 'Ready' : isRestarting ? 'Restarting' : 'Down',
    ...pending !== undefined && { pendingRole: pending },
    ...isRestarting && { restartSecondsLeft: Math.ceil(restart.leftMs / 1000) },
    ...diskFault !== undefined && { diskFault },
    ...specFields(row, spec),
    managerStatus: row.role === 'worker' ? '' : !ready ? 'Unreachable'
      : id === leader ? 'Leader' : 'Reachable',
    version: row.version, address: row.address, mesh: formatMeshAddress(meshAddressOf(row)),
    ...row.address6 !== undefined && { address6: row.address6 },
    ...row.localAddress !== undefined && { localAddress: row.localAddress },
    ...row.localMeshAddress !== undefined && { localMesh: `${row.localMeshAddress}:${row.meshPort}` },
    joinedAt: row.joinedAt, epoch: self ? whole.epoch : member?.epoch ?? 0, 
    ...os !== undefined && arch !== undefined && { platform: { os, arch } },
    resources: row.resources ?? null,
  }
}
