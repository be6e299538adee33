// The opening of limits.md: which sizes have run, and where.
import { table } from '../markdown.ts'

const source = (path: string): string => `[${path.split('/').at(-1)}](../../${path})`
const SIMULATIONS = 'src/cluster/services/simulation'

const SIZES = [
  ['25 nodes, 224 tasks', '[`bench/cluster`](../../bench/FEATURES.md#events-in-a-cluster)',
    'Updates, partitions, restarts and overload, with all daemons on two cores.'],
  ['500 nodes, 700 tasks',
    `${source(`${SIMULATIONS}/many-nodes.simulation.long.test.ts`)} with \`TAPMESH_NODES=500\``,
    'Simulated, without CPU limits. Only lost tasks are replaced. In an update, a node sends 25 kB for each replaced task.'],
  ['50,000 tasks with a network and a published port', source(`${SIMULATIONS}/large.simulation.long.test.ts`),
    'Simulated. From the second update on, the tables have 398,000 rows and take about 310 MB on each node.'],
  ['1,000 tasks on one node', '[`bench/daemon tasks`](../../bench/README.md#benchdaemon)',
    'One service starts them, while the benchmark times other commands.'],
  ['30 services of 10 tasks', source('native-tests/services/many-services.long.test.ts'),
    'They start and stop on three nodes, and leave nothing behind.'],
  ['200 services in one stack', '[`bench/daemon deploy`](../../bench/README.md#benchdaemon)',
    'The stack is deployed with 0 replicas.'],
  ['100 networks of one task', source('native-tests/docker-api/many-networks.long.test.ts'),
    'Traefik reaches an application by name in each.'],
  ['1,000 published ports', source('native-tests/networking/published-ports.test.ts'),
    'One service publishes them as a range.'],
  ['1,000 network policies', source('src/api/server/policies.long.test.ts'),
    'On a simulated kernel, they reach a worker that joins later.'],
  ['100,000 routes on a host', source('native-tests/networking/ingress-routing.long.test.ts'),
    'New subnets avoid them, and the daemon still repairs its own routes.'],
  ['300 namespaces in the library', source('native-tests/package/library-programs.test.ts'),
    'Three hosts attach 100 each, and all reach each other.'],
]

export const TESTED_SIZES: readonly string[] = [
  'These sizes have run in a test or a benchmark, with real daemons and a real kernel unless the row states otherwise.',
  table(['Size', 'Test or benchmark', 'What it shows'], SIZES),
  'Two cores are too few for a [lab](lab.md) of 50 nodes: all daemons join, but they then use all CPU time, and keep suspecting\n'
  + 'some of their peers. 500 nodes with 50,000 tasks have never run together. By the figures above, replacing all those tasks\n'
  + 'would cost each node about 1.3 GB of traffic, and at least 11 minutes of CPU time. See also\n'
  + '[what grows with a cluster](../explanation/cluster.md#size).',
]
