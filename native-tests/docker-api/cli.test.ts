// The real docker CLI against tapmesh's Docker API: the commands of Docker's Swarm tutorials, stacks, and concurrent
// updates. DOCKER_CLI selects another version of the client.
import { untilEqual } from '../harness/cluster.ts'
import { pushImage } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { liveTasksOf, serviceOf, untilConverged, untilLed, untilSteered, untilUpdate } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'none', registry: true,
  needs: { dockerClients: true, tools: ['podman', 'docker-registry', 'crun', 'curl'], files: ['/bin/busybox'] } })
const [MANAGER, WORKER] = ['node1', 'node2']
const ADDRESS = '192.168.56.11'
const IMAGE = 'registry:5000/site:1'
const DOCKER = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
  process.env['DOCKER_CLI'] ?? DOCKER_CLIENTS.docker]
/** The CLI waits for the monitor period after each change. */
const QUICK = ['--update-monitor', '100ms', '--rollback-monitor', '100ms', '--stop-grace-period', '0s']

/** Runs a command that must succeed without a warning. */
async function dockerOn(node: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await lab.run(node, ...DOCKER, ...words)
  const warnings = stderr.replace(/^(?:Since --detach=false|In a future release).*\n/gm, '')
  if (code !== 0 || warnings !== '') throw new Error(`docker ${words.join(' ')}: exit ${code}: ${stderr}${stdout}`)
  return stdout.trim()
}
const docker = (...words: string[]) => dockerOn(MANAGER, ...words)
/** Older clients add warnings about the host. */
const info = () => lab.out(MANAGER, ...DOCKER, 'info')
const lines = async (...words: string[]) => (await docker(...words)).split('\n').sort()
const taskIds = async (name: string) => (await liveTasksOf(lab, MANAGER, name)).map(({ id }) => id).sort()
const containerOf = (service: string) => docker('ps', '-q', '--filter', `label=com.docker.swarm.service.name=${service}`)

lab.test('swarm init, join-token and join make a cluster', async t => {
  t.match(await info(), /Swarm: inactive/)
  t.match(await docker('swarm', 'init', '--advertise-addr', ADDRESS), /Swarm initialized/)
  const token = await docker('swarm', 'join-token', '-q', 'worker')
  t.match(await dockerOn(WORKER, 'swarm', 'join', '--token', token, '--advertise-addr', '192.168.56.12', `${ADDRESS}:2377`),
    /joined a swarm as a worker/)
  await untilEqual(lab)
  t.same(await lines('node', 'ls', '--format', '{{.Hostname}} {{.Status}} {{.ManagerStatus}}.'),
    ['node1 Ready Leader.', 'node2 Ready .'])
  t.match(await info(), /Swarm: active/)
  t.match(await lab.run(WORKER, ...DOCKER, 'service', 'ls'), { code: 1, stderr: /manager/ })
})

lab.test('a service is created on a network, inspected and reached', async t => {
  await pushImage(lab, MANAGER, 'site:1', { word: 'one' })
  await docker('network', 'create', '--driver', 'overlay', 'mynet')
  t.match(await docker('network', 'ls'), /mynet +overlay +swarm/)
  t.match(await docker('service', 'create', '--name', 'web', '--network', 'mynet', '-p', '8080:80', '--replicas', '2',
    '--mount', 'type=tmpfs,target=/z', '--mount', 'type=tmpfs,target=/a', ...QUICK, IMAGE,
    'sh', '-c', 'echo started; exec httpd -f -h /www'), /converged/)
  t.match(await docker('service', 'ls'), /web +replicated +2\/2 +registry:5000\/site:1 +\*:8080->80\/tcp/)
  t.same(await lines('service', 'ps', '--format', '{{.Node}} {{.DesiredState}}', 'web'), ['node1 Running', 'node2 Running'])
  t.match(await docker('service', 'inspect', '--pretty', 'web'), /Image:\s+registry:5000\/site:1@sha256:[^]*PublishedPort = 8080/)
  t.match(JSON.parse(await docker('network', 'inspect', 'mynet')), [{ Name: 'mynet', Scope: 'swarm' }])
  await untilLed(lab, 'web', 2)
  await untilSteered(lab, MANAGER, 8080)
  t.equal(await lab.out('client', 'curl', '-s', `http://${ADDRESS}:8080/`), 'Hostname: one\n')
  await until('both tasks have logged', async () =>
    (await docker('service', 'logs', 'web')).match(/^web\.[12]\.\w+@node[12] +\| started$/gm)?.length === 2)
})

lab.test('a global service has a container in which commands run', async t => {
  await docker('service', 'create', '-q', '--name', 'util', '--network', 'mynet', '--mode', 'global', ...QUICK,
    '--dns-option', 'attempts:4', IMAGE, 'sleep', '1000')
  t.equal((await lines('service', 'ps', '-q', 'util')).length, 2)
  t.match(await docker('container', 'ls'), /registry:5000\/site:1 .* util\./)
  const [{ address }] = (await serviceOf(lab, MANAGER, 'web')).vips.filter(vip => !vip.address.startsWith('10.0.0.'))
  t.match(await docker('exec', await containerOf('util'), 'ping', '-c', '1', '-W', '30', 'web'), address.split('/')[0])
  t.match(await docker('exec', await containerOf('util'), 'cat', '/etc/resolv.conf'), /^options ndots:0 attempts:4$/m)
  t.equal(await docker('service', 'rm', 'util'), 'util')
})

lab.test('scaling keeps the tasks and their image after the tag has moved; update and rollback replace them', async t => {
  const image = async () => (await serviceOf(lab, MANAGER, 'web')).spec.image!.reference
  const [before, first] = [await taskIds('web'), await image()]
  await pushImage(lab, MANAGER, 'site:1', { word: 'two' })
  await docker('service', 'scale', 'web=3')
  t.equal((await taskIds('web')).filter(id => !before.includes(id)).length, 1)
  t.equal(await image(), first)
  await docker('service', 'update', '--image', IMAGE, '--update-parallelism', '0', 'web')
  t.not(await image(), first)
  await untilUpdate(lab, MANAGER, 'web', 'completed')
  await docker('service', 'update', '--rollback', '-d', 'web')
  await untilUpdate(lab, MANAGER, 'web', 'rollback_completed')
  t.equal(await image(), first)
})

lab.test('of ten concurrent updates, each one that succeeded has its label', async t => {
  const before = await taskIds('web')
  const results = await Promise.all(Array.from({ length: 10 }, async (_, n) =>
    ({ label: `l${n}`, ...await lab.run(MANAGER, ...DOCKER, 'service', 'update', '-d', '--label-add', `l${n}=x`, 'web') })))
  const succeeded = results.filter(({ code }) => code === 0).map(({ label }) => label)
  t.ok(succeeded.length > 0)
  t.same(Object.keys((await serviceOf(lab, MANAGER, 'web')).spec.labels).sort(), succeeded)
  for (const { code, stderr } of results) if (code !== 0) t.match(stderr, /update out of sequence/)
  t.same(await taskIds('web'), before)
  await docker('service', 'rm', 'web')
})

lab.test('the client keeps what only tapmesh can specify', async t => {
  const { service } = await lab.client(MANAGER).createService({ name: 'plain', command: ['sleep', '1000'], replicas: 0,
    scheduler: 'wrr', weights: { 1: 3 }, health: { tcpPort: 80 },
    ports: [{ target: 80, hostIp: '127.0.0.1' }, { target: 81, source: 'preserve' }] })
  await docker('service', 'update', '-d', '--label-add', 'a=b', 'plain')
  t.same((await serviceOf(lab, MANAGER, 'plain')).spec, { ...service.spec, labels: { a: 'b' } })
  await docker('service', 'rm', 'plain')
})

const STACK = `version: "3.8"
services:
  site:
    image: ${IMAGE}
    environment: {MODE: test}
    ports: ["80"]
    volumes: ["data:/data"]
    secrets: [key]
    configs: [{source: page, target: /www/index.html}]
    healthcheck: {test: "true", interval: 200ms}
    stop_grace_period: 0s
    deploy: {placement: {constraints: [node.role == manager]}, update_config: {order: start-first}}
volumes: {data: }
secrets: {key: {file: ./key}}
configs: {page: {file: ./page}}
`

lab.test('a stack with a secret and a config is deployed, deployed again and removed', async t => {
  await lab.sh(MANAGER, `mkdir /run/stack; cd /run/stack; echo hidden >key; echo page >page; echo '${STACK}' >stack.yml`)
  const deploy = () => docker('stack', 'deploy', '-c', '/run/stack/stack.yml', 'shop')
  await deploy()
  await untilConverged(lab, 'shop_site', 1)
  t.equal(await docker('exec', await containerOf('shop_site'), 'cat', '/run/secrets/key', '/www/index.html'), 'hidden\npage')
  const { spec } = await serviceOf(lab, MANAGER, 'shop_site')
  t.match(await deploy(), /Updating service shop_site/)
  t.strictSame((await serviceOf(lab, MANAGER, 'shop_site')).spec, spec)
  t.match(await docker('ps', '--filter', 'label=com.docker.stack.namespace=shop'), /shop_site\.1/)
  t.match(await docker('stack', 'ls'), /shop +1/)
  t.match(await docker('stack', 'services', 'shop'), /shop_site +replicated +1\/1/)
  t.match(await docker('stack', 'ps', 'shop'), /shop_site\.1 .* node1 +Running +Running/)
  t.match(await lab.run(MANAGER, ...DOCKER, 'stack', 'rm', 'shop'), { code: 0 })
  for (const kind of ['service', 'secret', 'config']) t.equal(await docker(kind, 'ls', '-q'), '')
  await until('the network is removed', async () => !(await docker('network', 'ls')).includes('shop_default'))
})

const MIXED_STACK = `version: "3.8"
services:
  db:
    image: ${IMAGE}
    environment: {B: "1", A: "2"}
    networks: {front: {aliases: [www, alias]}, back: }
    ports: ["81", "8082:80"]
    volumes: ["data:/z", "/etc:/host:ro", {type: tmpfs, target: /a}]
    secrets: [key]
    configs: [page]
    cap_add: [SYS_TIME, net_admin]
    cap_drop: [MKNOD, CHOWN]
    extra_hosts: {z: 10.0.0.1, a: 10.0.0.2}
    ulimits: {nproc: 512, core: 0}
    labels: {b: c}
    healthcheck: {test: "true", interval: 200ms}
    stop_grace_period: 0s
    deploy: {restart_policy: {condition: on-failure}, update_config: {delay: 1s}}
networks: {front: , back: }
volumes: {data: }
secrets: {key: {file: ./key}}
configs: {page: {file: ./page}}
`

lab.test('changing between docker stack deploy and tapmesh stack deploy replaces no task', async t => {
  await lab.sh(MANAGER, `echo '${MIXED_STACK}' >/run/stack/mixed.yml`)
  const words = ['stack', 'deploy', '-c', '/run/stack/mixed.yml', 'mixed']
  await docker(...words)
  await untilConverged(lab, 'mixed_db', 1)
  const before = await taskIds('mixed_db')
  for (const client of [['tapmesh'], DOCKER, ['tapmesh']]) {
    await lab.out(MANAGER, ...client, ...words)
    t.equal((await serviceOf(lab, MANAGER, 'mixed_db')).generation, 1, client.at(-1))
  }
  t.same(await taskIds('mixed_db'), before)
  await docker('service', 'rm', 'mixed_db')
})

lab.test('the MTU option of a stack has the same effect with both commands', async t => {
  const option = (mtu: number) => `{driver_opts: {com.docker.network.driver.mtu: "${mtu}"}}`
  await lab.sh(MANAGER, `echo 'version: "3.8"
services: {app: {image: ${IMAGE}, networks: [narrow, wide], stop_grace_period: 0s,
  deploy: {placement: {constraints: [node.hostname==${WORKER}]}}}}
networks: {narrow: ${option(1300)}, wide: ${option(1500)}}' >/run/sized.yml`)
  for (const [stack, client] of Object.entries({ own: ['tapmesh'], dockers: DOCKER })) {
    await lab.out(MANAGER, ...client, 'stack', 'deploy', '-c', '/run/sized.yml', stack)
    await untilConverged(lab, `${stack}_app`, 1)
    const { endpoints, wayOut } = (await lab.client(WORKER).tasks()).find(({ name }) => name.startsWith(`${stack}_app`))!
    t.same([...endpoints.map(({ mtu }) => mtu).sort(), wayOut?.mtu], [1300, 1450, 1300], stack)
    await docker('service', 'rm', `${stack}_app`)
  }
})

lab.test('swarm leave ends the membership', async t => {
  t.match(await dockerOn(WORKER, 'swarm', 'leave'), /Node left the swarm/)
  t.match(await docker('swarm', 'leave', '--force'), /Node left the swarm/)
  t.match(await info(), /Swarm: inactive/)
})
