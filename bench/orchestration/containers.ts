// Entry of bench/containers: the traffic of containers on a bridge network, and of a port in host mode, beside Docker's.
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { PORT } from '../balancer/connect.ts'
import { compile, programOf } from '../common/compile.ts'
import { BenchError } from '../common/error.ts'
import { waitUntil } from '../common/hosts.ts'
import { takeLock } from '../common/lock.ts'
import { checkMachine, loadNow, machineNow } from '../common/machine.ts'
import { conditionLines, tableOf } from '../common/markdown.ts'
import { closeOnSignals, integerOf, runCommand } from '../common/runner.ts'
import { estimate, median, ratios } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { ROOT, treeOf, version } from '../tunnel/tapmesh.ts'
import { Lab, run } from './lab.ts'

const PROGRAM = programOf('connect')
const IMAGE = 'localhost/whoami:1'
const SAMPLE_SECONDS = '0.5'
const READY_TIMEOUT_MS = 60_000
const CLIENT = '192.168.56.1'
const [PUBLISHED, HOST_MODE] = ['8081', '8082']
const OPTIONS = [...['/usr', '/lib', '/lib64'].map(path => [path, path]), [PROGRAM, '/connect']]
  .flatMap(([source, target]) => ['--mount', `type=bind,source=${source},target=${target},readonly`])
  .concat('--sysctl', 'net.ipv4.tcp_congestion_control=reno')

/** `tree`: of tapmesh; null for Docker. */
type Subject = Readonly<{ title: string; tree: string | null; node: string; address: string }>
/** The process in whose network namespace the client runs, and the server's address and port. */
type Call = readonly [pid: string, address: string, port: string]
const PATHS = ['Egress', 'Published port', 'Between containers', 'Port in `host` mode'] as const
type Calls = Readonly<Record<typeof PATHS[number], Call>>

const METRICS = {
  'Gbit/s': async (call: Call): Promise<number> => {
    const { octets, seconds } = await connect(call, 'bulk', SAMPLE_SECONDS)
    return octets * 8 / 1e9 / seconds
  },
  '1,000 connections/s': async (call: Call): Promise<number> => {
    const { failed, perSecond, why } = await connect(call, 'many', '16', SAMPLE_SECONDS)
    if (failed > 0) throw new BenchError(`${failed} connections to ${call[1]}:${call[2]} failed: ${why}`)
    return perSecond / 1000
  },
}

const COMMAND = {
  name: 'bench/containers',
  summary: 'compare bridge networks and ports in host mode with a real Docker Engine (about five minutes).',
  options: {
    tree: { value: 'TREE', help: 'measure this working tree or packaged tree as "tapmesh"' },
    before: { value: 'TREE', help: 'also measure this tree' },
    turns: { value: 'N', help: 'samples of each subject in each row (default 20)' },
  },
} as const

const inNetns = (pid: string, ...command: string[]): string[] => ['nsenter', '--target', pid, '--net', ...command]

async function connect([pid, address, port]: Call, mode: string, ...words: string[]) {
  return JSON.parse(await run(inNetns(pid, PROGRAM, mode, address, port, ...words)))
}

/** @returns also the version of the engine */
async function deploy(lab: Lab, engine: string, { address, node, tree }: Subject): Promise<[Calls, string]> {
  await (tree === null ? lab.script(['swarm', 'start', node]) : lab.script(['daemon', node, 'start'], tree))
  const socket = `/proc/${lab.pidOf(node)}/root/run/${tree === null ? '' : 'tapmesh/'}docker.sock`
  const docker = (...words: string[]): Promise<string> =>
    run([`${engine}/usr/bin/docker`, '--host', `unix://${socket}`, ...words])
  const server = [...OPTIONS, '--stop-signal', 'KILL', IMAGE, '/connect', 'serve', PORT]
  await docker('import', `${engine}/whoami.tar`, IMAGE)
  await docker('network', 'create', 'app')
  await docker('run', '-d', '--name', 'a', '--network', 'app', '-p', `${PUBLISHED}:${PORT}`, ...server)
  await docker('run', '-d', '--name', 'b', '--network', 'app', ...server)
  await docker('swarm', 'init', '--advertise-addr', 'eth1')
  await docker('service', 'create', '--detach', '--no-resolve-image', '-p',
    `mode=host,published=${HOST_MODE},target=${PORT}`,
    ...server)
  const [b, client] = [await docker('inspect', '-f', '{{.State.Pid}}', 'b'), String(lab.pidOf('client'))]
  const calls: Calls = {
    'Egress': [b, CLIENT, PORT],
    'Published port': [client, address, PUBLISHED],
    'Between containers': [b, await docker('inspect', '-f', '{{.NetworkSettings.Networks.app.IPAddress}}', 'a'), PORT],
    'Port in `host` mode': [client, address, HOST_MODE],
  }
  return [calls, tree === null ? await docker('version', '-f', '{{.Server.Version}}') : await version(tree)]
}

async function measure(subjects: readonly Subject[], calls: readonly Calls[], turns: number): Promise<string[][]> {
  const titles = subjects.map(({ title }) => title)
  const lines = [['Path', 'Unit', ...titles, ...titles.slice(1).map(title => `Ratio to ${title}`)]]
  for (const path of PATHS) {
    for (const [unit, sample] of Object.entries(METRICS)) {
      const works = (call: Call): Promise<boolean> => sample(call).then(() => true, () => false)
      for (const one of calls) await waitUntil(() => works(one[path]), READY_TIMEOUT_MS, path)
      await takeTurns(calls, 2, one => sample(one[path]))
      const samples = await takeTurns(calls, turns, one => sample(one[path]))
      lines.push([path, unit, ...samples.map(values => median(values).toFixed(1)), ...samples.slice(1).map(values => {
        const { high, low, median: ratio } = estimate(ratios(samples[0]!, values))
        return `${ratio.toFixed(2)} (${low.toFixed(2)}–${high.toFixed(2)})`
      })])
    }
  }
  return lines
}

await runCommand(COMMAND, async values => {
  const turns = integerOf('--turns', values.turns, 20, 1000)
  const trees: [string, string | null][] = [['tapmesh', treeOf('--tree', values.tree ?? ROOT)], ['Docker', null]]
  if (values.before !== undefined) trees.splice(1, 0, ['before', treeOf('--before', values.before)])
  const subjects = trees.map(([title, tree], n) => ({ title, tree, node: `node${n + 1}`,
    address: `192.168.56.${11 + n}` })
  )
  checkMachine([{ needs: { crun: 'crun', iptables: 'iptables', podman: 'podman' } }])
  await compile('balancer/connect')
  const engine = await run([join(ROOT, 'scripts/swarm'), 'prepare'])
  const [unlock, lab, loadBefore] = [await takeLock(), new Lab(), loadNow()]
  let server: ChildProcess | undefined
  const close = (): Promise<void> => {
    server?.kill()
    return lab.script(['down']).finally(unlock)
  }
  closeOnSignals(close)
  try {
    await lab.script(['up', '--nodes', String(subjects.length), '--bare', '--no-daemon'])
    const client = String(lab.pidOf('client'))
    await run(inNetns(client, 'sysctl', '-qw', 'net.ipv4.tcp_congestion_control=reno'))
    server = spawn('nsenter', inNetns(client, PROGRAM, 'serve', PORT).slice(1), { stdio: 'ignore' })
    const deployed = await Promise.all(subjects.map(subject => deploy(lab, engine, subject)))
    const lines = await measure(subjects, deployed.map(([calls]) => calls), turns)
    const versions = Object.fromEntries(subjects.map(({ title }, n) => [title, deployed[n]![1]]))
    const conditions = conditionLines({ machine: await machineNow(loadBefore), versions })
    process.stdout.write(`${[...tableOf(lines), '', ...conditions].join('\n')}\n`)
  } finally {
    await close()
  }
  return 0
})
