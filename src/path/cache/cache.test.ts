// Which frames use the flow cache. That it treats them as the ordinary path does is checked by twins.test-kit.ts.
import test from 'ava'
import { followTables } from '../conntrack/ageing.ts'
import { payloadOf, segmentOf, udp, udpFrame } from '../frames.test-kit.ts'
import { frame6, icmp6 } from '../ipv6.test-kit.ts'
import { Lab } from '../lab.test-kit.ts'
import { ACK, connect, got, serviceLab, SYN, tcpFrame, VIP } from '../lb/services.test-kit.ts'
import { testTwins } from './twins.test-kit.ts'

const hits = (lab: Lab): number[] => lab.hosts.map(host => host.count('flow_cache.hits'))

testTwins(6000)

test('single frames of a connection to a VIP hit in both directions; SYNs and batches do not', t => {
  const { client, lab, there } = serviceLab()
  connect(lab, client, [there], 5000)
  t.deepEqual(hits(lab), [1, 1], 'the last segment of the handshake')
  there.send(tcpFrame(there, client, [80, 5000], ACK))
  lab.run()
  t.deepEqual(got(client), ['10.0.1.100:80 > 10.0.1.2:5000'])
  t.deepEqual(hits(lab), [2, 2])
  client.send(tcpFrame(client, VIP, [5001, 80], SYN))
  lab.run()
  client.send(...[1, 2].map(n => tcpFrame(client, VIP, [5000, 80], ACK, payloadOf(n))))
  lab.run()
  t.is(got(there).length, 3)
  t.deepEqual(hits(lab), [2, 2])
})

test('IPv6 TCP, UDP and echoes hit, and a router advertisement between the same addresses is still dropped', t => {
  const { client, lab, one, there } = serviceLab([], 'rr', { ipv6: true })
  const frames = [frame6(client, there, 6, segmentOf(5000, 80, ACK)), frame6(client, there, 17, udp(1, 2, payloadOf(9))),
    frame6(client, there, 58, icmp6(128, 0, 1))].flatMap(frame => [frame, frame])
  for (const frame of [...frames, frame6(client, there, 58, icmp6(134, 0, 0, new Uint8Array(8)))]) {
    client.send(frame)
    lab.run()
  }
  t.deepEqual([there.takeAll(), hits(lab), one.drops()], [frames, [3, 3], { rogue_router: 1 }])
})

test('sparse frames keep hitting, and keep their learned MACs from expiring', t => {
  const lab = new Lab()
  const [a, b] = [lab.host(0).addEndpoint('10.0.1.2'), lab.host(1).addEndpoint('10.0.1.3')]
  const exchange = (): void => {
    for (const [from, to] of [[a, b], [b, a]] as const) {
      from.send(udpFrame(from, to, payloadOf(10)))
      lab.run()
    }
    lab.advance(100_000)
  }
  exchange()
  exchange()
  const before = hits(lab)
  for (let n = 0; n < 10; n++) exchange()
  t.deepEqual(hits(lab), before.map(count => count + 20))
  t.deepEqual(lab.hosts.map(host => host.count('fdb.aged')), [0, 0])
})

test('replies are translated while a flow waits for its backend after a restart', t => {
  const { client, lab, one, serve, there } = serviceLab()
  connect(lab, client, [there], 5000)
  serve()
  followTables(one.plane.flows, one.plane.tables, true, true)
  const before = one.count('flow_cache.hits')
  for (let n = 0; n < 2; n++) {
    there.send(tcpFrame(there, client, [80, 5000], ACK))
    lab.run()
    t.deepEqual(got(client), ['10.0.1.100:80 > 10.0.1.2:5000'])
  }
  t.is(one.count('flow_cache.hits'), before + 1)
})
