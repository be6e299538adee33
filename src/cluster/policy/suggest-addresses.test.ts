// For random observations, no suggested rule covers an internal address, and each connection gets a rule or a report.
import test from 'ava'
import { IpAddress, Prefix } from '../../base/ip.ts'
import { makeRandom, pick } from '../../base/prng.ts'
import { INGRESS_SUBNET6 } from '../networks/dual-stack.ts'
import { isAddressSelector, matchesTask } from './select.ts'
import { DIRECTIONS, type PeerSelector, policySpec } from './spec.ts'
import { type Observed, type ObservedTask, suggest } from './suggest.ts'
import { parsePeer, peerText } from './syntax.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 1)
/** The ingress network, the manager's gateway network, and networks with private and with public subnets. */
const KNOWN = ['10.0.0.0/24', '172.18.0.0/16', 'fd11::/64', '10.0.1.0/24', 'fd00:1::/64', '198.51.100.0/24',
  '2001:db8:1::/64']
/** A removed network and another node's gateway network. */
const UNKNOWN = ['10.0.9.0/24', '172.19.0.0/16', 'fd22::/64']
/** No node marks these. */
const IMPLIED = [INGRESS_SUBNET6, 'fe80::/64']
const OUTSIDE = ['192.168.56.0/24', '203.0.113.0/24', '2001:db8:2::/64']
const INTERNAL = [...KNOWN, ...UNKNOWN, ...IMPLIED].map(text => Prefix.tryParse(text)!)

const task = (name: string, service: string | null, labels = {}): ObservedTask => ({ name, service, labels,
  networks: ['net'] })
const TASKS = [task('api', 'api'), task('backup', null, { role: 'backup' }), task('bare', null),
  task('odd', null, { a: '\n' })]

function covers(selector: PeerSelector, range: Prefix): boolean {
  return isAddressSelector(selector) && Prefix.tryParse(selector.cidr)!.overlaps(range)
    && !(selector.except ?? []).map(text => Prefix.tryParse(text)!).some(one =>
      one.overlaps(range) && one.length <= range.length
    )
}

function matches(selector: PeerSelector, { network, peer }: Observed): boolean {
  if (!isAddressSelector(selector)) {
    return selector.network === undefined ? peer.task !== null && matchesTask(selector, peer.task)
      : selector.network === network
  }
  const address = IpAddress.tryParse(peer.address ?? '')
  return address !== null && covers(selector, new Prefix(address, address.family === 4 ? 32 : 128))
}

test(`suggested rules name no reusable address, and omit no connection silently (seed ${SEED})`, t => {
  const random = makeRandom(SEED)
  const of = <T>(values: readonly T[]): T => values[pick(random, values.length)]!
  const kinds = new Set<string>()
  for (let round = 0; round < 60; round++) {
    const [direction, hasOlderNode] = [of(DIRECTIONS), of([false, true])]
    const subnets = of([OUTSIDE, [...KNOWN, ...UNKNOWN, ...IMPLIED], []]).concat(of(OUTSIDE), of(KNOWN))
    const connections = Array.from({ length: of([1, 10, 100]) }, (): Observed => {
      const subnet = of(subnets)
      const address = of([true, true, true, false]) ? String(Prefix.tryParse(subnet)!.first.plus(1 + pick(random, 200)))
        : null
      const isInternal = hasOlderNode && of([false, true]) ? undefined
        : KNOWN.includes(subnet) || UNKNOWN.includes(subnet)
      return {
        direction,
        target: task('db', 'db'),
        network: of([null, null, null, null, 'net', 'ingress']),
        protocol: 'tcp',
        port: of([443, 443, 443, 5432]),
        verdict: of(['audited', 'denied'] as const),
        peer: { task: of([null, null, null, null, of(TASKS)]), address, isInternal },
      }
    })
    const { gaps, policies } = suggest({ connections, subnets: KNOWN, policies: [], candidates: [], closedNetworks: [],
      services: [], allowDenied: true })
    const rules = policies.flatMap(one =>
      policySpec.parse({ name: one.name, targets: [one.target], ingress: one.rules }).ingress!
    )
    t.true(rules.every(({ peers }) => peers.length > 0), `round ${round}: a rule allows any peer`)
    for (const selector of rules.flatMap(({ peers }) => peers)) {
      const text = peerText(selector)
      kinds.add(text.includes('/0,') ? 'internet' : text.split('=')[0]!)
      t.deepEqual(parsePeer(text), selector)
      t.deepEqual(INTERNAL.filter(range => covers(selector, range)).map(String), [], `round ${round}: ${text}`)
    }
    for (const one of connections) {
      const hasRule = rules.some(({ peers, ports }) =>
        ports.some(range => 'first' in range && range.first === one.port)
        && peers.some(selector => matches(selector, one))
      )
      const name = one.peer.task?.name ?? one.peer.address ?? 'unknown addresses'
      t.true(hasRule || gaps.some(gap => gap.includes(` ${name} on ${one.port}/tcp`)), `round ${round}: ${name}`)
    }
  }
  t.deepEqual([...kinds].sort(), ['cidr', 'internet', 'label', 'network', 'service'])
})
