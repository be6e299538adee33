// A real Kubernetes cluster moves from flannel to tapmesh by the guide, beside a listener on MetalLB's port and a server
// in 172.18.0.0/16. flannel itself does not run: its pods use the bridge plugin, as they do under flannel.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { untilEqual } from '../harness/cluster.ts'
import { examplesOf } from '../harness/examples.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { partOf } from '../harness/pages.ts'
import { untilReached } from '../harness/traffic.ts'
import { isReady, type Pod, PODS } from './kubernetes-api.ts'
import { HOST_PORT, NODE_PORT, PAGE, server } from './kubernetes-pods.ts'
import { addressOf, Kubernetes, KUBERNETES_NEEDS } from './kubernetes.ts'
import { APPLIED, applyManifest, buildImage, checkUninstallation, IMAGE, installManifest, loadImage, MANIFEST,
  untilLogged, withDaemonDown } from './manifest.ts'

const SERVER = '172.18.5.5'
const SERVICE = '10.96.0.47'
const PROCEDURE = { path: 'docs/how-to/kubernetes.md', from: 'Replace flannel', until: 'Install' }
const WEB = '/apis/apps/v1/namespaces/default/daemonsets/web'
const SPEAKER = `
import socket, sys
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind((sys.argv[1], 7946))
tcp = socket.create_server((sys.argv[1], 7946))
while True: tcp.accept()[0].sendall(b'speaker\\n')`
const ECHO = `
import socket
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind(('', 4789))
while True: s.sendto(*s.recvfrom(100))`
const ASK = `
import socket, sys
s = socket.socket(type=socket.SOCK_DGRAM)
s.settimeout(1)
s.connect((sys.argv[1], int(sys.argv[2])))
s.send(b'x')
s.recv(9)`

const lab = useLab({ nodes: 2, daemons: false, ipv6: true,
  needs: { ...KUBERNETES_NEEDS, tools: [...KUBERNETES_NEEDS.tools!, 'ping', 'python3'] } })
const cluster = new Kubernetes(lab)
let oldPods: Pod[]
let pods: Pod[]

const untilOutput = (what: string, host: string, command: string[], expected: string) =>
  cluster.until(what, async () => (await lab.run(host, ...command)).stdout.startsWith(expected))

/** @returns the pods of the DaemonSet "web", in the order of the nodes */
async function untilServed(replaced: readonly Pod[]): Promise<Pod[]> {
  const found = await cluster.until('each node has one new, ready pod', async () => {
    const all = await cluster.api.list<Pod>(PODS)
    const isNew = ({ metadata }: Pod) => replaced.every(old => old.metadata.uid !== metadata.uid)
    return all.length === lab.nodes.length && all.every(one => isNew(one) && isReady(one))
      && lab.nodes.map(node => all.find(({ spec }) => spec.nodeName === node)!)
  })
  for (const { metadata: { name }, spec } of found) {
    await untilOutput(`the host port leads to ${name}`, 'client',
      ['curl', '-sm3', `http://${addressOf(spec.nodeName!)}:${HOST_PORT}${PAGE}`], `${name} saw`)
  }
  return found
}

async function imitateFlannel(node: string, n: number): Promise<void> {
  const [own, other] = [`10.244.${n}`, `10.244.${1 - n}`]
  await cluster.api.call('PATCH', `/api/v1/nodes/${node}`, { spec: { podCIDR: `${own}.0/24` } })
  const lease = { cniVersion: '1.0.0', ips: [{ address: `${own}.200/24`, gateway: `${own}.1` }] }
  writeFileSync(lab.path(node, '/opt/cni/bin/one-address'), `#!/bin/sh\necho '${JSON.stringify(lease)}'\n`,
    { mode: 0o755 })
  writeFileSync(lab.path(node, '/etc/cni/net.d/10-flannel.conflist'), JSON.stringify({
    name: 'cbr0',
    cniVersion: '1.0.0',
    plugins: [{ type: 'bridge', bridge: 'cni0', isDefaultGateway: true, ipam: { type: 'one-address' } },
      { type: 'portmap', capabilities: { portMappings: true } }],
  }))
  await lab.sh(node, `ip link add name flannel.1 up type vxlan id 1 dstport 8472 local ${addressOf(node)} nolearning
    ip address add ${own}.0/32 dev flannel.1
    ip route add ${other}.0/24 via ${other}.0 dev flannel.1 onlink
    iptables -t nat -N FLANNEL-POSTRTG; iptables -t nat -A POSTROUTING -j FLANNEL-POSTRTG
    iptables -t nat -A FLANNEL-POSTRTG -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE`)
}

cluster.setUp('pods with host ports run on the bridge of flannel', async t => {
  const [image] = await Promise.all([buildImage(), cluster.up()])
  await loadImage(cluster, image, IMAGE)
  await lab.sh('client', `ip address add ${SERVER}/32 dev lo`)
  for (const [n, node] of lab.nodes.entries()) {
    await imitateFlannel(node, n)
    // So wide that it counts as a default route.
    await lab.sh(node, 'ip route add 128.0.0.0/2 via 192.168.56.1')
    lab.start(node, 'python3', '-c', SPEAKER, addressOf(node))
  }
  await cluster.api.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'kube-flannel' } })
  const { metadata, spec } = server('web', '', { ports: [{ containerPort: 80, hostPort: HOST_PORT }] })
  await cluster.api.create({ apiVersion: 'apps/v1', kind: 'DaemonSet', metadata,
    spec: { selector: { matchLabels: metadata.labels }, template: { metadata: { labels: metadata.labels }, spec } } })
  oldPods = await untilServed([])
  t.same(oldPods.map(({ status }) => status.podIP), ['10.244.0.200', '10.244.1.200'])
})

cluster.setUp('an installation with another subnet, or beside the bridge, says what to do', async t => {
  const manifest = readFileSync(join(ROOT, MANIFEST), 'utf8')
  await applyManifest(cluster, manifest.replace('value: 10.244.0.0/16', 'value: 10.42.0.0/16'), IMAGE)
  for (const node of lab.nodes) await untilLogged(cluster, node, /10\.42\.0\.0\/16 is not the cluster CIDR/)
  await applyManifest(cluster, manifest, IMAGE)
  for (const node of lab.nodes) {
    await untilLogged(cluster, node, /run `ip link delete dev (?:cni0|flannel\.1)` on this node/)
    await untilReached(lab, node, SERVER)
  }
  await cluster.kubectl('delete', '-f', APPLIED)
  t.pass()
})

cluster.setUp('after the steps of the guide, pods have host ports without plugins on the host', async t => {
  for (const node of lab.nodes) await lab.sh(node, 'rm /opt/cni/bin/*')
  const onEveryNode = examplesOf(partOf(PROCEDURE).join('\n')).filter(({ command }) => !command.startsWith('kubectl'))
  for (const { command } of onEveryNode) await lab.sh('node2', command)
  await cluster.followGuide(t, PROCEDURE)
  await installManifest(t, cluster)
  pods = await untilServed(oldPods)
})

cluster.test('pods reach each other and the server, and the listeners keep their port', async t => {
  await untilEqual(lab)
  for (const [n, { metadata: { name }, spec: { nodeName: node }, status }] of pods.entries()) {
    const other = pods[1 - n]!
    t.equal(await cluster.kubectl('exec', name, '--', 'wget', '-qO-', `http://${other.status.podIP}${PAGE}`),
      `${other.metadata.name} saw ${status.podIP}\n`)
    t.match(await cluster.kubectl('exec', name, '--', 'ping', '-c1', '-W60', SERVER), '1 packets received')
    await untilReached(lab, node!, SERVER)
    await untilOutput('the listener responds', 'client', ['busybox', 'nc', addressOf(node!), '7946'], 'speaker')
    t.equal((await lab.client(node!).cluster())!.address, `${addressOf(node!)}:7947`)
  }
})

cluster.test('a Service on the tunnel port works for pods, and through its node port', async t => {
  const [from, to] = await Promise.all(
    lab.nodes.map(
      async node => ['nsenter', `--net=/run/netns/${(await lab.client(node).tasks())[0]!.netns}`, 'python3', '-c'],
    ),
  )
  await cluster.api.create({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'vxlan', namespace: 'default' },
    spec: { type: 'NodePort', clusterIP: SERVICE, ports: [{ port: 4789, protocol: 'UDP', nodePort: NODE_PORT }],
      selector: { echo: 'yes' } } })
  await cluster.kubectl('label', 'pod', pods[1]!.metadata.name, 'echo=yes')
  const echo = lab.start('node2', ...to!, ECHO)
  await cluster.until('the Service responds',
    async () => (await lab.run('node1', ...from!, ASK, SERVICE, '4789')).code === 0)
  for (const node of lab.nodes) {
    await cluster.until(`the node port of ${node} responds`,
      async () => (await lab.run('client', 'python3', '-c', ASK, addressOf(node), String(NODE_PORT))).code === 0)
  }
  await echo.stop()
  t.pass()
})

cluster.test('without a daemon, the plugin gives advice for the DaemonSet', t =>
  withDaemonDown(cluster, 'node2', 'TERM', async () => {
    const { stdout } = await lab.run('node2', 'sh', '-c', `echo '{"cniVersion": "1.0.0", "name": "pods"}' |
      CNI_COMMAND=DEL CNI_CONTAINERID=a CNI_IFNAME=eth0 /opt/cni/bin/tapmesh`)
    t.match(stdout, 'kubectl -n tapmesh get pods')
  }))

cluster.test('uninstalling also removes the plugins', async t => {
  await cluster.api.call('DELETE', WEB)
  await cluster.until('the pods are gone', async () => (await cluster.api.list(PODS)).length === 0)
  await checkUninstallation(t, cluster)
  for (const node of lab.nodes) t.equal(await lab.sh(node, 'ls /opt/cni/bin'), '')
})
