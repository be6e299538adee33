// tshark verifies the checksum of every IPv6 packet between two tasks, directly and through a VIP.
import type { Test } from 'tap'
import { ipv6Of } from '../../src/cluster/networks/dual-stack.ts'
import { useLab } from '../harness/lab.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { BULK, type Tcpdump, tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { ONE_REPLY, ping } from '../harness/traffic.ts'
import { echoUdp } from '../harness/udp-echo.ts'
import { setOffloads } from '../harness/underlay.ts'
import { CLIENT, createService, NETWORK } from './dual-stack-service.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: {
  tools: ['ping', 'curl', 'perl', 'tcpdump', 'tshark', 'ethtool', 'ss'],
} })
const BYTES = 300_000
const PROTOCOLS = ['icmpv6', 'tcp', 'udp']
/** tshark's checksum.status. */
const GOOD = '1'
let backend = ''
let targets: string[] = []

/** Stops the capture. Fragments count with the packet that they complete. */
async function checkChecksums(t: Test, capture: Tcpdump, outerHeaders: number): Promise<void> {
  const rows = await capture.decode(PROTOCOLS.map(name => `${name}.checksum.status`), 'ipv6',
    '-o', 'tcp.check_checksum:TRUE', '-o', 'udp.check_checksum:TRUE')
  for (const [n, name] of PROTOCOLS.entries()) {
    const states = rows.flatMap(row => (row[n] ?? '').split(',').slice(name === 'udp' ? outerHeaders : 0))
      .filter(state => state !== '')
    t.same([...new Set(states)], [GOOD], `${states.length} ${name} checksums`)
  }
}

lab.test('a client, and a service on the other node', async () => {
  const service = await createService(lab, 8000, streamServer(8000))
  backend = service.backend
  targets = [service.direct, service.VIP].map(address => ipv6Of(NETWORK, address))
  for (const target of targets) await untilStreams(lab, CLIENT, `http://[${target}]:8000`)
  // A veth pair would carry GSO packets whole, with partial checksums.
  await setOffloads(lab, 'off', lab.nodes)
})

lab.test('on the underlay, with segmentation and fragments', async t => {
  const capture = await tcpdump(lab, 'node2', 'eth1', TUNNELLED, ...BULK)
  for (const address of targets) {
    t.equal(await download(lab, CLIENT, `http://[${address}]:8000`, BYTES), streamHash(BYTES))
    t.equal(await upload(lab, CLIENT, `http://[${address}]:8000`, BYTES), streamHash(BYTES))
    for (const length of [1402, 3001]) {
      t.equal(await echoUdp(lab, { from: CLIENT, to: backend, address, length, count: 8 }), 8)
    }
    t.equal((await ping(lab, CLIENT, address, '-6', ...ONE_REPLY, '-s', '3001')).received, 1)
  }
  await checkChecksums(t, capture, 1)
})

// Single small packets, because a task gets coalesced ones with a partial checksum.
lab.test('at the client, with translated replies and those that its node generates', async t => {
  const capture = await tcpdump(lab, CLIENT, 'eth0', 'ip6', '-Q', 'in')
  await lab.sh(CLIENT, 'ip -6 neigh flush all')
  for (const address of targets) {
    t.equal(await download(lab, CLIENT, `http://[${address}]:8000`, 101), streamHash(101))
    t.equal(await echoUdp(lab, { from: CLIENT, to: backend, address, length: 101, count: 1 }), 1)
    t.equal((await ping(lab, CLIENT, address, '-6', ...ONE_REPLY)).received, 1)
  }
  await checkChecksums(t, capture, 0)
})
