// Traffic metrics, as users and Prometheus read them, match what was sent. It stops the daemon of node1, so it is the
// last file of its lab.
// job: host-access
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { deploy, WHOAMI } from '../harness/deploy.ts'
import { ROOT, SOCKET, useLab } from '../harness/lab.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { linkSums, setUpPair } from './link-counters.ts'

const PROMTOOL = join(ROOT, 'node_modules/.databases/usr/bin/promtool')
const lab = useLab({ nodes: 2, peers: 'cluster', timers: { reconcileSeconds: 3 },
  needs: { tools: ['ping', 'curl', 'python3', 'ip', 'sysctl'], files: [PROMTOOL], rawSocket: true } })
const ON_SOCKET = `curl -s --fail --unix-socket ${SOCKET} http://tapmesh/v1/metrics`

lab.test("Prometheus accepts the metrics, and their links match the API's", async t => {
  await setUpPair(lab)
  t.same(await lab.sh('node1', `${ON_SOCKET} | ${PROMTOOL} check metrics 2>&1`), '')
  const text = await lab.sh('node1', ON_SOCKET)
  const { outFrames } = await linkSums(lab, 'node1', 'node2')
  t.match(text, `\ntapmesh_link_transmit_frames_total{network="mynet",peer="node2"} ${outFrames}\n`)
  t.match(text, '\ntapmesh_node_ready{node="node2"} 1\n')
  t.match(text, '\ntapmesh_joins_not_entitled_total 0\n', 'a counter is exported before its first event')
  const series = text.split('\n').filter(line => /^\w/.test(line)).map(line => line.replace(/ \S+$/, ''))
  t.same(series.filter((one, n) => series.indexOf(one) !== n), [], 'each series is there once')
})

lab.test('the metrics port binds to an address that appears later, and serves one read-only route', async t => {
  await lab.sh('node1', `printf 'metrics:\\n  listen: 192.168.56.77:9464\\n' >>/etc/tapmesh/tapmesh.yaml
    kill -HUP "$(cat /run/tapmesh/tapmesh.pid)"`)
  await until('the reason', async () => typeof (await lab.status('node1')).metrics?.fault === 'string')
  t.match(await lab.tapmesh('node1', 'status'),
    /Metrics +cannot listen on 192.168.56.77:9464: address not available on this host/)
  await lab.sh('node1', 'ip address add 192.168.56.77/24 dev eth1')
  const ask = (...words: string[]) => lab.run('client', 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', ...words)
  const url = 'http://192.168.56.77:9464'
  await until('the port', async () => (await ask(`${url}/metrics`)).stdout === '200')
  t.match(await lab.out('client', 'curl', '-s', `${url}/metrics`), '\ntapmesh_link_receive_bytes_total{')
  t.equal((await ask(`${url}/v1/status`)).stdout, '404')
  t.equal((await ask('-d', '{}', `${url}/metrics`)).stdout, '405')
  t.match(await lab.tapmesh('node1', 'status'), /Metrics +listening on 192.168.56.77:9464/)
})

const skip = lab.lacks

t.test("alerts are valid and pass their tests, and the dashboard's queries are valid", { skip }, async t => {
  const rules = (...words: string[]) => exec([PROMTOOL, ...words], DEADLINE_MS)
  t.match(await rules('check', 'rules', join(ROOT, 'monitoring/alerts.yaml')), { code: 0 })
  t.match(await rules('test', 'rules', join(ROOT, 'monitoring/alerts.test.yaml')), { code: 0 })
  const { panels } = JSON.parse(readFileSync(join(ROOT, 'monitoring/grafana-dashboard.json'), 'utf8')) as
    { panels: { targets?: { expr: string }[] }[] }
  const asked = panels.flatMap(({ targets = [] }) => targets).map(({ expr }, n) =>
    ({ record: `panel:${n}`, expr: expr.replaceAll('$__rate_interval', '5m') }))
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-rules-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'rules.yaml')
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

lab.test('top prints a table to a pipe; on a terminal it handles keys and sizes, and cleans up', async t => {
  t.match(await lab.tapmesh('node1', 'top'), /^NODE +PEER +NETWORK +OUT .*\n(.*\n)*node1 +node2 +mynet /)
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
  // The command waits one second for a reply, and reports a later one as lost.
  const answered = (target: string) => until(`${target} answers`, async () => {
    const result = await ping(target)
    return result.code === 0 && !result.stdout.includes('100 %') && result
  })
  await deploy(lab,
    { name: 'web', networks: [{ network: 'mynet' }], constraints: ['node.hostname==node2'], command: WHOAMI })
  t.match(await answered('node2'), { code: 0, stdout: /^underlay +0 %.*\nmesh /m })
  t.match(await answered('b'), { code: 0, stdout: /^overlay +0 %.*\n\nFrom a to b \(10\.0\.1\.\d+, network mynet\)$/m })
  t.match(await ping('10.0.1.200'), { code: 1, stdout: /^overlay +100 %/m })
  t.match(await ping('none'), { code: 1, stderr: 'node "none" not found; task or service "none" not found' })
  await answered('web')
  t.match(await answered('web.1'), { code: 0, stdout: /^From a to web\.1 \(/m })
  await lab.createNetwork('other', ['node2'])
  await lab.bareTask('node2', 'lone', 'other')
  await until('lone to be known', async () =>
    (await lab.client('node1').dnsNames()).some(({ name }) => name === 'lone'))
  t.match(await answered('lone'), { code: 0, stdout: /^From ping-\d+ to lone \(.*, network other\)$/m },
    'no task of node1 is there')
  t.equal(await lab.tapmesh('node1', 'ps', '-a', '--format', '{{.Names}}'), 'a')
})

lab.test('ping: Ctrl-C prints the results so far', async t => {
  const sent = `${ON_SOCKET} | sed -n 's/^tapmesh_link_transmit_frames_total{network="mynet".* //p'`
  // The command reports a reply that takes more than a second as lost.
  const { exitCode, output } = await until('all replies arrive in time', async () => {
    const { outFrames } = await linkSums(lab, 'node1', 'node2')
    const more = `until [ "$(${sent})" -gt ${outFrames + 2} ]; do sleep 0.05; done`
    const result = await atTerminal([['run', more], ['signal', 'INT'], ['end']], 'ping', '-c', '100', 'b')
    return !/^overlay +[1-9][\d.]* %/m.test(result.output) && result
  })
  t.equal(exitCode, 0)
  t.match(output, /^overlay +0 %/m)
})

lab.test('top ends with the daemon, and leaves the terminal as it was', async t => {
  const { exitCode, isRestored, output } = await atTerminal(
    [['see', 'mynet'], ['run', 'kill "$(cat /run/tapmesh/tapmesh.pid)"'], ['end']], 'top')
  t.match({ exitCode, isRestored }, { exitCode: 1, isRestored: true })
  t.match(output.slice(output.indexOf(GIVEN_BACK)), /tapmesh: .*daemon/)
})
