// The headers that the web UI draws at each hop are those that tcpdump captures there, as tshark decodes them.
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import t, { type Test } from 'tap'
import { untilEqual } from '../harness/cluster.ts'
import { deploy, deployNetwork, untilBalanced, WHOAMI } from '../harness/deploy.ts'
import { IS_WRITING } from '../harness/examples.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { placeOf, untilLed, untilSteered } from '../harness/services.ts'
import { tcpdump, tsharkFields } from '../harness/tcpdump.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { barriersOf, openBrowser } from './browser.ts'
import { A, B, request } from './trace-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster',
  needs: { tools: ['chromium', 'curl', 'nft', 'ping', 'ss', 'tcpdump', 'tshark'], rawSocket: true } })

/** tshark's name for each field that must be drawn. */
const FIELDS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  VXLAN: { vni: 'vxlan.vni' },
  Ethernet: { source: 'eth.src', destination: 'eth.dst' },
  IPv4: { source: 'ip.src', destination: 'ip.dst', ttl: 'ip.ttl' },
  IPv6: { source: 'ipv6.src', destination: 'ipv6.dst', hopLimit: 'ipv6.hlim' },
  TCP: { source: 'tcp.srcport', destination: 'tcp.dstport', flags: 'tcp.flags', sequence: 'tcp.seq_raw',
    mss: 'tcp.options.mss_val' },
  UDP: { source: 'udp.srcport', destination: 'udp.dstport', length: 'udp.length' },
  ICMP: { type: 'icmp.type', id: 'icmp.ident', sequence: 'icmp.seq' },
}
const COLUMNS = Object.values(FIELDS).flatMap(Object.values)
const TCP_FLAGS: Readonly<Record<number, string>> = { 0x02: 'SYN', 0x12: 'SYN+ACK' }
const FIRST_PACKETS = 'icmp or udp port 7 or tcp[13] & 2 != 0 or (ip6[6] = 6 and ip6[53] & 2 != 0)'
/** Only a traced packet has a mark in the reserved bytes of its VXLAN header. */
const TRACED = 'udp port 4789 and udp[10:2] != 0'
const PCAP_HEADER_BYTES = 24

/** Values by header and field, such as "outer UDP source". */
type Fields = Record<string, string>
type Device = readonly [where: string, name: string]
type Case = Readonly<
  { from: string; to: string; protocol: string; port?: string; sender: Device; receivers: readonly Device[];
    send: () => Promise<unknown> }
>

let browser: Browser
let page: Page
let backends: string[]
const errors: string[] = []
t.teardown(() => browser?.close())

function capturedFields(row: readonly string[]): Fields {
  const values = new Map(COLUMNS.map((column, n) => [column, row[n] ? row[n].split(',') : []]))
  const fields: Fields = {}
  const take = (prefix: string, protocol: string, names = Object.keys(FIELDS[protocol]!)): void => {
    for (const [name, column] of Object.entries(FIELDS[protocol]!)) {
      const value = values.get(column)!.shift()
      if (value === undefined || !names.includes(name)) continue
      fields[`${prefix}${protocol} ${name}`] = name === 'flags' ? TCP_FLAGS[Number(value)] ?? value : value
    }
  }
  if (values.get('vxlan.vni')!.length > 0) {
    take('outer ', 'Ethernet', [])
    for (const protocol of ['IPv4', 'UDP', 'VXLAN']) take('outer ', protocol, ['source', 'destination', 'vni'])
  }
  for (const protocol of Object.keys(FIELDS)) take('', protocol)
  return fields
}

const selectHop = async (hop: number): Promise<void> => {
  await page.locator('.way li').nth(hop - 1).click()
  await page.locator(`[data-hop="${hop}"]`).waitFor()
}

/** @param selector "code" for the values, ".changed del" for the earlier values of the marked fields */
const drawn = (selector: string): Promise<Fields> =>
  page.locator(`.layer ${selector}`).evaluateAll(all =>
    Object.fromEntries(all.map(element => {
      const { outer, protocol } = element.closest('.layer').dataset
      return [`${outer === 'true' ? 'outer ' : ''}${protocol} ${element.closest('[data-field]').dataset.field}`,
        element.textContent]
    }))
  )

const textOf = async (selector: string) => (await page.innerText(selector)).replaceAll(/\s+/g, ' ')

/** Traces one packet from node2 to node3. Returns what was captured at each of its eight hops. */
async function traceAndCapture({ from, port, protocol, receivers, send, sender, to }: Case): Promise<Fields[]> {
  const captures = await Promise.all([tcpdump(lab, ...sender, FIRST_PACKETS, '-c', '2'),
    tcpdump(lab, 'node2', 'eth1', TRACED, '-c', '2'),
    ...receivers.map(device => tcpdump(lab, ...device, FIRST_PACKETS, '-c', '2'))])
  await page.fill('input[list=senders]', from)
  await page.fill('input[list=receivers]', to)
  await page.selectOption('form.trace select', protocol)
  if (port !== undefined) await page.fill('input.port', port)
  await page.click('form.trace button.main')
  await page.getByText('To send one').waitFor()
  await send()
  await page.locator('.way[data-simulated=false] h3', { hasText: 'answered' }).waitFor()
    .catch(async cause => {
      throw new Error(`no trace in: ${await textOf('.packet')}`, { cause })
    })
  await until('both packets on three devices', () => captures.flatMap(one => one.frames()).length === 6)
  await Promise.all(captures.map(one => one.stop()))
  const file = Buffer.concat(captures.map((one, n) => one.file().subarray(n === 0 ? 0 : PCAP_HEADER_BYTES)))
  const frames = (await tsharkFields(file, COLUMNS)).map(capturedFields)
  // A client's Ethernet header ends at the host, and is not drawn.
  const isDrawn = (n: number, key: string) => n > 1 || sender[1] !== 'eth1' || !key.startsWith('Ethernet')
  return [0, 2, 2, 4, 5, 3, 3, 1].map(n =>
    Object.fromEntries(Object.entries(frames[n]!).filter(([key]) => isDrawn(n, key)))
  )
}

/** Compares every hop, and leaves the second one selected. Returns what was captured there. */
async function compare(t: Test, one: Case): Promise<Fields> {
  const hops = await traceAndCapture(one)
  for (const [n, captured] of hops.entries()) {
    await selectHop(n + 1)
    t.strictSame(await drawn('code'), captured, `the fields at hop ${n + 1}`)
    const before = n % 4 === 0 ? [] : Object.entries(hops[n - 1]!)
    t.strictSame(await drawn('.changed del'),
      Object.fromEntries(before.filter(([key, value]) => (captured[key] ?? value) !== value)), 'and their changes')
  }
  await selectHop(2)
  const sent = hops[1]!
  t.equal(await textOf('[data-table=fdb] .used'),
    `${sent['Ethernet destination']} → VTEP ${sent['outer IPv4 destination']} (node3)`)
  return sent
}

async function checkBalancer(t: Test, network: string, chosen: string): Promise<void> {
  const row = (await lab.client('node2').balanced()).find(one => one.network === network)!
  t.match(await textOf('[data-table=balancer]'), `mark 0x${row.mark.toString(16)} (web) New connection: round robin`)
  t.same(await page.locator('[data-table=balancer] code').allInnerTexts(), row.backends.map(({ address }) => address))
  t.equal(await textOf('[data-table=balancer] .used code'),
    row.backends.find(({ address, address6 }) => [address, address6].includes(chosen))!.address)
}

const backendsIn = (subnet: string): Promise<Device[]> =>
  Promise.all(
    backends.map(async where =>
      [where, (await lab.out(where, 'ip', '-br', 'address', 'show', 'to', subnet)).split(' ')[0]!] as const
    ),
  )

const DIRECT = { from: 'a', to: 'b', sender: ['node2/a', 'eth0'], receivers: [['node3/b', 'eth0']] } as const

lab.test('a direct connection, a ping and a datagram', async t => {
  await deployNetwork(lab, 'mynet', { ipv6: true })
  await lab.bareTask('node2', 'a', `mynet,ip=${A}`)
  await lab.runTask('node3', 'b', `mynet,ip=${B}`, process.execPath, '-e', `
    const udp = dgram.createSocket('udp4', (data, from) => udp.send(data, from.port, from.address))
    udp.bind(7, () => http.createServer((_, response) => response.end()).listen(80))`)
  const tasks = await deploy(lab, { name: 'web', networks: [{ network: 'mynet' }], replicas: 2, command: WHOAMI,
    ports: [{ published: 8080, target: 80 }], constraints: ['node.hostname==node3'] }, 80)
  backends = await Promise.all(tasks.map(task => placeOf(lab, task)))
  await until('b listens', async () => await lab.out('node3/b', 'ss', '-Hltn', 'sport = :80') !== '')
  await untilEqual(lab)
  await untilReached(lab, 'node2/a', B)
  // node1 has no task, so the UI sends no test packets of its own.
  const ui = lab.start('node1', 'tapmesh', 'ui')
  const url = await until('the UI', () => /^http:\S+/m.exec(ui.stdout)?.[0])
  browser = await openBrowser(lab, 'node1')
  page = await browser.newPage({ viewport: { width: 1440, height: 1200 }, locale: 'en-US' })
  page.setDefaultTimeout(DEADLINE_MS)
  page.on('pageerror', error => errors.push(String(error)))
  await page.goto(`${url}#/trace`)
  await compare(t, { ...DIRECT, protocol: 'tcp', port: '80', send: () => request(lab, 'node2/a', `http://${B}/`) })
  t.equal(await page.locator('[data-table=balancer]').count(), 0)
  await compare(t, { ...DIRECT, protocol: 'icmp', send: () => ping(lab, 'node2/a', B) })
  await compare(t, { ...DIRECT, protocol: 'udp', port: '7',
    send: () => lab.out('node2/a', 'bash', '-c', `exec 3<>/dev/udp/${B}/7; echo >&3; read -ru 3`) })
})

lab.test('a VIP, in both families', async t => {
  await untilBalanced(lab, 'web', 'mynet', 2)
  const { vip, vip6 } = (await lab.client('node2').balanced()).find(({ network }) => network === 'mynet')!
  const receivers = await backendsIn('10.0.1.0/24')
  for (const host of [vip, `[${vip6}]`]) {
    const sent = await compare(t, { ...DIRECT, to: 'web', protocol: 'tcp', port: '80', receivers,
      send: () => request(lab, 'node2/a', `http://${host}/`) })
    await checkBalancer(t, 'mynet', sent['IPv4 destination'] ?? sent['IPv6 destination']!)
  }
})

lab.test('a published port', async t => {
  await untilLed(lab, 'web', 2)
  await untilSteered(lab, 'node2', 8080)
  const sent = await compare(t, { from: 'client', to: 'node2', protocol: 'tcp', port: '8080',
    sender: ['client', 'eth1'], receivers: await backendsIn('10.0.0.0/24'),
    send: () => request(lab, 'client', 'http://192.168.56.12:8080/') })
  await checkBalancer(t, 'ingress', sent['IPv4 destination']!)
  t.has(await drawn('.changed del'), { 'IPv4 source': '192.168.56.1', 'IPv4 ttl': '64', 'TCP mss': '1460' })
  const nested = ['IPv4', 'UDP', 'VXLAN', 'Ethernet', 'IPv4', 'TCP'].map(name => `[data-protocol=${name}]`).join('>')
  t.equal(await page.locator(nested).count(), 1)
})

lab.test('the picture works in both languages, and on a phone', async t => {
  const fields = await drawn('code')
  for (const [suffix, text, other] of [['', 'round robin', '中文'], ['.zh-CN', '轮询', 'English']] as const) {
    for (const part of ['.way ol', '.hop-view']) await page.locator(part).getByText(text).waitFor()
    t.strictSame(await drawn('code'), fields)
    await page.setViewportSize({ width: 390, height: 1600 })
    await until('the page fits', () => page.evaluate<boolean>('document.documentElement.scrollWidth <= 390'))
    t.same(await barriersOf(page), [])
    const tops = await Promise.all(['.way li >> nth=1', '.hop-view', '.way li >> nth=2']
      .map(async part => (await page.locator(part).boundingBox())!.y))
    t.same(tops, tops.toSorted((a, b) => a - b), 'the headers are between the selected hop and the next')
    await page.setViewportSize({ width: 1440, height: 1200 })
    if (IS_WRITING) {
      await page.locator('.hop-view').screenshot({ path: join(ROOT, 'docs/course/images', `6-headers${suffix}.png`) })
    }
    await page.getByRole('button', { name: other }).click()
  }
  t.same(errors, [])
})

lab.test('the host still clamps the MSS of a request to a narrower route back to the client', async t => {
  await lab.sh('node2', 'ip route add 192.168.56.1 dev eth1 mtu 1300')
  const capture = await tcpdump(lab, 'node2', 'tm-ingress', FIRST_PACKETS, '-c', '1')
  await request(lab, 'client', 'http://192.168.56.12:8080/')
  await until('the SYN', () => capture.frames().length === 1)
  await capture.stop()
  t.same(await tsharkFields(capture.file(), ['tcp.options.mss_val']), [['1260']])
  await lab.sh('node2', 'ip route del 192.168.56.1 dev eth1')
})

lab.test('a simulated packet for the egress interface has no field of the overlay', async t => {
  const text = await lab.out('node1', 'tapmesh', 'trace', '-v', '--what-if', 'tcp a > 192.168.56.1:80')
  t.match(text, /IPv4 +destination 192\.168\.56\.1\n/)
  t.notMatch(text, /Ethernet|VNI/)
})

lab.test('an encrypted network', async t => {
  const { vni } = await lab.client('node1').createNetwork({ name: 'secret', subnet: '10.0.3.0/24', encrypted: true })
  await untilEqual(lab)
  await lab.bareTask('node2', 'c', 'secret,ip=10.0.3.11')
  await lab.bareTask('node3', 'd', 'secret,ip=10.0.3.12')
  await untilEqual(lab)
  await untilReached(lab, 'node2/c', '10.0.3.12')
  const [plain, sent] = await traceAndCapture({ from: 'c', to: 'd', protocol: 'icmp', sender: ['node2/c', 'eth0'],
    receivers: [['node3/d', 'eth0']], send: () => ping(lab, 'node2/c', '10.0.3.12') })
  const outer = Object.fromEntries(Object.entries(sent!).filter(([key]) => key.startsWith('outer')))
  const { steps } = await lab.client('node1').whatIf({ packet: 'icmp c > d' })
  for (const hop of [2, 3]) {
    await selectHop(hop)
    t.strictSame(await drawn('code'), { ...outer, ...plain })
    t.match(await textOf('[data-protocol=VXLAN] > p'), 'payload encrypted')
    t.has(steps[hop - 1]!.headers![2], { isEncrypted: true, fields: [{ value: String(vni) }] }, 'also if simulated')
  }
  t.equal(steps[1]!.headers![1]!.fields[0]!.value, outer['outer UDP source'], 'the simulated source port')
})
