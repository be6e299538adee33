// Which nodes contact a registry when the real docker CLI deploys a service. DOCKER_CLI selects another version of it.
import { readFileSync } from 'node:fs'
import { loadImage, makeRootfs, pushImage } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { liveTasksOf, serviceOf, untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', registry: true,
  needs: { dockerClients: true, tools: ['podman', 'docker-registry', 'crun', 'python3'], files: ['/bin/busybox'] } })
const [MANAGER, WORKER] = ['node1', 'node2']
const DOCKER = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
  process.env['DOCKER_CLI'] ?? DOCKER_CLIENTS.docker]
/** It takes the place of a registry on localhost, and adds a byte to /run/connections for each connection. */
const COUNTER = `import socket
server = socket.create_server(('127.0.0.1', 443))
with open('/run/connections', 'wb', 0) as file:
    while True:
        with server.accept()[0]: file.write(b'.')`

const docker = (...words: string[]) => lab.out(MANAGER, ...DOCKER, ...words)
const create = (name: string, node: string, ...words: string[]) =>
  docker('service', 'create', '--detach', '--name', name, '--constraint', `node.hostname==${node}`,
    '--stop-grace-period', '0s', '--update-monitor', '100ms', ...words)
const update = (...words: string[]) => docker('service', 'update', '--detach', ...words, 'site')

/** What the task serves once the last change has been applied. */
async function page(): Promise<string> {
  const { generation } = await serviceOf(lab, MANAGER, 'site')
  const { container } = await until('the new task runs',
    async () =>
      (await liveTasksOf(lab, MANAGER, 'site')).find(task =>
        task.generation === generation && task.state === 'running'
      ))
  return lab.tapmesh(WORKER, 'exec', container!, 'cat', '/www/index.html')
}

lab.test('a service with a local image that is in no registry is created without a connection', async t => {
  lab.start(MANAGER, 'python3', '-c', COUNTER)
  await until('the counter listens', async () => (await lab.run(MANAGER, 'test', '-e', '/run/connections')).code === 0)
  const connections = () => readFileSync(lab.path(MANAGER, '/run/connections')).length
  await makeRootfs(lab, MANAGER, '/run/app')
  for (const name of ['localhost/app:1', '127.0.0.1/app:1']) {
    await loadImage(lab, MANAGER, name, '/run/app', { Cmd: ['sleep', '1000'] })
  }
  await create('plain', MANAGER, 'localhost/app:1')
  await create('unresolved', MANAGER, '--no-resolve-image', 'localhost/app:1')
  await create('idle', MANAGER, '--no-resolve-image', '--replicas', '0', '127.0.0.1/app:1')
  for (const name of ['plain', 'unresolved']) await untilConverged(lab, name, 1)
  t.equal(connections(), 0)
  await docker('service', 'scale', '--detach', 'idle=1')
  await untilConverged(lab, 'idle', 1)
  t.ok(connections() > 0, 'a task asks the registry that its image names, and then runs the local copy')
  await docker('service', 'rm', 'plain', 'unresolved', 'idle')
})

lab.test('only the node of the task pulls a tag, and each deployment gets its newest image', async t => {
  await pushImage(lab, MANAGER, 'site:1', { word: 'one' })
  await create('site', WORKER, '--no-resolve-image', 'site:1')
  t.equal(await page(), 'Hostname: one')
  await pushImage(lab, MANAGER, 'site:1', { word: 'two' })
  await update('--force')
  t.equal(await page(), 'Hostname: two')
  await pushImage(lab, MANAGER, 'site:1', { word: 'three' })
  await docker('service', 'rm', 'site')
  await create('site', WORKER, '--no-resolve-image', 'site:1')
  t.equal(await page(), 'Hostname: three')
  t.notMatch(await lab.tapmesh(MANAGER, 'images'), 'site')
  await docker('service', 'rm', 'site')
})

lab.test('by default the service has a digest, which changes only if the tag has moved', async t => {
  await create('site', WORKER, 'site:1')
  t.match((await serviceOf(lab, MANAGER, 'site')).spec.image!.reference, /^registry:5000\/site@sha256:/)
  await update('--image', 'site:1')
  t.equal((await serviceOf(lab, MANAGER, 'site')).generation, 1)
  await pushImage(lab, MANAGER, 'site:1', { word: 'four' })
  await update('--image', 'site:1')
  t.equal(await page(), 'Hostname: four')
})
