// Compares the packet path with a plain reference, for random rules, peers and flows; and feeds it damaged frames.
import test from 'ava'
import { IpAddress } from '../../base/ip.ts'
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import { parseIpv4 } from '../../base/text.ts'
import { TableEditor } from '../fib/editor.ts'
import { applyPatch } from '../fib/heap.ts'
import { makeTables } from '../fib/tables.ts'
import { bytes6, FAMILIES, fragments6, text6, words6 } from '../ipv6.test-kit.ts'
import type { LabEndpoint, LabHost } from '../lab.test-kit.ts'
import { ACK, serviceLab, serviceRow, SYN, VIP } from '../lb/services.test-kit.ts'
import { adoptTables } from '../plane.ts'
import { addConnection, connectionBytes, findConnection, hashKey, KEY_WORDS, makeConnections } from './connections.ts'
import { allow, ANY, arrivals, cidr, enforce, guard, packets, port, reportsOf } from './policy.test-kit.ts'
import type { RulePeer, RulePort, RuleSetRow } from './rows.ts'

const PORTS = [1, 53, 79, 80, 81, 443, 65_535]
const GROUPS = [1, 2, 3, 4]
const ADDRESSES = ['10.0.1.2', '10.0.1.3', '10.0.1.9', '10.0.1.10']
const ipv6Of = (address: string): string => text6(bytes6(words6(address)), 0)

type Task = { host: LabHost; end: LabEndpoint; groups: number[]; ingress?: RuleSetRow; egress?: RuleSetRow }
type Flow = { from: Task; to: Task; family: 0 | 1; protocol: 'tcp' | 'udp' | 'icmp' | 'gre'; port: number; source: number }

const oneOf = <T>(random: Random32, list: readonly T[]): T => list[pick(random, list.length)]!
const some = <T>(random: Random32, most: number, make: () => T): T[] => Array.from({ length: pick(random, most + 1) }, make)

function randomPrefix(random: Random32): string {
  const address = oneOf(random, ADDRESSES)
  return pick(random, 2) === 0 ? `${address}/${oneOf(random, [0, 8, 28, 29, 31, 32])}`
    : `${ipv6Of(address)}/${oneOf(random, [0, 33, 64, 96, 125, 127, 128])}`
}

function randomSet(random: Random32): RuleSetRow | undefined {
  const peer = (): RulePeer => oneOf<RulePeer>(random, [ANY, { kind: 'network', network: pick(random, 3) },
    { kind: 'group', group: oneOf(random, GROUPS) }, { kind: 'group', group: oneOf(random, GROUPS) },
    cidr(randomPrefix(random)), cidr(randomPrefix(random), ...some(random, 2, () => randomPrefix(random)))])
  const range = (): RulePort => {
    const [a, b] = [oneOf(random, PORTS), oneOf(random, PORTS)]
    return oneOf<RulePort>(random, [{ protocol: 'icmp' }, port(oneOf(random, ['tcp', 'udp']), a),
      port(oneOf(random, ['tcp', 'udp']), Math.min(a, b), Math.max(a, b))])
  }
  return pick(random, 3) === 0 ? undefined : { isAudit: pick(random, 4) === 0, policy: 50,
    rules: some(random, 8, () => ({ policy: 1 + pick(random, 9), peers: some(random, 3, peer), ports: some(random, 3, range) })) }
}

/** The reference: "verdict policy". */
function expected(set: RuleSetRow | undefined, peer: Task, flow: Flow): string {
  if (set === undefined) return 'allowed 0'
  const address = IpAddress.tryParse(flow.family === 0 ? peer.end.address : ipv6Of(peer.end.address))!
  const isPeer = (one: RulePeer): boolean => one.kind === 'any' || (one.kind === 'network' ? one.network === 0
    : one.kind === 'group' ? peer.groups.includes(one.group)
      : one.cidr.contains(address) && !one.except.some(prefix => prefix.contains(address)))
  const isPort = (one: RulePort): boolean => one.protocol === flow.protocol
    && (one.protocol === 'icmp' || (one.first <= flow.port && flow.port <= one.last))
  const allowing = set.rules.filter(({ peers, ports }) => peers.some(isPeer) && (ports.length === 0 || ports.some(isPort)))
  return allowing.length > 0 ? `allowed ${Math.min(...allowing.map(({ policy }) => policy))}`
    : `${set.isAudit ? 'audited' : 'denied'} ${set.policy}`
}

/** The verdicts at the client and, unless that denies it, at the server. */
function expectedVerdicts(flow: Flow): string[] {
  const egress = `egress ${expected(flow.from.egress, flow.to, flow)}`
  return egress.includes('denied') ? [egress] : [egress, `ingress ${expected(flow.to.ingress, flow.from, flow)}`]
}

function framesOf({ family, from: { end: from }, port: number, protocol, source, to: { end: to } }: Flow, isVirtual: boolean) {
  const { ping, pong, tcp, udp } = packets(FAMILIES[family])
  const target = isVirtual ? VIP : to
  if (protocol === 'tcp') {
    return { first: tcp(from, target, [source, number], SYN), next: tcp(from, target, [source, number], ACK),
      reply: tcp(to, from, [number, source], ACK) }
  }
  const [first, reply] = protocol === 'udp' ? [udp(from, target, [source, number]), udp(to, from, [number, source])]
    : protocol === 'icmp' ? [ping(from, to, source), pong(to, from, source)]
      : [FAMILIES[family].frame(from, to, 47, new Uint8Array(8)), FAMILIES[family].frame(to, from, 47, new Uint8Array(8))]
  return { first, next: first, reply }
}

for (const seed of [1, 2, 3, 4]) {
  test(`verdicts, policies and revocation equal the reference, with patched tables (seed ${seed})`, t => {
    const random = makeRandom(seed)
    const { beyond, client, here, lab, one, there, two } = serviceLab(undefined, 'rr', { ipv6: true })
    const tasks: Task[] = [client, here, there, beyond].map((end, n) => ({ host: n < 2 ? one : two, end, groups: [] }))
    const updates = lab.hosts.map(host => {
      const editor = new TableEditor(seed)
      let words: Int32Array = new Int32Array()
      editor.setNetwork(0, host.rows.networks[0]!)
      editor.setMember('peer', host.rows.members[0]!)
      host.rows.remotes!.forEach((row, n) => editor.setRemote(String(n), row))
      editor.setService(host.rows.services![0]!.mark, host.rows.services![0]!)
      return (): void => {
        tasks.forEach(({ egress, end, groups, host: owner, ingress }, n) => {
          editor.policy.setPeer(end.address, groups.length === 0 ? null : { network: 0, address: parseIpv4(end.address), groups })
          if (owner !== host) return
          editor.policy.setRuleSet(2 * n + 1, ingress ?? null)
          editor.policy.setRuleSet(2 * n + 2, egress ?? null)
          editor.setPort(end.slot, { ...host.rows.ports[end.slot]!,
            guard: { task: n, ingress: ingress ? 2 * n + 1 : 0, egress: egress ? 2 * n + 2 : 0 } })
        })
        const update = editor.commit(1)
        words = applyPatch(words, update)
        adoptTables(host.plane, makeTables(words), update)
      }
    })
    const seen = new Set<string>()
    let open: { flow: Flow; frames: ReturnType<typeof framesOf> }[] = []
    for (let round = 0, source = 1024; round < 40; round++) {
      for (const task of tasks) {
        Object.assign(task, { groups: some(random, 3, () => oneOf(random, GROUPS)), ingress: randomSet(random), egress: randomSet(random) })
      }
      for (const update of updates) update()
      if (round === 0) lab.advance(60_000) // no flow is older than the rules
      for (const { flow, frames } of open) {
        const passes = +!expectedVerdicts(flow).join().includes('denied')
        t.deepEqual([arrivals(lab, flow.to.end, flow.from.end, frames.reply), arrivals(lab, flow.from.end, flow.to.end, frames.next)],
          [passes, passes], `round ${round}: an earlier ${flow.protocol} connection`)
      }
      open = []
      for (let n = 0; n < 20; n++) {
        const from = oneOf(random, tasks)
        const to = oneOf(random, tasks.filter(task => task !== from))
        // Without ports, two tasks have only one connection, so it is always opened by the same side.
        const protocol = oneOf(random, ['tcp', 'udp', 'icmp', tasks.indexOf(from) < tasks.indexOf(to) ? 'gre' : 'tcp'] as const)
        const flow: Flow = { from, to, family: oneOf(random, [0, 1]), protocol, port: oneOf(random, PORTS), source: source++ }
        const frames = framesOf(flow, to.end === there && pick(random, 2) === 0)
        const verdicts = expectedVerdicts(flow)
        const passes = +!verdicts.join().includes('denied')
        lab.hosts.forEach(reportsOf)
        t.is(arrivals(lab, from.end, to.end, frames.first), passes, `round ${round}, flow ${n}`)
        const reported = lab.hosts.flatMap(reportsOf).map(({ direction, policy, verdict }) => `${direction} ${verdict} ${policy}`)
        if (protocol !== 'gre') t.deepEqual(reported.sort(), verdicts, `round ${round}, flow ${n}`)
        for (const verdict of verdicts) seen.add(verdict.replace(/ \d+$/, ''))
        if (passes === 0) continue
        t.is(arrivals(lab, to.end, from.end, frames.reply), 1)
        open.push({ flow, frames })
      }
    }
    t.is(seen.size, 6, 'each verdict occurs in each direction')
  })
}

test('of damaged frames, a closed task gets only ARP, NDP, MLD and IGMP', t => {
  const random = makeRandom(5)
  const { client, lab, one, serve, there, two } = serviceLab([], 'rr', { ipv6: true, strict: false })
  serve(serviceRow([]))
  guard(one, client, { ingress: enforce() })
  guard(two, there, { ingress: enforce(allow(cidr('192.0.2.0/32'))) })
  const samples = FAMILIES.map(packets).flatMap(({ error, ping, pong, tcp, udp }) => [
    tcp(client, there, [40_000, 80], SYN), udp(client, there, [40_000, 53]), ping(client, there, 1), pong(client, there, 1),
    error(client, there, udp(there, client, [53, 40_000])),
  ]).concat(fragments6(packets(FAMILIES[1]).udp(client, there, [1, 2], 40), 16, 1))
  const isExempt = (frame: Uint8Array): boolean => frame[13] === 0x06 || (frame[13] === 0 ? frame[23] === 2
    : [130, 131, 132, 133, 134, 135, 136, 137, 143].includes(frame[54]!) || frame[20] === 44)
  for (let n = 0; n < 5000; n++) {
    const frame = oneOf(random, samples).slice()
    for (let left = 1 + pick(random, 3); left > 0; left--) frame[12 + pick(random, frame.length - 12)] = oneOf(random, [0, 44, 60, random()])
    // TCP in mid-stream may belong to a connection that the task opened before it was selected.
    if (frame[13] === 0 ? frame[23] === 6 && frame[47] !== SYN : frame[20] === 6 && frame[67] !== SYN) continue
    client.send(frame.subarray(0, pick(random, 8) === 0 ? 14 + pick(random, frame.length - 14) : frame.length))
    lab.run()
    for (const got of there.takeAll()) if (!isExempt(got)) t.fail(Buffer.from(got).toString('hex'))
  }
  t.true(two.drops()['policy_ingress']! > 2000)
})

test('the connection table takes at least 75% of its size before the first refusal', t => {
  const capacity = 32_768
  const memory = new SharedArrayBuffer(connectionBytes(capacity))
  new Int32Array(memory)[0] = 7 // the seed
  const table = makeConnections({ memory, capacity, clockBase: 0, session: 0 })
  const key = new Int32Array(KEY_WORDS)
  const keyed = (n: number): [Int32Array, number] => [key.fill(n, 3, 4), hashKey(table.seed, key)]
  let count = 0
  while (addConnection(table, ...keyed(count), 0, 1) >= 0) count += 1
  t.log(count / capacity)
  t.true(count >= 0.75 * capacity)
  t.true(Array.from({ length: count }, (_, n) => findConnection(table, ...keyed(n), 1)).every(found => found >= 0))
})
