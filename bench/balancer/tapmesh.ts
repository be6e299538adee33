// tapmesh as a balancer: a cluster of two nodes and a service of two tasks, made as a user makes
// them.
import { BACKENDS, type Balancer, WAYS } from './balancers.ts'
import { BACKEND, PORT } from './connect.ts'
import type { Host } from '../common/hosts.ts'
import { startCluster, TAPMESH, version, virtualAddress } from '../tunnel/tapmesh.ts'

export const tapmeshBalancer: Balancer = {
  name: 'tapmesh', needs: {}, ways: WAYS, backends: BACKENDS, version,
  about: 'two nodes with one packet worker each, and a service with two tasks and the `rr` scheduler',
  async raise(hosts, way) {
    const [one, two] = hosts
    await startCluster(hosts)
    if (way === 'ingress') {
      await createService(one, one, '--publish', `${PORT}:${PORT}`)
      return { from: { host: one, netns: null }, address: two.address }
    }
    await one.run([TAPMESH, 'network', 'create', 'bench'])
    await one.run([TAPMESH, 'run', '-d', '--name', 'client', '--network', 'bench'])
    await createService(one, two, '--network', 'bench')
    return { from: { host: one, netns: 'tm-client' }, address: await virtualAddress(one, 'web') }
  },
}

async function createService(manager: Host, place: Host, ...words: string[]): Promise<void> {
  await manager.run([TAPMESH, 'service', 'create', '-d', '--name', 'web', '--replicas',
    String(BACKENDS), '--constraint', `node.hostname==${place.name}`, ...words, '--', ...BACKEND])
}
