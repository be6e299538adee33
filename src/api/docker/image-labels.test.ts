// What a task has from its image is shown to Docker's clients, and is not among the labels that policies select.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { filters, swarmLab } from './docker.test-kit.ts'

test("a recreation keeps the image's labels apart from the container's own, also with another image", async t => {
  const { control, docker } = await swarmLab(t)
  for (const name of ['labeled:1', 'app:1']) await control.tasks.images.pull(name)
  const create = async (body: object) => {
    const { Id, Warnings } = await docker.post('/containers/create', body)
    t.deepEqual(Warnings, [])
    return { own: control.tasks.find(Id).labels, Config: (await docker.get(`/containers/${Id}/json`)).Config }
  }
  for (const Labels of [{}, { a: 'b' }, { role: 'backup' }, { role: 'other' }]) {
    const first = await create({ Image: 'labeled:1', Labels })
    t.deepEqual(first.own, Labels)
    t.like(first.Config.Labels, { 'role': 'backup', 'tapmesh.docker-api': undefined, ...Labels })
    for (const Image of ['labeled:1', 'app:1']) {
      const second = await create({ ...first.Config, Image })
      t.deepEqual([second.own, second.Config.Labels], [Labels, first.Config.Labels], Image)
    }
  }
  const { Config } = await create({ Image: 'labeled:1' })
  t.deepEqual((await create({ ...Config, Labels: { ...Config.Labels, role: 'edited' } })).own, { role: 'edited' })
})

test("the task of a service shows its image's labels, ports and entrypoint", async t => {
  const { client, control, docker } = await swarmLab(t)
  await client.createService({ name: 'web', image: 'labeled:1', stopSignal: 'USR1' })
  await until(async () => (await client.service('web')).running === 1, 'a running task')
  const [listed] = await docker.get(`/containers/json?${filters({ label: ['role=backup'], expose: ['80'] })}`)
  t.deepEqual(listed.Ports, [{ PrivatePort: 80, Type: 'tcp' }])
  t.like(listed.Labels, { 'role': 'backup', 'long': undefined, 'tapmesh.docker-api': undefined })
  t.false('role' in control.tasks.find(listed.Id).labels)

  const { Config, LogPath, State } = await docker.get(`/containers/${listed.Id}/json`)
  t.like({ ...Config, LogPath }, { Entrypoint: ['/bin/app'], Cmd: ['serve'], StopSignal: 'SIGUSR1', LogPath: '' })
  t.deepEqual(Config.ExposedPorts, { '80/tcp': {} })
  t.is((await docker.get('/tasks'))[0].Status.ContainerStatus.PID, State.Pid)
  const { Id } = await docker.post('/containers/create', Config)
  t.false('role' in control.tasks.find(Id).labels, 'in a container that is created from it')
})
