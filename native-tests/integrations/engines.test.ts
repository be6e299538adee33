// Containers of other engines in tapmesh networks: an externally created namespace, the plugins called directly as
// engines call them, and podman with CNI.
// job: engines 1
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { type KernelState, kernelState } from '../harness/kernel-state.ts'
import { ROOT, SOCKET, useLab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { settled, until } from '../harness/wait.ts'
import { createNetworks, untilServing } from './set-up.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['podman', 'busybox', 'ping', 'curl', 'nft'] } })
const NODE = 'node1'
const BOX = 'b0c5'.repeat(16)

type Answer = { code: number; answer: Record<string, unknown> | null }

let before: KernelState

/** Namespace IDs are ignored, because the kernel assigns them on demand when links are listed. */
async function stateOf(node: string): Promise<KernelState> {
  const state = await kernelState(lab, node)
  return { ...state, namespaces: [...new Set(state.namespaces.map(line => line.split(' ')[0]!))].toSorted(),
    mounts: state.mounts.toSorted() }
}

/** The daemon cleans up asynchronously, and runs short-lived programs of its own. */
async function checkNothingIsLeft(t: Test): Promise<void> {
  let state = before
  await until('the node is as it was', async () => isDeepStrictEqual(state = await stateOf(NODE), before))
    .finally(() => t.same(state, before))
}

/** POST /v1/tasks */
async function run(body: object): Promise<{ status: string; view: TaskView & { error: { message: string } } }> {
  const text = await lab.out(NODE, 'curl', '-s', '--max-time', '60', '--unix-socket', SOCKET, '-w', '\n%{http_code}',
    'http://tapmesh/v1/tasks', '-d', JSON.stringify(body))
  const at = text.lastIndexOf('\n')
  return { status: text.slice(at + 1), view: JSON.parse(text.slice(0, at)) }
}

/** Runs the plugin with the given environment, stdin and arguments. */
async function plugin(env: Record<string, string>, input: object, ...words: string[]): Promise<Answer> {
  const { code, stdout } = await lab.run(NODE, 'env', ...Object.entries(env).map(([key, value]) => `${key}=${value}`),
    'sh', '-c', 'input=$1; shift; echo "$input" | tapmesh-plugin "$@"', 'sh', JSON.stringify(input), ...words)
  return { code, answer: stdout === '' ? null : JSON.parse(stdout) as Answer['answer'] }
}

const CONF = { cniVersion: '1.0.0', name: 'pods', type: 'tapmesh', network: 'mynet' }
const cni = (command: string, env: Record<string, string> = {}, conf: object = {}): Promise<Answer> =>
  plugin({ CNI_COMMAND: command, CNI_CONTAINERID: BOX, CNI_NETNS: '/run/netns/hand', CNI_IFNAME: 'eth0', ...env },
    { ...CONF, ...conf })

const taskNames = async (): Promise<string[]> => (await lab.client(NODE).tasks()).map(({ name }) => name)

/** Names travel between nodes by gossip. */
const untilResolved = (where: string, name: string, answer: RegExp): Promise<boolean> =>
  until(`${where} resolves ${name}`, async () =>
    answer.test((await lab.run(where, 'busybox', 'nslookup', name, '127.0.0.11')).stdout))

const devicesIn = async (netns: string): Promise<string[]> =>
  (JSON.parse(await lab.out(NODE, 'ip', '-n', netns, '-j', 'link')) as { ifname: string }[]).map(one => one.ifname)

/** Whether the namespace has no tapmesh devices left, and its process still runs. */
async function isLeft(netns: string): Promise<boolean> {
  return (await devicesIn(netns)).join() === 'lo'
    && await lab.out(NODE, 'ip', 'netns', 'exec', netns, 'nft', 'list', 'tables') === ''
}

lab.test('a network with a service and a task on the other node', async t => {
  await createNetworks(lab)
  await lab.client(NODE).createService({ name: 'hello', networks: [{ network: 'mynet' }], replicas: 2,
    constraints: ['node.hostname==node2'], command: ['tapmesh', 'whoami'] })
  await untilServing(lab, 'hello', 2)
  await lab.bareTask('node2', 'far', 'mynet')
  await lab.sh(NODE, 'for name in hand other; do ip netns add $name; done')
  before = await settled('the state of the node', () => stateOf(NODE))
  t.ok(before.namespaces.includes('hand'))
})

lab.test('a task attaches its networks to an externally created namespace', async t => {
  const living = lab.start(NODE, 'ip', 'netns', 'exec', 'hand', 'sh', '-c', 'echo in; exec sleep 1000')
  await until('a process is in the namespace', () => living.stdout !== '')
  const { status, view } = await run({ name: 'guest', netns: '/run/netns/hand',
    networks: [{ network: 'mynet', address: '10.0.1.77', interface: 'net0' }, { network: 'second' }] })
  t.equal(status, '201', JSON.stringify(view))
  t.match(view, { givenNetns: '/run/netns/hand', netns: 'tm-guest', pid: null })
  t.same(await devicesIn('hand'), ['lo', 'net0', 'eth2', 'tm-out'])
  await untilReached(lab, `${NODE}/guest`, (await lab.task('node2', 'far')).endpoints[0]!.address)
  await untilReached(lab, 'node2/far', '10.0.1.77')
  await untilResolved(`${NODE}/guest`, 'far', /Name:\s+far/)

  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  await untilReached(lab, 'node2/far', '10.0.1.77')
  t.equal((await lab.task(NODE, 'guest')).id, view.id)

  await lab.client(NODE).removeTask('guest')
  t.ok(await isLeft('hand'))
  t.match(await lab.out(NODE, 'ip', 'netns', 'pids', 'hand'), /^\d+\n$/, 'who lives there lives on')
  await living.stop()
})

lab.test('an unsuitable namespace is refused, and nothing changes', async t => {
  const rows: [what: string, body: object, status: string, message: RegExp][] = [
    ['of the host', { netns: '/proc/1/ns/net' }, '409', /is the host network namespace, /],
    ['none', { netns: '/run/netns/nobody' }, '400', /is not a network namespace/],
    ['a file', { netns: '/etc/hosts' }, '400', /is not a network namespace/],
    ['below a file', { netns: '/etc/hosts/x' }, '400', /is not a network namespace/],
    ['of a task', { netns: '/run/netns/tm-far' }, '409', /is already the network namespace of task "far"/],
    ['with a command', { netns: '/run/netns/hand', command: ['true'] }, '400', /either `netns` or a command/],
    ['with such a device', { netns: '/run/netns/hand' }, '409', /interface "eth0" already exists/],
  ]
  await lab.bareTask(NODE, 'far', 'mynet')
  await lab.sh(NODE, 'ip -n hand tuntap add dev eth0 mode tap')
  for (const [what, body, status, message] of rows) {
    const got = await run({ name: 'guest', networks: [{ network: 'mynet' }], ...body })
    t.equal(got.status, status, what)
    t.match(got.view.error.message, message, what)
  }
  t.same(await devicesIn('hand'), ['lo', 'eth0'])
  await lab.sh(NODE, 'ip -n hand link del dev eth0')
  await lab.client(NODE).removeTask('far')
  await checkNothingIsLeft(t)
})

lab.test('a task ends with the namespace that it was given', async t => {
  await lab.sh(NODE, 'ip netns add short')
  await run({ name: 'kept', netns: '/run/netns/short', networks: [{ network: 'mynet' }] })
  await lab.daemon(NODE, 'stop')
  await lab.sh(NODE, 'ip netns del short')
  await lab.daemon(NODE, 'start')
  const { error } = await until('the task has ended', async () => {
    const task = await lab.task(NODE, 'kept')
    return task.state === 'exited' && task
  })
  t.equal(error, 'network namespace /run/netns/short no longer exists')
  await lab.client(NODE).removeTask('kept')

  await lab.sh(NODE, 'ip netns add short')
  await run({ name: 'brief', netns: '/run/netns/short', networks: [{ network: 'mynet' }], remove: true })
  await lab.sh(NODE, 'ip netns del short')
  await until('the task is gone', async () => (await taskNames()).every(name => name !== 'brief'))
  await checkNothingIsLeft(t)
})

lab.test('CNI: each call may be repeated, come in any order, or refer to something that is gone', async t => {
  t.same(await cni('DEL'), { code: 0, answer: null })
  t.match(await cni('CHECK'), { code: 1, answer: { code: 100, msg: /has no tapmesh interface eth0/ } })
  const first = await cni('ADD', { CNI_ARGS: 'IgnoreUnknown=1;K8S_POD_NAME=box;IP=10.0.1.99' })
  t.match(first, { code: 0, answer: { cniVersion: '1.0.0',
    interfaces: [{ name: 'eth0', mac: '02:42:0a:00:01:63', sandbox: '/run/netns/hand' }],
    ips: [{ interface: 0, address: '10.0.1.99/24' }], dns: { nameservers: ['127.0.0.11'] } } })
  t.same(await cni('ADD'), first)
  t.same(await cni('CHECK', {}, { prevResult: first.answer }), { code: 0, answer: null })
  await untilReached(lab, 'node2/far', '10.0.1.99')
  await untilResolved('node2/far', 'box', /10\.0\.1\.99/)
  // The daemon restores the address periodically, possibly before CHECK runs.
  await until('CHECK finds the address missing', async () => {
    await lab.sh(NODE, 'ip -n hand -4 address flush dev eth0')
    return /does not have the address 10\.0\.1\.99\/24/.test(String((await cni('CHECK')).answer?.['msg']))
  })
  await lab.sh(NODE, 'ip -n hand address replace 10.0.1.99/24 dev eth0')

  t.match(await cni('ADD', { CNI_IFNAME: 'eth1' }, { network: 'second', cniVersion: '0.4.0' }),
    { code: 0, answer: { cniVersion: '0.4.0', ips: [{ version: '4' }] } })
  t.same(await devicesIn('hand'), ['lo', 'eth0', 'tm-out', 'eth1'])
  t.match(await cni('ADD', {}, { network: 'second' }),
    { code: 1, answer: { code: 100, msg: /already has interface eth0/ } })
  t.match(await cni('ADD', { CNI_NETNS: '/run/netns/nobody' }), { code: 1, answer: { code: 7 } })
  for (const _ of ['once', 'again']) t.same(await cni('DEL', { CNI_IFNAME: 'eth1' }), { code: 0, answer: null })
  t.equal((await ping(lab, 'node2/far', '10.0.1.99')).received, 1, 'the other interface stays')

  // The container was restarted without a DEL call.
  t.match(await cni('ADD', { CNI_NETNS: '/run/netns/other' }), { code: 0 })
  t.ok(await isLeft('hand'))
  t.same(await cni('GC', {}, { 'cni.dev/valid-attachments': [{ containerID: BOX, ifname: 'eth0' }] }), { code: 0, answer: null })
  t.notOk(await isLeft('other'))
  t.same(await cni('GC', {}, { 'cni.dev/valid-attachments': [] }), { code: 0, answer: null })
  t.ok(await isLeft('other'))
  for (const _ of ['once', 'again']) t.same(await cni('DEL', { CNI_NETNS: '' }), { code: 0, answer: null })
  await checkNothingIsLeft(t)
})

lab.test('cni install: a routed pod has its name on all nodes, and uninstall leaves nothing', async t => {
  const directories = ['--bin-dir', '/run/cni/bin', '--conf-dir', '/run/cni/net.d']
  await lab.sh(NODE, 'mkdir -p /run/cni/bin /run/cni/net.d')
  await lab.out(NODE, 'tapmesh', 'cni', 'install', '--network', 'mynet', ...directories)
  const { cniVersion, name, plugins: [own] } =
    JSON.parse(await lab.out(NODE, 'cat', '/run/cni/net.d/10-tapmesh.conflist'))
  const installed = (command: string): Promise<string> => lab.out(NODE, 'sh', '-c',
    'input=$1; shift; echo "$input" | env -i "$@" /run/cni/bin/tapmesh', 'sh',
    JSON.stringify({ cniVersion, name, ...own }),
    `CNI_COMMAND=${command}`, `CNI_CONTAINERID=${BOX}`, 'CNI_NETNS=/run/netns/hand', 'CNI_IFNAME=eth0',
    'CNI_ARGS=K8S_POD_NAME=web-0;K8S_POD_NAMESPACE=shop;IP=10.0.1.96')
  const result = JSON.parse(await installed('ADD'))
  const { device, gateway, mac } = (await lab.task(NODE, 'web-0_shop_b0c5b0c5')).routed!
  t.same(result.interfaces.at(-1), { name: device, mac })
  t.same(result.ips, [{ interface: 0, address: '10.0.1.96/24', gateway },
    { interface: 0, address: 'fd00:1::60/64', gateway: 'fd00:1::1' }])
  t.equal(await installed('CHECK'), '')
  await untilReached(lab, 'node2/far', '10.0.1.96')
  await until('node2 knows the name', async () => (await lab.client('node2').networkServices('mynet'))
    .some(({ tasks }) => tasks.some(task => task.name === 'web-0_shop_b0c5b0c5')))
  t.match(await lab.out('node2', 'tapmesh', 'trace', '--what-if', 'tcp far:5000 > 10.0.1.96:80'),
    /web-0_shop_b0c5b0c5/)
  t.match(await lab.out(NODE, 'tapmesh', 'trace', '--what-if', `tcp ${NODE}-host > 10.0.1.96:80`),
    /web-0_shop_b0c5b0c5/)
  t.ok((await lab.client(NODE).traffic()).nodes[0]!.tasks.some(({ task }) => task === 'web-0_shop_b0c5b0c5'))
  await lab.out(NODE, 'tapmesh', 'cni', 'uninstall', '--force', ...directories)
  t.equal(await lab.out(NODE, 'find', '/run/cni', '-type', 'f'), '')
  t.ok(await isLeft('hand'))
  await checkNothingIsLeft(t)
})

lab.test('netavark: create, setup and teardown', async t => {
  const network = { name: 'mynet', id: 'a1'.repeat(32), driver: 'tapmesh', dns_enabled: true, options: null }
  const created = await plugin({}, network, 'create')
  t.match(created, { code: 0, answer: { ...network, dns_enabled: false, ipam_options: { driver: 'none' },
    subnets: [{ subnet: '10.0.1.0/24', gateway: '10.0.1.1' }, { subnet: 'fd00:1::/64', gateway: 'fd00:1::1' }] } })
  t.match(await plugin({}, { ...network, name: 'nobody' }, 'create'), { code: 1, answer: { error: /nobody/ } })
  const asked = { container_id: BOX, container_name: 'box', network: created.answer,
    network_options: { interface_name: 'eth0', static_ips: ['fd00:1::62'] } }
  for (const _ of ['once', 'again']) {
    t.same(await plugin({}, asked, 'setup', '/run/netns/hand'), { code: 0, answer: {
      dns_search_domains: [], dns_server_ips: ['127.0.0.11'],
      interfaces: { eth0: { mac_address: '02:42:0a:00:01:62',
        subnets: [{ ipnet: '10.0.1.98/24' }, { ipnet: 'fd00:1::62/64' }] } } } })
  }
  await untilReached(lab, 'node2/far', '10.0.1.98')
  for (const _ of ['once', 'again']) {
    t.same(await plugin({}, asked, 'teardown', '/run/netns/hand'), { code: 0, answer: null })
  }
  await checkNothingIsLeft(t)
})

/** podman with its own store, and with the plugin in its search path. */
const PODMAN = ['env', 'CONTAINERS_CONF=/run/pods/containers.conf', 'podman', '--log-level', 'error',
  '--root', '/var/lib/tapmesh/engine', '--runroot', '/run/pods/podman', '--cgroup-manager', 'cgroupfs']
const SETUP = `mkdir -p /run/pods/plugins /run/pods/net.d /run/pods/box/bin
ln -s "$(command -v tapmesh-plugin)" /run/pods/plugins/tapmesh
echo '{"cniVersion":"1.0.0","name":"mynet","plugins":[{"type":"tapmesh"}]}' >/run/pods/net.d/mynet.conflist
cat >/run/pods/containers.conf <<TOML
[network]
network_backend = "cni"
cni_plugin_dirs = ["/run/pods/plugins"]
network_config_dir = "/run/pods/net.d"
TOML
cp "$(command -v busybox)" /run/pods/box/bin
for name in sleep ping; do ln -s busybox /run/pods/box/bin/$name; done
ln -s usr/lib usr/lib64 /run/pods/box # with the machine's /usr in it, the container has curl
tar -C /run/pods/box -cf /run/pods/box.tar .`

lab.test('podman: a container finds tasks and services, and they find it, also after a new daemon', async t => {
  const podman = (...words: string[]) => lab.out(NODE, ...PODMAN, ...words)
  const start = (name: string, ...words: string[]) => podman('run', '-d', '--name', name, '--network', 'mynet',
    '--cgroups=disabled', '--pull=never', '-v', '/usr:/usr:ro', ...words, 'localhost/box', '/bin/sleep', '1000')
  t.match(await lab.out(NODE, 'sh', '-c', 'command -v tapmesh-plugin'), ROOT)
  await lab.sh(NODE, SETUP)
  await podman('import', '/run/pods/box.tar', 'localhost/box')
  await start('box', '--ip', '10.0.1.97')
  await start('crate', '--ip6', 'fd00:1::60')
  t.match(await podman('inspect', '--format', '{{.NetworkSettings.Networks.mynet.GlobalIPv6Address}}', 'box'), 'fd00:1::61')
  const look = async (): Promise<void> => {
    for (const address of ['10.0.1.97', 'fd00:1::60']) await untilReached(lab, 'node2/far', address)
    for (const [from, to] of [['box', 'crate'], ['crate', 'far']] as const) {
      await until(`${from} reaches ${to}`, async () =>
        (await lab.run(NODE, ...PODMAN, 'exec', from, '/bin/ping', '-c1', '-W5', to)).code === 0)
    }
    await untilBalanced(lab, 'hello', 'mynet', 2)
    t.match(await podman('exec', 'box', '/usr/bin/curl', '-sS', '--max-time', '60', 'http://hello/'), /^Hostname: /m)
  }
  await look()
  await lab.daemon(NODE, 'restart')
  await look()
  await podman('rm', '--force', '--time', '0', 'box', 'crate')
  t.same((await stateOf(NODE)).namespaces, before.namespaces)
  t.same((await stateOf(NODE)).devices, before.devices)
  t.notMatch((await taskNames()).join(), /box|crate/)
  await lab.sh(NODE, 'for name in hand other; do ip netns del $name; done')
})
