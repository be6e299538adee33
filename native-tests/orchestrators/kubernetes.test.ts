// tapmesh as the pod network of a real two-node Kubernetes, installed by its manifest. All tests share one cluster.
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { rowsOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { DEADLINE_MS } from '../harness/wait.ts'
import { isReady, type Pod, PODS, type Status } from './kubernetes-api.ts'
import { API_ADDRESS, API_PORT, API_SERVICE, type ProxyMode } from './kubernetes-config.ts'
import { CLUSTER_IPS, CLUSTER_IPS6, HOST_PORT, NODE_PORT, NODE_PORT6, PAGE, pod, WORKLOAD } from './kubernetes-pods.ts'
import { address6Of, addressOf, Kubernetes, KUBERNETES_NEEDS } from './kubernetes.ts'
import {
  buildImage, checkAdmission, checkInstallation, checkPodReplacement, checkRollingUpdate, checkUninstallation,
  IMAGE, installManifest, loadImage, withDaemonDown,
} from './manifest.ts'

const SECONDS = String(DEADLINE_MS / 1000)
const WAVES = 5
const PODS_PER_WAVE = 20

const lab = useLab({ nodes: 2, daemons: false, ipv6: true, needs: KUBERNETES_NEEDS })
const cluster = new Kubernetes(lab)

const tasksOf = (node: string) => lab.api<TaskView[]>(node, 'tasks')
const untilTasks = (count: number) => cluster.until(`${count} tasks are left`, async () =>
  (await Promise.all(lab.nodes.map(tasksOf))).flat().length === count)
const podsByName = async (): Promise<Record<string, Pod>> =>
  Object.fromEntries((await cluster.api.list<Pod>(PODS)).map(one => [one.metadata.name, one]))
const inPod = (name: string, ...command: string[]) => cluster.kubectl('exec', name, '--', ...command)
const fromPod = (name: string, target: string) =>
  inPod(name, 'timeout', SECONDS, 'wget', '-qO-', `http://${target}${PAGE}`)
const fromHost = (host: string, target: string) =>
  lab.out(host, 'curl', '-sS', '-m', SECONDS, `http://${target}${PAGE}`)
const connect = (name: string, address: string, port: number) =>
  inPod(name, 'sh', '-c', `nc -w ${SECONDS} ${address} ${port} -e true && echo connected`)

/** The kubelet's count of the probes of the pod "probed". */
async function probes(type: 'Liveness' | 'Readiness', result: 'successful' | 'failed'): Promise<number> {
  const { body } = await cluster.until('the kubelet reports its probes', async () => {
    const response = await cluster.api.send('GET', '/api/v1/nodes/node2/proxy/metrics/probes')
    return response.status === 200 && response
  })
  const counter = new RegExp(`^prober_probe_total.*pod="probed".*probe_type="${type}",result="${result}"} (\\d+)`, 'm')
  return Number(counter.exec(body)?.[1] ?? 0)
}

async function untilProbed(type: 'Liveness' | 'Readiness', times: number): Promise<number> {
  const before = await probes(type, 'successful')
  return cluster.until(`${times} more probes succeed`, async () => {
    const count = await probes(type, 'successful') - before
    return count >= times && count
  })
}

cluster.setUp('the manifest installs the network on both nodes, which makes them ready', async t => {
  const [image] = await Promise.all([buildImage(), cluster.up()])
  t.same((await cluster.api.list<{ status: Status }>('/api/v1/nodes')).map(isReady), [false, false])
  // As a cloud provider does.
  await cluster.api.call('PATCH', '/api/v1/nodes/node2/status',
    { status: { conditions: [{ type: 'NetworkUnavailable', status: 'True' }] } })
  const exporter = lab.start('node2', 'busybox', 'httpd', '-f', '-p', '9464', '-h', '/opt/cni')
  await loadImage(cluster, image, IMAGE)
  await installManifest(t, cluster)
  t.equal((await lab.client('node2').status()).metrics?.fault, 'address already in use', 'a taken port stops nothing')
  await exporter.stop()
  t.equal((await lab.client('node2').status()).plane.scheduling?.policy === 'realtime',
    (await lab.run('node2', 'chrt', '--fifo', '1', 'true')).code === 0, 'the worker is real-time if the host allows it')
  await cluster.until('NetworkUnavailable is cleared', async () =>
    (await cluster.api.call<{ status: Status }>('GET', '/api/v1/nodes/node2')).status.conditions!
      .some(({ status, type }) => type === 'NetworkUnavailable' && status === 'False'))
  await untilWhole(lab)
  await checkInstallation(t, cluster)
})

cluster.test('a tapmesh pod can update neither other nodes nor its labels', t => checkAdmission(t, cluster))

cluster.test('the pods of the guide reach each other', async t => {
  await cluster.followGuide(t, { from: 'Check the result', until: 'Enforce NetworkPolicy' })
  await untilTasks(0)
})

cluster.setUp('pods start, and tapmesh lists them by name', async t => {
  for (const resource of WORKLOAD) await cluster.api.create(resource)
  await cluster.until('the pods are ready', async () => (await cluster.api.list<Pod>(PODS)).every(isReady))
  const pods = await podsByName()
  for (const [node, names] of Object.entries({ node1: ['a', 'a2'], node2: ['b', 'dns', 'probed'] })) {
    const table = await lab.tapmesh(node, 'ps')
    const tasks = await tasksOf(node)
    for (const name of names) {
      const { metadata, status } = pods[name]!
      t.match(table, new RegExp(` ${name}_default_[0-9a-f]{8} .* ${status.podIP}/16`), name)
      t.match(tasks.find(task => task.endpoints[0]?.address === status.podIP)?.labels, {
        'io.kubernetes.pod.name': name, 'io.kubernetes.pod.namespace': 'default', 'io.kubernetes.pod.uid': metadata.uid,
      })
    }
  }
})

async function checkPaths(t: Test, mode: ProxyMode): Promise<void> {
  const pods = await podsByName()
  const backends = ['a', 'a2', 'b', 'dns'].map(name => pods[name]!.status.podIP!)
  const [a, a2, b, dns] = backends as [string, string, string, string]
  const backends6 = ['a', 'a2', 'b'].map(name => `[${pods[name]!.status.podIPs![1]!.ip}]`)
  const [a6, a26, b6] = backends6
  for (const node of lab.nodes) {
    await cluster.until(`kube-proxy on ${node} has all backends`, async () => {
      const rules = await cluster.proxyRules(node, mode) + await cluster.proxyRules(node, mode, 6)
      return [...backends, ...backends6].every(address => rules.includes(`${address}:`))
    })
    t.notMatch(await cluster.proxyRules(node, mode === 'iptables' ? 'nftables' : 'iptables'), /10\.96\./,
      'the other mode has no rules')
  }
  await untilEqual(lab)
  const checks: [name: string, run: () => Promise<string>, expected: string | RegExp][] = [
    ['pod to pod, same node', () => fromPod('a', a2), `a2 saw ${a}\n`],
    ['pod to pod, other node', () => fromPod('a', b), `b saw ${a}\n`],
    ['node to its own pod', () => fromHost('node1', a), /^a saw /],
    ['node to a pod of the other node', () => fromHost('node1', b), /^b saw /],
    ['HTTP probe of the kubelet', async () => `${await untilProbed('Readiness', 1)} succeeded`, /^[1-9]/],
    ['pod to its own node', () => connect('a', API_ADDRESS, API_PORT), 'connected\n'],
    ['pod to the other node', () => connect('b', API_ADDRESS, API_PORT), 'connected\n'],
    ['pod to the Service of the API server', () => connect('b', API_SERVICE, 443), 'connected\n'],
    ['ClusterIP, backend on the same node', () => fromPod('a', CLUSTER_IPS.a2), `a2 saw ${a}\n`],
    ['ClusterIP, backend on the other node', () => fromPod('a', CLUSTER_IPS.b), `b saw ${a}\n`],
    ['ClusterIP, hairpin', () => fromPod('a', CLUSTER_IPS.a), /^a saw /],
    ['ClusterIP from a node', () => fromHost('node1', CLUSTER_IPS.b), /^b saw /],
    ['NodePort, local backend', () => fromHost('client', `${addressOf('node2')}:${NODE_PORT}`), /^b saw /],
    ['NodePort, remote backend', () => fromHost('client', `${addressOf('node1')}:${NODE_PORT}`), /^b saw /],
    ['hostPort through portmap', () => fromHost('client', `${addressOf('node2')}:${HOST_PORT}`), /^b saw /],
    ['DNS at the address of its pod',
      () => inPod('a', 'nslookup', '-type=a', `-timeout=${SECONDS}`, 'b.default.svc.cluster.local', dns),
      new RegExp(`Address: ${CLUSTER_IPS.b}$`, 'm')],
    ['cluster DNS', () => fromPod('a', 'b'), `b saw ${a}\n`],
    ['API server proxy to a pod',
      async () => (await cluster.api.send('GET', `${PODS}/b/proxy${PAGE}`)).body, /^b saw /],
    ['pod to the internet', () => inPod('a', 'ping', '-c1', `-W${SECONDS}`, '198.51.100.8'), /1 packets received/],
    ['IPv6, same node', () => fromPod('a', `${a26}:86`), `a2 saw ${a6}\n`],
    ['IPv6, other node', () => fromPod('a', `${b6}:86`), `b saw ${a6}\n`],
    ['IPv6, node to a pod of the other node', () => fromHost('node1', `${b6}:86`), /^b saw /],
    ['IPv6 ClusterIP, same node', () => fromPod('a', `[${CLUSTER_IPS6.a2}]`), `a2 saw ${a6}\n`],
    ['IPv6 ClusterIP, other node', () => fromPod('a', `[${CLUSTER_IPS6.b}]`), `b saw ${a6}\n`],
    ['IPv6 ClusterIP, hairpin', () => fromPod('a', `[${CLUSTER_IPS6.a}]`), /^a saw /],
    ['IPv6 NodePort, local backend', () => fromHost('client', `[${address6Of('node2')}]:${NODE_PORT6}`), /^b saw /],
    ['IPv6 NodePort, remote backend', () => fromHost('client', `[${address6Of('node1')}]:${NODE_PORT6}`), /^b saw /],
    ['IPv6 to the internet', () => inPod('a', 'ping', '-c1', `-W${SECONDS}`, '2001:db8:100::8'), /1 packets received/],
  ]
  // Together, so that several failures cost one timeout.
  const outputs = await Promise.all(checks.map(([, run]) => run().catch(String)))
  for (const [n, [name, , expected]] of checks.entries()) {
    if (typeof expected === 'string') t.equal(outputs[n], expected, name)
    else t.match(outputs[n], expected, name)
  }
}

cluster.test('every path works with kube-proxy in iptables mode', t => checkPaths(t, 'iptables'))

cluster.test('every path works with kube-proxy in nftables mode', async t => {
  await cluster.startProxies('nftables')
  await checkPaths(t, 'nftables')
})

/** Everything that a pod adds to a node or to the cluster's tables. */
async function footprint(): Promise<object> {
  // A freed lease stays for a while, to delay the reuse of its address.
  const rows = async (node: string, table: string) => (await rowsOf(lab, node, table))
    .filter(row => !row.deleted && !(row.value as { freed?: boolean }).freed).map(row => row.key).toSorted()
  return Promise.all(lab.nodes.map(async node => ({
    tasks: (await tasksOf(node)).map(task => task.name).toSorted(),
    endpoints: await rows(node, 'endpoint'),
    requests: await rows(node, 'request'),
    leases: await rows(node, 'lease'),
    kernel: (await lab.sh(node, `ls /sys/class/net /run/netns /etc/netns /var/lib/tapmesh/tasks
      ip -4 route show table all; ip -4 rule; ip -4 neighbor show nud permanent | sort
      nft --stateless list ruleset | awk '/^table/ { ours = /tapmesh/ } ours'
      awk '/ - nsfs / { print $5 }' /proc/self/mountinfo
      readlink /proc/"$(cat /run/tapmesh/tapmesh.pid)"/fd/* | grep -E '^(net:|/dev/net/tun|/run/netns)' | sort`))
      .split('\n'),
  })))
}

cluster.test(`${WAVES * PODS_PER_WAVE} pods that are created and deleted leave nothing behind`, async t => {
  const before = await footprint()
  const staying = (await cluster.api.list<Pod>(PODS)).length
  for (let wave = 0; wave < WAVES; wave++) {
    const names = Array.from({ length: PODS_PER_WAVE }, (_, n) => `wave${wave}-${n}`)
    for (const [n, name] of names.entries()) await cluster.api.create(pod(name, lab.nodes[n % 2]!))
    // Polling the whole list would be expensive.
    for (const name of names) {
      await cluster.until(`${name} is ready`, async () =>
        isReady(await cluster.api.call<Pod>('GET', `${PODS}/${name}`)))
    }
    const addresses = new Set((await cluster.api.list<Pod>(PODS)).map(({ status }) => status.podIP))
    t.equal(addresses.size, staying + PODS_PER_WAVE, 'each pod has its own address')
    // The next wave starts while this one is being removed.
    for (const name of names) await cluster.api.call('DELETE', `${PODS}/${name}`)
  }
  await untilTasks(staying)
  const endMs = performance.now() + DEADLINE_MS
  t.same(await cluster.until('nothing is left', async () => {
    const after = await footprint()
    return (isDeepStrictEqual(after, before) || performance.now() > endMs) && after
  }), before)
})

async function checkStillConnected(t: Test): Promise<void> {
  await untilWhole(lab)
  await untilEqual(lab)
  t.equal(await fromPod('a', 'b'), `b saw ${(await podsByName())['a']!.status.podIP}\n`,
    'a pod reaches a Service on the other node by name')
}

cluster.test('a restart of the daemon restarts no pod, and probes succeed while it is down', async t => {
  const identities = async () => (await cluster.api.list<Pod>(PODS)).map(({ metadata, status }) => ({
    name: metadata.name, address: status.podIP,
    containers: status.containerStatuses!.map(({ containerID, restartCount }) => ({ containerID, restartCount })),
  }))
  const before = await identities()
  for (const signal of ['TERM', 'KILL'] as const) {
    await withDaemonDown(cluster, 'node2', signal, async () => { await untilProbed('Liveness', 3) })
    await checkStillConnected(t)
  }
  await untilProbed('Liveness', 1)
  t.equal(await probes('Liveness', 'failed'), 0)
  t.same(await identities(), before)
})

cluster.test('a rolling update of the DaemonSet keeps forwarding', async t => {
  await checkRollingUpdate(t, cluster)
  await checkStillConnected(t)
})

cluster.test('a deleted tapmesh pod is replaced', async t => {
  await checkPodReplacement(t, cluster)
  await checkStillConnected(t)
})

cluster.test('uninstalling leaves nothing on the nodes', async t => {
  await cluster.api.call('DELETE', PODS)
  await untilTasks(0)
  await checkUninstallation(t, cluster)
})
