// The manifest with its defaults, on a cluster that `kubeadm init` and `kubeadm join` have created. The images are built
// from the machine's programs, etcd is external, and there is no CoreDNS.
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { DEADLINE_MS } from '../harness/wait.ts'
import { isReady, type Pod, PODS } from './kubernetes-api.ts'
import { API_ADDRESS, API_PORT, ETCD, HOME, KUBECONFIG, KUBELET, POD_SUBNET } from './kubernetes-config.ts'
import { HOST_PORT, PAGE, server } from './kubernetes-pods.ts'
import { addressOf, ENVIRONMENT, Kubernetes, KUBERNETES_NEEDS } from './kubernetes.ts'
import { agentLog, applyManifest, buildImage, IMAGE, loadImage, MANIFEST, untilAgents,
  untilManagers } from './manifest.ts'
import { BIN } from './programs.ts'

const CONFIG = `${HOME}/kubeadm.yaml`
const TOKEN = `${randomBytes(3).toString('hex')}.${randomBytes(8).toString('hex')}`
const KUBEADM = { apiVersion: 'kubeadm.k8s.io/v1beta4' }
const CONTROL_PLANE = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler']
/** In place of the systemd unit, which restarts the kubelet until kubeadm has configured it. */
const KUBELET_UNIT = `cd /var/lib/kubelet
  until [ -s config.yaml ] && [ -s kubeadm-flags.env ] && [ -s "$0" ]; do sleep 0.5; done
  . ./kubeadm-flags.env
  exec kubelet --config=config.yaml --kubeconfig=/etc/kubernetes/kubelet.conf \\
    --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS`

const lab = useLab({ nodes: 2, daemons: false, ipv6: true, needs: KUBERNETES_NEEDS })
const cluster = new Kubernetes(lab)

const nodeConfig = (kind: string, node: string) => ({
  ...KUBEADM,
  kind,
  skipPhases: ['preflight', ...kind === 'InitConfiguration' ? ['addon/coredns'] : []],
  nodeRegistration: { name: node, criSocket: KUBELET.containerRuntimeEndpoint,
    kubeletExtraArgs: [{ name: 'node-ip', value: addressOf(node) }] },
})

async function kubeadm(node: string, verb: string, documents: readonly object[]): Promise<void> {
  writeFileSync(lab.path(node, CONFIG), documents.map(one => JSON.stringify(one)).join('\n---\n'))
  const { code, stderr, stdout } = await exec(lab.words(node, [...ENVIRONMENT, 'kubeadm', verb, '--config', CONFIG]),
    10 * DEADLINE_MS)
  if (code !== 0) throw new Error(`kubeadm ${verb} failed: ${stdout}${stderr}`)
}

/** One image serves as that of each component. */
async function prepareNode(node: string, programs: readonly string[], version: string): Promise<void> {
  const root = `${HOME}/components`
  // The pods of kubeadm create directories in /usr, which is otherwise the machine's.
  await lab.sh(node, `mkdir -p /run/usr/new /run/usr/work
    mount -t overlay -o lowerdir=/usr,upperdir=/run/usr/new,workdir=/run/usr/work overlay /usr
    mkdir -p /var/lib/kubelet ${root}/usr/local/bin; cd ${BIN}; cp ${programs.join(' ')} ${root}/usr/local/bin
    for file in "$(command -v nft)" $(ldd "$(command -v nft)" | grep -o '/[^ ]*'); do install -D $file ${root}$file; done`)
  cluster.startRuntime(node, 'sh', '-c', KUBELET_UNIT,
    `/etc/kubernetes/${node === 'node1' ? '' : 'bootstrap-'}kubelet.conf`)
  await cluster.importBox(node)
  await cluster.importImage(node, 'localhost/components:1', root, { Env: ['PATH=/usr/local/bin:/usr/sbin:/sbin'] })
  for (const name of programs) await cluster.tagImage(node, 'localhost/components:1', `localhost/${name}:${version}`)
}

cluster.setUp('kubeadm creates a cluster of two nodes', async t => {
  const version = (await exec([join(BIN, 'kubeadm'), 'version', '-o', 'short'])).stdout.trim()
  await cluster.prepare(randomBytes(16).toString('hex'))
  await Promise.all([prepareNode('node1', [...CONTROL_PLANE, 'kube-proxy'], version),
    prepareNode('node2', ['kube-proxy'], version)])
  const noElection = { extraArgs: [{ name: 'leader-elect', value: 'false' }] }
  await kubeadm('node1', 'init', [
    { ...nodeConfig('InitConfiguration', 'node1'), bootstrapTokens: [{ token: TOKEN }],
      localAPIEndpoint: { advertiseAddress: API_ADDRESS } },
    { ...KUBEADM, kind: 'ClusterConfiguration', kubernetesVersion: version, imageRepository: 'localhost',
      networking: { podSubnet: POD_SUBNET }, etcd: { external: { endpoints: [ETCD] } },
      encryptionAlgorithm: 'ECDSA-P256', controllerManager: noElection, scheduler: noElection },
    { ...KUBELET, cgroupDriver: 'cgroupfs', enforceNodeAllocatable: ['none'], authentication: undefined,
      authorization: undefined },
    { apiVersion: 'kubeproxy.config.k8s.io/v1alpha1', kind: 'KubeProxyConfiguration', mode: 'nftables',
      conntrack: { maxPerCore: 0 } },
  ])
  await kubeadm('node2', 'join', [{ ...nodeConfig('JoinConfiguration', 'node2'), skipPhases: ['preflight'], discovery: {
    bootstrapToken: { token: TOKEN, apiServerEndpoint: `${API_ADDRESS}:${API_PORT}`, unsafeSkipCAVerification: true },
  } }])
  await lab.out('node1', 'cp', '/etc/kubernetes/admin.conf', KUBECONFIG)
  await cluster.kubectl('-n', 'kube-system', 'create', 'serviceaccount', 'test')
  await cluster.kubectl('create', 'clusterrolebinding', 'test', '--clusterrole=cluster-admin',
    '--serviceaccount=kube-system:test')
  cluster.connect('/etc/kubernetes/pki/ca.crt',
    (await cluster.kubectl('-n', 'kube-system', 'create', 'token', 'test')).trim())
  t.match(await cluster.kubectl('-n', 'kube-system', 'get', 'configmap', 'kubeadm-config', '-o', 'yaml'),
    `podSubnet: ${POD_SUBNET}`)
})

cluster.setUp('the manifest installs the network, and the pods of the guide reach each other', async t => {
  await loadImage(cluster, await buildImage(), IMAGE)
  await applyManifest(cluster, readFileSync(join(ROOT, MANIFEST), 'utf8'), IMAGE)
  await untilAgents(cluster, () => true)
  await untilManagers(cluster, lab.nodes, lab.nodes.length)
  for (const node of lab.nodes) t.notMatch(await agentLog(cluster, node), 'is not the cluster CIDR')
  await cluster.followGuide(t, { from: 'Check the result', until: 'Managers' })
})

cluster.test('a Service and a host port lead to a pod', async t => {
  await cluster.api.create(server('web', 'node2', { ports: [{ containerPort: 80, hostPort: HOST_PORT }] }))
  await cluster.until('the pod is ready', async () => isReady(await cluster.api.call<Pod>('GET', `${PODS}/web`)))
  const service = await cluster.kubectl('expose', 'pod', 'web', '-o', 'jsonpath={.spec.clusterIP}')
  for (const target of [service, `${addressOf('node2')}:${HOST_PORT}`]) {
    await cluster.until(`${target} responds`,
      async () => (await lab.run('node1', 'curl', '-sm3', `http://${target}${PAGE}`)).stdout.startsWith('web saw'))
  }
  t.pass()
})

cluster.test('the plugin runs on a node without libatomic', async t => {
  const script = `for file in /usr/lib/*/libatomic.so.1; do mount --bind /dev/null "$(readlink -f "$file")"; done
    echo '{"cniVersion": "1.0.0"}' | CNI_COMMAND=VERSION /opt/cni/bin/tapmesh`
  t.match(await lab.out('node2', 'unshare', '--mount', 'sh', '-ec', script), 'supportedVersions')
})
