// The nftables rules for the veth pairs of selected tasks, and what is read from their log.
import { isDeepStrictEqual } from 'node:util'
import test from 'ava'
import fc from '../../../base/fast-check.test-kit.ts'
import { fromUint32, parseIp, Prefix } from '../../../base/ip.ts'
import { ipPacket, TCP, transport } from '../../../wire/translate.test-kit.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { chainDigests, changedChains } from '../host/nft-changes.ts'
import { connectionOf } from './gateway-log.ts'
import { Chains, type DevicePolicy, gatewayRules, hasSameRules, kernelTestsOf, POLICY_TABLE } from './gateway-rules.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
const WEB: DevicePolicy = { name: 'web', audit: false, egress: [{ peers: [{ service: 'db' }], ports: [] }] }

const rulesOf = (...policies: DevicePolicy[]) => gatewayRules([{ name: 'tmg0', policies }], () => ['10.0.0.1/32'])
const textOf = (...policies: DevicePolicy[]): string => JSON.stringify(rulesOf(...policies))

test('a rule with only task selectors allows nothing on an egress interface', t => {
  t.notRegex(textOf(WEB), /egress allowed/)
  t.regex(JSON.stringify(gatewayRules([{ name: 'tmr0', policies: [WEB], pod: { tap: 'tmt0', network: 'n' } }],
    () => ['10.0.0.1/32'])), /"set":\["10\.0\.0\.1"\]/)
})

test('an audit policy drops nothing, and allows nothing beside an enforcing one', t => {
  const open: DevicePolicy = { name: 'open', audit: true, egress: [{ peers: [], ports: [] }] }
  t.notRegex(textOf({ ...WEB, audit: true }), /"drop"/)
  t.is(textOf(WEB, open), textOf(WEB))
})

test('a kernel without fib and log gets rules that need neither, and that still deny', t => {
  const host = { addresses: [{ address: '192.0.2.1' }], leased: [], missingModules: new Set(['fibInet', 'log']) }
  const policies = [{ ...WEB, ingress: [], egress: [{ peers: [{ fqdn: 'example.com' }], ports: [] }] }]
  const devices = [{ name: 'tmr0', policies, pod: { tap: 'tmt0', network: 'n' } }, { name: 'tmg0', policies }]
  const text = JSON.stringify(gatewayRules(devices, () => [], new Chains(kernelTestsOf(host))))
  t.notRegex(text, /"(fib|log)":/)
  t.regex(text, /"allow the node of a pod"[^\]]*"192\.0\.2\.1"\]/)
  t.regex(text, /"deny egress"[^\]]*"drop"/)
})

/** The comments of the rules that a packet of the device meets first in a base chain. */
function commentsIn(hook: string, pod?: { tap: string; network: string }): string[] {
  const rules = gatewayRules([{ name: 'tm0', policies: [{ ...WEB, ingress: [] }], pod }], () => [])
    .flatMap(({ add }) => add?.rule ?? [])
  const from = (name: string): string[] => rules.filter(({ chain }) => chain === name).flatMap(({ comment, expr }) =>
    expr.length > 1 ? comment : from(/"target":"(.*?)"/.exec(JSON.stringify(expr))?.[1] ?? ''))
  return from(hook)
}

const HOOKS = ['input-from-tasks', 'forward-from-tasks', 'output-to-tasks', 'forward-to-tasks']
const POD = { tap: 'tmt0', network: 'n' }

test('neighbor discovery is exempt only between a task and its host', t => {
  for (const pod of [undefined, POD]) {
    t.deepEqual(HOOKS.filter(hook => commentsIn(hook, pod).includes('allow neighbor discovery')),
      ['input-from-tasks', 'output-to-tasks'])
  }
})

test('the node is exempt only for pods, and not for what it forwards', t => {
  t.deepEqual([undefined, POD].map(pod => HOOKS.filter(hook => commentsIn(hook, pod).includes('allow the node of a pod'))),
    [[], ['output-to-tasks']])
})

test('replicas share their chains', t => {
  const devices = Array.from({ length: 1000 }, (_, n) => ({ name: `tmg${n}`, policies: [WEB] }))
  t.is(gatewayRules(devices, () => []).length, rulesOf(WEB).length)
})

test('tasks whose policies allow only other tasks share their chains', t => {
  const devices = Array.from({ length: 100 }, (_, n) => ({ name: `tmg${n}`, policies: [{ ...WEB, name: `p${n}` }] }))
  t.is(gatewayRules(devices, () => []).length, rulesOf(WEB).length)
})

test('devices with the same rules give the same table', async t => {
  const rules = fc.constantFrom(undefined, ...[[], [{ service: 'a' }], [{ fqdn: 'example.com' }], [{ cidr: '192.0.2.0/24' }]]
    .map(peers => [{ peers, ports: [] }]), [])
  const policy = fc.record({ name: fc.constantFrom('p', 'q'), audit: fc.boolean(), ingress: rules, egress: rules })
  const devices = await fc.sample(fc.record({ name: fc.constant('tm0'), pod: fc.constantFrom(POD, undefined),
    policies: fc.array(policy, { minLength: 1, maxLength: 2 }) }), 200)
  const tables = devices.map(one => JSON.stringify(gatewayRules([one], () => ['10.0.0.1/32'])))
  const firstLike = devices.map(one => devices.findIndex(other => hasSameRules(one, other)))
  t.true(firstLike.every((first, n) => tables[first] === tables[n]))
  t.true(firstLike.some((first, n) => !isDeepStrictEqual(devices[first], devices[n])))
})

const podOf = (n: number) => ({ name: `tmr${n}`, pod: { ...POD, tap: `tmt${n}` },
  policies: [{ ...WEB, name: `p${n}`, egress: [{ peers: [{ service: String(n) }], ports: [] }] }] })

test('a new pod changes as many rules among 100 pods as among 2', t => {
  const changesAmong = (length: number): number => {
    const [pods, chains] = [Array.from({ length }, (_, n) => podOf(n)), new Chains()]
    const [before, after] = [pods.slice(1), pods].map(some => gatewayRules(some, () => ['10.0.0.1/32'], chains))
    return changedChains(POLICY_TABLE, after, chainDigests(before), chainDigests(after)).length
  }
  t.is(changesAmong(100), changesAmong(2))
})

test('writing only the changed chains leaves the same rules as writing all, and reuses their names', async t => {
  const some = fc.shuffledSubarray([0, 1, 2, 3], { minLength: 1 })
  const byChain = rules => Object.groupBy(rules, ({ chain }) => chain)
  const [chains, used] = [new Chains(), new Set()]
  let [kernel, before] = [[], chainDigests([])]
  for (const [pods, withPeer] of await fc.sample(fc.tuple(some, some), 30)) {
    const all = gatewayRules(pods.map(podOf), ({ service }) => withPeer.includes(Number(service)) ? ['10.0.0.1/32'] : [], chains)
    for (const { add, flush } of changedChains(POLICY_TABLE, all, before, chainDigests(all))) {
      kernel = kernel.filter(({ chain }) => chain !== flush?.chain.name).concat(add?.rule ?? [])
    }
    before = chainDigests(all)
    t.true(isDeepStrictEqual(byChain(kernel), byChain(all.flatMap(({ add }) => add?.rule ?? []))))
    for (const { add } of all) if (add?.chain?.name.startsWith('check-')) used.add(add.chain.name)
  }
  t.true(used.size <= 26, 'the chains of four pods')
})

test('a plan that reuses earlier chains equals a fresh one, apart from their names', async t => {
  const pods = (namespace: string) => ({ pods: { namespace, namespaceLabels: [], labels: [] } })
  const peer = fc.constantFrom({ service: 'a' }, pods('a'), pods('b'), { fqdn: 'example.com' }, { cidr: '192.0.2.0/24' })
  const rules = fc.option(fc.array(peer.map(one => ({ peers: [one], ports: [] })), { maxLength: 2 }), { nil: undefined })
  const policy = fc.record({ name: fc.constantFrom('p', 'q'), audit: fc.boolean(), ingress: rules, egress: rules })
  const device = fc.record({ pod: fc.constantFrom(POD, undefined), policies: fc.subarray(await fc.sample(policy, 5)) })
  const renumbered = (commands: object[], names = new Map()) => JSON.stringify(commands)
    .replaceAll(/check-\d+/g, name => names.get(name) ?? names.set(name, names.size).get(name))
  const chains = new Chains()
  for (const [round, some] of (await fc.sample(fc.array(device, { maxLength: 4 }), 60)).entries()) {
    const devices = some.map((one, n) => ({ ...one, name: `tm${n}` }))
    const localPeers = () => round % 3 === 0 ? [] : [`10.0.0.${round}/32`]
    chains.add(devices.slice(0, 1), localPeers)
    t.is(renumbered(gatewayRules(devices, localPeers, chains)), renumbered(gatewayRules(devices, localPeers)))
  }
})

test('the address set of a rule is its CIDRs without their exceptions, in disjoint ranges', async t => {
  const cidr = fc.tuple(fc.nat(63), fc.integer({ min: 26, max: 32 })).map(([n, bits]) => new Prefix(fromUint32(n), bits))
  await fc.assert(fc.property(fc.array(fc.tuple(cidr, fc.array(cidr, { maxLength: 4 })), { minLength: 1 }), selectors => {
    const peers = selectors.map(([one, except]) => ({ cidr: String(one), except: except.map(String) }))
    const [, set = '[]'] = /"daddr"}},"right":{"set":(.*?)}}},/.exec(textOf({ ...WEB, egress: [{ peers, ports: [] }] })) ?? []
    const ranges = (JSON.parse(set) as (string | { range: string[] })[])
      .map(one => (typeof one === 'string' ? [one, one] : one.range).map(text => parseIp(text).value))
    return Array.from({ length: 64 }, (_, n) => fromUint32(n)).every(address =>
      ranges.filter(([first, last]) => first! <= address.value && address.value <= last!).length
      === +selectors.some(([one, except]) => one.contains(address) && !except.some(hole => hole.contains(address))))
  }), { seed: SEED })
  t.pass()
})

test('a logged packet names the task, the peer and the port', t => {
  for (const [from, to] of [['172.18.0.3', '192.0.2.1'], ['fd00::3', '2001:db8::1']] as const) {
    const ends = { source: octetsOfIp(from), destination: octetsOfIp(to), ports: [5000, 443] as const }
    const packet = Buffer.from(ipPacket(ends, TCP, transport(ends, TCP, new Uint8Array(500)))).subarray(0, 128)
    t.deepEqual(connectionOf({ prefix: 'egress allowed web', packet }),
      { direction: 'egress', verdict: 'allowed', allowedBy: 'web', task: from, peer: to, protocol: 'tcp', port: 443,
        sourcePort: 5000 })
    t.like(connectionOf({ prefix: 'ingress denied', packet }), { task: to, peer: from, allowedBy: null })
    t.is(connectionOf({ prefix: 'another program', packet }), null)
  }
})

test('no logged packet makes the reader throw', async t => {
  await fc.assert(fc.property(fc.constantFrom(0x45, 0x4f, 0x60), fc.constantFrom(0, 6, 43, 44, 60),
    fc.uint8Array({ maxLength: 128, size: 'max' }), (first, next, bytes) => {
      const packet = Buffer.from(bytes)
      packet[0] = first
      packet[6] = packet[9] = next
      connectionOf({ prefix: 'egress denied', packet })
    }), { seed: SEED, numRuns: 2000 })
  t.pass()
})
