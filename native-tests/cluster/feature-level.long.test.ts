// Two managers go from release 77db80c0 to this tree and back, with services that use every option of that release.
import type { Test } from 'tap'
import type { ServiceCreate } from '../../src/api/client.ts'
import { FEATURE_LEVEL } from '../../src/cluster/features/level.ts'
import { LEGACY_OPTIONS } from '../../src/cluster/legacy/capabilities.ts'
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { pushImage } from '../harness/images.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { THIRD_RELEASE, useRelease } from '../harness/release.ts'
import { untilConverged, untilUpdate } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const timers = { failureDetectionMultiplier: 60, restartSeconds: 600 }
const lab = useLab({ nodes: 2, daemons: false, registry: true, timers,
  needs: { tools: ['git', 'tar', 'podman', 'crun', 'busybox'], commit: THIRD_RELEASE } })
const old = new Lab({ nodes: 2, timers, tree: useRelease(lab.lacks === false, 1, THIRD_RELEASE) })

const QUICK = { parallelism: 0, monitorMs: 0 }
const FULL: ServiceCreate = {
  replicas: 2,
  image: 'registry:5000/app:1',
  entrypoint: ['sleep'],
  command: ['100000'],
  env: ['B=1', 'A=2'],
  workdir: '/www',
  user: 'web',
  hostname: '{{.Node.Platform.OS}}',
  stopGraceMs: 0,
  readOnly: true,
  tty: true,
  health: { command: ['true'], intervalMs: 1000 },
  resources: { reserveNanoCpus: 1e7, ulimits: [{ name: 'nofile', soft: 512, hard: 1024 }] },
  secrets: [{ name: 'word' }],
  configs: [{ name: 'site' }],
  mounts: [
    { source: 'scratch', target: '/scratch', driverOptions: { type: 'tmpfs', device: 'tmpfs' } },
    { source: 'data', target: '/data' },
    { type: 'bind', source: '/var/run/docker.sock', target: '/docker.sock' },
  ],
  init: true,
  stopSignal: 'SIGHUP',
  capAdd: ['NET_ADMIN'],
  capDrop: ['ALL'],
  hosts: ['db:10.9.9.9'],
  dns: ['192.168.56.1'],
  dnsSearch: ['example'],
  dnsOptions: ['ndots:2'],
  sysctls: { 'net.core.somaxconn': '99' },
  groups: ['5'],
  containerLabels: { note: 'a b' },
  dockerApi: 'full',
  logDriver: 'local',
  logOptions: { 'max-file': '2' },
  restartWindowMs: 5000,
  maxReplicasPerNode: 1,
  placementPrefs: ['spread=node.labels.zone'],
  constraints: ['node.platform.os==linux'],
  networks: [{ network: 'private', aliases: ['www'] }],
  ports: [{ target: 80, published: 8080, allow: ['192.168.56.0/24'] }],
  update: QUICK,
  rollback: QUICK,
}
const HOST: ServiceCreate = { mode: 'global', command: ['sleep', '100000'], networks: [{ network: 'host' }] }
/** It ends, and must never run again. */
const ONCE: ServiceCreate = { command: ['true'], restart: { condition: 'none' } }
const SERVICES = { full: FULL, host: HOST, once: ONCE }

const untilEnded = (name: string) =>
  until(`${name} has completed`, async () => (await lab.client('node1').service(name)).completed === 1)

/** Every task that the cluster has had, as each node sees it, and the processes of those that run. */
async function tasks() {
  await untilConverged(lab, 'full', 2)
  await untilConverged(lab, 'host', 2)
  return Promise.all(lab.nodes.map(async node => {
    const client = lab.client(node)
    const rows = await Promise.all((await client.services()).map(({ id }) => client.serviceTasks(id)))
    const running = (await client.tasks()).filter(({ state }) => state === 'running')
    return [...rows.flat().map(({ id, name }) => `${name}.${id}`), ...running.map(({ pid }) => String(pid))].sort()
  }))
}

async function keepsTasks(t: Test, what: string, act: () => Promise<unknown>): Promise<void> {
  const before = await tasks()
  await act()
  await untilWhole(lab)
  await untilEqual(lab)
  t.same(await tasks(), before, `${what} replaces no task`)
}

async function redeploy(node: string): Promise<void> {
  for (const [name, request] of Object.entries(SERVICES)) {
    await untilEqual(lab)
    await lab.client(node).replaceService(name, { ...request, labels: { by: `${node} at ${Date.now()}` } })
  }
}

async function roll(node: string, round: string): Promise<void> {
  FULL.env = ['B=1', `A=${round}`]
  await lab.client(node).replaceService('full', FULL)
  await untilEqual(lab)
  await untilUpdate(lab, node, 'full', 'completed')
}

const rowsText = async () => JSON.stringify(await lab.client('node1').table('service'))

lab.test('the release runs services with every option', async t => {
  await Promise.all([...lab.nodes.map(node => old.daemon(node, 'start')), pushImage(lab, 'node1', 'app:1')])
  const client = lab.client('node1')
  await client.initCluster({ name: 'lab' })
  await joinThrough(lab, 'node1', 'node2', 'manager')
  await untilEqual(lab)
  await client.createNetwork({ name: 'private', encrypted: true })
  await client.createSecret({ name: 'word', data: btoa('secret') })
  await client.createConfig({ name: 'site', data: btoa('site') })
  await client.createPolicy({ name: 'full', targets: [{ service: 'full' }], ingress: [] })
  for (const [name, request] of Object.entries(SERVICES)) await client.createService({ ...request, name })
  await client.createService({ name: 'batch', mode: 'replicated-job', command: ['true'] })
  await Promise.all(['once', 'batch'].map(untilEnded))
  const stored = await rowsText()
  t.same(LEGACY_OPTIONS.filter(name => !stored.includes(`tapmesh.value.${name}.`)), [])
})

lab.test('during the upgrade, the old and the new manager both take updates', async t => {
  await keepsTasks(t, 'the upgrade of node1', () => lab.daemon('node1', 'planned-restart'))
  t.match(await lab.tapmesh('node1', 'cluster', 'feature-level'),
    new RegExp(`^Feature level: 3\n[^]*node1 +${FEATURE_LEVEL}\nnode2 +3`))
  await t.rejects(lab.client('node1').updateService('full', { devicesAdd: ['/dev/zero'] }),
    /"devices" in service "full" needs feature level 4, but the cluster has level 3; upgrade or remove node node2$/)
  t.match((await lab.client('node1').clusterFlows()).notes.join(), /^no data from node2: /)
  await keepsTasks(t, 'a deploy on the new manager', () => redeploy('node1'))
  await keepsTasks(t, 'a deploy on the old manager', () => redeploy('node2'))
  await roll('node1', 'new')
  await keepsTasks(t, 'a deploy of what the new manager wrote', () => redeploy('node2'))
  await roll('node2', 'old')
  await keepsTasks(t, 'a deploy of what the old manager wrote', () => redeploy('node1'))
})

lab.test('from level 4, each service moves to fields with its next change, also if daemons are killed', async t => {
  await keepsTasks(t, 'the upgrade of node2', () => lab.daemon('node2', 'planned-restart'))
  t.equal((await lab.client('node1').featureLevel()).level, FEATURE_LEVEL)
  await keepsTasks(t, 'the migration', async () => {
    await lab.daemon('node2', 'kill')
    for (const name of Object.keys(SERVICES)) {
      await lab.client('node1').updateService(name, { labelsAdd: { moved: 'yes' } })
      await lab.daemon('node1', 'kill')
      await lab.daemon('node1', 'start')
    }
    await lab.daemon('node2', 'start')
  })
  const rows = await lab.client('node2').table('service')
  t.same(rows.flatMap(({ value }) => value?.service?.name ?? []).sort(), Object.keys(SERVICES))
  t.notMatch(JSON.stringify(rows.map(({ value }) => value?.service)), 'tapmesh.value')
  await roll('node2', 'fields')
  ONCE.env = ['ROUND=2']
  await lab.client('node1').replaceService('once', ONCE)
  await until('the second run',
    async () =>
      (await lab.client('node1').serviceTasks('once')).filter(({ state }) => state === 'complete').length === 2)
})

lab.test('the release refuses that state, and the export names the services', async t => {
  await keepsTasks(t, 'a downgrade without preparation', async () => {
    await lab.daemon('node2', 'stop')
    t.match((await old.run('node2', 'tapmesh', 'daemon')).stderr, /cluster\.db has format 2/)
    t.match(await lab.run('node2', 'tapmesh', 'daemon', '--export-state'),
      { code: 1, stderr: /cannot read these services: full, host, once;/ })
    await lab.daemon('node2', 'start')
  })
})

lab.test('with the level held, both nodes go back to the release', async t => {
  await keepsTasks(t, 'holding the level', () => lab.tapmesh('node1', 'cluster', 'feature-level', '--max', '3'))
  for (const node of lab.nodes)
    await keepsTasks(t, `the downgrade of ${node}`, () => old.daemon(node, 'planned-restart'))
  await keepsTasks(t, 'a deploy on the release', () => redeploy('node1'))
  await lab.client('node1').rollBackService('full')
  await roll('node1', 'back')
  t.has((await lab.client('node2').service('full')).spec.task, { env: ['B=1', 'A=back'], capDrop: ['ALL'] })
})

lab.test('a node of the release joins a new cluster only while the level is held', async t => {
  await Promise.all(lab.nodes.map(node => lab.client(node).leaveCluster(true)))
  await lab.daemon('node1', 'restart')
  await lab.client('node1').initCluster({ name: 'new' })
  await lab.client('node1').createService({ ...HOST, name: 'host' })
  await t.rejects(joinThrough(lab, 'node1', 'node2', 'worker'), /uses feature level 4; upgrade the node, or run/)
  await lab.client('node1').setFeatureLevel({ max: 3 })
  await joinThrough(lab, 'node1', 'node2', 'worker')
  t.equal((await untilConverged(lab, 'host', 2)).length, 2)
})
