// NetworkPolicy in a real dual-stack Kubernetes, with both modes of kube-proxy. All tests share one cluster.
import tap, { type Test } from 'tap'
import { untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { runPage, sequelOf, withEnvironment } from '../harness/pages.ts'
import { FLAGS, HOME, KUBECONFIG } from './kubernetes-config.ts'
import { pod } from './kubernetes-pods.ts'
import { address6Of, addressOf, Kubernetes, KUBERNETES_NEEDS } from './kubernetes.ts'
import { buildImage, IMAGE, installManifest, loadImage } from './manifest.ts'
import { type Allows, app, block, casesFor, egress, ingress, isRed, PLANS, PORTS } from './network-policy-cases.ts'
import { type Probe, Prober, type ServingPod } from './prober.ts'
import { BIN } from './programs.ts'

const POLICIES = '/apis/networking.k8s.io/v1/namespaces/red/networkpolicies'
/** Too long for a comment in nftables. */
const LONG_NAME = 'n'.repeat(250)
const HOST_PORT = 9000
const CLIENT = ['192.168.56.1', 'fd00:56::1']

const lab = useLab({ nodes: 2, ipv6: true, daemons: false,
  needs: { ...KUBERNETES_NEEDS, tools: [...KUBERNETES_NEEDS.tools!, 'python3'] } })
const cluster = new Kubernetes(lab)
const pods: Record<string, ServingPod> = {}
/** Network namespaces. */
const hosts: Record<string, string> = {}
let prober: Prober
tap.teardown(() => prober?.close())

const nodeIps = (node: string): string[] => [addressOf(node), address6Of(node)]
const exactly = (address: string): string => `${address}/${address.includes(':') ? 128 : 32}`

async function setPolicies(...specs: object[]): Promise<void> {
  await cluster.api.call('DELETE', POLICIES)
  for (const [n, spec] of specs.entries()) {
    await cluster.api.call('POST', POLICIES, { metadata: { name: n === 1 ? LONG_NAME : `p${n}` }, spec })
  }
}

/** From each pod to every port of each other one: at its address, its ClusterIP, and a NodePort of the client's node. */
function matrix(allows: Allows): Probe[] {
  const all = Object.values(pods)
  return all.flatMap(from =>
    all.filter(to => to !== from).flatMap(to =>
      to.ports.flatMap(({ nodePort, port, protocol }) =>
        ([4, 6] as const).flatMap((family, n) => {
          const probe = { name: `${from.key} > ${to.key}`, netns: from.netns, protocol, port,
            isAllowed: allows(from.key, to.key, `${port}/${protocol}`, family) }
          return [{ ...probe, address: to.addresses[n]! }, { ...probe, address: to.clusterIps[n]! },
            { ...probe, address: nodeIps(from.node)[n]!, port: nodePort }]
        })
      )
    )
  )
}

async function check(t: Test, name: string, probes: readonly Probe[]): Promise<void> {
  t.same((await prober.settle(probes)).slice(0, 30), [], `${name} (${probes.length} probes)`)
}

/** Between red/web on node1 and everything that is not a pod. A hostNetwork pod has the namespace of its node. */
function outside(...allowed: string[]): Probe[] {
  const { addresses, clusterIps, netns, ports: [{ nodePort }] } = pods['red/web']!
  const paths: [name: string, netns: string, addresses: string[], port: number][] = [
    ['own node', hosts['node1']!, [...addresses, ...clusterIps], 80],
    ['itself', netns, clusterIps, 80],
    ['other node', hosts['node2']!, [...addresses, ...clusterIps], 80],
    ['client', hosts['client']!, nodeIps('node1'), nodePort],
    ['client through other node', hosts['client']!, nodeIps('node2'), nodePort],
    ['pod through NodePort', pods['blue/web']!.netns, nodeIps('node1'), nodePort],
    ['to own node', netns, nodeIps('node1'), HOST_PORT],
    ['to other node', netns, nodeIps('node2'), HOST_PORT],
    ['to client', netns, CLIENT, HOST_PORT],
  ]
  return paths.flatMap(([name, from, targets, port]) =>
    targets.map(address => ({ name, netns: from, address, port, protocol: 'TCP',
      isAllowed: ['own node', 'itself', ...allowed].includes(name) })
    )
  )
}

cluster.test('the cluster and its pods start', async t => {
  try {
    const [image] = await Promise.all([buildImage(), cluster.up()])
    await loadImage(cluster, image, IMAGE)
    await installManifest(t, cluster)
    await untilWhole(lab)
    prober = new Prober(cluster)
    for (const one of await Promise.all(PLANS.map(plan => prober.startPod(plan, PORTS)))) pods[one.key] = one
    for (const host of [...lab.nodes, 'client']) hosts[host] = await prober.serveOnHost(host, HOST_PORT)
    await cluster.kubectl('label', 'namespace', 'blue', 'team=b')
  } catch (error) {
    lab.failSetUp(error)
    throw error
  }
})

cluster.test('the guide', t =>
  runPage(t,
    withEnvironment(lab, [`HOME=${HOME}`, `KUBECONFIG=${KUBECONFIG}`, `PATH=${BIN}:/usr/sbin:/usr/bin:/sbin:/bin`]),
    { path: 'docs/how-to/kubernetes.md', from: 'Enforce NetworkPolicy', until: 'Upgrade',
      sequel: sequelOf('network-policy'), varying: [[/\b10\.244\.0\.\d+/g, 'POD']],
      retried: /^(?:kubectl -n shop (?:exec|get)|tapmesh (?:trace|flows|policy (?:ls|connections|suggest))) / }))

for (const mode of ['iptables', 'nftables'] as const) {
  cluster.test(`between pods, with kube-proxy in ${mode} mode`, async t => {
    if (mode === 'nftables') await cluster.startProxies(mode)
    for (const [name, { allows, policies }] of Object.entries(casesFor(pods))) {
      await setPolicies(...policies)
      await check(t, name, matrix(allows))
      if (!t.passing()) return
    }
  })

  cluster.test(`nodes and outside hosts, with kube-proxy in ${mode} mode`, async t => {
    const asNode2 = ['other node', 'client through other node', 'pod through NodePort', 'to other node']
    const [client4, client6] = CLIENT.map(exactly) as [string, string]
    const steps: [name: string, peers: object[], allowed: string[]][] = [
      ['any peer', [], [...asNode2, 'client', 'to client', 'to own node']],
      ['all pods', [{ namespaceSelector: {} }], []],
      ['the client', [block(client4), block(client6)], ['client', 'to client']],
      ['the pod network', [block('10.244.0.0/16'), block('fd00:244::/64')], []],
      ['the other node', nodeIps('node2').map(address => block(exactly(address))), asNode2],
      ['all but the subnet of the nodes', [block('0.0.0.0/0', '192.168.56.0/24'), block('::/0', 'fd00:56::/64')], []],
      ['all but the client', [block('0.0.0.0/0', client4), block('::/0', client6)], [...asNode2, 'to own node']],
    ]
    for (const [name, peers, allowed] of steps) {
      await setPolicies({ ingress: [{ from: peers }], egress: [{ to: peers }] })
      await check(t, name, outside(...allowed))
      if (!t.passing()) return
    }
  })
}

cluster.test('flows name the pods and the policy, within a node and between nodes', async t => {
  await setPolicies(egress({}), { ...app('web'), ...ingress() })
  const probes = matrix((_, to) => to !== 'red/web').filter(({ name, port }) =>
    name.endsWith('> red/web') && port === 83
  )
  for (const from of ['red/log', 'red/db']) {
    const flow = await cluster.until(`the flow from ${from} is denied`, async () => {
      await prober.mismatches(probes)
      return (await lab.client('node1').clusterFlows()).flows
        .find(({ policies, source }) => source.name === from && policies.join() === `red/${LONG_NAME}`)
    })
    t.match(flow, { verdict: 'denied', direction: 'ingress', port: 83, destination: { kind: 'pod', name: 'red/web' } })
  }
})

cluster.test('trace and doctor take Kubernetes into account', async t => {
  const client = lab.client('node1')
  t.match((await client.whatIf({ packet: `tcp red/web > ${pods['red/db']!.clusterIps[0]}:80` })).outcome,
    /unless this is a Kubernetes Service/)
  t.notMatch((await client.doctor()).notes.join(), /--on-partition/)
})

cluster.test('label changes take effect', async t => {
  const marked = { matchLabels: { mark: 'on' } }
  await setPolicies({ podSelector: { matchLabels: { closed: 'on' } },
    ...ingress({ from: [{ podSelector: marked }, { namespaceSelector: marked }] }) })
  const steps: [words: string, allowed: string[]][] = [
    ['pod web closed=on', []],
    ['pod log mark=on', ['red/log']],
    ['pod db mark=on', ['red/log', 'red/db']],
    ['namespace blue mark=on', ['red/log', 'red/db', 'blue/web', 'blue/db']],
    ['pod log db mark-', ['blue/web', 'blue/db']],
  ]
  for (const [words, allowed] of steps) {
    await cluster.kubectl('-n', 'red', 'label', ...words.split(' '))
    await check(t, words, matrix((from, to) => to !== 'red/web' || allowed.includes(from)))
  }
})

cluster.test('the first packets of a pod meet a policy that was created just before it', async t => {
  const targets = [pods['blue/db']!.addresses[0], pods['blue/web']!.addresses[0], CLIENT[0]]
  const script = `for to in ${targets.join(' ')}; do ping -c1 -W2 $to >/dev/null && echo reached $to & done; wait
    until ping -c1 -W1 ${pods['red/db']!.addresses[0]} >/dev/null; do :; done; echo done`
  for (const node of lab.nodes) {
    const name = `new-${node}`
    await setPolicies({ ...app(name), ...egress({ to: [app('db')] }) })
    await cluster.api.create({ ...pod(name, node, { command: ['sh', '-c', script] }, { restartPolicy: 'Never' }),
      metadata: { name, namespace: 'red', labels: { app: name } } })
    t.equal(await cluster.until(`${name} is done`, async () => {
      const { body } = await cluster.api.send('GET', `/api/v1/namespaces/red/pods/${name}/log`)
      return body.endsWith('done\n') && body
    }), 'done\n')
  }
})

cluster.test('the rules outlast the API server and the daemon, and change again afterwards', async t => {
  const probes = matrix((from, to) => !isRed(to) || from === 'red/web')
  const denied = probes.filter(({ isAllowed }) => !isAllowed)
  await setPolicies(ingress({ from: [app('web')] }))
  await check(t, 'before', probes)
  await cluster.stop('node1', 'kube-apiserver')
  const { pid } = await lab.status('node1')
  await lab.sh('node1', `kill -KILL ${pid}`)
  const leaks: string[] = []
  await cluster.until('the daemon has restarted', async () => {
    leaks.push(...await prober.mismatches(denied))
    return (await lab.status('node1').catch(() => ({ pid }))).pid !== pid
  })
  await check(t, 'without the API server', probes)
  t.same(leaks, [], 'nothing passed during the restart')
  t.match(await lab.client('node1').policies(), [{ name: 'red/p0' }])
  // It exits if its start takes a minute, which can happen on a busy machine while all its clients reconnect.
  lab.start('node1', 'sh', '-c', 'until "$0" "$@" >>/var/log/kube-apiserver.log 2>&1; do sleep 1; done',
    `${BIN}/kube-apiserver`, ...FLAGS['kube-apiserver'])
  await cluster.until('the API server is ready', async () => (await cluster.api.send('GET', '/readyz')).status === 200)
  await setPolicies(egress())
  await check(t, 'after its restart', matrix(from => !isRed(from)))
})
