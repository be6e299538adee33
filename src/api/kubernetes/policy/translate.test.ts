// Kubernetes objects, translated and compiled into the tables of a packet worker. HISTORIES scales the property test.
import test from 'ava'
import fc from '../../../base/fast-check.test-kit.ts'
import { parseIp } from '../../../base/ip.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { kubernetesChange, type KubernetesChange, NETWORK_POLICIES_MAX } from '../../../cluster/policy/kubernetes.ts'
import { NAMESPACE_NAME_LABEL } from '../../../cluster/policy/pods.ts'
import { fakeTap, TestNode } from '../../../daemon/network/dataplane/node.test-kit.ts'
import { announcedLabels } from '../../../daemon/network/policy-tables/labels.ts'
import { PORT_RULE_SETS } from '../../../path/fib/image.ts'
import { portWord } from '../../../path/fib/tables.ts'
import { KEY_IPV4, KEY_IPV6, SERVICE_TCP, SERVICE_UDP } from '../../../path/policy/layout.ts'
import { findPeer, findRuleSet, matchRules, SERVICE_SCTP } from '../../../path/policy/match.ts'
import { metadataOf, podOf, policyOf, taskLabels } from './objects.test-kit.ts'
import { keyOf, type NetworkPolicy, type Pod } from './objects.ts'
import { allowing } from './reference.test-kit.ts'
import { translatePod, translatePolicy, withinLimits } from './translate.ts'

/** The first two are local. The index is also the slot and the last byte of the address. */
const KEYS = ['a/p0', 'a/p1', 'a/p2', 'b/p3']
const SERVICES = { TCP: SERVICE_TCP, UDP: SERVICE_UDP, SCTP: SERVICE_SCTP }
const addressesOf = (n: number): string[] => [`10.0.2.${n}`, `fd00::20${n}`]

function startNode(): TestNode {
  const node = new TestNode().join()
  node.network('pods', 4097)
  node.node('n2', '192.168.56.12')
  KEYS.forEach((key, n) => {
    if (n >= 2) return node.endpoint(`n2/${n}`, 'pods', addressesOf(n)[0], { labels: taskLabels(key) })
    node.run(n + 1, n, 'pods', addressesOf(n)[0], { labels: taskLabels(key) })
    node.state.taps.set(n + 1, fakeTap())
  })
  return node
}

const podChange = (pod: Pod): KubernetesChange => ({ kind: 'pod', key: keyOf(pod), value: translatePod(pod) })
const policyChange = (policy: NetworkPolicy): KubernetesChange => ({ kind: 'policy', key: keyOf(policy),
  value: translatePolicy(policy) })

function apply(node: TestNode, changes: KubernetesChange[], isComplete = false): void {
  const { kubernetes } = node.publisher.policies
  const parsed = changes.map(change => kubernetesChange.parse(change))
  kubernetes.apply(isComplete ? kubernetes.replacement(parsed) : parsed)
  node.publisher.publish()
}

/** "open", "denied", or the policy that allows it. */
function verdict(node: TestNode, slot: number, peer: number,
  { isEgress = false, family = 0, service = SERVICE_TCP + 80 } = {}): string {
  const { tables } = node.tunnel.datapath
  const id = portWord(tables, slot, PORT_RULE_SETS + Number(isEgress))
  if (id === 0) return 'open'
  const value = parseIp(addressesOf(peer)[family]!).value << (family === 0 ? 96n : 0n)
  const number = matchRules(tables, findRuleSet(tables, id), {
    network: 0,
    service,
    family: family === 0 ? KEY_IPV4 : KEY_IPV6,
    peer: findPeer(tables, 0, parseIpv4(addressesOf(peer)[0]!) | 0),
    address: Int32Array.from([96n, 64n, 32n, 0n], shift => Number(BigInt.asIntN(32, value >> shift))),
  })
  return node.publisher.policies.policyAt(number)?.spec.name ?? 'denied'
}

function arbitraryWorld() {
  const few = <T>(one: fc.Arbitrary<T>) => fc.array(one, { maxLength: 2 })
  const partial = (fields: object) => fc.record(fields, { requiredKeys: [] })
  const [key, value] = [fc.constantFrom('app', 'constructor'), fc.constantFrom('x', '')]
  const labels = fc.dictionary(key, value, { maxKeys: 2 })
  const selector = fc.oneof(fc.constant({}), fc.record({ matchLabels: labels }), fc.record({
    matchLabels: fc.oneof(fc.constant({}), labels),
    matchExpressions: few(fc.oneof(fc.record({ key, operator: fc.constantFrom('Exists', 'DoesNotExist') }),
      fc.record({ key, operator: fc.constantFrom('In', 'NotIn'), values: fc.subarray(['x', ''], { minLength: 1 }) }))),
  }))
  const namespaceSelector = fc.oneof(selector, fc.tuple(selector, fc.constantFrom('a', 'b'))
    .map(([one, name]) => ({ ...one, matchLabels: { [NAMESPACE_NAME_LABEL]: name } })))
  const peer = fc.oneof(fc.record({ podSelector: selector }), partial({ podSelector: selector, namespaceSelector }),
    fc.record({ ipBlock: fc.oneof(
      fc.record({ cidr: fc.constantFrom('0.0.0.0/0', '10.0.2.1/30'),
        except: fc.subarray(['10.0.2.0/31', '10.0.2.3/32']) }),
      fc.record({ cidr: fc.constantFrom('::/0', 'fd00::200/126'), except: fc.subarray(['fd00::202/128']) }),
    ) }))
  const [protocol, name, number] = [fc.constantFrom(undefined, 'TCP', 'UDP', 'SCTP'), fc.constantFrom('http', 'dns'),
    fc.constantFrom(80, 81, 82)]
  const ports = few(fc.oneof(partial({ protocol, port: number }), fc.record({ protocol, port: name }),
    fc.record({ protocol, port: fc.constantFrom(80, 81), endPort: fc.constantFrom(81, 82) })))
  const spec = partial({ podSelector: selector, policyTypes: fc.subarray(['Ingress', 'Egress'], { minLength: 1 }),
    ingress: few(partial({ from: few(peer), ports })), egress: few(partial({ to: few(peer), ports })) })
  const containerPorts = fc.array(fc.record({ name, protocol, containerPort: number }), { maxLength: 4 })
  return fc.record({
    namespaces: fc.tuple(labels, labels).map(([a, b]) => ({ a: { ...a, [NAMESPACE_NAME_LABEL]: 'a' },
      b: { ...b, [NAMESPACE_NAME_LABEL]: 'b' } })
    ),
    pods: fc.tuple(
      ...KEYS.map((one, n) =>
        fc.tuple(labels, containerPorts).map(([own, declared]): Pod => ({
          ...podOf(one, own, { containers: [{ ports: declared }] }),
          status: { podIPs: addressesOf(n).map(ip => ({ ip })) },
        }))
      ),
    ),
    policies: fc.array(spec, { minLength: 1, maxLength: 4 }).map(all =>
      all.map((one, n) => policyOf(`${'aaba'[n]}/n${n}`, one))
    ),
  })
}

test('after each change of pods, namespaces or policies, every verdict is that of the specification', async t => {
  const probes = [0, 1].flatMap(slot =>
    [1 - slot, 2, 3, 9].flatMap(peer =>
      [0, 1].flatMap(family =>
        Object.entries(SERVICES).flatMap(([protocol, base]) =>
          [80, 81, 82].flatMap(port =>
            [false, true].map(isEgress => ({ slot, peer, family, protocol, port, isEgress, service: base + port }))
          )
        )
      )
    )
  )
  const seen = new Set<string>()
  await fc.assert(fc.property(arbitraryWorld(), arbitraryWorld(), (first, second) => {
    const node = startNode()
    for (const world of [first, { ...first, pods: second.pods }, { ...second, policies: first.policies }, second]) {
      apply(node, [...world.pods.map(podChange), ...world.policies.map(policyChange),
        ...Object.entries(world.namespaces).map(([key, value]) => ({ kind: 'namespace', key, value } as const))], true)
      for (const probe of probes) {
        const { family, isEgress, peer, port, protocol, slot } = probe
        const [from, to] = (isEgress ? [slot, peer] : [peer, slot]).map(n => ({ address: addressesOf(n)[family]!,
          pod: world.pods[n] })
        )
        const names = allowing(world, isEgress ? 'Egress' : 'Ingress', { from: from!, to: to!, port, protocol })?.map(
          keyOf,
        )
        const actual = verdict(node, slot, peer, probe)
        seen.add(actual)
        if (!(names?.length === 0 ? ['denied'] : names ?? ['open']).includes(actual)) {
          throw new Error(`${JSON.stringify(probe)}: ${actual}, but allowed by ${JSON.stringify(names)}`)
        }
      }
    }
  }), { numRuns: Number(process.env['HISTORIES'] ?? 30) })
  t.true(['open', 'denied', 'a/n0'].every(one => seen.has(one)))
})

test('a pod with the name and address of an earlier one gets none of its permissions', t => {
  const node = startNode()
  const from = [{ podSelector: { matchExpressions: [{ key: 'banned', operator: 'DoesNotExist' }] } }]
  apply(node, [...KEYS.map(key => podChange(podOf(key))), policyChange(policyOf('a/in', { ingress: [{ from }] }))])
  t.is(verdict(node, 0, 2), 'a/in')
  node.endpoint('n2/2', 'pods', addressesOf(2)[0], { labels: taskLabels('a/p2', 'new') })
  apply(node, [])
  t.is(verdict(node, 0, 2), 'denied')
  apply(node, [
    podChange({ ...podOf('a/p2'),
      metadata: metadataOf('a/p2', { annotations: { 'kubernetes.io/config.mirror': 'new' } }) }),
  ])
  t.is(verdict(node, 0, 2), 'a/in')
})

test('an unknown pod is isolated by the policies that might select it', t => {
  const node = startNode()
  apply(node, [policyChange(policyOf('b/other'))])
  t.is(verdict(node, 0, 2), 'open')
  apply(node, [policyChange(policyOf('a/web', { podSelector: { matchLabels: { app: 'web' } }, ingress: [{}] }))])
  t.deepEqual([verdict(node, 0, 2), verdict(node, 0, 2, { isEgress: true })], ['denied', 'open'])
  apply(node, [podChange(podOf('a/p0'))])
  t.is(verdict(node, 0, 2), 'open')
})

test('an ipBlock matches another node by its node IP', t => {
  const node = startNode()
  node.endpoint('n2/9', 'pods', addressesOf(9)[0], { taskId: 'host:n2' })
  const verdictWith = (cidr: string, ...except: string[]): string => {
    apply(node, [policyChange(policyOf('a/in', { ingress: [{ from: [{ ipBlock: { cidr, except } }] }] }))])
    return verdict(node, 0, 9)
  }
  t.deepEqual([verdictWith('10.0.0.0/8'), verdictWith('0.0.0.0/0', '192.168.0.0/16')], ['denied', 'denied'])
  t.deepEqual([verdictWith('0.0.0.0/0', '10.0.0.0/8'), verdictWith('192.168.56.12/32')], ['a/in', 'a/in'])
  node.node('n2', '192.168.56.99')
  apply(node, [])
  t.is(verdict(node, 0, 9), 'denied')
})

test('a policy that is too large or not understood allows nothing, and reports why', t => {
  const blocks = (length: number) =>
    Array.from({ length }, (_, n) => ({ ipBlock: { cidr: `172.16.${n >> 8}.${n & 255}/32` } }))
  const translated = (rule: object) => translatePolicy(policyOf('a/p', { ingress: [rule] }))
  t.deepEqual(translated({ from: blocks(1500) }).spec.ingress!.map(({ peers }) => peers.length), [1024, 476])
  for (const rule of [{ from: blocks(11_000) }, { ports: [{ protocol: 'QUIC' }] }, {
    from: [{ ipBlock: { cidr: '0.0.0.0/0', except: ['x'] } }],
  }]) {
    const { spec, warnings } = translated(rule)
    t.deepEqual(spec.ingress, [])
    t.regex(warnings.join(), /allows nothing, because/)
  }
})

test('policies beyond the limit isolate their namespace', t => {
  const newest = { ...translatePolicy(policyOf('a/new', { ingress: [{}] })), createdAt: '2026-02-01T00:00:00Z' }
  const kept = withinLimits([newest, ...Array(NETWORK_POLICIES_MAX).fill(translatePolicy(policyOf('b/old')))])
  const node = startNode()
  apply(node, [...kept].map(([key, value]) => ({ kind: 'policy', key, value })))
  t.deepEqual([verdict(node, 0, 2), ...kept.keys()], ['denied', 'b/old', 'a/*'])
})

test('a workload is named after its Deployment or CronJob', t => {
  const workloadOf = (kind: string, name: string) =>
    translatePod({ ...podOf('a/p'),
      metadata: metadataOf('a/p', { labels: { 'pod-template-hash': '5d4' },
        ownerReferences: [{ kind, name, controller: true }] }) })!.workload
  t.deepEqual([workloadOf('ReplicaSet', 'web-5d4'), workloadOf('Job', 'backup-29453760'),
    workloadOf('StatefulSet', 'db-1'), workloadOf('Node', 'node1')], ['web', 'backup', 'db-1', 'p'])
})

test('annotations never displace the labels by which other nodes find a pod', t => {
  const own = taskLabels(`a/${'p'.repeat(200)}`)
  const many = Object.fromEntries(Array.from({ length: 32 }, (_, n) => [`key${n}`, 'v'.repeat(63)]))
  t.like(announcedLabels({ service: null, labels: { ...many, ...own } }), own)
})
