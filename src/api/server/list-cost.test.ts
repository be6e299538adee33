// The work of a list is proportional to its length. It is counted in reads of the daemon's maps, not in time.
// alone: it replaces methods of WatchedMap
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { WatchedMap } from '../../base/watched-map.ts'
import type { Context } from '../docker/route.ts'
import { ROUTES } from '../docker/routes.ts'
import { startTestDaemon, type TestDaemon } from './daemon.test-kit.ts'

const SMALL = 5
const FACTOR = 4

let reads = 0
for (const method of ['get', 'has', 'entries', 'keys', 'values', Symbol.iterator] as const) {
  Object.defineProperty(WatchedMap.prototype, method, {
    value(this: Map<unknown, unknown>, ...args: unknown[]): unknown {
      reads += args.length > 0 ? 1 : this.size
      return Reflect.apply(Map.prototype[method], this, args)
    },
  })
}

/** Each service has a task, and its own network, secret and config. */
async function addServices({ client }: TestDaemon, from: number, to: number): Promise<void> {
  for (let n = from; n < to; n++) {
    const name = `app${n}`
    await client.createNetwork({ name })
    await client.createSecret({ name, data: 'YQ==' })
    await client.createConfig({ name, data: 'YQ==' })
    await client.createService({ name, command: ['app'], networks: [{ network: name }], secrets: [{ name }],
      configs: [{ name }] })
  }
  await until(async () => (await client.services()).every(({ running }) => running === 1), 'all tasks to run')
}

/** Each runs synchronously, so nothing else is counted. */
function listsOf({ control }: TestDaemon): Record<string, () => unknown> {
  const docker = (path: string, filters = {}) => () =>
    ROUTES.find(route => route.method === 'GET' && route.path === path)!
      .handle({ control, query: new URLSearchParams({ filters: JSON.stringify(filters) }) } as Context)
  return {
    'service ls': () => control.services.list(),
    'secret ls': () => control.secrets.list('secret'),
    'config ls': () => control.secrets.list('config'),
    'network ls': () => control.networks(),
    'ps': () => control.tasks.list(),
    'dangling networks': docker('/networks', { dangling: ['false'] }),
    ...Object.fromEntries(['/services', '/tasks', '/secrets', '/configs', '/networks', '/containers/json']
      .map(path => [path, docker(path)])),
  }
}

test('a list of four times as many objects takes at most four times as many reads', async t => {
  const daemon = await startTestDaemon(t)
  await daemon.client.initCluster({})
  const count = (): Map<string, number> =>
    new Map(Object.entries(listsOf(daemon)).map(([name, list]) => {
      list() // it may bring derived data up to date
      reads = 0
      t.true((list() as unknown[]).length >= SMALL, name)
      return [name, reads]
    }))
  await addServices(daemon, 0, SMALL)
  const small = count()
  await addServices(daemon, SMALL, SMALL * FACTOR)
  t.deepEqual([...count()].filter(([name, large]) => large > FACTOR * small.get(name)!), [])
})
