// Lengths: what fits the MTU passes, what does not is answered so that its sender learns the MTU.
// job: forwarding 4
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { makeOctets, SERVER, sha256 } from '../harness/octets-server.ts'
import { ONE_REPLY, ping, untilListens, untilReached } from '../harness/traffic.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, timers: NO_RECONCILING, needs: { tools: ['ping', 'curl', 'ethtool', 'ss'] } })
const NODES = ['node1', 'node2']
const A = 'node1/a'
const B = '10.0.1.12'
const MYNET = { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }
/** Echo requests of 1450 and 1451 octets: 20 of IP and 8 of ICMP around the data. */
const FITS = 1422
const ONCE = [...ONE_REPLY, '-M', 'do']
/** For a request that the sender's own kernel refuses: ping still waits for its timeout. */
const REFUSED = ['-c1', '-W0.1', '-M', 'do']

/** Also makes the kernel forget the path MTUs that it has learned. */
async function setMtu(where: string, octets: number): Promise<void> {
  await lab.sh(where,
    `ip link set dev eth0 mtu ${octets}; ip route flush cache; ip -6 route flush cache`)
}

lab.test('tasks have the MTU of the underlay less 50', async t => {
  await resetUnderlay(lab, NODES)
  await lab.createNetwork('mynet', NODES, { ipv6: true, subnet6: MYNET.subnet6 })
  await lab.bareTask('node1', 'a', 'mynet,ip=10.0.1.11')
  await lab.runTask('node2', 'b', `mynet,ip=${B}`, process.execPath, SERVER, '8000')
  t.match(await lab.out(A, 'ip', 'link', 'show', 'dev', 'eth0'), 'mtu 1450')
  await untilReached(lab, A, B)
  await untilListens(lab, 'node2/b', 8000)
})

lab.test('link-local IPv6 has the same MTU', async t => {
  const linkLocal = 'fe80::42:aff:fe00:10c%eth0'
  t.equal((await ping(lab, A, linkLocal, ...ONCE, '-s', '1402')).received, 1)
  await setMtu(A, 1500)
  t.match((await ping(lab, A, linkLocal, ...ONCE, '-s', '1403')).text, /^From fe80::42:aff:fe00:10c.*too big: mtu=1450/m)
})

for (const { name, flag, headerBytes, host, inNetwork, version } of FAMILIES) {
  const target = inNetwork(MYNET, B)
  const fits = 1450 - headerBytes - 8

  lab.test(`${name}: ping -M do: ${fits} bytes of data pass, one more does not`, async t => {
    await setMtu(A, 1450)
    await setMtu('node2/b', 1450)
    t.equal((await ping(lab, A, target, flag, ...ONCE, '-s', String(fits))).received, 1)
    t.match(await ping(lab, A, target, ...REFUSED, '-s', String(fits + 1)), { received: 0, text: /mtu(=|: )1450/ })
  })

  lab.test(`${name}: ping without -M do: longer packets pass in fragments`, async t => {
    t.equal((await ping(lab, A, target, ...ONE_REPLY, '-M', 'dont', '-s', '8000')).received, 1)
  })

  lab.test(`${name}: a task that raises its MTU learns the right one from ICMP, and uses it`, async t => {
    const before = await lab.status('node1')
    await setMtu(A, 1500)
    const { text } = await ping(lab, A, target, ...ONCE, '-s', String(fits + 1))
    t.match(text, `\nFrom ${target} `)
    t.match(text, version === 4 ? /Frag needed.*\(mtu = 1450\)/ : /Packet too big: mtu=1450/)
    t.match((await ping(lab, A, target, ...REFUSED, '-s', String(fits + 1))).text, /message too long, mtu(=|: )1450/)
    t.match(await lab.out(A, 'ip', 'route', 'get', target), 'mtu 1450')
    await until('it is counted', async () => {
      const { counters, drops } = await lab.status('node1')
      return counters['icmp.too_large_sent']! > before.counters['icmp.too_large_sent']!
        && drops['too_large']! > before.drops['too_large']!
    })
  })

  lab.test(`${name}: TCP works with both ends at 1500, because its MSS is clamped`, async t => {
    await setMtu(A, 1500)
    await setMtu('node2/b', 1500)
    const before = await lab.count('node1', 'tcp.mss_clamped')
    const got = await lab.sh(A, `curl -sS --fail --max-time 60 'http://${host(target)}:8000/' | sha256sum`)
    t.equal(got, `${sha256(makeOctets())}  -\n`)
    t.ok(await lab.count('node1', 'tcp.mss_clamped') > before)
  })
}

lab.test('what does not fit the underlay is dropped and counted, not cut in parts', async t => {
  const before = await lab.drops('node1', 'underlay_too_large')
  await lab.out('node1', 'ip', 'link', 'set', 'dev', 'eth1', 'mtu', '1400')
  t.equal((await ping(lab, A, B, '-c1', '-W1', '-s', String(FITS))).received, 0)
  await until('the drop is counted', async () => await lab.drops('node1', 'underlay_too_large') > before)
  t.equal((await ping(lab, A, B, ...ONCE, '-s', '1322')).received, 1, 'what fits still passes')
  await lab.out('node1', 'ip', 'link', 'set', 'dev', 'eth1', 'mtu', '1500')
  t.equal((await ping(lab, A, B, ...ONCE, '-s', String(FITS))).received, 1)
})

lab.test('a network may have a smaller MTU, but not a larger one', async t => {
  await lab.tapmesh('node1', 'network', 'create', '--mtu', '1400', 'small')
  await lab.bareTask('node1', 'small', 'small')
  t.match(await lab.out('node1/small', 'ip', 'link', 'show', 'dev', 'eth0'), 'mtu 1400')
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
