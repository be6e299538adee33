// Figures of traffic, as people and Prometheus read them: they are what was sent.
// May run beside another test.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import type { LinkView, TrafficView } from '../../src/daemon/traffic/views.ts'
import { ROOT, SOCKET, useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const PROMTOOL = join(ROOT, 'node_modules/.databases/usr/bin/promtool')
const lab = useLab({ nodes: 2, peers: 'cluster',
  needs: { tools: ['ping', 'curl', 'python3'], files: [PROMTOOL], rawSocket: true } })
const ON_SOCKET = `curl -s --fail --unix-socket ${SOCKET} http://tapmesh/v1/metrics`
const PINGS = 50
/** Headers of Ethernet, IPv4 and ICMP, and 1,000 octets of data. */
const PING_OCTETS = 14 + 20 + 8 + 1000
const NONE = { inFrames: 0, inOctets: 0, outFrames: 0, outOctets: 0 }

/** By node, of its link to the other one. */
async function links(): Promise<Record<string, Omit<LinkView, 'network' | 'peer'>>> {
  const { nodes, notes } = await lab.api<TrafficView>('node1', 'traffic?node=all')
  if (notes.length > 0) throw new Error(notes.join())
  return Object.fromEntries(nodes.map(({ links: [link], node }) => {
    const { network: _, peer: __, ...sums } = link ?? { network: '', peer: '', ...NONE }
    return [node, sums]
  }))
}

lab.test('what is counted by peer is what was sent, on both sides', async t => {
  await lab.tapmesh('node1', 'network', 'create', 'mynet')
  await until('the network on node2', async () => (await lab.run('node2', 'tapmesh', 'network', 'inspect', 'mynet')).code === 0)
  await lab.bareTask('node1', 'a', 'mynet')
  await lab.bareTask('node2', 'b', 'mynet')
  const address = (await lab.task('node2', 'b')).endpoints[0]!.address
  // Else they tell of their multicast groups meanwhile.
  for (const task of ['node1/a', 'node2/b']) await lab.out(task, 'sysctl', 'net.ipv6.conf.eth0.disable_ipv6=1')
  await until('b to answer a', async () => (await lab.run('node1/a', 'ping', '-c1', '-W1', address)).code === 0)
  const before = await links()
  await lab.out('node1/a', 'ping', '-q', '-i', '0.01', '-c', String(PINGS), '-s', '1000', address)
  const after = await links()
  const all = { frames: PINGS, octets: PINGS * PING_OCTETS }
  for (const node of ['node1', 'node2']) {
    const [old, now] = [before[node]!, after[node]!]
    t.same({ in: { frames: now.inFrames - old.inFrames, octets: now.inOctets - old.inOctets },
      out: { frames: now.outFrames - old.outFrames, octets: now.outOctets - old.outOctets } }, { in: all, out: all }, node)
  }
  t.match(await lab.api('node2', 'traffic?node=node1'), { nodes: [{ node: 'node1', tasks: [{ task: 'a', network: 'mynet' }] }] })
})

lab.test('Prometheus takes the metrics, and the links are those of the API', async t => {
  t.same(await lab.sh('node1', `${ON_SOCKET} | ${PROMTOOL} check metrics 2>&1`), '')
  const text = await lab.sh('node1', ON_SOCKET)
  const { outFrames } = (await links())['node1']!
  t.match(text, `\ntapmesh_link_transmit_frames_total{network="mynet",peer="node2"} ${outFrames}\n`)
  t.match(text, '\ntapmesh_node_ready{node="node2"} 1\n')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--network', 'mynet',
    '--constraint', 'node.hostname==node2', '--', 'tapmesh', 'whoami', '--port', '80') // for pings below
})

lab.test('a port for Prometheus, at an address that comes later: one route, for reading', async t => {
  await lab.sh('node1', `printf 'metrics:\\n  listen: 192.168.56.77:9464\\n' >>/etc/tapmesh/tapmesh.yaml
    kill -HUP "$(cat /run/tapmesh/tapmesh.pid)"`)
  await until('the reason', async () => /Metrics +wait for 192.168.56.77:9464: this host has no such address/
    .test(await lab.tapmesh('node1', 'status')))
  await lab.sh('node1', 'ip address add 192.168.56.77/24 dev eth1')
  const ask = (...words: string[]) => lab.run('client', 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', ...words)
  const url = 'http://192.168.56.77:9464'
  await until('the port', async () => (await ask(`${url}/metrics`)).stdout === '200')
  t.match(await lab.out('client', 'curl', '-s', `${url}/metrics`), '\ntapmesh_link_receive_bytes_total{')
  t.equal((await ask(`${url}/v1/status`)).stdout, '404')
  t.equal((await ask('-d', '{}', `${url}/metrics`)).stdout, '405')
  t.match(await lab.tapmesh('node1', 'status'), /Metrics +for Prometheus on 192.168.56.77:9464/)
})

const skip = lab.lacks

t.test('alerts are well formed, and do what their tests say; so are the questions of the dashboard', { skip }, async t => {
  const rules = (...words: string[]) => exec([PROMTOOL, ...words])
  t.match(await rules('check', 'rules', join(ROOT, 'monitoring/alerts.yaml')), { code: 0 })
  t.match(await rules('test', 'rules', join(ROOT, 'monitoring/alerts.test.yaml')), { code: 0 })
  const { panels } = JSON.parse(readFileSync(join(ROOT, 'monitoring/grafana-dashboard.json'), 'utf8')) as
    { panels: { targets?: { expr: string }[] }[] }
  const asked = panels.flatMap(({ targets = [] }) => targets).map(({ expr }, n) =>
    ({ record: `panel:${n}`, expr: expr.replaceAll('$__rate_interval', '5m') }))
  const path = join(t.testdir(), 'rules.yaml')
  writeFileSync(path, JSON.stringify({ groups: [{ name: 'dashboard', rules: asked }] }))
  t.match(await rules('check', 'rules', path), { code: 0, stdout: `${asked.length} rules found` })
})

type Step = [name: 'see' | 'type' | 'signal' | 'run', text: string] | ['resize', rows: number, columns: number] | ['end']

/** What a person at a terminal of 24 rows and 100 columns sees. */
async function atTerminal(steps: Step[], ...command: string[]) {
  const script = join(ROOT, 'native-tests/harness/at-terminal.py')
  return JSON.parse(await lab.out('node1', 'python3', script, '24', '100', JSON.stringify(steps), 'tapmesh', ...command)) as
    { exitCode: number | null; output: string; isRestored: boolean }
}

const GIVEN_BACK = '\u001b[?1049l'

lab.test('top: a table through a pipe; on a terminal keys, sizes, and all as it was in the end', async t => {
  t.match(await lab.tapmesh('node1', 'top'), /^NODE +PEER +NETWORK +OUT .*\nnode1 +node2 +mynet /)
  const quit = await atTerminal([['see', 'node2 +mynet'], ['type', 't'], ['see', 'a +node1'], ['resize', 8, 30],
    ['see', 'TASK +(NODE +)?OUT +IN'], ['type', 'q'], ['end']], 'top')
  t.match(quit, { exitCode: 0, isRestored: true })
  t.ok(quit.output.endsWith(GIVEN_BACK))
  t.match(await atTerminal([['see', 'mynet'], ['type', '\u0003'], ['end']], 'top'), { exitCode: 0, isRestored: true })
  const killed = await atTerminal([['see', 'mynet'], ['signal', 'TERM'], ['end']], 'top')
  t.match(killed, { exitCode: 143, isRestored: true })
  t.ok(killed.output.endsWith(GIVEN_BACK))
})

lab.test('ping: nodes, tasks, services and addresses', async t => {
  const ping = (...words: string[]) => lab.run('node1', 'tapmesh', 'ping', '-c', '1', ...words)
  t.match(await ping('node2'), { code: 0, stdout: /^underlay +0 %.*\nmesh /m })
  t.match(await ping('b'), { code: 0, stdout: /^overlay +0 %.*\n\nFrom a to b \(10\.0\.1\.\d+, network mynet\)$/m })
  t.match(await ping('10.0.1.200'), { code: 1, stdout: /^overlay +100 %/m })
  t.match(await ping('none'), { code: 1, stderr: 'there is no node "none"; nothing in a network is called "none"' })
  await until('the service', async () => (await ping('web')).code === 0)
  t.match(await ping('web.1'), { code: 0, stdout: /^From a to web\.1 \(/m })
  await lab.tapmesh('node2', 'network', 'create', 'other')
  await lab.bareTask('node2', 'lone', 'other')
  await until('lone to be known', async () => (await lab.tapmesh('node1', 'dns', 'ls')).includes('lone'))
  t.match(await ping('lone'), { code: 0, stdout: /^From ping-\d+ to lone \(.*, network other\)$/m },
    'no task of node1 is there')
  t.equal(await lab.tapmesh('node1', 'ps', '-a', '--format', '{{.Names}}'), 'a')
})

lab.test('ping: Ctrl-C shows what has come until then', async t => {
  const { outFrames } = (await links())['node1']!
  const more = `until [ "$(${ON_SOCKET} | sed -n 's/^tapmesh_link_transmit_frames_total{network="mynet".* //p')" -gt ${outFrames + 2} ]; do :; done`
  const { exitCode, output } = await atTerminal([['run', more], ['signal', 'INT'], ['end']], 'ping', '-c', '100', 'b')
  t.equal(exitCode, 0)
  t.match(output, /^overlay +0 %/m)
})

lab.test('top ends with the daemon, and leaves the terminal as it was', async t => {
  const { exitCode, isRestored, output } = await atTerminal(
    [['see', 'mynet'], ['run', 'kill "$(cat /run/tapmesh/tapmesh.pid)"'], ['end']], 'top')
  t.match({ exitCode, isRestored }, { exitCode: 1, isRestored: true })
  t.match(output.slice(output.indexOf(GIVEN_BACK)), /tapmesh: .*daemon/)
})
