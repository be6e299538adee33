// Conversations that a backend could mistake for each other. Each frame that arrives is compared with one that was built
// from scratch, checksums included.
import test, { type ExecutionContext } from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { formatIpv4, parseIpv4 } from '../../base/text.ts'
import { hexOf } from '../../wire/vectors.test-kit.ts'
import { DATAGRAMS_SECONDS, makeFlowMemory } from '../conntrack/memory.ts'
import { breathe } from '../engine.ts'
import type { Scheduler } from '../fib/rows.ts'
import { payloadOf, segmentOf, type Station, station, udp, viewOf } from '../frames.test-kit.ts'
import { fragments6, frame6, icmp6 } from '../ipv6.test-kit.ts'
import { Lab, LAB_FLOWS, type LabEndpoint, LabHost } from '../lab.test-kit.ts'
import { ACK, datagram, FIN, GATEWAY, icmpFrame, MARK, RST, serviceLab, serviceRow, SYN, tcpFrame, used,
  VIP } from './services.test-kit.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
const UDP = -1
const SECOND_VIP = station('10.0.1.101')

const FAMILIES = [{
  name: 'IPv4',
  portsAt: 34,
  frame: (from: Station, to: Station, ports: [number, number], flags: number) =>
    flags === UDP ? datagram(from, to, ports) : tcpFrame(from, to, ports, flags),
  refusal: (from: Station, to: Station, about: Uint8Array) =>
    icmpFrame(from, to, Uint8Array.of(3, 3, 0, 0, 0, 0, 0, 0, ...about.subarray(14))),
}, {
  name: 'IPv6',
  portsAt: 54,
  frame: (from: Station, to: Station, ports: [number, number], flags: number) =>
    flags === UDP
      ? frame6(from, to, 17, udp(...ports, payloadOf(8)))
      : frame6(from, to, 6, segmentOf(...ports, flags, 1, 1, new Uint8Array())),
  refusal: (from: Station, to: Station, about: Uint8Array) => frame6(from, to, 58, icmp6(1, 4, 0, about.subarray(14))),
}]
type Family = typeof FAMILIES[number]

const same = (t: ExecutionContext, got: Uint8Array[], wanted: Uint8Array[]) =>
  t.deepEqual(got.map(frame => hexOf(frame)), wanted.map(frame => hexOf(frame)))

function setUp(t: ExecutionContext, family: Family, where: 'here' | 'there') {
  const parts = serviceLab([], 'rr', { ipv6: true })
  const { client, lab, [where]: backend } = parts
  parts.serve(serviceRow([{ id: 0, address: backend.address }]),
    serviceRow([{ id: 1, address: backend.address }], 'rr', { mark: MARK + 1, address: parseIpv4(SECOND_VIP.address) }))
  const pass = (from: LabEndpoint, sent: Uint8Array[], to: LabEndpoint): Uint8Array[] => {
    from.send(...sent)
    lab.run()
    return to.takeAll()
  }
  /** Returns the source port that the backend sees. */
  const request = (to: Station, port: number, flags: number): number => {
    const got = pass(client, [family.frame(client, to, [port, 80], flags)], backend)
    const seen = viewOf(got[0]!).getUint16(family.portsAt)
    same(t, got, [family.frame(client, backend, [seen, 80], flags)])
    return seen
  }
  const reply = (seen: number, flags: number, from: Station, port: number) =>
    same(t, pass(backend, [family.frame(backend, client, [80, seen], flags)], client), [
      family.frame(from, client, [80, port], flags),
    ])
  /** Opens a conversation, and returns its port at the backend and a function that uses it once more. */
  const open = (to: Station, port: number, isUdp: boolean) => {
    const seen = request(to, port, isUdp ? UDP : SYN)
    reply(seen, isUdp ? UDP : SYN | ACK, to, port)
    const exchange = (flags = isUdp ? UDP : ACK) => {
      t.is(request(to, port, flags), seen)
      reply(seen, flags, to, port)
    }
    exchange()
    return { seen, exchange }
  }
  return { ...parts, backend, open, pass, reply, request }
}

for (const family of FAMILIES) {
  for (const where of ['here', 'there'] as const) {
    const place = `${family.name}, backend ${where}`
    for (const isUdp of [false, true]) {
      test(`the first conversation keeps its port, in any order: ${isUdp ? 'UDP' : 'TCP'}, ${place}`, t => {
        const { backend, one, open } = setUp(t, family, where)
        const orders = [[backend, VIP, SECOND_VIP], [VIP, backend, SECOND_VIP], [VIP, SECOND_VIP, backend]]
        for (const [n, order] of orders.entries()) {
          const all = order.map(to => open(to, 40_000 + n, isUdp))
          t.is(all[0]!.seen, 40_000 + n)
          t.is(new Set(all.map(({ seen }) => seen)).size, 3)
          for (const { exchange } of [...all, ...all]) exchange()
        }
        t.deepEqual([one.drops(), one.count('flows.remapped')], [{}, 6])
      })
    }

    test(`a direct connection that the node has forgotten survives a SYN with its ports: ${place}`, t => {
      const { backend, client, lab, open, pass, reply, request } = setUp(t, family, where)
      const direct = open(backend, 40_000, false)
      for (const port of [1, 2]) {
        lab.advance(DATAGRAMS_SECONDS * 1000)
        request(backend, port, SYN)
      }
      t.is(request(VIP, 40_000, SYN), 40_000)
      reply(40_000, ACK, VIP, 40_000)
      t.deepEqual(pass(client, [family.frame(client, VIP, [40_000, 80], RST)], backend), [])
      direct.exchange()
      t.not(open(VIP, 40_000, false).seen, 40_000)
      direct.exchange()
    })

    test(`a direct connection takes the port of one that has ended, and needs no flow: ${place}`, t => {
      const { backend, one, open } = setUp(t, family, where)
      open(VIP, 40_000, false).exchange(FIN | ACK)
      t.deepEqual([open(backend, 40_000, false).seen, used(one)], [40_000, 0])
    })

    test(`datagrams that the client never replies to keep their source: ${place}`, t => {
      const { backend, open, reply } = setUp(t, family, where)
      reply(7946, UDP, backend, 7946)
      t.not(open(VIP, 7946, true).seen, 7946)
      reply(7946, UDP, backend, 7946)
    })

    test(`ICMP errors reach the direct conversation that they are about: ${place}`, t => {
      const { backend, client, open, pass } = setUp(t, family, where)
      open(VIP, 40_000, true)
      const { seen } = open(backend, 40_000, true)
      const aboutReply = (
        port: number,
      ) => [family.refusal(client, backend, family.frame(backend, client, [80, port], UDP))]
      const aboutRequest = (
        port: number,
      ) => [family.refusal(backend, client, family.frame(client, backend, [port, 80], UDP))]
      same(t, pass(client, aboutReply(40_000), backend), aboutReply(seen))
      same(t, pass(backend, aboutRequest(seen), client), aboutRequest(40_000))
    })
  }
}

test('a direct conversation with another port keeps it for fragmented datagrams', t => {
  const { backend, client, open, pass } = setUp(t, FAMILIES[1]!, 'there')
  open(VIP, 40_000, true)
  const { seen } = open(backend, 40_000, true)
  const large = (from: Station, to: Station, ...ports: [number, number]) =>
    fragments6(frame6(from, to, 17, udp(...ports, payloadOf(3000))), 1232)
  same(t, pass(client, large(client, backend, 40_000, 80), backend), large(client, backend, seen, 80))
  same(t, pass(backend, large(backend, client, 80, seen), client), large(backend, client, 80, 40_000))
})

test('a privileged port stays privileged, and no other becomes so', t => {
  const { backend, open } = setUp(t, FAMILIES[0]!, 'here')
  for (const port of [1, 700, 1023, 1024, 33_280, 65_535]) {
    const seen = [backend, VIP, SECOND_VIP].map(to => open(to, port, false).seen)
    t.deepEqual(seen.map(one => one < 1024), seen.map(() => port < 1024))
  }
})

/** Three nodes with a published port. The only task is on the last one. */
function ingressLab(isPreserving: boolean, scheduler: Scheduler = 'rr', capacity = LAB_FLOWS) {
  const lab = new Lab({ hosts: 3, strict: true, ipv6: true,
    ...capacity !== LAB_FLOWS && { flows: { memories: [makeFlowMemory(capacity)], mine: 0, capacity } } })
  const nodes = lab.hosts.map((host, n) => host.addEndpoint(`10.0.1.${2 + n}`, { role: 'host' }))
  const task = lab.host(2).addEndpoint('10.0.1.9', { role: 'published' })
  for (const { rows } of lab.hosts) {
    Object.assign(rows.networks[0]!, { gateway: parseIpv4(GATEWAY.address), isIngress: true })
    rows.services = [serviceRow([{ id: 0, address: task.address }], scheduler)]
    rows.published = [6, 17].map(protocol => ({ protocol, port: 8080, mark: MARK, target: 80, isPreserving }))
  }
  lab.share()
  const ends = (n: number,
    client: string): [Station, Station] => [{ ...station(client), mac: nodes[n]!.mac }, {
    ...station(`192.168.56.1${n}`),
    mac: nodes[n]!.mac,
  }]
  const { frame } = FAMILIES[0]!
  /** Returns the frame that the task gets. */
  const request = (n: number, client: string, port: number, flags: number): Uint8Array | undefined => {
    nodes[n]!.send(frame(...ends(n, client), [port, 8080], flags))
    lab.run()
    return task.takeAll()[0]
  }
  /** Returns the IP packets that come out of each node. */
  const send = (sent: Uint8Array): string[][] => {
    task.send(sent)
    lab.run()
    return nodes.map(node => node.takeAll().map(one => hexOf(one.subarray(14))))
  }
  const peerOf = (got: Uint8Array): Station => ({ ...station(formatIpv4(viewOf(got).getInt32(26))),
    ...isPreserving && { mac: GATEWAY.mac } })
  const reply = (got: Uint8Array, flags: number) => send(frame(task, peerOf(got), [80, portOf(got)], flags))
  const replyFrom = (n: number, client: string, port: number, flags: number) => {
    const [to, from] = ends(n, client)
    return nodes.map((_, m) => m === n ? [hexOf(frame(from, to, [8080, port], flags).subarray(14))] : [])
  }
  return { lab, nodes, task, ends, peerOf, request, reply, replyFrom, send }
}

const portOf = (frame: Uint8Array): number => viewOf(frame).getUint16(34)
const CLIENT = '198.51.100.9'

test('a thousand clients of a published port can have the same source port', t => {
  const { request } = ingressLab(false)
  for (const port of [123, 51_820]) {
    const seen = Array.from({ length: 1000 }, (_, n) => request(0, `198.51.${n >> 8}.${n & 255}`, port, UDP))
    t.is(new Set(seen.map(got => got && portOf(got))).size, 1000)
  }
})

test('clients that count through the same source ports all get one', t => {
  const { lab, request } = ingressLab(false, 'rr', 1024)
  for (let port = 2048; port < 2176; port++) for (let n = 0; n < 5; n++) request(2, `198.51.100.${n}`, port, UDP)
  t.deepEqual(lab.host(2).drops(), {})
})

test('ended connections do not use up the ports of a node', t => {
  const { ends, lab, nodes, task } = ingressLab(false, 'rr', 1 << 17)
  let arrived = 0
  for (let client = 0; client < 66; client++) {
    const frames = [SYN, RST].map(flags => tcpFrame(...ends(2, `198.51.100.${client}`), [0, 8080], flags))
    for (let port = 40_000; port < 41_000; port++) {
      for (const frame of frames) viewOf(frame).setUint16(34, port)
      nodes[2]!.send(...frames.map(frame => frame.slice()))
    }
    lab.run()
    arrived += task.takeAll().length
  }
  t.is(arrived, 2 * 66_000)
  t.deepEqual(lab.host(2).drops(), {})
})

for (const [first, answer, later] of [[SYN, SYN | ACK, ACK], [UDP, UDP, UDP]] as const) {
  test(`source=preserve: one client port talks to every node at once: ${first === UDP ? 'UDP' : 'TCP'}`, t => {
    for (const order of [[0, 1, 2], [2, 1, 0]]) {
      const { reply, replyFrom, request, task } = ingressLab(true)
      const opened = order.map(n => request(n, CLIENT, 40_000, first)!)
      t.is(portOf(opened[0]!), 40_000)
      t.is(new Set(opened.map(portOf)).size, 3)
      for (const [k, n] of order.entries()) {
        t.deepEqual(reply(opened[k]!, answer), replyFrom(n, CLIENT, 40_000, answer))
        same(t, [request(n, CLIENT, 40_000, later)!.subarray(14)],
          [FAMILIES[0]!.frame(station(CLIENT), task, [portOf(opened[k]!), 80], later).subarray(14)])
      }
    }
  })
}

test('source=preserve: an error about the second conversation reaches its client', t => {
  const { ends, peerOf, request, send, task } = ingressLab(true)
  const { frame, refusal } = FAMILIES[0]!
  request(0, CLIENT, 40_000, UDP)
  const got = request(1, CLIENT, 40_000, UDP)!
  const [client, node] = ends(1, CLIENT)
  t.deepEqual(send(refusal(task, peerOf(got), got)),
    [[], [hexOf(refusal(node, client, frame(client, node, [40_000, 8080], UDP)).subarray(14))], []])
})

test('source=preserve with Maglev: a conversation that moves to another node keeps its port, a new one does not', t => {
  const { reply, replyFrom, request } = ingressLab(true, 'maglev')
  for (const [first, later] of [[SYN, ACK], [UDP, UDP]] as const) {
    request(0, CLIENT, 40_000, first)
    const moved = request(1, CLIENT, 40_000, later)!
    t.is(portOf(moved), 40_000)
    t.deepEqual(reply(moved, later), replyFrom(1, CLIENT, 40_000, later))
  }
  request(0, CLIENT, 40_001, SYN)
  t.not(portOf(request(1, CLIENT, 40_001, SYN)!), 40_001)
})

test('in any mix of conversations, whichever worker gets each packet, none takes the port of an open one', async t => {
  const step = fc.record({ target: fc.nat(2), port: fc.constantFrom(40_000, 44_536, 64_712, 7744), isUdp: fc.boolean(),
    closes: fc.boolean(), workers: fc.nat(255) })
  await fc.assert(
    fc.property(fc.constantFrom(...FAMILIES), fc.array(step, { minLength: 40, maxLength: 120 }), (family, steps) => {
      const lab = new Lab({ hosts: 0 })
      const memories = [0, 1].map(() => makeFlowMemory(256))
      const workers = memories.map((_, mine) => {
        const host = new LabHost(1, lab, { ipv6: true, flows: { memories, mine, capacity: 256 } })
        const ends = [host.addEndpoint('10.0.1.2'), host.addEndpoint('10.0.1.3')] as const
        host.rows.services = [VIP, SECOND_VIP].map(({ address }, id) =>
          serviceRow([{ id, address: '10.0.1.3' }], 'rr', { mark: MARK + id, address: parseIpv4(address) })
        )
        host.adopt()
        return { host, ends }
      })
      const [client, backend] = workers[0]!.ends
      const open = new Map<string, number>()
      for (const { closes, isUdp, port, target, workers: choices } of steps) {
        let turn = 0
        const pass = (side: 0 | 1, frame: Uint8Array): Uint8Array[] => {
          const { ends, host } = workers[choices >> turn++ & 1]!
          ends[side].send(frame)
          breathe(host.plane, host.waiter, 0)
          return ends[1 - side]!.takeAll()
        }
        const to = [backend, VIP, SECOND_VIP][target]!
        const name = `${isUdp} ${target} ${port}`
        const exchange = (flags: number, replyFlags: number): void => {
          const seen = viewOf(pass(0, family.frame(client, to, [port, 80], flags))[0]!).getUint16(family.portsAt)
          if (open.has(name)) t.is(seen, open.get(name)!, `${name} keeps its port`)
          else
            t.false([...open].some(([other, held]) => held === seen && other.startsWith(`${isUdp}`)),
              `${name} has its own port`)
          open.set(name, seen)
          same(t, pass(1, family.frame(backend, client, [80, seen], replyFlags)), [
            family.frame(to, client, [80, port], replyFlags),
          ])
        }
        if (isUdp) exchange(UDP, UDP)
        else {
          if (!open.has(name)) exchange(SYN, SYN | ACK)
          exchange(ACK, ACK)
          if (!closes) continue
          exchange(FIN | ACK, FIN | ACK)
          open.delete(name)
        }
      }
    }), { seed: SEED, numRuns: 20 },
  )
})
