// A node in Docker's shape, for the Docker API and `node inspect`.
import { hostOf } from '../../../cluster/mesh/address.ts'
import type { NodeView } from '../../client.ts'

/** A node as `docker node inspect` shows it, and our own Self, Mesh and DataPath. */
export function nodeInspection(node: NodeView): Record<string, unknown> {
  const { id, name, self, role, labels, joinedAt, version, address, mesh, managerStatus, resources } = node
  return {
    ID: id, Version: { Index: node.specVersion }, CreatedAt: joinedAt, Self: self,
    Spec: { Labels: labels, Role: node.pendingRole ?? role, Availability: node.availability.toLowerCase() },
    Description: { Hostname: name, ...resources == null ? {}
      : { Resources: { NanoCPUs: resources.nanoCpus, MemoryBytes: resources.memoryOctets } },
    ...node.platform !== undefined && { Platform: { Architecture: node.platform.arch, OS: node.platform.os } },
    Engine: { EngineVersion: version } },
    Status: { State: node.status.toLowerCase(), Addr: hostOf(mesh),
      ...node.restartSecondsLeft !== undefined && { Message: `expected back within ${node.restartSecondsLeft} s` } },
    ...managerStatus === '' ? {} : { ManagerStatus: {
      Leader: managerStatus === 'Leader', Addr: mesh,
      Reachability: managerStatus === 'Unreachable' ? 'unreachable' : 'reachable',
    } },
    Mesh: { Addr: mesh, Epoch: node.epoch, ...node.localMesh !== undefined && { LocalAddr: node.localMesh } },
    DataPath: { Addr: address, ...node.address6 !== undefined && { IPv6Addr: node.address6 },
      ...node.localAddress !== undefined && { LocalAddr: node.localAddress } },
  }
}
