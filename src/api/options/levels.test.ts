// The options of feature level 4 in a cluster that is below it.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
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
