// The text of `node inspect --pretty`.
import { octetsText, printableLine } from '../../../base/text.ts'
import { hostOf } from '../../../cluster/mesh/address.ts'
import type { NodeView } from '../../client.ts'

/** As `node inspect --pretty` has it: only what people look for. */
export function nodeText(node: NodeView): string {
  const labels = Object.entries(node.labels)
  const rows: [name: string, value: string][] = [
    ['ID:', node.id],
    ...labels.length === 0 ? [] : [['Labels:', ''] as [string, string]],
    ...labels.map(([key, value]): [string, string] => [` - ${key}=${value}`, '']),
    ['Hostname:', node.name], ['Joined at:', node.joinedAt],
    ['Status:', ''], [' State:', node.status], [' Availability:', node.availability],
    [' Address:', hostOf(node.mesh)],
    ...node.address6 === undefined ? [] : [[' IPv6 Address:', node.address6] as [string, string]],
    ...node.pendingRole === undefined ? [] : [[' Pending Role:', node.pendingRole] as [string, string]],
    ...managerRows(node),
    ...node.resources == null ? [] : [['Resources:', ''], [' CPUs:', String(node.resources.nanoCpus / 1e9)],
      [' Memory:', octetsText(node.resources.memoryOctets).replace(' ', '')]] as [string, string][],
    ['Gossip Address:', withLocal(node.mesh, node.localMesh)],
    ...node.address === hostOf(node.mesh) ? []
      : [['Data Path:', withLocal(node.address, node.localAddress)] as [string, string]],
    ['Engine Version:', node.version],
  ]
  return rows.map(([name, value]) =>
    printableLine(value === '' ? name : `${name.padEnd(18)}${value}`)).join('\n')
}

function withLocal(advertised: string, local: string | undefined): string {
  return local === undefined ? advertised : `${advertised} (local ${local})`
}

function managerRows({ managerStatus, mesh }: NodeView): [name: string, value: string][] {
  if (managerStatus === '') return []
  return [
    ['Manager Status:', ''], [' Address:', mesh],
    [' Reachability:', managerStatus === 'Unreachable' ? 'Unreachable' : 'Reachable'],
    [' Leader:', managerStatus === 'Leader' ? 'Yes' : 'No'],
  ]
}
