// A real four-node Kubernetes is upgraded from release 77db80c0, then loses its API server and its managers.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { untilWhole } from '../harness/cluster.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { THIRD_RELEASE, useReleaseSource } from '../harness/release.ts'
import { isReady, type Pod, PODS } from './kubernetes-api.ts'
import { PAGE, server } from './kubernetes-pods.ts'
import { addressOf, Kubernetes, KUBERNETES_NEEDS } from './kubernetes.ts'
import { agentLog, agentOn, applyManifest, buildImage, IMAGE, loadImage, MANIFEST, NEW_IMAGE, otherContainers,
  untilAgents, untilManagers } from './manifest.ts'

const POLICIES = '/apis/networking.k8s.io/v1/namespaces/default/networkpolicies'

const lab = useLab({ nodes: 4, daemons: false, ipv6: true, needs: { ...KUBERNETES_NEEDS, commit: THIRD_RELEASE } })
const release = useReleaseSource(lab.lacks === false, 1, THIRD_RELEASE)
const cluster = new Kubernetes(lab)
const addresses = new Map<string, string>()
let managers: string[]
let worker: string

/** Workers depend on the managers for the network's key. */
const apply = (manifest: string, image: string) =>
  applyManifest(cluster, manifest.replace(/(TAPMESH_ENCRYPTED\n +value: )"false"/, '$1"true"'), image)

async function startPod(name: string, node: string): Promise<void> {
  await cluster.api.create(server(name, node))
  addresses.set(name, await cluster.until(`${name} is ready`, async () => {
    const pod = await cluster.api.call<Pod>('GET', `${PODS}/${name}`)
    return isReady(pod) && pod.status.podIP
  }))
}

async function reaches(from: string, to: string): Promise<boolean> {
  const command = `timeout 3 wget -qO- http://${addresses.get(to)}${PAGE} || true`
  return (await cluster.kubectl('exec', from, '--', 'sh', '-c', command)).startsWith(`${to} saw`)
}

const untilReaches = (from: string, to: string) => cluster.until(`${from} reaches ${to}`, () => reaches(from, to))
const untilOnly = (to: string, allowed: string, denied: string) =>
  cluster.until(`only ${allowed} reaches ${to}`, async () => !await reaches(denied, to) && await reaches(allowed, to))
const labeled = (app: string) => ({ podSelector: { matchLabels: { app } } })
const admitting = (to: string, from: string) => ({ ...labeled(to), ingress: [{ from: [labeled(from)] }] })
const signalDaemon = (node: string, signal: string) => lab.sh(node, `kill -${signal} "$(cat /run/tapmesh/tapmesh.pid)"`)
const restartsOn = async (node: string) => (await agentOn(cluster, node)).status.containerStatuses![0]!.restartCount

async function publishedToken(): Promise<string> {
  const { data } = await cluster.api.call<{ data: { cluster: string } }>('GET',
    '/api/v1/namespaces/tapmesh/secrets/tapmesh')
  return JSON.parse(atob(data.cluster)).token
}

cluster.setUp('release 77db80c0 makes every node a manager', async t => {
  const [old, current] = await Promise.all([buildImage(release), buildImage(), cluster.up()])
  await loadImage(cluster, old, IMAGE)
  await loadImage(cluster, current, NEW_IMAGE)
  await apply(execFileSync('git', ['-C', ROOT, 'show', `${THIRD_RELEASE}:${MANIFEST}`], { encoding: 'utf8' }), IMAGE)
  await untilAgents(cluster, () => true)
  await untilWhole(lab)
  await untilManagers(cluster, lab.nodes, 4)
  t.equal((await lab.client('node1').node('self')).version, '0.1.0')
  await Promise.all([startPod('guarded', 'node1'), ...lab.nodes.map(node => startPod(`old-${node}`, node))])
})

cluster.setUp('the upgrade restarts no pod, and leaves the CA key on three nodes', async t => {
  const [oldToken, containers] = [await publishedToken(), await otherContainers(cluster)]
  const manifest = readFileSync(join(ROOT, MANIFEST), 'utf8').replace(/(TAPMESH_MANAGERS\n +value: )"5"/, '$1"3"')
  await cluster.api.call('POST', POLICIES, { metadata: { name: 'guarded' }, spec: admitting('guarded', 'old-node2') })
  await untilReaches('old-node3', 'guarded') // release 77db80c0 ignores it
  await apply(manifest, NEW_IMAGE)
  await untilAgents(cluster, ({ spec }) => spec.containers[0]!.image === NEW_IMAGE)
  for (const node of lab.nodes) t.match(await agentLog(cluster, node), /"from":"standby".*forwarding resumed/, node)
  await untilOnly('guarded', 'old-node2', 'old-node3')
  managers = await untilManagers(cluster, lab.nodes, 3)
  worker = lab.nodes.find(node => !managers.includes(node))!
  const client = lab.client(managers[0]!)
  await cluster.until('the Secret has the worker token, and the manager token is new',
    async () =>
      await publishedToken() === (await client.joinToken('worker')).token
      && oldToken !== (await client.joinToken('manager')).token)
  for (const node of managers) await untilReaches(`old-${worker}`, `old-${node}`)
  t.same(await otherContainers(cluster), containers)
  await startPod('on-worker', worker)
})

cluster.setUp('both probes succeed without the API server and the managers', async t => {
  const { name } = (await agentOn(cluster, worker)).metadata
  const successes = async (type: string) => {
    const text = await lab.out(worker, 'curl', '-sSk', `https://${addressOf(worker)}:10250/metrics/probes`)
    const counter = new RegExp(`^prober_probe_total.*pod="${name}".*probe_type="${type}",result="successful"} (\\d+)`,
      'm')
    return Number(counter.exec(text)?.[1] ?? 0)
  }
  await cluster.stop('node1', 'kube-apiserver')
  await cluster.until('the agent notices', async () =>
    (await lab.run(worker, 'sh', '-c',
      `grep -q 'cannot reach the Kubernetes API.*node setup failed' /var/log/pods/tapmesh_${name}_*/tapmesh/*.log`))
      .code === 0)
  for (const node of managers) await signalDaemon(node, 'STOP')
  await Promise.all(['Liveness', 'Readiness'].map(async type => {
    const before = await successes(type)
    await cluster.until(`three more ${type} probes succeed`, async () => await successes(type) >= before + 3)
  }))
  for (const node of managers) await signalDaemon(node, 'CONT')
  cluster.startComponent('kube-apiserver')
  await cluster.until('the API server is ready', async () => (await cluster.api.send('GET', '/readyz')).status === 200)
  t.equal(await restartsOn(worker), 0)
})

cluster.setUp('the kubelet restarts a daemon that hangs, and no other pod', async t => {
  const containers = await otherContainers(cluster)
  await signalDaemon(worker, 'STOP')
  await cluster.until('the container restarts', async () => await restartsOn(worker) === 1)
  await untilAgents(cluster, () => true)
  await untilReaches('on-worker', `old-${managers[0]}`)
  t.same(await otherContainers(cluster), containers)
})

cluster.test('after each of two managers is deleted, pods start and policies change', async t => {
  const survivor = managers[0]!
  let nodes = lab.nodes
  for (const deleted of managers.slice(1)) {
    await cluster.deleteNode(deleted)
    nodes = nodes.filter(node => node !== deleted)
    const [target, client, old] = [`target-${deleted}`, `client-${deleted}`, `old-${survivor}`]
    await Promise.all([startPod(target, worker), startPod(client, survivor)])
    t.same(await untilManagers(cluster, nodes, nodes.length), nodes, `${deleted} is no longer a manager`)
    for (const from of [client, old]) await untilReaches(from, target)
    await cluster.api.call('POST', POLICIES, { metadata: { name: target }, spec: admitting(target, client) })
    await untilOnly(target, client, old)
    await cluster.api.call('PATCH', `${POLICIES}/${target}`, { spec: admitting(target, old) })
    await untilOnly(target, old, client)
  }
  t.equal(new Set(addresses.values()).size, addresses.size, 'no address was allocated twice')
})
