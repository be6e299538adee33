// Options in a cluster that is below their feature level.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { clusterLab } from '../cli/cli.test-kit.ts'
import { serveDocker } from '../docker/docker.test-kit.ts'

const STACK = 'services: {db: {image: "db:1", devices: [/dev/fuse], extra_hosts: ["a:10.0.0.1", "node=host-gateway"]}}'
const ContainerSpec = { Image: 'db:1', Hosts: ['host-gateway node'], Devices: [{ PathOnHost: '/dev/fuse' }] }

test('flags are refused, and what level 3 ignores in stacks and the Docker API stays ignored', async t => {
  const lab = await clusterLab(t)
  const { client, folder, run } = lab
  const docker = await serveDocker(t, lab)
  const taskOf = async (name: string) => (await client.service(name)).spec.task
  const deploy = () => run('stack', 'deploy', '-c', join(folder, 'stack.yml'), 's')
  writeFileSync(join(folder, 'stack.yml'), STACK)
  await client.updateNode('self', { availability: 'pause' })
  t.regex((await run('cluster', 'feature-level', '--max', '3')).stdout, /^Feature level: 3 \(held at 3\)\n/)

  for (const flag of ['--device=/dev/fuse', '--host=node:host-gateway']) {
    t.regex((await run('service', 'create', '-d', flag, 'db:1')).stderr, /needs feature level 4.*--max none/)
  }
  t.regex((await deploy()).stderr, /services\.db: ignored until the cluster has feature level 4: devices, host-gateway/)
  t.like(await taskOf('s_db'), { devices: undefined, hosts: ['a:10.0.0.1'] })
  t.regex((await docker.post('/services/create', { Name: 'api', TaskTemplate: { ContainerSpec } })).Warnings[0],
    /ignored/)

  await run('cluster', 'feature-level', '--max', 'none')
  const { Spec, Version } = await docker.get('/services/api')
  await docker.post(`/services/api/update?version=${Version.Index}`, { ...Spec, Mode: { Replicated: { Replicas: 2 } } })
  t.like(await client.service('api'), { generation: 1, wanted: 2 })
  await deploy()
  t.like(await taskOf('s_db'), { devices: ['/dev/fuse'], hosts: ['a:10.0.0.1', 'node:host-gateway'] })

  t.regex((await run('cluster', 'feature-level', '--max', '3')).stderr, /s_db \(devices, host-gateway\); remove/)
  t.regex((await run('service', 'update', '-d', '--device-rm', '/dev/full', 's_db')).stderr,
    /has no device \/dev\/full/)
  await run('service', 'update', '-d', '--device-rm', '/dev/fuse', '--host-rm', 'node', 's_db')
  t.like(await run('cluster', 'feature-level', '--max', '3'), { code: 0 })
})

test('an open stdin and unset variables wait for level 8, and then replace no task', async t => {
  const lab = await clusterLab(t)
  const { client, control, folder, run } = lab
  const docker = await serveDocker(t, lab)
  const deploy = () => run('stack', 'deploy', '-c', join(folder, 'stack.yml'), 's')
  writeFileSync(join(folder, 'stack.yml'),
    'services: {db: {image: "labeled:1", stdin_open: true, environment: [GONE]}}')
  await run('cluster', 'feature-level', '--max', '7')

  t.regex((await deploy()).stderr, /ignored until the cluster has feature level 8: an open stdin, variables without/)
  const { Warnings } = await docker.post('/services/create', { Name: 'api', Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate: { ContainerSpec: { Image: 'labeled:1', OpenStdin: true, Env: ['GONE'] } } })
  t.regex(Warnings.join(), /ignored until/)
  for (const flag of ['--open-stdin', '--env-unset-add=GONE']) {
    t.regex((await run('service', 'update', '-d', flag, 's_db')).stderr, /needs feature level 8/)
  }

  await run('cluster', 'feature-level', '--max', 'none')
  t.regex((await deploy()).stderr, /applies only to new tasks; .* `tapmesh service update --force s_db`/)
  const { Spec, Version } = await docker.get('/services/api')
  await docker.post(`/services/api/update?version=${Version.Index}`, Spec)
  for (const name of ['s_db', 'api']) {
    t.like(await client.service(name), { generation: 1, spec: { task: { openStdin: true, envUnset: ['GONE'] } } })
  }
  await run('service', 'scale', '-d', 'api=1')
  const record = () =>
    control.tasks.list().filter(({ name }) => name.startsWith('api.')).map(({ id }) => control.tasks.find(id))[0]
  await until(() => record() !== undefined, 'a new task')
  t.deepEqual([record()!.stdin, record()!.env], ['open', ['KEPT=1']])

  t.regex((await run('cluster', 'feature-level', '--max', '7')).stderr, /s_db \(openStdin, envUnset\)/)
  for (const name of ['s_db', 'api'])
    await run('service', 'update', '-d', '--open-stdin=false', '--env-unset-rm=GONE', name)
  t.like(await run('cluster', 'feature-level', '--max', '7'), { code: 0 })
})
