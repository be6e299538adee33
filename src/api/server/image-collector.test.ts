// The automatic removal of images, on a daemon with services and tasks.
import { rmSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { withLoops } from '../../base/loop.test-kit.ts'
import { replicaIn } from '../../daemon/store/replica/replica.test-kit.ts'
import { startTestDaemon } from './daemon.test-kit.ts'
import { ImageCollector } from '../../daemon/runtime/images/collector.ts'

/** The disk is `percent` full, and each deletion frees 10 points. */
async function setUp(t: ExecutionContext) {
  const daemon = await startTestDaemon(t)
  const { config, control, log } = daemon
  await daemon.client.initCluster({})
  await daemon.client.createNetwork({ name: 'mynet' })
  const collect = async (percent: number, laterMs = 3_600_000): Promise<string[]> => {
    const unsubscribe = control.events.subscribe(({ action }) => percent -= action === 'delete' ? 10 : 0)
    const parts = { config, log, clock: { wallMs: () => Date.now() + laterMs },
      state: { link: { replica: replicaIn() } } }
    await new ImageCollector(withLoops(parts) as never, control.tasks.images, () => percent).collect()
    unsubscribe()
    return (await control.images.list()).map(({ names }) => names[0]!.replace(/.*\/|:.*/g, '')).sort()
  }
  return { ...daemon, collect }
}

test('above the threshold, the least recently used images are removed until there is enough space', async t => {
  const { client, collect, control } = await setUp(t)
  for (const [n, name] of ['a', 'b', 'c'].entries()) {
    control.tasks.images.pulled.touch((await client.pullImage(name)).id, Date.now() - 60_000 + n * 1000)
  }
  await client.removeTask((await client.runTask({ image: 'a:latest', networks: [{ network: 'mynet' }] })).id, true)
  t.deepEqual(await collect(80), ['a', 'b', 'c'])
  t.deepEqual(await collect(99, 0), ['a', 'b', 'c'], 'they were used recently')
  t.deepEqual(await collect(85), ['a', 'c'])
  t.deepEqual(await collect(85), ['a'])
})

test('an image that is needed, or cannot be pulled again, stays on a full disk', async t => {
  const { client, collect, config, control } = await setUp(t)
  await client.pullImage('unknown')
  rmSync(`${config.paths.state}/images/pulled`, { recursive: true }) // as an earlier release leaves it
  for (const name of ['unused', 'tagged', 'localhost/reloaded:1']) await client.pullImage(name)
  await client.tagImage('tagged', 'mine')
  await client.pullImage('tagged')
  for (const name of ['loaded', 'reloaded']) await client.loadImages(`/srv/${name}.tar`)
  await control.images.import([Buffer.from('files')] as never, { name: 'imported', changes: [] })
  await client.stopTask((await client.runTask({ image: 'stopped', networks: [{ network: 'mynet' }] })).id)
  await client.createService({ name: 'web', image: 'previous:1', replicas: 0 })
  await client.updateService('web', { image: 'current:1' })
  t.deepEqual(await collect(Infinity),
    ['current', 'imported', 'loaded', 'previous', 'reloaded', 'stopped', 'tagged', 'unknown'])
})
