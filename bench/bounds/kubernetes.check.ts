// NetworkPolicy on a full node: 110 routed pods, of 1,000 in a dual-stack network, and 500 policies. This file takes the
// place of the agent, so the times exclude the API server. PODS scales all three numbers down.
import { longestBlockMs } from '../../native-tests/harness/inspector.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { untilEqual } from '../../native-tests/harness/cluster.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { translatePolicy } from '../../src/api/kubernetes/policy/translate.ts'
import { Turns } from '../../src/base/turns.ts'
import { KUBERNETES_CHANGES_MAX, type KubernetesChange } from '../../src/cluster/policy/kubernetes.ts'
import { POD_NAME_LABEL, POD_NAMESPACE_LABEL, POD_UID_LABEL } from '../../src/cluster/policy/pods.ts'
import { median } from '../common/statistics.ts'
import { checkBound, durationMs } from './bound.ts'

const PODS = Number(process.env['PODS'] ?? 1000)
const LOCAL_PODS = Math.round(PODS * 0.11)
/** Each has two pods and one policy, so no two local pods share their rules. */
const APPS = PODS / 2
const NAMESPACES = 10
const CHANGES = 10

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['ping', 'nft', 'ss'] } })
const range = (length: number): number[] => Array.from({ length }, (_, n) => n)
const namespaceOf = (n: number): string => `ns${n % NAMESPACES}`
const nodeOf = (n: number): string => n < LOCAL_PODS ? 'node1' : 'node2'
let sequence = 0

const namespace = (n: number, labels = {}): KubernetesChange => ({ kind: 'namespace', key: namespaceOf(n),
  value: labels })

const pod = (n: number, labels = {}): KubernetesChange => ({ kind: 'pod', key: `${namespaceOf(n)}/p${n}`, value: {
  uid: `u${n}`,
  workload: `app${n % APPS}`,
  labels: { app: `app${n % APPS}`, ...labels },
  addresses: [],
  ports: [{ name: 'http', protocol: 'tcp', port: 8080 }],
} })

function policy(n: number): KubernetesChange {
  const app = (offset: number) => ({ namespaceSelector: {},
    podSelector: { matchLabels: { app: `app${(n + offset) % APPS}` } } })
  const trusted = { matchLabels: { trusted: 'yes' } }
  const value = translatePolicy({
    metadata: { name: `app${n}`, namespace: namespaceOf(n), uid: '', resourceVersion: '',
      creationTimestamp: new Date().toISOString() },
    spec: {
      podSelector: app(0).podSelector,
      ingress: [{ from: [app(2), app(7)], ports: [{ port: 'http' }] },
        { from: [{ namespaceSelector: {}, podSelector: trusted }, { namespaceSelector: trusted }] }],
      egress: [{ to: [app(APPS - 1)] }, { to: [app(APPS - 2), app(APPS - 7)], ports: [{ port: 'http' }] },
        { to: [{ ipBlock: { cidr: '203.0.113.0/24' } }], ports: [{ port: 443 }] }],
    },
  })
  return { kind: 'policy', key: value.spec.name, value }
}

/** Returns when the packet workers and nftables of node1 have the changes. */
async function update(all: readonly KubernetesChange[]): Promise<void> {
  for (let at = 0; at < all.length; at += KUBERNETES_CHANGES_MAX) {
    const end = at + KUBERNETES_CHANGES_MAX
    await lab.client('node1').updateKubernetes({ changes: all.slice(at, end), sequence: sequence++,
      more: end < all.length })
  }
}

lab.test(`${PODS} pods`, async () => {
  await lab.tapmesh('node1', 'network', 'create', '--attachable', '--subnet', '10.244.0.0/16', '--ipv6', 'pods')
  await lab.tapmesh('node1', 'network', 'expose', 'pods')
  await until('node2 has the network', () => lab.client('node2').network('pods').catch(() => null))
  await lab.sh('node1', `for n in $(seq 0 ${LOCAL_PODS - 1}); do ip netns add pod$n; done`)
  const turns = new Turns(4)
  await Promise.all(range(PODS).map(n => turns.run(() => lab.bareTask(nodeOf(n), `p${n}`, 'pods', {
    labels: { [POD_NAME_LABEL]: `p${n}`, [POD_NAMESPACE_LABEL]: namespaceOf(n), [POD_UID_LABEL]: `u${n}` },
    ...n < LOCAL_PODS && { routed: true, netns: `/run/netns/pod${n}` },
  }))))
  await untilEqual(lab)
})

lab.test(`${APPS} policies`, async t => {
  const all = [...range(NAMESPACES).map(n => namespace(n)), ...range(PODS).map(n => pod(n)), ...range(APPS).map(policy)]
  const blockMs = await longestBlockMs(lab, 'node1', async () => {
    t.comment(`measured first load of all objects: ${Math.round(await durationMs(() => update(all)))} ms`)
  })
  checkBound(t, 'first load of all objects, longest block', blockMs, { max: 100, unit: 'ms' })
})

const labels = (isTrusted: boolean) => isTrusted ? { trusted: 'yes' } : {}
const CASES: [what: string, client: number, change: (isAllowed: boolean) => KubernetesChange][] = [
  ['label of a remote pod', PODS - 1, isAllowed => pod(PODS - 1, labels(isAllowed))],
  ['label of a local pod', 1, isAllowed => pod(1, labels(isAllowed))],
  ['label of a namespace', 1, isAllowed => namespace(1, labels(isAllowed))],
  ['policy', 1, isAllowed => isAllowed ? { ...policy(0), value: null } : policy(0)],
]

for (const [what, n, change] of CASES) {
  lab.test(what, async t => {
    const { address } = (await lab.task('node1', 'p0')).endpoints[0]!
    const times: number[] = []
    const blockMs = await longestBlockMs(lab, 'node1', async () => {
      for (const isAllowed of range(CHANGES).map(round => round % 2 === 0)) {
        times.push(await durationMs(() => update([change(isAllowed)])))
        t.equal((await lab.run(`${nodeOf(n)}/p${n}`, 'ping', '-c1', '-W0.5', address)).code === 0, isAllowed,
          'it has taken effect')
      }
    })
    checkBound(t, `${what}, median`, median(times), { max: 500, unit: 'ms' })
    checkBound(t, `${what}, slowest`, Math.max(...times), { max: 500, unit: 'ms' })
    checkBound(t, `${what}, longest block`, blockMs, { max: 100, unit: 'ms' })
  })
}
