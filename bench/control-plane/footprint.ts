// The idle CPU time and the memory of all tapmesh processes of a packaged node, in a cluster of three managers.
import { readdirSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { Lab } from '../../native-tests/harness/lab.ts'
import { listOrEmpty, readOrEmpty } from '../../src/base/read-file.ts'
import { BenchError, waitUntil } from '../common/hosts.ts'
import { START_DELAY_MS } from '../../src/kernel/process/heap-compaction.ts'
import { proportionalMemory } from '../common/memory.ts'
import { median } from '../common/statistics.ts'
import type { Figures, Measurement } from './measurement.ts'
import { asPackaged } from './start.ts'

const TASKS_PER_NODE = 10
const START_MS_MAX = 120_000
/** Until the daemons have compacted their heaps. */
export const WARM_UP_MS = START_DELAY_MS + 30_000
/** As timers.reconcileSeconds. */
const WINDOW_MS = 10_000
const WINDOWS = 2
const SHELLS = /task-shim\.sh|\0tapmesh-(?:logs|trigger)\0/

/** The /proc directories of the daemon, the log copier or its waiter, and the shims, but not of the tasks' own programs. */
export function processesOf(lab: Lab, node: string): string[] {
  const proc = lab.path(node, '/proc')
  const found = readdirSync(proc).filter(name => /^\d+$/.test(name)).map(pid => `${proc}/${pid}`).filter(path =>
    readOrEmpty(`${path}/comm`).startsWith('tapmesh') || SHELLS.test(readOrEmpty(`${path}/cmdline`))
  )
  if (found.length < TASKS_PER_NODE + 2) throw new BenchError(`${node} has only ${found.length} tapmesh processes`)
  return found
}

function cpuMsOf(processes: readonly string[]): number {
  return processes.flatMap(path => listOrEmpty(`${path}/task`).map(thread => `${path}/task/${thread}/schedstat`))
    .reduce((sum, path) => sum + (parseInt(readOrEmpty(path)) || 0) / 1e6, 0)
}

/** The PSS that the processes would have on a machine of their own, in megabytes. */
export function memoryOf(processes: readonly string[]): Record<'anonymous' | 'file', number> {
  const { fileBytes, privateBytes } = proportionalMemory(processes.map(path => readOrEmpty(`${path}/smaps`)))
  return { anonymous: privateBytes / 1e6, file: fileBytes / 1e6 }
}

/** The private memory of the daemon alone. */
function daemonMegabytes(processes: readonly string[]): number {
  return memoryOf(processes.filter(path => readOrEmpty(`${path}/comm`) === 'tapmesh\n')).anonymous
}

export async function startTasks(lab: Lab): Promise<void> {
  const client = lab.client('node1')
  const replicas = TASKS_PER_NODE * lab.nodes.length
  await client.createNetwork({ name: 'idle' })
  for (const node of lab.nodes) {
    await client.createService({
      name: `on-${node}`,
      replicas: TASKS_PER_NODE,
      command: ['sleep', '9999'],
      constraints: [`node.hostname==${node}`],
      networks: [{ network: 'idle' }],
    })
  }
  const areRunning = async (): Promise<boolean> => {
    await pause(500)
    return (await client.services()).reduce((sum, { running }) => sum + running, 0) === replicas
  }
  await waitUntil(areRunning, START_MS_MAX, `${replicas} running tasks`)
}

/** The CPU target uses the median of all nodes and windows: V8's compaction after the start doubles a random window. */
async function measure(lab: Lab): Promise<Figures> {
  const nodes = lab.nodes.map(node => processesOf(lab, node))
  const loads: number[] = []
  for (let window = 0; window < WINDOWS; window += 1) {
    const [beganMs, beforeMs] = [performance.now(), nodes.map(cpuMsOf)]
    await pause(WINDOW_MS)
    loads.push(...nodes.map((one, n) => 1000 * (cpuMsOf(one) - beforeMs[n]!) / (performance.now() - beganMs)))
  }
  await pause(100) // until the window of the other lab has ended too
  const memories = nodes.map(memoryOf)
  const mean = (kind: 'anonymous' | 'file'): number => memories.reduce((sum, one) => sum + one[kind], 0) / nodes.length
  return {
    cpuMsPerSecond: median(loads),
    meanCpuMsPerSecond: loads.reduce((sum, load) => sum + load) / loads.length,
    megabytes: mean('anonymous') + mean('file'),
    anonymousMegabytes: mean('anonymous'),
    fileMegabytes: mean('file'),
    daemonMegabytes: median(nodes.map(daemonMegabytes)),
  }
}

/** Fills the compile cache of a package, so that the first round is like the others. */
export async function prepare(given: string): Promise<string> {
  const tree = await asPackaged(given)
  if (listOrEmpty(`${tree}/dist/.cache`).length > 0) return tree
  const lab = new Lab({ nodes: 1, timers: false, tree })
  await lab.up().finally(() => lab.down())
  return tree
}

/** The cost of a wake-up varies with whatever else the machine does, so the labs idle during the same seconds. */
async function runTogether(trees: readonly string[]): Promise<Figures[]> {
  const labs: Lab[] = []
  for (const [n, tree] of trees.entries()) {
    labs.push(new Lab({ nodes: 3, peers: 'cluster', timers: false, tree: await prepare(tree), suffix: String(n) }))
  }
  try {
    for (const lab of labs) await lab.up()
    await Promise.all(labs.map(startTasks))
    await pause(WARM_UP_MS)
    return await Promise.all(labs.map(measure))
  } finally {
    await Promise.all(labs.map(lab => lab.down()))
  }
}

export const footprint: Measurement = {
  name: 'footprint',
  about: `idle CPU and memory of all processes of a packaged node with ${TASKS_PER_NODE} tasks`,
  run: async tree => (await runTogether([tree]))[0]!,
  runTogether,
  targets: (own, other) =>
    other === undefined ? [] : [
      { what: 'idle CPU, against the other tree', value: own.cpuMsPerSecond! / other.cpuMsPerSecond!, max: 0.6 },
      {
        what: 'private memory of the daemon, against the other tree',
        value: own.daemonMegabytes! / other.daemonMegabytes!,
        max: 0.85,
      },
      { what: 'proportional memory, against the other tree', value: own.megabytes! / other.megabytes!, max: 0.8 },
    ],
}
