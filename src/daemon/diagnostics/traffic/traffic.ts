// This node's traffic: the packet workers' counters by network and peer, and the counters of its tasks' devices. Rows
// without any traffic are omitted, so that a large cluster fits into one response.
import { compareText } from '../../../base/text.ts'
import { SERVICE_NAME_LABEL } from '../../../cluster/policy/select.ts'
import { DROP_NAMES, DROP_TAP_QUEUE_FULL } from '../../../path/counters.ts'
import type { Needs } from '../../network/parts.ts'
import type { LinkView, NodeTrafficView, TaskTrafficView } from './views.ts'

type Parts = Needs<'config' | 'state' | 'plane'>

/** CLOCK_MONOTONIC: the same for all daemons of a machine, and for the next one after a restart. */
const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6

export function nodeTraffic(parts: Parts): NodeTrafficView {
  const tasks = taskTraffic(parts)
  return {
    node: parts.config.node.name, monotonicMs: monotonicMs(), generation: parts.plane.publisher.generation,
    links: linkTraffic(parts), tasks, drops: nonZero(dropsOf(parts)),
  }
}

/** @param parts the queue drops of its tasks must have been read */
function dropsOf({ plane: { datapath, queueDrops } }: Parts): Record<string, number> {
  return { ...datapath.drops(), [DROP_NAMES[DROP_TAP_QUEUE_FULL]]: queueDrops.total }
}

function nonZero(counts: Record<string, number>): Record<string, number> {
  return Object.fromEntries(Object.entries(counts).filter(([, count]) => count !== 0))
}

function linkTraffic(parts: Parts): LinkView[] {
  const networks = new Map(parts.state.networks.list().map(({ name, vni }) => [vni, name]))
  // If two nodes have had the same address, it belongs to the one that is not hidden.
  const nodes = new Map([...parts.state.link?.records.nodes.values() ?? []]
    .toSorted((a, b) => Number(b.hidden) - Number(a.hidden))
    .flatMap(({ address, address6 = address, name }) => [[address, name], [address6, name]] as const))
  return parts.plane.tunnel.traffic.rows().map(({ address, vni, ...sums }) =>
    ({ network: networks.get(vni) ?? `vni ${vni}`, peer: nodes.get(address) ?? address, ...sums }))
    .sort((a, b) => compareText(a.network, b.network) || compareText(a.peer, b.peer))
}

function taskTraffic(parts: Parts): TaskTrafficView[] {
  const services = parts.state.link?.records.services
  const networks = new Map(parts.state.networks.list().map(({ id, name }) => [id, name]))
  return parts.state.tasks.list().filter(({ endpoints }) => endpoints.length > 0).flatMap(task => {
    const devices = parts.plane.queueDrops.look(task, task.endpoints)
    return task.endpoints.flatMap(endpoint => {
      const counts = devices.get(endpoint.interface)
      if (counts === undefined || counts.received + counts.sent === 0) return []
      return [{
        task: task.name, service: task.service === null ? null
          : services?.get(task.service.service)?.spec.name ?? task.labels[SERVICE_NAME_LABEL] ?? task.service.service,
        network: networks.get(endpoint.network) ?? endpoint.network,
        inFrames: counts.received, inOctets: counts.receivedOctets,
        outFrames: counts.sent, outOctets: counts.sentOctets,
      }]
    })
  })
}
