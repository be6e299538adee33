// Installs packaging/kubernetes/tapmesh.yaml on a cluster whose nodes run no daemon, and checks its life cycle.
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import { EXAMPLE_DIRECTORY } from '../harness/examples.ts'
import { ROOT } from '../harness/lab.ts'
import { DEADLINE_MS } from '../harness/wait.ts'
import { isReady, type Pod, type Status } from './kubernetes-api.ts'
import { HOME } from './kubernetes-config.ts'
import type { Kubernetes } from './kubernetes.ts'

export const MANIFEST = 'packaging/kubernetes/tapmesh.yaml'
/** As the guide installs and upgrades them. The nodes have both, so they pull nothing. */
export const [IMAGE, NEW_IMAGE] = ['registry.example.com/tapmesh:VERSION', 'registry.example.com/tapmesh:NEW']
/** Where applyManifest() writes its file. */
export const APPLIED = `${HOME}/tapmesh.yaml`
const AGENTS = '/api/v1/namespaces/tapmesh/pods'
const SETTINGS = '{timers: {failureDetectionMultiplier: 20, restartSeconds: 600}}'

type Agent = Pod & { spec: { containers: { image: string }[] } }

/** Builds the image's files in a temporary directory, which loadImage removes. It needs no cluster. */
export async function buildImage(tree = ROOT): Promise<string> {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-image-'))
  process.once('exit', () => rmSync(root, { recursive: true, force: true }))
  const { code, stderr } = await exec(['env', '-u', 'NODE_OPTIONS', join(import.meta.dirname, 'manifest-image.sh'),
    root, process.execPath, process.arch, tree], 10 * DEADLINE_MS)
  if (code !== 0) throw new Error(`cannot build the image: ${stderr}`)
  return root
}

/** @param image from buildImage() */
export async function loadImage(k8s: Kubernetes, image: string, name: string): Promise<void> {
  await Promise.all(k8s.lab.nodes.map(node =>
    k8s.importImage(node, name, image, { Env: ['PATH=/usr/sbin:/usr/bin:/sbin:/bin'] })))
  rmSync(image, { recursive: true })
}

export const withTestTimers = (manifest: string): string =>
  manifest.replace(/(name: TAPMESH_SETTINGS\n +value: )""/, `$1"${SETTINGS}"`)

export async function applyManifest(k8s: Kubernetes, manifest: string, image: string): Promise<void> {
  writeFileSync(k8s.lab.path('node1', APPLIED), withTestTimers(manifest).replace('localhost/tapmesh', image))
  await k8s.kubectl('apply', '-f', APPLIED)
}

/** Returns when all nodes are ready. They must have IMAGE. */
export async function installManifest(t: Test, k8s: Kubernetes): Promise<void> {
  const { lab } = k8s
  for (const node of lab.nodes) await k8s.tagImage(node, IMAGE, NEW_IMAGE)
  const copy = lab.path('node1', `${EXAMPLE_DIRECTORY}/${MANIFEST}`)
  cpSync(dirname(join(ROOT, MANIFEST)), dirname(copy), { recursive: true })
  writeFileSync(copy, withTestTimers(readFileSync(copy, 'utf8')))
  await k8s.followGuide(t, { from: 'Install', until: 'Check the result' })
  await untilAgents(k8s, () => true)
  await k8s.until('all nodes are ready', async () =>
    (await k8s.api.list<{ status: Status }>('/api/v1/nodes')).every(isReady))
  await untilManagers(k8s, lab.nodes, lab.nodes.length)
}

/** Waits until `count` of the nodes have the CA key, and all agree that these are the managers. @returns them */
export function untilManagers(k8s: Kubernetes, nodes: readonly string[], count: number): Promise<string[]> {
  return k8s.until(`${count} nodes are managers`, async () => {
    const holders = nodes.filter(node => existsSync(k8s.lab.path(node, '/var/lib/tapmesh/identity/ca.key')))
    if (holders.length !== count) return false
    const views = await Promise.all(nodes.map(node => k8s.lab.client(node).nodes()))
    return views.every(view => view.every(({ name, pendingRole, role }) =>
      holders.includes(name) ? role === 'manager' && pendingRole === undefined : role === 'worker')) && holders
  })
}

/** Runs `body` while the daemon of `node` is down. Its agent, which would restart it at once, is paused meanwhile. */
export async function withDaemonDown(k8s: Kubernetes, node: string, signal: 'TERM' | 'KILL', body: () => Promise<void>,
): Promise<void> {
  const { lab } = k8s
  const agent = (await lab.sh(node, `daemon=$(cat /run/tapmesh/tapmesh.pid)
    agent=$(awk '/^PPid:/ { print $2 }' "/proc/$daemon/status")
    kill -STOP "$agent"
    until grep -q '^State:.T' "/proc/$agent/status"; do sleep 0.01; done
    kill -${signal} "$daemon"
    until [ "$(grep -cE '^(State:.Z|Threads:.1$)' "/proc/$daemon/status")" = 2 ]; do sleep 0.05; done
    echo "$agent"`)).trim()
  await body().finally(() => lab.sh(node, `kill -CONT ${agent}`))
  await k8s.until('the daemon responds', () => lab.client(node).cluster().catch(() => null))
  await k8s.until('its agent is ready', async () =>
    (await lab.run(node, 'test', '-e', `/proc/${agent}/root/run/tapmesh-ready`)).code === 0)
}

export async function checkInstallation(t: Test, k8s: Kubernetes): Promise<void> {
  const { lab } = k8s
  const { token } = await lab.client('node1').joinToken('worker')
  const { id } = (await lab.client('node1').cluster())!
  for (const node of lab.nodes) {
    t.match(await lab.client(node).cluster(), { id, role: 'manager' }, `${node} is a manager of the one cluster`)
    t.equal((await lab.client(node).network('pods')).subnet, '10.244.0.0/16')
    const log = await agentLog(k8s, node)
    t.ok(log.includes('API ready') && !log.includes(token), 'its log has no join token')
  }
  const targets = await k8s.until('the metrics Service lists all nodes', async () => {
    const slices = await k8s.api.list<{ endpoints: { addresses: string[] }[] | null; ports: { port: number }[] }>(
      '/apis/discovery.k8s.io/v1/namespaces/tapmesh/endpointslices')
    const found = slices.flatMap(({ endpoints, ports }) =>
      endpoints?.map(({ addresses }) => `${addresses[0]}:${ports[0]!.port}`) ?? [])
    return found.length === lab.nodes.length && found
  })
  for (const target of targets) {
    await k8s.until(`${target} serves metrics`, async () =>
      /^tapmesh_/m.test((await lab.run('client', 'curl', '-sS', `http://${target}/metrics`)).stdout))
  }
}

export async function checkAdmission(t: Test, k8s: Kubernetes): Promise<void> {
  const { name } = (await agentOn(k8s, 'node2')).metadata
  const token = (await k8s.kubectl('-n', 'tapmesh', 'create', 'token', 'tapmesh', '--bound-object-kind=Pod',
    `--bound-object-name=${name}`)).trim()
  const patch = (node: string, body: object) =>
    k8s.api.send('PATCH', `/api/v1/nodes/${node}/status?dryRun=All`, body, token)
  const status = { conditions: [{ type: 'NetworkUnavailable', status: 'True' }] }
  await k8s.until('another node is refused', async () => (await patch('node1', { status })).body.includes('its own node'))
  t.match(await patch('node2', { status }), { status: 200 })
  for (const body of [{ metadata: { labels: { a: 'b' } } }, { status: { addresses: null } }]) {
    t.match((await patch('node2', body)).body, 'may not change the metadata or addresses')
  }
}

/** Each new daemon takes over from a standby, so forwarding never stops. */
export async function checkRollingUpdate(t: Test, k8s: Kubernetes): Promise<void> {
  // Kubernetes deletes an old pod that is not ready, and its standby, without waiting for the new pod.
  await untilAgents(k8s, () => true)
  const before = await otherContainers(k8s)
  await k8s.lab.sh('node1', `sed -i s/VERSION/NEW/ ${EXAMPLE_DIRECTORY}/my-cluster/kustomization.yaml`)
  await k8s.followGuide(t, { from: 'Upgrade', until: 'Uninstall' })
  await untilAgents(k8s, ({ spec }) => spec.containers[0]!.image === NEW_IMAGE)
  for (const node of k8s.lab.nodes) {
    t.match(await agentLog(k8s, node), /"from":"standby".*"forwarding resumed"/, `${node} kept forwarding`)
  }
  t.same(await otherContainers(k8s), before, 'no other pod was restarted')
}

export async function checkPodReplacement(t: Test, k8s: Kubernetes): Promise<void> {
  const node = 'node2'
  const client = k8s.lab.client(node)
  const state = async () => ({ nodeId: (await client.cluster())!.nodeId, containers: await otherContainers(k8s),
    addresses: (await client.tasks()).flatMap(({ endpoints }) => endpoints.map(({ address }) => address)).sort() })
  const before = await state()
  const { name } = (await agentOn(k8s, node)).metadata
  await k8s.api.call('DELETE', `${AGENTS}/${name}`)
  await untilAgents(k8s, ({ metadata }) => metadata.name !== name)
  t.same(await state(), before, 'the node keeps its identity and its pods')
}

/** It must be the last check. */
export async function checkUninstallation(t: Test, k8s: Kubernetes): Promise<void> {
  await k8s.followGuide(t, { from: 'Uninstall' })
  for (const node of k8s.lab.nodes) {
    const left = await k8s.lab.sh(node, `find /etc/cni/net.d /var/lib/tapmesh -mindepth 1; ls /opt/cni/bin /run/netns
      ip -brief link; nft list tables`)
    t.same(left.split('\n').filter(line => /tapmesh|^tm/.test(line)), [], `nothing is left on ${node}`)
  }
}

export async function untilAgents(k8s: Kubernetes, isWanted: (agent: Agent) => boolean): Promise<void> {
  await k8s.until('each node has one ready tapmesh pod', async () => {
    const agents = await k8s.api.list<Agent>(AGENTS)
    return agents.length === k8s.lab.nodes.length && agents.every(agent => isWanted(agent) && isReady(agent))
  })
}

export async function agentOn(k8s: Kubernetes, node: string): Promise<Agent> {
  return (await k8s.api.list<Agent>(AGENTS)).find(({ spec }) => spec.nodeName === node)!
}

export async function agentLog(k8s: Kubernetes, node: string): Promise<string> {
  return k8s.lab.sh(node, `cat /var/log/pods/tapmesh_${(await agentOn(k8s, node)).metadata.name}_*/tapmesh/*.log`)
}

/** Also matches the logs of earlier pods. */
export async function untilLogged(k8s: Kubernetes, node: string, pattern: RegExp): Promise<void> {
  await k8s.until(`a tapmesh pod of ${node} logs ${pattern}`,
    async () => pattern.test((await k8s.lab.run(node, 'sh', '-c', 'cat /var/log/pods/tapmesh_*/tapmesh/*.log')).stdout))
}

export async function otherContainers(k8s: Kubernetes): Promise<unknown[]> {
  return (await k8s.api.list<Pod>('/api/v1/pods')).filter(({ metadata }) => metadata.namespace !== 'tapmesh')
    .map(({ status }) => [status.podIP, status.containerStatuses?.map(one => [one.containerID, one.restartCount])])
}
