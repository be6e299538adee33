// Prune, disk usage, tags, archives and their events.
import { mkdirSync, readdirSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { type DockerClient, dockerLab, filters, swarmLab } from './docker.test-kit.ts'

const ALL_IMAGES = `/images/prune?${filters({ dangling: ['false'] })}`
const ALL_VOLUMES = `/volumes/prune?${filters({ all: ['true'] })}`
const mountsOf = (source: string) => [{ type: 'volume' as const, source, target: '/data' }]
const tagsOf = async (docker: DockerClient): Promise<string[]> =>
  (await docker.get('/images/json')).flatMap(({ RepoTags }: any) => RepoTags).sort()
const volumesOf = async (docker: DockerClient, filter: object): Promise<string[]> =>
  (await docker.get(`/volumes?${filters(filter)}`)).Volumes.map(({ Name }: any) => Name)

test('a prune keeps the images and volumes of a service without tasks, and those of its rollback', async t => {
  const { client, docker } = await swarmLab(t)
  for (const n of [1, 2, 3]) await client.createVolume({ name: `data${n}` })
  await client.pullImage('db:1')
  await client.createService({ name: 'db', image: 'db:2', replicas: 0, mounts: mountsOf('data2') })
  await client.replaceService('db', { image: 'db:3', replicas: 0, mounts: mountsOf('data3') })
  t.deepEqual(await volumesOf(docker, { dangling: ['true'] }), ['data1'])
  const { Images, Volumes } = await docker.get('/system/df')
  t.deepEqual(Images.map(({ Containers }: any) => Containers), [0, 1, 1])
  t.deepEqual(Volumes.map(({ UsageData }: any) => UsageData.RefCount), [0, 1, 1])
  t.like(await docker.post(ALL_IMAGES), { ImagesDeleted: [{ Untagged: 'db:1' }], SpaceReclaimed: 3 << 20 })
  t.deepEqual(await tagsOf(docker), ['db:2', 'db:3'])
  t.deepEqual((await docker.post(ALL_VOLUMES)).VolumesDeleted, ['data1'])
  await client.removeService('db')
  t.deepEqual(await client.pruneVolumes({ all: true }), ['data2', 'data3'])
  t.is((await client.pruneImages(true)).deleted.length, 2)
})

test('a prune keeps the volume of a slot that was scaled away', async t => {
  const { client, docker, processOf } = await swarmLab(t)
  await client.createVolume({ name: 'db-old' })
  await client.createService({ name: 'db', image: 'db:1', replicas: 2, mounts: mountsOf('db-{{.Task.Slot}}') })
  await Promise.all([processOf('db.1'), processOf('db.2')])
  await client.updateService('db', { replicas: 0 })
  await client.updateService('db', { image: 'db:2' })
  await until(async () => (await client.tasks()).every(({ state }) => state === 'exited'), 'the tasks to end')
  for (const { id } of await client.tasks()) await client.removeTask(id, true).catch(() => {})
  t.deepEqual((await client.volume('db-2')).tasks, [])
  t.deepEqual((await docker.post(ALL_VOLUMES)).VolumesDeleted, ['db-old'])
})

test('a member that does not know its services prunes nothing', async t => {
  const { client, config, docker } = await dockerLab(t)
  await client.pullImage('db:1')
  mkdirSync(`${config.paths.state}/identity`)
  for (const path of [ALL_IMAGES, ALL_VOLUMES]) {
    await t.throwsAsync(docker.post(path), { message: /409 .* has not received the cluster's services/ })
  }
})

test('volumes are selected by pattern, by label and by API version', async t => {
  const { client, docker } = await dockerLab(t)
  const { name } = await client.createVolume({})
  await client.createVolume({ name: 'va' })
  await client.createVolume({ name: 'java', labels: { keep: '' } })
  t.deepEqual(await volumesOf(docker, { name: ['^va$'] }), ['va'])
  t.is((await docker.call('POST', `/volumes/prune?${filters({ until: ['1h'] })}`)).status, 400)
  t.deepEqual((await docker.post('/volumes/prune')).VolumesDeleted, [name])
  t.deepEqual((await docker.post(`/v1.41/volumes/prune?${filters({ 'label!': ['keep'] })}`)).VolumesDeleted, ['va'])
})

test('removing a tag leaves those that only end with its name', async t => {
  const { client, docker } = await dockerLab(t)
  await client.pullImage('myapp:1')
  t.is((await docker.call('POST', '/images/myapp:1/tag?repo=app&tag=1')).status, 201)
  for (const repo of ['', 'App', '--help', `a@sha256:${'0'.repeat(64)}`]) {
    t.is((await docker.call('POST', `/images/myapp:1/tag?repo=${repo}`)).status, 400, repo)
  }
  t.deepEqual(await docker.delete('/images/app:1'), [{ Untagged: 'app:1' }])
  t.deepEqual(await tagsOf(docker), ['myapp:1'])
})

test('changes of images and volumes are reported as events, and archives leave no files', async t => {
  const { client, config, docker } = await swarmLab(t)
  t.is((await docker.get('/info')).Images, 0)
  await client.pullImage('app:1')
  t.is((await docker.get('/info')).Images, 1)
  t.deepEqual(await docker.post('/images/load', await docker.get('/images/app:1/get')), {
    stream: 'Loaded image: app:1\n',
  })
  t.is((await docker.call('GET', '/images/none/get')).status, 404)
  t.is((await docker.call('POST', '/images/create?fromSrc=-')).status, 400)
  await docker.post('/images/create?fromSrc=-&repo=root', 'files')
  t.deepEqual(readdirSync(`${config.paths.state}/images/archives`), [])
  await client.runTask({ name: 'web', image: 'app:1', networks: [{ network: 'mynet' }], mounts: mountsOf('data') })
  await docker.post(ALL_IMAGES)
  await client.removeTask('web', true)
  await docker.post(ALL_VOLUMES)
  const actions = async (filter: object) =>
    (await text(await docker.open('GET', `/events?until=${(Date.now() + 10) / 1000}&${filters(filter)}`)))
      .trim().split('\n').map(line => JSON.parse(line).Action).join(' ')
  t.is(await actions({ type: ['image'] }), 'pull save load import tag untag delete prune')
  t.is(await actions({ image: ['root'] }), 'tag untag')
  t.is(await actions({ type: ['volume'] }), 'create mount unmount destroy prune')
})

test('builds and volume plugins are refused with an alternative', async t => {
  const { docker } = await dockerLab(t)
  const recipe = /501 .*podman build.*docker load.*docker-api\.md#build-an-image/
  await t.throwsAsync(docker.post('/build', 'context'), { message: recipe })
  await t.throwsAsync(docker.post('/build?t=shop-web', 'context'), { message: /podman save shop-web \| docker load/ })
  await t.throwsAsync(docker.get('/containers/buildx_buildkit_default/json'), { message: recipe })
  await t.throwsAsync(docker.get('/containers/buildx/json'), { message: /404 / })
  await t.throwsAsync(docker.get('/plugins/privileges'), { message: /501 .*"local" driver.*NFS/ })
  await t.throwsAsync(docker.post('/volumes/create', { Driver: 'rexray' }), { message: /400 .*"local" driver.*NFS/ })
})
