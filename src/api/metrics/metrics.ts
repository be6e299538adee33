// All metrics of this node as text, generated on request.
import type { Control } from '../../daemon/control.ts'
import { familiesOf } from './families.ts'
import { metricsText } from './text.ts'

/** Concurrent requests share one result. */
export function makeMetrics(control: Control): () => Promise<string> {
  let made: Promise<string> | null = null
  return () => made ??= observe(control).finally(() => (made = null))
}

async function observe(control: Control): Promise<string> {
  const [status, traffic, stats, tables] =
    await Promise.all([control.status(), control.traffic.read('self'), control.stats.list(), control.tableUsage()])
  const cluster = control.cluster.view()
  const isManager = cluster?.role === 'manager'
  const { user, system } = process.cpuUsage()
  return metricsText(familiesOf({
    status, links: traffic.nodes[0]!.links, tasks: control.tasks.list(), flows: control.lb.flows(undefined, 0),
    peers: cluster === null ? [] : control.cluster.peers(),
    nodes: isManager ? control.cluster.nodes() : [], services: isManager ? control.services.list() : [],
    floating: (cluster === null ? [] : control.floating.list()).map(({ address, node }) =>
      ({ address, isHeld: node?.id === cluster!.nodeId, takeovers: control.floating.takeoversOf(address) })),
    connections: control.connections.totals(), stats, tables,
    process: { startedSeconds: Date.parse(status.startedAt) / 1000, processorSeconds: (user + system) / 1e6,
      memoryOctets: process.memoryUsage.rss() },
  }))
}
