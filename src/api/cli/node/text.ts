// One node in the words of Docker's `node inspect`.
import { octetsText, printableLine } from '../../../base/text.ts'
import type { NodeView } from '../../client.ts'

/** A node as `docker node inspect` shows it, and our own Self, Mesh and DataPath. */
export function nodeInspection(node: NodeView): Record<string, unknown> {
  const { id, name, self, role, labels, joinedAt, version, address, mesh, managerStatus, resources } = node
  return {
    ID: id, Version: { Index: node.specVersion }, CreatedAt: joinedAt, Self: self,
    Spec: { Labels: labels, Role: role, Availability: node.availability.toLowerCase() },
    Description: { Hostname: name, ...resources == null ? {}
      : { Resources: { NanoCPUs: resources.nanoCpus, MemoryBytes: resources.memoryOctets } },
    Engine: { EngineVersion: version } },
    Status: { State: node.status.toLowerCase(), Addr: hostOf(mesh),
      ...node.restartSecondsLeft !== undefined && { Message: `expected back within ${node.restartSecondsLeft} s` } },
    ...managerStatus === '' ? {} : { ManagerStatus: {
      Leader: managerStatus === 'Leader', Addr: mesh,
      Reachability: managerStatus === 'Unreachable' ? 'unreachable' : 'reachable',
    } },
    Mesh: { Addr: mesh, Epoch: node.epoch, ...node.localMesh !== undefined && { LocalAddr: node.localMesh } },
    DataPath: { Addr: address, ...node.localAddress !== undefined && { LocalAddr: node.localAddress } },
  }
}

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

/** The host of "192.168.56.11:7946". */
export function hostOf(address: string): string {
  return address.replace(/:\d+$/, '')
}

function managerRows({ managerStatus, mesh }: NodeView): [name: string, value: string][] {
  if (managerStatus === '') return []
  return [
    ['Manager Status:', ''], [' Address:', mesh],
    [' Reachability:', managerStatus === 'Unreachable' ? 'Unreachable' : 'Reachable'],
    [' Leader:', managerStatus === 'Leader' ? 'Yes' : 'No'],
  ]
}
