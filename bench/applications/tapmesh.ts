// tapmesh as a subject: a cluster of two nodes with default settings, and one task for each service.
import type { Host } from '../common/hosts.ts'
import { commandOf, startCluster, version, virtualAddress } from '../tunnel/tapmesh.ts'
import { fromOutside, type Platform } from './deployment.ts'
import { HTTP_PORT } from './programs.ts'

export function tapmeshPlatform(name: string, tree: string): Platform {
  return {
    name,
    accesses: ['vip', 'port', 'encrypted'],
    needs: {},
    version: () => version(tree),
    async start(hosts, services) {
      const [one, two] = hosts
      const tapmesh = (...args: string[]): Promise<string> => one.run([commandOf(tree), ...args])
      const daemons = await startCluster(hosts, tree)
      for (const network of new Set(services.map(({ access }) => access))) {
        if (network === 'port') continue
        await tapmesh('network', 'create', ...network === 'encrypted' ? ['--opt', 'encrypted'] : [], network)
        await tapmesh('run', '-d', '--name', `${network}-client`, '--network', network)
      }
      return {
        daemons,
        async serve({ name, access }, command) {
          const options = access === 'port' ? ['--publish', `${HTTP_PORT}:${HTTP_PORT}`] : ['--network', access]
          const placement = ['--constraint', `node.hostname==${two.name}`]
          await tapmesh('service', 'create', '--quiet', '--name', name, ...placement, ...options, '--', ...command)
          const backend = await taskAddress(one, tree, name)
          if (access === 'port') return fromOutside(one, backend)
          return { host: one, netns: `tm-${access}-client`, address: await virtualAddress(one, name), backend }
        },
      }
    },
  }
}

async function taskAddress(manager: Host, tree: string, service: string): Promise<string> {
  const tasks = await manager.run([commandOf(tree), 'service', 'ps', '--format', '{{.Addresses}}', service])
  return /[\d.]+/.exec(tasks)![0]
}
