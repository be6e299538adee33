// What a manager with one worker shows, for tests of metrics.
import type { ExecutionContext } from 'ava'
import { addWorker, startTestDaemon } from '../server/daemon.test-kit.ts'
import type { Observed } from './families.ts'

export async function observeCluster(t: ExecutionContext): Promise<Observed> {
  const manager = await startTestDaemon(t)
  const { client } = manager
  await client.initCluster({})
  await addWorker(t, manager)
  return {
    status: await client.status(), links: (await client.traffic()).nodes[0]!.links, tasks: [{ state: 'running' }],
    flows: await client.flows(), peers: await client.peers(), nodes: await client.nodes(), stats: await client.stats(),
    tables: { policy_connections: { used: 3, capacity: 1024 } },
    services: [{ name: 'web', running: 1, wanted: 2, completed: 0 }],
    connections: [{ service: 'web', direction: 'ingress', verdict: 'denied', count: 4 }],
    floating: [{ address: '192.0.2.100', isHeld: true, takeovers: 1 }],
    process: { startedSeconds: 1, processorSeconds: 2, memoryOctets: 3 },
  }
}
