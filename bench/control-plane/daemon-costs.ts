// What daemons cost when idle, and with many tasks and services. Each measurement gets a new lab of three managers.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { pushImage } from '../../native-tests/harness/images.ts'
import { Lab } from '../../native-tests/harness/lab.ts'
import { waitUntil } from '../common/hosts.ts'
import { median } from '../common/statistics.ts'
import type { Figures, Measurement } from './measurement.ts'

const IDLE_SERVICES = 300
const DEPLOYED_SERVICES = 200
const RESTARTED_TASKS = 400
const MANY_TASKS = 1000
const FEW_TASKS = 10
/** Started and stopped first, so that no measurement runs unoptimized code. */
const WARM_UP_TASKS = 70
const TIMED_STARTS = 21
/** After a process has started, the daemons still record and replicate its state. */
const START_TAIL_MS = 400
const SETTLE_MS = 4000
/** The period of the daemon's slowest frequent timer. */
const IDLE_WINDOW_MS = 10_000
/** After a start or a burst of work, V8 compiles and compacts, and the idle load falls by half within a minute. */
const IDLE_WARM_UP_MS = 50_000
const STEP_MAX_MS = 600_000
const COMMANDS = ['status', 'service ls', 'node ls', 'network create NAME', 'network rm NAME']
const SLEEP = ['sleep', '9999']

async function inLab(tree: string, work: (lab: Lab) => Promise<Figures>, registry = false): Promise<Figures> {
  const lab = new Lab({ nodes: 3, peers: 'cluster', timers: false, tree, registry })
  try {
    await lab.up()
    await lab.client('node1').createNetwork({ name: 'large', subnet: '10.200.0.0/20' })
    return await work(lab)
  } finally {
    await lab.down()
  }
}

export function procOf(lab: Lab, node: string): string {
  return lab.path(node, `/proc/${readFileSync(lab.path(node, '/run/tapmesh/tapmesh.pid'), 'utf8').trim()}`)
}

/** Of all threads of these daemons, since they started. */
export function cpuMs(lab: Lab, nodes = lab.nodes): number {
  let ns = 0
  for (const threads of nodes.map(node => `${procOf(lab, node)}/task`)) {
    for (const thread of readdirSync(threads)) ns += parseInt(readFileSync(`${threads}/${thread}/schedstat`, 'utf8'))
  }
  return ns / 1e6
}

async function timed(lab: Lab, work: () => Promise<unknown>): Promise<{ ms: number; cpuMs: number }> {
  const [beganMs, beforeMs] = [performance.now(), cpuMs(lab)]
  await work()
  return { ms: performance.now() - beganMs, cpuMs: cpuMs(lab) - beforeMs }
}

/** The CPU time of all daemons per unit of time, in each of several windows. */
async function idleLoads(lab: Lab, windows: number, windowMs: number): Promise<number[]> {
  const loads: number[] = []
  while (loads.length < windows) loads.push(await timed(lab, () => pause(windowMs)).then(one => one.cpuMs / one.ms))
  return loads
}

async function createService(lab: Lab, name: string, replicas: number, command = SLEEP, constraints: string[] = []) {
  await lab.client('node1').createService({ name, replicas, command, constraints, networks: [{ network: 'large' }] })
}

async function scaleService(lab: Lab, name: string, replicas: number): Promise<void> {
  await lab.client('node1').updateService(name, { replicas })
}

async function runningTasks(lab: Lab): Promise<number> {
  await pause(500)
  return (await lab.client('node3').services()).reduce((sum, { running }) => sum + running, 0)
}

const untilRunning = (lab: Lab, count: number): Promise<void> =>
  waitUntil(async () => await runningTasks(lab) === count, STEP_MAX_MS, `${count} running tasks`)

const namespaceCount = (lab: Lab): number =>
  lab.nodes.flatMap(node => readdirSync(lab.path(node, '/run/netns'))).length

/** Waits until the nodes have removed the namespaces of all but `count` tasks. */
function untilNamespaces(lab: Lab, count: number): Promise<void> {
  return waitUntil(() => namespaceCount(lab) <= count, STEP_MAX_MS, `${count} task namespaces`)
}

/**
 * The CPU time of all daemons for one more task, without their idle load. That load changes over time, so each start
 * has its own idle window. Polling the API would add to the cost.
 */
async function startCostMs(lab: Lab, name: string): Promise<number> {
  const marks = lab.path('node1', `/run/${name}`)
  mkdirSync(marks)
  await createService(lab, name, 0, ['sh', '-c', `mktemp -p /run/${name}; exec sleep 9999`], ['node.hostname==node1'])
  await pause(SETTLE_MS)
  const costsMs: number[] = []
  while (costsMs.length < TIMED_STARTS) {
    const [idleLoad] = await idleLoads(lab, 1, START_TAIL_MS)
    const start = await timed(lab, async () => {
      await scaleService(lab, name, 1)
      await waitUntil(() => readdirSync(marks).length > costsMs.length, STEP_MAX_MS, `a task of ${name}`)
      await pause(START_TAIL_MS)
    })
    costsMs.push(start.cpuMs - idleLoad! * start.ms)
    const others = namespaceCount(lab) - 1
    await scaleService(lab, name, 0)
    await untilNamespaces(lab, others)
    await pause(START_TAIL_MS)
  }
  await lab.client('node1').removeService(name)
  return median(costsMs)
}

/** Runs commands on each node in turn until `count` tasks are running. @returns the time of the slowest */
async function slowestCommandMs(lab: Lab, count: number): Promise<number> {
  let slowestMs = 0
  let round = 0
  await waitUntil(async () => {
    const node = lab.nodes[round++ % lab.nodes.length]!
    for (const command of COMMANDS) {
      const seconds = await lab.sh(node,
        `TIMEFORMAT=%R; { time tapmesh ${command.replace('NAME', `n${round}`)} >/dev/null 2>&3; } 3>&2 2>&1`)
      slowestMs = Math.max(slowestMs, Number(seconds) * 1000)
    }
    return await runningTasks(lab) === count
  }, STEP_MAX_MS, `${count} running tasks`)
  return slowestMs
}

export const tasks: Measurement = {
  name: 'tasks',
  about: `starting ${MANY_TASKS} tasks, and the CPU time for one more with ${FEW_TASKS} and ${MANY_TASKS} present`,
  run: (tree, scaled) => inLab(tree, async lab => {
    await createService(lab, 'warm', scaled(WARM_UP_TASKS))
    await untilRunning(lab, scaled(WARM_UP_TASKS))
    await lab.client('node1').removeService('warm')
    await untilNamespaces(lab, 0)
    let slowestMs = 0
    const all = await timed(lab, async () => {
      await createService(lab, 'many', scaled(MANY_TASKS))
      slowestMs = await slowestCommandMs(lab, scaled(MANY_TASKS))
    })
    const startWithManyCpuMs = await startCostMs(lab, 'first')
    // Last, so that the code is at least as well optimized as with many tasks.
    await scaleService(lab, 'many', FEW_TASKS)
    await untilNamespaces(lab, FEW_TASKS)
    return { startAllSeconds: all.ms / 1000, startAllCpuSeconds: all.cpuMs / 1000, slowestCommandMs: slowestMs,
      startWithManyCpuMs, startWithFewCpuMs: await startCostMs(lab, 'second') }
  }),
  targets: (own, other) => [
    { what: 'CPU for one start, many tasks against few', value: own.startWithManyCpuMs! / own.startWithFewCpuMs!,
      max: 1.3 },
    { what: 'slowest command while tasks start, in ms', value: own.slowestCommandMs!, max: 1000 },
    ...other === undefined ? [] : [{ what: 'time to start all tasks, against the other tree',
      value: own.startAllSeconds! / other.startAllSeconds!, max: 0.5 }],
  ],
}

export const deploy: Measurement = {
  name: 'deploy',
  about: `deploying a stack of ${DEPLOYED_SERVICES} services with 0 replicas, with one image and with a command`,
  run: (tree, scaled) => inLab(tree, async lab => {
    const seconds = async (stack: string, work: object): Promise<number> => {
      const services = Object.fromEntries(Array.from({ length: scaled(DEPLOYED_SERVICES) },
        (_, i) => [`s${i}`, { ...work, deploy: { replicas: 0 } }]))
      writeFileSync(lab.path('node1', '/run/stack.yml'), JSON.stringify({ services }))
      const { ms } = await timed(lab, () => lab.tapmesh('node1', 'stack', 'deploy', '-c', '/run/stack.yml', stack))
      await lab.tapmesh('node1', 'stack', 'rm', stack)
      return ms / 1000
    }
    await pushImage(lab, 'client', 'app:1')
    await seconds('warm', { command: SLEEP })
    return { commandSeconds: await seconds('command', { command: SLEEP }),
      imageSeconds: await seconds('image', { image: 'app:1' }) }
  }, true),
  targets: own => [{ what: 'time with an image against a command', value: own.imageSeconds! / own.commandSeconds!,
    max: 2 }],
}

/** Per daemon. */
async function idleCpuMsPerSecond(lab: Lab): Promise<number> {
  await pause(IDLE_WARM_UP_MS)
  return 1000 * median(await idleLoads(lab, 3, IDLE_WINDOW_MS)) / lab.nodes.length
}

export function residentMegabytes(lab: Lab, node = 'node1'): number {
  return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`${procOf(lab, node)}/status`, 'utf8'))![1]) * 1024 / 1e6
}

export const idle: Measurement = {
  name: 'idle',
  about: `CPU and memory of an idle daemon, without services and with ${IDLE_SERVICES} of one task`,
  run: (tree, scaled) => inLab(tree, async lab => {
    const empty = { emptyCpuMsPerSecond: await idleCpuMsPerSecond(lab), emptyMegabytes: residentMegabytes(lab) }
    for (let i = 0; i < scaled(IDLE_SERVICES); i += 1) await createService(lab, `s${i}`, 1)
    await untilRunning(lab, scaled(IDLE_SERVICES))
    return { ...empty, fullCpuMsPerSecond: await idleCpuMsPerSecond(lab), fullMegabytes: residentMegabytes(lab) }
  }),
  targets: own => [{ what: 'idle CPU with services against none',
    value: own.fullCpuMsPerSecond! / own.emptyCpuMsPerSecond!, max: 1.3 }],
}

export const restart: Measurement = {
  name: 'restart',
  about: `the CPU time for startup, and restarting a daemon with ${RESTARTED_TASKS} tasks`,
  run: (tree, scaled) => inLab(tree, async lab => {
    await lab.daemon('node2', 'restart')
    const startupCpuMs = cpuMs(lab, ['node2'])
    await createService(lab, 'many', scaled(RESTARTED_TASKS), SLEEP, ['node.hostname==node2'])
    await untilRunning(lab, scaled(RESTARTED_TASKS))
    const sleepers = async (): Promise<string[]> => (await lab.sh('node2', 'pgrep -x sleep')).split('\n')
    const before = await sleepers()
    await lab.daemon('node2', 'restart')
    const log = (await lab.log('node2')).trim().split('\n')
      .map(line => JSON.parse(line) as { msg: string; time: string })
    const atMs = (text: string): number => Date.parse(log.findLast(({ msg }) => msg === text)!.time)
    await pause(2 * IDLE_WINDOW_MS)
    const after = await sleepers()
    const othersLog = await lab.log('node1') + await lab.log('node3')
    return { startupCpuMs, restartMs: atMs('API ready') - atMs('stopping'),
      exitedTasks: before.filter(pid => !after.includes(pid)).length,
      failureReports: othersLog.split('"change":"failed"').length - 1 }
  }),
  targets: own => [
    { what: 'restart, in ms', value: own.restartMs!, max: 4000 },
    { what: 'tasks that exited', value: own.exitedTasks!, max: 0 },
    { what: 'times that the node was declared dead', value: own.failureReports!, max: 0 },
  ],
}
