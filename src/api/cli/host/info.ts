// tapmesh info: this node and its cluster in the words of Docker's `info`, which scripts read.
import { cpus, release, totalmem, type } from 'node:os'
import type { Command } from 'commander'
import type { Client, NodeView, StatusView } from '../../client.ts'
import { taskCounts } from '../../values/task-status.ts'
import { clientOf } from '../connect.ts'
import { hostOf } from '../../../cluster/mesh/address.ts'
import { addViewOptions, type ViewOptions, viewPrinter } from '../output.ts'
import { addExample } from '../words.ts'

type Info = Awaited<ReturnType<typeof infoOf>>

export function define(command: Command): void {
  command
    .action(async (options: ViewOptions) => {
      const show = viewPrinter(options, infoText)
      show(await infoOf(clientOf(command)))
    })
  addViewOptions(command, '{{.Name}}')
  addExample(command, 'tapmesh info', "tapmesh info -f '{{.Swarm.LocalNodeState}}'")
}

async function infoOf(client: Client) {
  const [status, tasks] = await Promise.all([client.status(), client.tasks()])
  const nodes = status.cluster === null ? [] : await client.nodes()
  return {
    ID: status.cluster?.nodeId ?? '', Name: status.node, ServerVersion: status.version,
    ...taskCounts(tasks),
    Networks: status.networks.length, Driver: 'overlay', OSType: type().toLowerCase(),
    KernelVersion: release(), NCPU: cpus().length, MemTotal: totalmem(),
    Swarm: swarmOf(status, nodes),
  }
}

function swarmOf({ cluster }: StatusView, nodes: readonly NodeView[]) {
  const managers = nodes.filter(({ role }) => role === 'manager')
  return {
    NodeID: cluster?.nodeId ?? '', NodeAddr: cluster === null ? '' : hostOf(cluster.address),
    ...cluster?.address6 !== undefined && { NodeIPv6Addr: hostOf(cluster.address6) },
    ...cluster?.localAddress !== undefined && { ListenAddr: cluster.localAddress },
    ...cluster?.dataPathAddress !== undefined && { DataPathAddr: cluster.dataPathAddress },
    LocalNodeState: cluster === null ? 'inactive' : 'active',
    ControlAvailable: cluster?.role === 'manager', Error: '',
    RemoteManagers: managers.map(({ id, mesh }) => ({ NodeID: id, Addr: mesh })),
    Nodes: nodes.length, Managers: managers.length,
    Cluster: cluster === null ? null : { ID: cluster.id, Name: cluster.name },
  }
}

function infoText(info: Info): string {
  return [
    'Server:', ` Containers: ${info.Containers}`, `  Running: ${info.ContainersRunning}`,
    `  Paused: ${info.ContainersPaused}`, `  Stopped: ${info.ContainersStopped}`,
    ` Networks: ${info.Networks}`, ` Server Version: ${info.ServerVersion}`,
    ...swarmLines(info.Swarm),
    ` Kernel Version: ${info.KernelVersion}`, ` OSType: ${info.OSType}`, ` CPUs: ${info.NCPU}`,
    ` Total Memory: ${(info.MemTotal / 2 ** 30).toFixed(2)}GiB`, ` Name: ${info.Name}`,
  ].join('\n')
}

function swarmLines(swarm: Info['Swarm']): string[] {
  if (swarm.Cluster === null) return [` Swarm: ${swarm.LocalNodeState}`]
  return [
    ` Swarm: ${swarm.LocalNodeState}`, `  NodeID: ${swarm.NodeID}`,
    `  Is Manager: ${swarm.ControlAvailable}`, `  ClusterID: ${swarm.Cluster.ID}`,
    `  Managers: ${swarm.Managers}`, `  Nodes: ${swarm.Nodes}`,
    `  Node Address: ${swarm.NodeAddr}`,
    ...swarm.NodeIPv6Addr === undefined ? [] : [`  Node IPv6 Address: ${swarm.NodeIPv6Addr}`],
    ...swarm.ListenAddr === undefined ? [] : [`  Listen Address: ${swarm.ListenAddr}`],
    ...swarm.DataPathAddr === undefined ? [] : [`  Data Path Address: ${swarm.DataPathAddr}`],
    '  Manager Addresses:',
    ...swarm.RemoteManagers.map(({ Addr }) => `   ${Addr}`),
  ]
}
