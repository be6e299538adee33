// The host network and log drivers, as Docker's clients use them.
import test from 'ava'
import { filters, swarmLab } from './docker.test-kit.ts'

test('the predefined host network is listed, inspected and used by a service', async t => {
  const { client, docker } = await swarmLab(t)
  const { Id } = await docker.get('/networks/host?scope=swarm')
  t.like(await docker.get(`/networks?${filters({ driver: ['host'], type: ['builtin'] })}`), [{ Id, Name: 'host' }])
  t.is((await docker.call('DELETE', '/networks/host')).status, 403)
  const { id } = await client.runTask({ name: 'h', networks: [{ network: 'host' }], command: ['sleep', '9'] })
  t.like(await docker.get(`/networks/${Id.slice(0, 12)}`), { Scope: 'local', Containers: { [id]: { Name: 'h' } } })
  t.like(await docker.get(`/containers/json?${filters({ network: ['host'] })}`),
    [{ HostConfig: { NetworkMode: 'host' }, NetworkSettings: { Networks: { host: { NetworkID: Id } } } }])

  await docker.post('/services/create',
    { Name: 's', TaskTemplate: { ContainerSpec: { Image: 'x' }, Networks: [{ Target: 'host' }] } })
  const { Spec, Version } = await docker.get('/services/s')
  t.deepEqual(Spec.TaskTemplate.Networks, [{ Target: Id }])
  Spec.TaskTemplate.Networks = [{ Target: 'mynet' }]
  await docker.post(`/services/s/update?version=${Version.Index}`, Spec)
  t.like(await client.service('s'), { networks: [{ name: 'mynet' }], spec: { task: { hostNetwork: undefined } } })
})

test('LogDriver comes back as submitted, with a warning if it has no effect', async t => {
  const { docker } = await swarmLab(t)
  const create = async (Name: string, LogDriver: object) => {
    const { Warnings } = await docker.post('/services/create',
      { Name, TaskTemplate: { ContainerSpec: { Image: 'x' }, LogDriver } })
    return { shown: (await docker.get(`/services/${Name}`)).Spec.TaskTemplate.LogDriver,
      warnings: (Warnings ?? []).filter((line: string) => line.includes('LogDriver')).length }
  }
  for (const [name, shown] of Object.entries({ a: { Name: 'json-file', Options: { 'max-size': '1m' } },
    b: { Name: 'local' }, c: { Name: 'none' } })) t.deepEqual(await create(name, shown), { shown, warnings: 0 })
  const gelf = { Name: 'gelf', Options: { tag: 'a' } }
  t.deepEqual(await create('d', gelf), { shown: gelf, warnings: 1 })
  await t.throwsAsync(create('e', { Options: { 'max-file': '0' } }), { message: /400 TaskTemplate.LogDriver.Options/ })
})
