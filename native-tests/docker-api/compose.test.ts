// The life of a project of the real Docker Compose, on a manager.
// job: docker-clients
import { writeFileSync } from 'node:fs'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'
import { loadBox } from './box.ts'

const lab = useLab({ nodes: 1, peers: 'cluster',
  needs: { dockerClients: true, tools: ['podman', 'crun', 'curl', 'nft'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const ENV = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config']
const FILE = '/run/compose.yml'

/** "api" asks "db" only once, so it exits if it starts before "db" is healthy. */
const project = (version: number) => `
name: shop
x-box: &box
  image: localhost/box:1
  stop_signal: SIGKILL
services:
  db:
    <<: *box
    command: [sh, -c, 'echo ${version} >>/data/starts; sleep 2; echo db is ready; exec httpd -f -h /data']
    volumes: ['data:/data']
    restart: unless-stopped
    healthcheck: {test: 'wget -qO- 127.0.0.1/starts', interval: 1s, retries: 100}
  api:
    <<: *box
    command: [sh, -ec, 'wget -qO- db/starts; exec nc -ll -p 80 -e nc store 80']
    links: ['db:store']
    depends_on: {db: {condition: service_healthy}}
    networks: {default: {aliases: [backend]}}
  web:
    <<: *box
    command: nc -ll -p 80 -e nc backend 80
    ports: ['8080:80']
    depends_on: [api]
networks:
  default: {driver_opts: {com.docker.network.driver.mtu: 1300}}
volumes:
  data:
`

const output = async (...words: string[]) => (await lab.out(NODE, ...ENV, ...words)).trim()
const docker = (...words: string[]) => output(DOCKER_CLIENTS.docker, ...words)
const compose = (...words: string[]) => output(DOCKER_CLIENTS.compose, '-f', FILE, ...words)
/** Through the published port and all three services, to a file in the volume. */
const request = () => lab.run('client', 'curl', '-fsS', '--max-time', '5', 'http://192.168.56.11:8080/starts')
const page = () => until('a response', async () => (await request()).stdout || null)
const processes = async () => (await lab.client(NODE).tasks()).map(({ id, pid }) => `${id} ${pid}`).sort()
const inventory = () =>
  lab.sh(NODE, `ip netns; ip -br link | cut -d' ' -f1; pgrep -x 'httpd|nc' || :; ss -Hltn sport 8080
  nft -s list ruleset | grep -w 8080 || :; shopt -s nullglob; echo /var/lib/tapmesh/{tasks,volumes,images/layers}/*`)
let before = ''

lab.test('up starts the services in order, and they reach each other by name', async t => {
  await loadBox(lab, NODE, 'localhost/box:1', {})
  before = await inventory()
  writeFileSync(lab.path(NODE, FILE), project(1))
  await compose('up', '--wait')
  t.equal(await page(), '1\n')
  t.equal(await compose('ps', '--format', '{{.Service}}:{{.State}}:{{.Health}}'),
    'api:running:\ndb:running:healthy\nweb:running:')
  t.equal(await docker('network', 'inspect', '-f', '{{.Driver}} {{.Scope}} {{len .Containers}}', 'shop_default'),
    'bridge local 3')
  t.equal(await compose('exec', '-T', 'web', 'cat', '/sys/class/net/eth0/mtu'), '1300')
})

lab.test('logs, exec and run work', async t => {
  t.ok(await until('the log of db', async () => /^db-1 +\| db is ready$/m.test(await compose('logs'))))
  t.equal(await compose('exec', '-T', 'web', 'wget', '-qO-', 'shop-db-1/starts'), '1')
  t.equal(await compose('run', '--rm', '-T', '--no-deps', 'web', 'wget', '-qO-', 'api/starts'), '1')
})

lab.test('the containers survive restarts of the daemon, and another up changes nothing', async t => {
  const running = await until('the one-off container is removed',
    () => processes().then(all => all.length === 3 && all))
  for (const action of ['planned-restart', 'crash-restart'] as const) {
    await lab.daemon(NODE, action)
    t.equal(await page(), '1\n', action)
  }
  await compose('up', '--wait')
  t.same(await processes(), running)
})

lab.test('a changed service is recreated with its volume and its names', async t => {
  writeFileSync(lab.path(NODE, FILE), project(2))
  await compose('up', '--wait')
  t.equal(await page(), '1\n2\n')
})

lab.test('a stopped container starts with the networks that it was connected to meanwhile', async t => {
  await docker('network', 'create', 'extra')
  await compose('stop', 'web')
  await docker('network', 'connect', '--alias', 'front', 'extra', 'shop-web-1')
  await docker('network', 'connect', 'extra', 'shop-db-1')
  await compose('start', 'web')
  await page()
  t.equal(await compose('exec', '-T', 'db', 'wget', '-qO-', 'front/starts'), '1\n2')
  await docker('network', 'disconnect', 'extra', 'shop-db-1')
  await compose('stop', 'web')
  await docker('network', 'disconnect', 'extra', 'shop-web-1')
  await docker('network', 'rm', 'extra')
  await compose('start', 'web')
  t.equal(await page(), '1\n2\n')
})

lab.test('"bridge" names the egress network', async t => {
  t.equal(await docker('network', 'inspect', '-f', '{{.IPAM}}', 'bridge'),
    await docker('network', 'inspect', '-f', '{{.IPAM}}', 'tapmesh_gwbridge'))
  await t.rejects(docker('network', 'connect', 'bridge', 'shop-db-1'), /carries only egress/)
})

lab.test('a container on "bridge" resolves its own hostname', async t => {
  t.match(await docker('run', '--rm', 'localhost/box:1', 'sh', '-c', 'hostname -i; ip -o -4 address show dev eth0'),
    /^([\d.]+)\n.* inet \1\b/)
})

lab.test('down leaves nothing', async t => {
  await compose('down', '--volumes')
  t.equal(await docker('ps', '-aq'), '')
  t.equal(await docker('volume', 'ls', '-q'), '')
  t.equal(await docker('network', 'ls', '-qf', 'type=custom'), '')
  t.equal((await request()).code, 7, 'the port is closed')
  // Layers are deleted in the background. After a timeout, the assertion shows what is left.
  await until('the host is as before', async () => await inventory() === before).catch(() => {})
  t.equal(await inventory(), before)
})

lab.test('a recreated container keeps its anonymous volumes, however the image spells them', async t => {
  await loadBox(lab, NODE, 'localhost/db:1', { Cmd: ['sleep', '1d'], Volumes: { '/plain': {}, '/slash/': {} } })
  writeFileSync(lab.path(NODE, FILE),
    'services: {db: {image: "localhost/db:1", stop_signal: SIGKILL, volumes: [/own]}}')
  await compose('up', '-d')
  await compose('exec', '-T', 'db', 'touch', '/own/a', '/plain/b', '/slash/c')
  await compose('up', '-d', '--force-recreate')
  t.equal(await compose('exec', '-T', 'db', 'sh', '-c', 'echo /own/* /plain/* /slash/*'), '/own/a /plain/b /slash/c')
})

lab.test('a service with `build` is refused with the commands that build its image', async t => {
  await lab.sh(NODE, `mkdir -p /run/built/web; cd /run/built; echo FROM scratch >web/Dockerfile
    echo 'services: {web: {build: web}}' >compose.yml`)
  for (const command of ['up', 'build']) {
    const { code, stderr } = await lab.run(NODE, ...ENV, DOCKER_CLIENTS.compose, '-f', '/run/built/compose.yml',
      command)
    t.not(code, 0)
    t.match(stderr, /podman save built-web \| docker load`; see docs\/how-to\/docker-api\.md#build-an-image/)
  }
})
