// The opening of limits.md: which sizes have run, and how.
import { table } from '../markdown.ts'

const SIZES = [
  ['25 nodes, 224 tasks', 'Real daemons that share two cores',
    'Only lost tasks are replaced in [updates, partitions, restarts and overload](../../bench/README.md#benchcluster).'],
  ['50 nodes, no tasks', 'Real daemons that share two cores',
    'Too many for two cores: all join, but the daemons then use all CPU time, and keep suspecting up to a quarter of their peers.'],
  ['500 nodes, 700 tasks', 'Simulated, without CPU limits',
    'As with 25 nodes, except overload, which was not simulated. In an update, a node sends 25 kB for each replaced task.'],
  ['50,000 tasks with a network and a published port', 'Simulated; two nodes hold all rows',
    'After six updates, the tables have 398,000 rows and take about 310 MB on each node.'],
  ['500 nodes with 50,000 tasks', 'Computed from the rows above; never run',
    'Each node needs that memory. To replace all tasks, it sends about 1.3 GB, and uses at least 11 minutes of CPU time.'],
]

export const TESTED_SIZES: readonly string[] = [
  'These are the largest sizes that were tested. [Cost of a large cluster](../explanation/cluster.md#cost-of-a-large-cluster)\n'
  + 'explains what grows with the number of nodes.',
  table(['Size', 'Method', 'Result'], SIZES),
]
