// Lengths: what fits the MTU passes, what does not is answered so that its sender learns the MTU.
import { useLab } from '../harness/lab.ts'
import { makeOctets, SERVER, sha256 } from '../harness/octets-server.ts'
import { ONE_REPLY, ping, untilListens, untilReached } from '../harness/traffic.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, timers: NO_RECONCILING, needs: { tools: ['ping', 'curl', 'ethtool', 'ss'] } })
const NODES = ['node1', 'node2']
const A = 'node1/a'
const B = '10.0.1.12'
const B_IPV6 = 'fe80::42:aff:fe00:10c%eth0'
/** Echo requests of 1450 and 1451 octets: 20 (or 40) of IP and 8 of ICMP around the data. */
const FITS = 1422
const FITS_IPV6 = 1402
const ONCE = [...ONE_REPLY, '-M', 'do']
/** For a request that the sender's own kernel refuses: ping still waits for its timeout. */
const REFUSED = ['-c1', '-W0.1', '-M', 'do']

/** Also makes the kernel forget the path MTUs that it has learned. */
async function setMtu(where: string, octets: number): Promise<void> {
  await lab.sh(where,
    `ip link set eth0 mtu ${octets}; ip route flush cache; ip -6 route flush cache`)
}

lab.test('tasks have the MTU of the underlay less 50', async t => {
  await resetUnderlay(lab, NODES)
  await lab.createNetwork('mynet', NODES)
  await lab.bareTask('node1', 'a', 'mynet,ip=10.0.1.11')
  await lab.runTask('node2', 'b', `mynet,ip=${B}`, process.execPath, SERVER, '8000')
  t.match(await lab.out(A, 'ip', 'link', 'show', 'eth0'), 'mtu 1450')
  await untilReached(lab, A, B)
  await untilListens(lab, 'node2/b', 8000)
})

lab.test('ping -M do: 1422 octets of data pass, 1423 do not', async t => {
  t.equal((await ping(lab, A, B, ...ONCE, '-s', String(FITS))).received, 1)
  const late = await ping(lab, A, B, ...REFUSED, '-s', String(FITS + 1))
  t.equal(late.received, 0)
  t.match(late.text, 'mtu=1450')
  t.equal((await ping(lab, A, B_IPV6, ...ONCE, '-s', String(FITS_IPV6))).received, 1)
  t.equal((await ping(lab, A, B_IPV6, ...REFUSED, '-s', String(FITS_IPV6 + 1))).received, 0)
})

lab.test('ping without -M do: longer ones pass in parts', async t => {
  t.equal((await ping(lab, A, B, ...ONE_REPLY, '-M', 'dont', '-s', '8000')).received, 1)
  t.equal((await ping(lab, A, B_IPV6, ...ONE_REPLY, '-M', 'dont', '-s', '8000')).received, 1)
})

lab.test('a task that raises its MTU is told the right one, in ICMP', async t => {
  const before = await lab.status('node1')
  const told = async (target: string, octets: number) => {
    await setMtu(A, 1500)
    return (await ping(lab, A, target, ...ONCE, '-s', String(octets))).text
  }
  const needed = /^From 10\.0\.1\.12 .*Frag needed.*\(mtu = 1450\)/m
  const tooBig = /^From fe80::42:aff:fe00:10c.*Packet too big: mtu=1450/m
  t.match(await told(B, FITS + 1), needed)
  t.match(await told(B_IPV6, FITS_IPV6 + 1), tooBig)
  await until('both are counted', async () => {
    const { counters, drops } = await lab.status('node1')
    return counters['icmp.too_large_sent']! >= before.counters['icmp.too_large_sent']! + 2
      && drops['too_large']! >= before.drops['too_large']! + 2
  })
})

lab.test('the MTU that was told is used: the next one fails at home', async t => {
  await setMtu(A, 1500)
  await ping(lab, A, B, ...ONCE, '-s', String(FITS + 1))
  t.match((await ping(lab, A, B, ...REFUSED, '-s', String(FITS + 1))).text, /message too long, mtu=1450/)
  t.match(await lab.out(A, 'ip', 'route', 'get', B), 'mtu 1450')
})

lab.test('TCP finds its way with both ends at 1500', async t => {
  await setMtu(A, 1500)
  await setMtu('node2/b', 1500)
  const got = await lab.sh(A, `curl -sS --fail --max-time 60 http://${B}:8000/ | sha256sum`)
  t.equal(got, `${sha256(makeOctets())}  -\n`)
})

lab.test('what does not fit the underlay is dropped and counted, not cut in parts', async t => {
  const before = await lab.drops('node1', 'underlay_too_large')
  await lab.out('node1', 'ip', 'link', 'set', 'eth1', 'mtu', '1400')
  t.equal((await ping(lab, A, B, '-c1', '-W1', '-s', String(FITS))).received, 0)
  await until('the drop is counted', async () => await lab.drops('node1', 'underlay_too_large') > before)
  t.equal((await ping(lab, A, B, ...ONCE, '-s', '1322')).received, 1, 'what fits still passes')
  await lab.out('node1', 'ip', 'link', 'set', 'eth1', 'mtu', '1500')
  t.equal((await ping(lab, A, B, ...ONCE, '-s', String(FITS))).received, 1)
})

lab.test('a network may have a smaller MTU, but not a larger one', async t => {
  await lab.tapmesh('node1', 'network', 'create', '--mtu', '1400', 'small')
  await lab.bareTask('node1', 'small', 'small')
  t.match(await lab.out('node1/small', 'ip', 'link', 'show', 'eth0'), 'mtu 1400')
  const large = await lab.run('node1', 'tapmesh', 'network', 'create', '--mtu', '1451', 'large')
  t.match(large, { code: 2, stderr: /--mtu 1451.*576 to 1450.*eth1/ })
})

lab.test('a network too narrow for IPv6 has IPv4, and the rest works', async t => {
  await lab.createNetwork('narrow', NODES, { mtu: 1000, subnet: '10.0.9.0/24', vni: 5000 })
  await lab.bareTask('node1', 'thin', 'narrow')
  await lab.runTask('node2', 'files', 'narrow,ip=10.0.9.12', process.execPath, SERVER, '8000')
  const { address, ipv6, mtu } = (await lab.task('node1', 'thin')).endpoints[0]!
  t.match({ ipv6, mtu }, { ipv6: '', mtu: 1000 })
  const shown = await lab.out('node1/thin', 'ip', 'address', 'show', 'dev', 'eth0')
  t.match(shown, `mtu 1000`)
  t.match(shown, `inet ${address}/24`)
  t.notMatch(shown, 'inet6')
  await untilReached(lab, 'node1/thin', '10.0.9.12')
  await untilListens(lab, 'node2/files', 8000)
  const got = await lab.sh('node1/thin',
    'curl -sS --fail --max-time 60 http://10.0.9.12:8000/ | sha256sum')
  t.equal(got, `${sha256(makeOctets())}  -\n`)
})
