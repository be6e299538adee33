// Docker Engine containers in tapmesh networks: names, virtual IPs, published ports, two nodes, and what remains when
// the daemon or the engine is killed.
// job: engines 2
import { dirname } from 'node:path'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { Docker, DOCKERD, ENGINE_SOCKET } from './docker.ts'
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { runPage, sequelOf, withEnvironment } from '../harness/pages.ts'
import { untilLed, untilSteered } from '../harness/services.ts'
import { untilReached as untilPinged } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { prepareHost } from '../orchestrators/programs.ts'
import { createNetworks, untilServing } from './set-up.ts'

const lab = useLab({
  nodes: 2, peers: 'cluster', needs: { tools: ['busybox', 'curl', 'ping', 'nft', 'tar'], files: [DOCKERD] },
})
const [one, two] = lab.nodes.map(node => new Docker(lab, node)) as [Docker, Docker]
const PLUGIN = '/run/docker/plugins/tapmesh.sock'
const CREATE = ['network', 'create', '-d', 'tapmesh']
const OURS = ['--ipam-driver', 'tapmesh', '--ipam-opt']
const PODMAN_VARIABLES = ['CONTAINERS_CONF=/run/podman.conf', 'CONTAINERS_STORAGE_CONF=/run/podman-storage.conf',
  'PODMAN_IGNORE_CGROUPSV1_WARNING=1']
/** With its own store, and without cgroups, which a lab host cannot delegate. */
const configurePodman = (backend: string) => `cat >/run/podman.conf <<TOML
containers = { cgroups = "disabled", default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"] }
engine = { cgroup_manager = "cgroupfs", events_logger = "file" }
network = { network_backend = "${backend}" }
TOML
echo 'storage = { driver = "overlay", graphroot = "/run/guide/store", runroot = "/run/guide/run" }' >/run/podman-storage.conf`
/** From scripts/setup --full. */
const PODMAN_5 = `${ROOT}/node_modules/.podman`
/** The overlay also keeps what the guide writes to /usr away from the machine. */
const INSTALL_PODMAN_5 = `mkdir -p /run/usr/{work,new/bin,new/libexec/podman}
ln -s '${PODMAN_5}/bin/podman' /run/usr/new/bin
install /dev/stdin /run/usr/new/bin/crun <<'SH'
#!/bin/sh
LD_LIBRARY_PATH='${PODMAN_5}/lib' exec '${PODMAN_5}/bin/crun' "$@"
SH
ln -s '${PODMAN_5}/lib/podman/netavark' /run/usr/new/libexec/podman
mount -t overlay -o lowerdir=/usr,upperdir=/run/usr/new,workdir=/run/usr/work overlay /usr`

const tasks = (node = 'node1') => lab.api<TaskView[]>(node, 'tasks')
/** The devices of tapmesh and of containers in the host's namespace. */
const devices = async (node = 'node1') =>
  (await lab.out(node, 'ls', '/sys/class/net')).split('\n').filter(name => name.startsWith('tmd'))

/** Fetches a URL from inside a container. */
const page = (docker: Docker, container: string, url: string) =>
  docker.out('exec', container, '/usr/bin/curl', '-sS', '--fail', '--max-time', '60', `http://${url}/`)

async function untilReached(docker: Docker, container: string, target: string): Promise<void> {
  await until(`${container} reaches ${target}`, async () =>
    (await docker.run('exec', container, 'ping', '-c', '1', '-W', '5', target)).code === 0)
}

/** Waits until the host has no container resources left, except Docker's own bridge. */
async function untilClean(node = 'node1'): Promise<void> {
  await until(`nothing of containers is left in ${node}`, async () =>
    (await tasks(node)).every(({ service }) => service !== null) && (await devices(node)).length === 0)
}

/** The daemon opens the plugin's socket after that of the API. */
async function startDaemon(node: string, how: 'start' | 'restart'): Promise<void> {
  await lab.daemon(node, how)
  await until(`the plugin of ${node} responds`, async () => (await lab.run(node, 'curl', '-s', '--max-time', '60',
    '--unix-socket', PLUGIN, '-d', '{}', 'http://plugin/Plugin.Activate')).code === 0)
}

lab.test('docker.plugin: the daemon creates the socket', async t => {
  await Promise.all(lab.nodes.map(async node => {
    await lab.sh(node, `printf 'docker:\n  plugin: ${PLUGIN}\n  engine: ${ENGINE_SOCKET}\n' >>/etc/tapmesh/tapmesh.yaml`)
    await startDaemon(node, 'restart')
    t.equal(await lab.out(node, 'stat', '-c', '%a', PLUGIN), '660\n')
  }))
})

/** Makes one call of the engine's plugin protocol. */
async function ask(name: string, body: object): Promise<Record<string, unknown>> {
  return JSON.parse(await lab.out('node1', 'curl', '-s', '--max-time', '60', '--unix-socket', PLUGIN,
    `http://plugin/${name}`, '-d', JSON.stringify(body))) as Record<string, unknown>
}

async function killAnd(then: () => Promise<unknown> = async () => {}): Promise<void> {
  await lab.daemon('node1', 'kill')
  await then()
  await startDaemon('node1', 'start')
}

lab.test('a daemon that is killed between two calls of the engine resumes', async t => {
  await createNetworks(lab)
  const pool = 'mynet/10.0.1.0/24'
  const both = { NetworkID: 'a1'.repeat(32), EndpointID: 'b2'.repeat(32) }
  const { Address } = await ask('IpamDriver.RequestAddress', { PoolID: pool, Address: '10.0.1.50' })
  t.equal(Address, '10.0.1.50/24')
  await killAnd()
  const join = { ...both, SandboxKey: '/run/engine/none' }
  t.match(await ask('NetworkDriver.CreateEndpoint', { ...both, Interface: { Address } }), { Interface: { MacAddress: '02:42:0a:00:01:32' } })
  t.match(await ask('NetworkDriver.Join', join), { InterfaceName: { SrcName: 'tmdb2b2b2b2b2b2' } })
  t.same(await ask('NetworkDriver.Join', join), await ask('NetworkDriver.Join', join))

  // Like the engine, use an unnamed namespace.
  const living = lab.start('node1', 'unshare', '-n', 'sh', '-c', 'echo $$ >/run/box.pid; exec sleep 1000')
  await until('the namespace exists', async () => (await lab.run('node1', 'test', '-s', '/run/box.pid')).code === 0)
  await killAnd(() => lab.sh('node1', `pid=$(cat /run/box.pid); ip link set dev tmdb2b2b2b2b2b2 netns "$pid"
    nsenter -t "$pid" -n sh -ec 'ip link set dev tmdb2b2b2b2b2b2 name eth0; ip address add ${Address} dev eth0; ip link set dev eth0 up'`))
  const task = await until('the endpoint is found', async () => (await tasks()).find(({ givenNetns }) => givenNetns !== null))
  t.match(task, { name: 'container-b2b2b2b2b2b2', endpoints: [{ interface: 'eth0', address: '10.0.1.50' }] })
  await lab.bareTask('node2', 'peer', 'mynet')
  await untilPinged(lab, 'node2/peer', '10.0.1.50')
  await lab.client('node2').removeTask('peer')

  // The engine takes the device back without notifying the daemon.
  await killAnd(() => lab.sh('node1', `nsenter -t "$(cat /run/box.pid)" -n sh -ec 'ip link set dev eth0 down
    ip link set dev eth0 name tmdb2b2b2b2b2b2; ip link set dev tmdb2b2b2b2b2b2 netns 1'`))
  await untilClean()
  for (const name of ['Leave', 'DeleteEndpoint']) t.same(await ask(`NetworkDriver.${name}`, both), {})
  t.same(await ask('IpamDriver.ReleaseAddress', { PoolID: pool, Address: '10.0.1.50' }), {})
  t.equal(await lab.out('node1', 'ls', '/run/netns'), '')
  await living.stop('SIGKILL')
})

lab.test('a Docker network maps to a tapmesh network, or is refused with the reason', async t => {
  await Promise.all([one, two].map(async docker => {
    await docker.prepare()
    await docker.start('--live-restore')
    await docker.makeImage()
  }))
  const rows: [what: string, words: string[], refusal: RegExp][] = [
    ['addresses of Docker', ['mynet'], /requires the tapmesh IPAM driver; add --ipam-driver tapmesh/],
    ['no such network', [...OURS, 'network=nobody', 'mynet'], /tapmesh network "nobody" not found/],
    ['no network named', [...OURS.slice(0, 2), 'mynet'], /no tapmesh network specified/],
    ['another subnet', [...OURS, 'network=mynet', '--subnet', '10.9.0.0/24', 'mynet'],
      /network "mynet" has subnet 10\.0\.1\.0\/24/],
    ['a range', [...OURS, 'network=mynet', '--subnet', '10.0.1.0/24', '--ip-range', '10.0.1.64/26', 'mynet'],
      /remove --ip-range/],
    ['a gateway', [...OURS, 'network=mynet', '--subnet', '10.0.1.0/24', '--gateway', '10.0.1.9', 'mynet'],
      /is 10\.0\.1\.1; remove --gateway/],
  ]
  for (const [what, words, refusal] of rows) t.match(await one.refusal(...CREATE, ...words), refusal, what)
  for (const docker of [one, two]) {
    await docker.out(...CREATE, ...OURS, 'network=mynet', '--subnet', '10.0.1.0/24',
      '--ipv6', '--subnet', 'fd00:1::/64', 'mynet')
    await docker.out(...CREATE, '--ipam-driver', 'tapmesh', '--subnet', '10.0.3.0/24', 'second')
  }
  await untilClean()
})

lab.test('containers of two nodes, services and tasks find each other', async t => {
  await untilWhole(lab) // Otherwise both tasks may be placed on one node.
  await lab.client('node1').createService({ name: 'hello', networks: [{ network: 'mynet' }], replicas: 2,
    ports: [{ published: 8080, target: 80 }], command: ['tapmesh', 'whoami'] })
  await one.begin('web', 'mynet', '-p', '8081:80')
  await two.begin('far', 'mynet', '--ip', '10.0.1.77', '--ip6', 'fd00:1::4d')
  await untilServing(lab, 'hello', 2)
  await untilLed(lab, 'hello', 2)
  await untilBalanced(lab, 'hello', 'mynet', 2)
  await untilReached(one, 'web', 'far')
  await untilReached(two, 'far', 'web')
  await untilReached(one, 'web', 'fd00:1::4d')
  await untilReached(two, 'far', await one.out('inspect', '-f', '{{.NetworkSettings.Networks.mynet.GlobalIPv6Address}}', 'web'))
  for (const [docker, container] of [[one, 'web'], [two, 'far']] as const) {
    await until(`${container} serves its page`, () => page(docker, container, '127.0.0.1').catch(() => null))
  }
  for (const node of lab.nodes) await untilSteered(lab, node, 8080)
  t.equal(await page(one, 'web', 'far'), 'node2', 'a container of the other node, by its name')
  t.equal(await page(two, 'far', 'web'), 'node1')
  t.match(await page(one, 'web', 'hello'), /^Hostname: /m, 'a service, by its name and virtual address')
  t.match(await page(one, 'web', '192.168.56.11:8080'), /^Hostname: /m, 'the published port of its node')
  // This is the engine's own rule, unless it runs with --iptables=false.
  await lab.sh('node1', `nft 'add table ip engine
    add chain ip engine out { type nat hook postrouting priority 100; }
    add rule ip engine out ip saddr 172.16.0.0/12 oifname != docker_gwbridge masquerade'`)
  t.match(await page(one, 'web', '192.168.56.12:8080'), /^Hostname: /m, 'and of another one')
  t.equal(await lab.out('client', 'curl', '-s', '--max-time', '60', 'http://192.168.56.11:8081/'), 'node1\n',
    'docker run -p')
  t.match(await tasks(), { length: 2 })
  const id = await one.out('inspect', '-f', '{{.Id}}', 'web')
  await until('the task has the labels of its container', async () =>
    'tapmesh.container' in (await lab.task('node1', 'web')).labels)
  t.match(await lab.task('node1', 'web'), { endpoints: [{ interface: 'eth0', network: 'mynet' }], wayOut: null,
    hostname: id.slice(0, 12), labels: { 'tapmesh.container': id } })
  t.match(await lab.tapmesh('node1', 'network', 'inspect', 'mynet'), /"web"/)
})

lab.test('addresses that are in use, and two networks for a container', async t => {
  t.match(await one.refusal('run', '--pull', 'never', '--network', 'mynet', '--ip', '10.0.1.77', 'box', 'true'), /10\.0\.1\.77/)
  t.match(await one.refusal('run', '--pull', 'never', '--network', 'mynet', '--mac-address', '02:42:00:00:00:01', 'box', 'true'),
    /derives the MAC address from the IP address/)
  await one.out('rm', '-f', ...(await one.out('ps', '-aq', '--filter', 'status=created')).split('\n'))
  await one.out('network', 'connect', 'second', 'web')
  await two.begin('near', 'second')
  await untilReached(one, 'web', 'near')
  await untilReached(two, 'near', 'web')
  t.match(await lab.task('node1', 'web'), { endpoints: [{ network: 'mynet' }, { network: 'second' }] })
  await one.out('network', 'disconnect', 'mynet', 'web')
  t.match(await lab.task('node1', 'web'), { endpoints: [{ network: 'second' }] })
  await one.out('network', 'connect', 'mynet', 'web')
  await untilReached(one, 'web', 'far')
  t.same(await devices(), [])
  await two.out('rm', '-f', 'near')
  await one.out('network', 'disconnect', 'second', 'web')
})

lab.test('containers keep running when the daemon or the engine is killed', async t => {
  const { address } = (await lab.task('node1', 'web')).endpoints[0]!
  await killAnd()
  await untilReached(two, 'far', address)
  await untilReached(one, 'web', 'far')
  t.equal(await page(one, 'web', 'far'), 'node2', 'names are answered, too')
  await one.stop('KILL')
  await one.start('--live-restore')
  await untilBalanced(lab, 'hello', 'mynet', 2)
  t.equal(await page(one, 'web', 'hello').then(text => text.split(':')[0]), 'Hostname')
  await one.out('restart', '-t', '0', 'web')
  await untilReached(one, 'web', 'far')
  await until('the new task is named after its container', async () =>
    (await tasks()).some(({ name }) => name === 'web'))
  t.equal((await tasks()).filter(({ name }) => name === 'web').length, 1)
})

lab.test('a killed engine stops its containers when it restarts, and nothing of them is left', async t => {
  await one.stop('KILL')
  await one.start()
  t.equal(await one.out('ps', '-q'), '')
  await untilClean()
  await one.out('start', 'web')
  await untilReached(one, 'web', 'far')
})

lab.test('removing the containers and networks leaves nothing behind', async t => {
  await lab.client('node1').removeService('hello')
  await one.out('rm', '-f', 'web')
  await two.out('rm', '-f', 'far')
  for (const docker of [one, two]) await docker.out('network', 'rm', 'mynet', 'second')
  for (const node of lab.nodes) await untilClean(node)
  for (const network of ['mynet', 'second']) {
    await until(`${network} is in use no more`, () =>
      lab.client('node1').removeNetwork(network).then(() => true, () => false))
  }
  await until('the tasks of the service are gone', async () => (await tasks()).length === 0)
  t.equal(await lab.out('node1', 'ls', '/run/netns'), '')
})

lab.test('the guide connects containers of Docker and podman', async t => {
  for (const docker of [one, two]) await docker.out('tag', 'box', 'busybox')
  for (const node of lab.nodes) {
    await lab.sh(node, `sed -i '/^docker:/,$d' /etc/tapmesh/tapmesh.yaml; ln -s ${ENGINE_SOCKET} /run/docker.sock`)
  }
  await lab.sh('node2', INSTALL_PODMAN_5)
  for (const [node, backend] of Object.entries({ node1: 'cni', node2: 'netavark' })) {
    await prepareHost(lab, node)
    await lab.sh(node, configurePodman(backend))
    await lab.out(node, 'env', ...PODMAN_VARIABLES, 'podman', 'import', '/run/engine/box.tar', 'busybox')
  }
  const path = `${ROOT}/bin:${dirname(DOCKERD)}/../bin:${process.env['PATH']}`
  await runPage(t, withEnvironment(lab, [`PATH=${path}`, ...PODMAN_VARIABLES]), {
    path: 'docs/how-to/other-engines.md',
    sequel: sequelOf('other-engines'),
    standIns: [[/^systemctl restart tapmesh$/, async ({ host }) => {
      await untilEqual(lab) // The node needs the network next.
      await startDaemon(host, 'restart')
    }]],
    retried: /^(?:(?:docker|podman) exec|tapmesh network rm) /,
  })
  for (const node of lab.nodes) await untilClean(node)
  for (const docker of [one, two]) await docker.stop()
}, { orchestrators: true, tools: ['podman'], files: [PODMAN_5] })
