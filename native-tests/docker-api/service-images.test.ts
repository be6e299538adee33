// Which nodes contact a registry when the real docker CLI deploys a service. DOCKER_CLI selects another version of it.
import { pushImage } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { liveTasksOf, serviceOf } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', registry: true,
  needs: { dockerClients: true, tools: ['podman', 'docker-registry', 'crun', 'skopeo'], files: ['/bin/busybox'] } })
const [MANAGER, WORKER] = ['node1', 'node2']
const DOCKER = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
  process.env['DOCKER_CLI'] ?? DOCKER_CLIENTS.docker]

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
  t.notMatch(await lab.tapmesh(MANAGER, 'images'), 'site')
})
