// tapmesh as a subject: a cluster of two nodes with default settings, and one task for each service.
import { commandOf, startCluster, version, virtualAddress } from '../tunnel/tapmesh.ts'
import { fromOutside, type Platform } from './deployment.ts'
import { HTTP_PORT } from './programs.ts'

export function tapmeshPlatform(name: string, tree: string): Platform {
  return {
    name,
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
          await tapmesh('service', 'create', '-d', '--name', name, ...placement, ...options, '--', ...command)
          if (access === 'port') return fromOutside(one)
          return { host: one, netns: `tm-${access}-client`, address: await virtualAddress(one, name) }
        },
      }
    },
  }
}
