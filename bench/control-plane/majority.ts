// What majorities cost: the time of writes with three managers, and the time until a lost node's tasks are replaced.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { untilEqual, untilWhole } from '../../native-tests/harness/cluster.ts'
import { Lab } from '../../native-tests/harness/lab.ts'
import { untilConverged } from '../../native-tests/harness/services.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { killNodeUntilMoved } from '../../native-tests/services/kill-node.ts'
import { median } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import type { Figures, Measurement } from './measurement.ts'
import { asPackaged } from './start.ts'

const DEPLOYED_SERVICES = 200
const DEPLOYS = 6
const CREATES = 12
const LOSSES = 3
/** A node counts another toward its majority after five seconds of contact. */
const CONTACT_MS = 6000
/** Failure detection probes at random times, which moves a median by this much. */
const DETECTION_NOISE = 1.05
const SLEEP = ['sleep', '9999']

type LogLine = Readonly<{ msg: string; time: string; change?: string }>

/** A lab keeps its state in memory, where a sync is free, so these nodes keep theirs in the temporary directory. */
export async function inCluster<T>(given: string, work: (lab: Lab) => Promise<T>, suffix = ''): Promise<T> {
  const options = { nodes: 3, peers: 'cluster', timers: false, tree: await asPackaged(given), suffix } as const
  const [hosts, lab] = [new Lab({ ...options, daemons: false }), new Lab(options)]
  const disk = mkdtempSync(join(tmpdir(), 'tapmesh-state-'))
  try {
    await hosts.up()
    for (const node of lab.nodes) {
      await lab.sh(node, `install -d -m 700 ${disk}/${node} /var/lib/tapmesh
        mount --bind ${disk}/${node} /var/lib/tapmesh`)
    }
    await lab.up()
    await until('the managers vote, if this release has votes', async () => {
      const { onPartition, voters } = (await lab.client('node1').cluster())!
      return onPartition !== 'majority' || voters?.length === lab.nodes.length
    })
    await pause(CONTACT_MS)
    return await work(lab)
  } finally {
    await lab.down()
    await hosts.down()
    rmSync(disk, { recursive: true, force: true })
  }
}

/** One cluster for each tree, all running at once. */
function inClusters<T>(trees: readonly string[], work: (labs: Lab[]) => Promise<T>, labs: Lab[] = []): Promise<T> {
  const tree = trees[labs.length]
  return tree === undefined ? work(labs)
    : inCluster(tree, lab => inClusters(trees, work, [...labs, lab]), String(labs.length))
}

/** The manager that allocates addresses is slower, and it differs between clusters, so all get the same share. */
const managerOf = (lab: Lab, n: number): string => lab.nodes[n % lab.nodes.length]!

/** Timed inside the host, without the time to enter it. */
async function commandMs(lab: Lab, n: number, command: string): Promise<number> {
  return 1000
    * Number(await lab.sh(managerOf(lab, n), `TIMEFORMAT=%R; { time tapmesh ${command} >/dev/null 2>&3; } 3>&2 2>&1`))
}

/** Waits for the task, whose start would slow the next sample. */
async function createMs(lab: Lab, n: number): Promise<number> {
  const name = `c${n}`
  const ms = await commandMs(lab, n, `service create -d --name ${name} -- ${SLEEP.join(' ')}`)
  await untilConverged(lab, name, 1)
  return ms
}

async function requestMs(lab: Lab, n: number): Promise<number> {
  const beganMs = performance.now()
  await lab.client(managerOf(lab, n)).createService({ name: `r${n}`, replicas: 0, command: SLEEP })
  return performance.now() - beganMs
}

async function untilStartedMs(lab: Lab, name: string): Promise<number> {
  const beganMs = Date.now()
  await lab.client('node1').createService({ name, command: SLEEP })
  await untilConverged(lab, name, 1)
  return Math.max(...await loggedSince(lab, beganMs, ({ msg }) => msg === 'task started'))
}

/** How long after `sinceMs` any node logged each matching line. */
async function loggedSince(lab: Lab, sinceMs: number, matches: (line: LogLine) => boolean): Promise<number[]> {
  const logs = await Promise.all(lab.nodes.map(node => lab.log(node)))
  return logs
    .flatMap(log => log.trim().split('\n'))
    .map(line => JSON.parse(line) as LogLine)
    .filter(matches)
    .map(({ time }) => Date.parse(time) - sinceMs)
    .filter(ms => ms >= 0)
}

async function deployMs(lab: Lab, n: number): Promise<number> {
  const stack = `d${n}`
  const services = Object.fromEntries(
    Array.from({ length: DEPLOYED_SERVICES }, (_, k) => [`s${k}`, { command: SLEEP, deploy: { replicas: 0 } }]),
  )
  writeFileSync(lab.path(managerOf(lab, n), '/run/stack.yml'), JSON.stringify({ services }))
  const ms = await commandMs(lab, n, `stack deploy -c /run/stack.yml ${stack}`)
  await lab.tapmesh('node1', 'stack', 'rm', stack)
  return ms
}

/** The labs alternate with each sample. The first sample is a warm-up, and does not count. */
async function mediansOf(labs: readonly Lab[], count: number,
  sample: (lab: Lab, n: number) => Promise<number>): Promise<number[]> {
  const samples = await takeTurns(labs, 1 + count, async (lab, n) => {
    const ms = await sample(lab, n)
    await untilEqual(lab)
    return ms
  })
  return samples.map(values => median(values.slice(1)))
}

async function measureWrites(labs: readonly Lab[]): Promise<Figures[]> {
  const medians = Object.entries({
    createMs: await mediansOf(labs, CREATES, createMs),
    requestMs: await mediansOf(labs, CREATES, requestMs),
    untilStartedMs: await mediansOf(labs, CREATES, (lab, n) => untilStartedMs(lab, `t${n}`)),
    deployMs: await mediansOf(labs, DEPLOYS, deployMs),
  })
  return labs.map((_, n) => Object.fromEntries(medians.map(([name, values]) => [name, values[n]!])))
}

export const writes: Measurement = {
  name: 'writes',
  about: `creating a service, and deploying ${DEPLOYED_SERVICES} with 0 replicas, on each of three packaged managers`,
  run: async tree => (await inClusters([tree], measureWrites))[0]!,
  runTogether: trees => inClusters(trees, measureWrites),
  targets: (own, other) =>
    other === undefined ? [] : [
      { what: 'service create, against the other tree', value: own.createMs! / other.createMs!, max: 1 },
      { what: 'stack deploy, against the other tree', value: own.deployMs! / other.deployMs!, max: 1 },
    ],
}

async function loseNode(lab: Lab): Promise<Figures> {
  await lab.client('node1').createService({ name: 'web', replicas: lab.nodes.length, command: SLEEP })
  await untilConverged(lab, 'web', lab.nodes.length)
  const beganMs = Date.now()
  await killNodeUntilMoved(lab, 'node3', 'web')
  const detectedMs = Math.min(...await loggedSince(lab, beganMs, ({ change }) => change === 'failed'))
  const replacedMs = Math.max(...await loggedSince(lab, beganMs, ({ msg }) => msg === 'task started'))
  await lab.client('node1').removeService('web')
  return { replacedMs, afterDetectionMs: replacedMs - detectedMs }
}

export const nodeLoss: Measurement = {
  name: 'node-loss',
  about: 'from the death of one of three packaged managers until its task has started on another',
  run: (tree, scaled) =>
    inCluster(tree, async lab => {
      const losses = [await loseNode(lab)]
      while (losses.length < scaled(LOSSES)) {
        await lab.daemon('node3', 'start')
        await untilWhole(lab)
        await untilEqual(lab)
        await pause(CONTACT_MS)
        losses.push(await loseNode(lab))
      }
      return {
        replacedMs: median(losses.map(one => one.replacedMs!)),
        afterDetectionMs: median(losses.map(one => one.afterDetectionMs!)),
      }
    }),
  targets: (own, other) =>
    other === undefined ? [] : [
      { what: 'replacement, against the other tree', value: own.replacedMs! / other.replacedMs!, max: DETECTION_NOISE },
    ],
}
