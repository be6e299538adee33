// A Kubernetes cluster from before the DaemonSet had its own defaults keeps working with the current manifest, although
// its firewalls block the new gossip port and its subnet is not the cluster CIDR.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, useLab } from '../harness/lab.ts'
import { LEVEL_8_RELEASE, useReleaseSource } from '../harness/release.ts'
import { isReady, type Pod, PODS } from './kubernetes-api.ts'
import { PAGE, server } from './kubernetes-pods.ts'
import { addressOf, Kubernetes, KUBERNETES_NEEDS } from './kubernetes.ts'
import { agentLog, applyManifest, buildImage, IMAGE, loadImage, MANIFEST, NEW_IMAGE, otherContainers, untilAgents,
  untilManagers } from './manifest.ts'

const OLD_NODES = ['node1', 'node2']
const FIREWALL = `table inet firewall {
  chain input { type filter hook input priority 0; meta l4proto { tcp, udp } th dport 7947 drop; }
}`

const lab = useLab({ nodes: 3, daemons: false, ipv6: true, needs: { ...KUBERNETES_NEEDS, commit: LEVEL_8_RELEASE } })
const release = useReleaseSource(lab.lacks === false, 1, LEVEL_8_RELEASE)
const cluster = new Kubernetes(lab)
const addresses = new Map<string, string>()

const hasGateway = async (node: string) => (await lab.run(node, 'ip', 'link', 'show', 'tapmesh_gw')).code === 0
const untilReaches = (from: string, to: string) =>
  cluster.until(`${from} reaches ${to}`, async () =>
    (await cluster.kubectl('exec', from, '--', 'sh', '-c',
      `timeout 3 wget -qO- http://${addresses.get(to)}${PAGE} || true`)).startsWith(`${to} saw`))

async function startPod(name: string, node: string): Promise<void> {
  await cluster.api.create(server(name, node))
  addresses.set(name, await cluster.until(`${name} is ready`, async () => {
    const pod = await cluster.api.call<Pod>('GET', `${PODS}/${name}`)
    return isReady(pod) && pod.status.podIP
  }))
}

cluster.setUp('the old release runs on two of the nodes', async t => {
  const [old, current] = await Promise.all([buildImage(release), buildImage(), cluster.up()])
  await loadImage(cluster, old, IMAGE)
  await loadImage(cluster, current, NEW_IMAGE)
  for (const [n, node] of lab.nodes.entries()) {
    await lab.out(node, 'nft', FIREWALL)
    await cluster.api.call('PATCH', `/api/v1/nodes/${node}`, { spec: { podCIDR: `10.42.${n}.0/24` } })
  }
  await cluster.kubectl('label', 'node', ...OLD_NODES, 'old=true')
  const manifest = execFileSync('git', ['-C', ROOT, 'show', `${LEVEL_8_RELEASE}:${MANIFEST}`], { encoding: 'utf8' })
  await applyManifest(cluster, manifest.replace('kubernetes.io/os: linux', 'old: "true"'), IMAGE)
  await cluster.until('the tapmesh pods are ready',
    async () =>
      (await cluster.api.list<Pod>('/api/v1/namespaces/tapmesh/pods')).filter(isReady).length === OLD_NODES.length)
  for (const node of OLD_NODES) await startPod(`old-${node}`, node)
  await untilReaches('old-node1', 'old-node2')
  t.ok(await hasGateway('node1'))
})

cluster.setUp('the new manifest restarts no pod, and a new node joins on the old port', async t => {
  const containers = await otherContainers(cluster)
  await applyManifest(cluster, readFileSync(join(ROOT, MANIFEST), 'utf8'), NEW_IMAGE)
  await untilAgents(cluster, ({ spec }) => spec.containers[0]!.image === NEW_IMAGE)
  await untilManagers(cluster, lab.nodes, lab.nodes.length)
  for (const node of OLD_NODES) t.match(await agentLog(cluster, node), /"from":"standby".*forwarding resumed/, node)
  await untilReaches('old-node1', 'old-node2')
  t.same(await otherContainers(cluster), containers)
  for (const node of lab.nodes) {
    t.equal((await lab.client(node).cluster())!.address, `${addressOf(node)}:7946`)
    t.match(await agentLog(cluster, node), 'is not the cluster CIDR', 'it warns')
    t.notOk(await hasGateway(node), 'it no longer takes 172.18.0.0/16')
    await startPod(`new-${node}`, node)
    await untilReaches(`new-${node}`, 'old-node2')
  }
})
