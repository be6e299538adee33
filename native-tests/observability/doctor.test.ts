// `tapmesh doctor` finds nothing in a healthy lab, finds each injected fault, and suggests fixes that work. A report
// contains no secrets.
import type { Diagnosis, Finding } from '../../src/daemon/diagnostics/doctor/views.ts'
import { stateOf, tokenOf, untilWhole } from '../harness/cluster.ts'
import { WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { untilListens } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const NODE = 'node1'
const STATE = '/var/lib/tapmesh/state.db'
// One test waits until a stopped daemon is dead.
const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 3 },
  needs: { tools: ['nft', 'ip', 'ss', 'sysctl', 'python3', 'tar'], rawSocket: true } })

type Found = Readonly<{ code: number; findings: readonly Finding[]; diagnosis: Diagnosis }>

async function diagnose(node: string): Promise<Found> {
  const { code, stdout } = await lab.run(node, 'tapmesh', 'doctor', '--json')
  const diagnosis = JSON.parse(stdout) as Diagnosis
  return { code, diagnosis, findings: diagnosis.checks.flatMap(({ findings }) => findings) }
}

/** For polling: what `diagnose` finds on NODE, without starting the CLI. */
const findingsNow = async (): Promise<Finding[]> =>
  (await lab.client(NODE).doctor()).checks.flatMap(({ findings }) => findings)

const IN_MYNET = [{ network: 'mynet' }]

/** A service that publishes a port. */
const serve = (name: string, published: number, replicas = 1) => lab.client(NODE)
  .createService({ name, replicas, networks: IN_MYNET, ports: [{ published, target: 80 }], command: WHOAMI })

lab.test('a lab is healthy when new, while its tasks start, and under traffic', async t => {
  t.match(await lab.run(NODE, 'tapmesh', 'doctor'), { code: 0, stdout: /^\d+ checks found no problems\n$/ })
  await lab.createNetwork('mynet', [NODE])
  await serve('web', 8080, 3)
  t.same(await findingsNow(), [])
  await untilRunning(lab, NODE, 'web', 3)
  await untilLed(lab, 'web', 3)
  for (const node of lab.nodes) await untilSteered(lab, node, 8080)
  const { code, diagnosis, findings } = await diagnose(NODE)
  t.same([code, findings, diagnosis.nodes, diagnosis.notes], [0, [], lab.nodes, []])
})

lab.test('a daemon that does not run', async t => {
  await lab.daemon('node3', 'stop')
  await until('node3 is missed', async () =>
    (await findingsNow()).some(({ check, node }) => node === 'node3' && check === 'nodes'))
  const { code, findings } = await diagnose(NODE)
  t.equal(code, 1)
  t.match(findings.find(({ node }) => node === 'node3'), { check: 'nodes',
    text: /^the daemon is not running, but host 192.168.56.13 is reachable$/, mend: /^systemctl start tapmesh / })
})

/** Each fault: its name, node and script, and the expected finding and fix. The scripts can run repeatedly. */
const FAULTS: readonly [what: string, node: string, script: string, text: RegExp, mend: RegExp][] = [
  ['a firewall that forwards nothing', 'node2', 'nft list table inet f >/dev/null 2>&1 '
    + "|| nft 'add table inet f; add chain inet f fw { type filter hook forward priority 0; policy drop; }'",
  /^published ports are unreachable: chain fw of nftables table inet f drops inbound traffic to 8080\/tcp/,
  /^nft insert rule inet f fw oifname tm-ingress/],
  ['a router with a device that forwards nothing', NODE,
    'sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.eth1.forwarding=0',
    /^published ports are unreachable: net.ipv4.conf.eth1.forwarding is 0/,
    /^sysctl -w net.ipv4.conf.eth1.forwarding=1$/],
  ['a route where a network is', 'node3', 'ip route replace 10.0.1.0/25 dev eth0',
    /^network mynet \(10.0.1.0\/24\) overlaps route 10.0.1.0\/25 dev eth0/, /^ip route del 10.0.1.0\/25 dev eth0 /],
  ['strict paths, and a way back by another device', 'node3',
    'sysctl -qw net.ipv4.conf.eth1.rp_filter=1; ip route replace 192.168.56.12/32 via 10.0.2.2 dev eth0',
    /^rp_filter drops packets from node2 on eth1 because the route to 192.168.56.12 uses eth0$/,
    /^sysctl -w net.ipv4.conf.eth1.rp_filter=2$/],
  ['a port that another program has', 'node3', ':',
    /^published port 8081\/tcp is in use by python3 \(pid \d+\): /, /^kill \d+ /],
  ['a task whose program is missing', NODE, ':',
    /^service broken has 0\/1 tasks running; broken.1: cannot run "nosuchprogram"/, /^tapmesh service ps broken /],
  ['what is left of a task', NODE, ':', /orphaned resources of removed tasks: tm-old, /, /^tapmesh doctor --clean /],
]

lab.test('faults are found, each with its node and its fix', async t => {
  // If node3 allocates addresses, no task gets one until another manager has taken over.
  for (const node of [NODE, 'node2']) {
    await until(`${node} sees node3 dead`, async () => await stateOf(lab, node, 'node3') === 'dead')
  }
  lab.start('node3', 'python3', '-m', 'http.server', '8081')
  await untilListens(lab, 'node3', 8081)
  await serve('busy', 8081)
  await lab.client(NODE).createService({ name: 'broken', networks: IN_MYNET, command: ['nosuchprogram'] })
  await lab.bareTask(NODE, 'old', 'mynet')
  await lab.out(NODE, 'ip', 'netns', 'add', 'tm-foreign')
  await lab.daemon(NODE, 'stop')
  await lab.sh(NODE, `python3 - <<'END'
import sqlite3
with sqlite3.connect('${STATE}') as state:
    state.execute("DELETE FROM records WHERE kind = 'tasks' AND json_extract(json, '$.name') = 'old'")
END`)
  await Promise.all([lab.daemon(NODE, 'start'), lab.daemon('node3', 'start')])
  await untilWhole(lab)
  // The daemon repairs some faults by itself, so they are injected again until the doctor has seen them all.
  const { code, findings } = await until('all faults are found', async () => {
    await Promise.all(FAULTS.map(([, node, script]) => lab.sh(node, script)))
    const found = await diagnose(NODE)
    return FAULTS.every(([, , , text]) => found.findings.some(one => text.test(one.text))) && found
  })
  t.equal(code, 1)
  for (const [what, node, , text, mend] of FAULTS) {
    t.match(findings.find(one => text.test(one.text)), { node, mend }, what)
  }
  // Run the suggested commands. Findings about a pair of nodes come and go while rp_filter separates them.
  const ofHosts = findings.filter(one => lab.nodes.includes(one.node) && one.check !== 'services')
  for (const { check, mend, node } of ofHosts) {
    const { code: ended, stderr } = await lab.run(node, 'bash', '-c', mend)
    t.ok(ended === 0 || stderr.includes('File exists'), `${check}: ${mend}: ${stderr}`)
  }
  await lab.client(NODE).removeService('broken')
  await lab.sh('node3', 'ip route del 192.168.56.12')
  await until('nothing is found any more', async () => (await findingsNow()).length === 0)
  const namespaces = await lab.out(NODE, 'ip', 'netns')
  t.ok(namespaces.includes('tm-foreign') && !namespaces.includes('tm-old'), 'what is somebody else\'s stays')
})

/** Each marker is put where a secret may be, and must not appear in a report. */
const markers = Object.fromEntries(['env', 'argument', 'label', 'said', 'health', 'secret', 'config', 'registry', 'serviceenv']
  .map((place, n) => [place, `marker${place}${(n + 7) * 7919}x`])) as Record<string, string>

lab.test('a report has all nodes, and no secrets', async t => {
  const { argument, config, env, health, label, registry, said, secret, serviceenv } = markers
  await lab.tapmesh(NODE, 'run', '-d', '--name', 'a', '--network', 'mynet', '--env', `PASSWORD=${env}`, '--label', `l=${label}`,
    '--', 'sh', '-c', `echo ${said}; : ${argument}; exec sleep 600`)
  await lab.sh(NODE, `echo ${secret} | tapmesh secret create key -; echo ${config} | tapmesh config create site -`)
  await lab.tapmesh(NODE, 'service', 'create', '-d', '--name', 'ill', '--network', 'mynet', '--env', `KEY=${serviceenv}`,
    '--secret', 'key', '--config', 'site', '--health-cmd', `echo ${health}; exit 1`, '--health-interval', '200ms', '--health-retries', '2',
    '--', 'sh', '-c', `echo ${said}; exec sleep 600`)
  // The file that `tapmesh login` writes.
  await lab.sh(NODE, `mkdir -p /var/lib/tapmesh/images && umask 077 && echo '{"auths":{"a.example":{"auth":"${registry}"}}}' >/var/lib/tapmesh/images/auth.json`)
  await until('the health check has spoken', async () =>
    (await lab.client(NODE).serviceTasks('ill')).some(({ error }) => error.includes(health!)))
  const tokens = await Promise.all((['worker', 'manager'] as const).map(role => tokenOf(lab, NODE, role)))
  t.match(await lab.tapmesh(NODE, 'report', '-o', '/run/report.tar.gz'),
    /^\/run\/report.tar.gz \([\d.]+ KiB\) contains status, .*\nReview it before sharing/)
  const all = await lab.sh(NODE, 'cd /run && tar xzf report.tar.gz && find tapmesh-report -type f | sort && find tapmesh-report -type f -exec cat {} +')
  for (const node of lab.nodes) {
    for (const file of ['status.json', 'tasks.json', 'log.txt', 'routes.txt', 'firewall.txt', 'host.txt']) {
      t.ok(all.includes(`tapmesh-report/${node}/${file}\n`), `${node}/${file}`)
    }
  }
  t.ok(all.includes('"KEY=…"'), 'names of variables are told')
  t.ok(all.includes('unhealthy: …'))
  const secrets = { ...markers, ...Object.fromEntries(tokens.map((token, n) => [`token ${n}`, token.split('-').at(-1)!])) }
  for (const [place, text] of Object.entries(secrets)) {
    for (const form of [text, Buffer.from(text).toString('base64').slice(0, -4)]) t.notOk(all.includes(form), place)
  }
  t.equal((await lab.out(NODE, 'stat', '-c', '%a', '/run/report.tar.gz')).trim(), '600')
  await lab.client(NODE).removeService('ill')
})

lab.test('a single node is healthy with or without a cluster, and a worker checks itself', async t => {
  const token = await tokenOf(lab, NODE, 'worker')
  for (const node of ['node2', 'node3']) await lab.client(node).leaveCluster(true)
  const notesOfHealthy = async (node: string): Promise<readonly string[]> => {
    const { code, diagnosis: { nodes, notes }, findings } = await diagnose(node)
    t.same({ code, findings, nodes }, { code: 0, findings: [], nodes: [node] })
    return notes
  }
  t.same(await notesOfHealthy('node3'), [])
  await lab.client('node2').initCluster({})
  t.same(await notesOfHealthy('node2'), [])
  await lab.client('node3').joinCluster({ token, seeds: ['192.168.56.11'] })
  t.match(await notesOfHealthy('node3'), [/^only this worker node was checked/])
})
