// Real faults, as users meet them. For each, the cluster falls short, and `doctor` on a manager must name the object and
// the cause, blame a firewall only if there is one, and be clean after the repair.
import { appendFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { joinThrough, untilEqual } from '../harness/cluster.ts'
import { Lab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { withSlowSyncs } from '../harness/slow-disk.ts'
import { until } from '../harness/wait.ts'
import { type Fault, faultRounds, httpd, isServed, MANAGERS, STATE, WEB_PORT } from './real-faults.ts'

const FOREVER_MS = 3_600_000
/** Doctor gives a starting task 30 s, and a disk 20 s. */
const FOUND_MS = Number(process.env['DOCTOR_SECONDS'] ?? 120) * 1000
/** Long enough for a silent node to be declared down, and for its tunnels to count as closed. */
const MISLEADING_MS = 25_000
const POLL_MS = 1500
const BLAME = /allow (?:TCP|UDP)|is blocked|no firewall drops|check TCP|nft list ruleset/

const tree = process.env['DOCTOR_TREE']
// The limit of a disk grows with the failure detection multiplier, so that is as in production.
const lab = new Lab({ nodes: 4, daemons: false, ...tree && { tree }, timers: { failureDetectionMultiplier: 1 },
  needs: { tools: ['cc', 'curl', 'dig', 'nft', 'ping', 'podman', 'python3'], files: ['/bin/busybox'] } })

/** @returns each finding as one line, and the notes */
async function diagnose(): Promise<{ findings: string[]; notes: string[] }> {
  const { checks, notes } = await lab.client('node1').doctor()
  const findings = checks.flatMap(check => check.findings)
    .map(({ mend, node, text }) => `${node}: ${text} | ${mend}`.replaceAll('\n', ' | '))
  return { findings, notes }
}

/** Runs doctor until `isDone` or the deadline. @returns its last findings */
async function watch(seen: Set<string>, isDone: (findings: string[]) => Promise<boolean> | boolean,
  prepare = async (): Promise<unknown> => null): Promise<string[]> {
  for (const endMs = performance.now() + FOUND_MS;; await delay(POLL_MS)) {
    await prepare()
    const { findings, notes } = await diagnose()
    for (const line of [...findings, ...notes]) seen.add(line)
    if (await isDone(findings) || performance.now() > endMs) return findings
  }
}

/** Healthy services whose ports only some nodes serve, or no task. Doctor must never report them. */
async function addBystanders(): Promise<void> {
  const create = (name: string, ...options: string[]) =>
    lab.tapmesh('node1', 'service', 'create', '-d', '--name', name, '--constraint', 'node.hostname==node1', ...options,
      '--', ...httpd('80'))
  await create('pinned', '-p', 'mode=host,published=7000,target=80', '-p', '127.0.0.1:7001:80')
  await create('paused', '--replicas', '0', '-p', '7100-7120:80-100', '-p', '7100:80/udp')
  await untilRunning(lab, 'node1', 'pinned', 1)
}

async function setUp(): Promise<void> {
  await lab.up()
  await lab.sh('node3', `mkdir -p ${STATE}; mount -t tmpfs -o size=32m,mode=700 state ${STATE}`)
  for (const node of lab.nodes) {
    appendFileSync(lab.path(node, '/etc/tapmesh/tapmesh.yaml'), 'addresses: {restSeconds: 1}\n')
    await lab.daemon(node, 'start')
  }
  await lab.tapmesh('node1', 'init')
  for (const node of MANAGERS.slice(1)) await joinThrough(lab, 'node1', node, 'manager')
  await lab.client('node1').createNetwork({ name: 'ingress', ingress: true, subnet: '10.11.0.0/27' })
  await lab.client('node1').createNetwork({ name: 'app', attachable: true, subnet: '10.12.0.0/24', mtu: 1450 })
  await untilEqual(lab, MANAGERS)
  for (const [n, node] of MANAGERS.entries()) await lab.bareTask(node, 'probe', `app,ip=10.12.0.10${n + 1}`)
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--mode', 'global', '--constraint',
    'node.role==manager', '-p', `${WEB_PORT}:80`, '--', ...httpd('80'))
  await addBystanders()
  await untilRunning(lab, 'node1', 'web', 3)
  for (const node of MANAGERS) await until(`${node} serves web`, () => isServed(lab, node, WEB_PORT))
}

/** The faults of a round are independent, and share the time that doctor waits for. */
async function runRound(t: Test, faults: readonly Fault[]): Promise<void> {
  const seen = new Set<string>()
  const named = new Map<Fault, string>()
  const felt = new Set<Fault>()
  for (const fault of faults) await fault.inject()
  const earliestEndMs = performance.now() + (faults.some(({ misleads }) => misleads) ? MISLEADING_MS : 0)
  await watch(seen, async findings => {
    if (performance.now() < earliestEndMs) return false
    for (const fault of faults) {
      const finding = findings.find(line => fault.names.test(line) && fault.cause.test(line))
      if (finding !== undefined) named.set(fault, finding)
      if (felt.has(fault)) continue
      if (fault.recurs) await fault.inject()
      if (await fault.isFelt()) felt.add(fault)
    }
    return faults.every(fault => named.has(fault) && felt.has(fault))
  }, () => Promise.all(faults.flatMap(fault => fault.recurs && !named.has(fault) ? fault.inject() : [])))
  for (const fault of faults) {
    t.ok(felt.has(fault), `${fault.what}: the cluster falls short`)
    t.ok(named.has(fault), `${fault.what}: doctor names it`)
    t.comment(named.get(fault) ?? `found only:\n${[...seen].join('\n')}`)
  }
  for (const fault of faults) await fault.repair()
  t.same(await watch(seen, findings => findings.length === 0), [], 'doctor is clean after the repair')
  if (faults.some(({ losesPackets }) => losesPackets)) return
  t.same([...seen].filter(line => BLAME.test(line)), [], 'doctor has blamed no firewall')
}

void t.test('doctor names real faults', { skip: lab.lacks }, t => withSlowSyncs(FOREVER_MS, async () => {
  t.teardown(() => lab.down())
  await setUp()
  t.same(await watch(new Set(), findings => findings.length === 0), [], 'the cluster is healthy')
  const wanted = new RegExp(process.env['DOCTOR_FAULTS'] ?? '')
  for (const round of faultRounds(lab)) {
    const faults = round.filter(({ what }) => wanted.test(what))
    if (faults.length > 0) await t.test(faults.map(({ what }) => what).join('; '), t => runRound(t, faults))
  }
}))
