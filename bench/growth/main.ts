// Entry of bench/cluster: forms clusters of real daemons, and prints what each event costs in them.
import { takeLock } from '../common/lock.ts'
import { checkMachine } from '../common/machine.ts'
import { tableOf } from '../common/markdown.ts'
import { closeOnSignals, integerOf, runCommand } from '../common/runner.ts'
import { Lab } from '../orchestration/lab.ts'
import { ROOT, treeOf } from '../tunnel/tapmesh.ts'
import { Cluster } from './cluster.ts'
import { type Cost, EVENTS, Events } from './events.ts'

/** With fewer, the single node that is lost would be in the last third. */
const NODES_MIN = 5
const NODES_MAX = 99
const REPLICAS_MAX = 2000
const HEADING = ['Nodes', 'Event', 'Seconds', 'Starts (needed)', 'Stops (needed)', 'CPU, s', 'node1: CPU, s',
  'node1: sent, kB']

function lineOf(size: number, cost: Cost): string[] {
  return [String(size), cost.event, cost.seconds?.toFixed(1) ?? 'did not end', `${cost.starts} (${cost.needed.starts})`,
    `${cost.stops} (${cost.needed.stops})`, cost.cpuSeconds.toFixed(1), cost.bystanderCpuSeconds.toFixed(2),
    (cost.bystanderBytes / 1000).toFixed(0)]
}

function hasFailed({ needed, seconds, starts, stops }: Cost): boolean {
  return seconds === null || starts > needed.starts || stops > needed.stops
}

await runCommand({
  name: 'bench/cluster',
  summary: 'measure starts, updates, partitions and restarts in clusters of real daemons.',
  options: {
    nodes: { value: 'LIST', help: 'sizes of the clusters (default 5,10,25)' },
    replicas: { value: 'N', help: 'of the replicated service (default 200)' },
    events: { value: 'N', help: 'only the first N events' },
    tree: { value: 'TREE', help: 'measure this working tree or packaged tree' },
  },
}, async values => {
  const sizes = (values.nodes ?? '5,10,25').split(',').map(size => integerOf('--nodes', size, 0, NODES_MAX, NODES_MIN))
  const replicas = integerOf('--replicas', values.replicas, 200, REPLICAS_MAX)
  const events = integerOf('--events', values.events, EVENTS, EVENTS)
  const tree = treeOf('--tree', values.tree ?? ROOT)
  checkMachine([])
  const unlock = await takeLock()
  const lab = new Lab()
  const clusters = sizes.map(size => new Cluster(lab, size, tree))
  const close = async (): Promise<void> => {
    try {
      for (const cluster of clusters) await cluster.close()
    } finally {
      await unlock()
    }
  }
  closeOnSignals(close)
  const lines = [HEADING]
  let exitCode = 0
  try {
    for (const cluster of clusters) {
      const size = cluster.nodes.length
      let left = events
      await cluster.form()
      for await (const cost of new Events(cluster, replicas).run()) {
        lines.push(lineOf(size, cost))
        process.stderr.write(`${lineOf(size, cost).join('; ')}\n`)
        if (hasFailed(cost)) exitCode = 1
        if (cost.seconds === null || (left -= 1) === 0) break
      }
      await cluster.close()
    }
  } finally {
    await close()
  }
  process.stdout.write(`${tableOf(lines).join('\n')}\n`)
  return exitCode
})
