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
import type { Figures, Measurement } from './measurement.ts'
import { asPackaged } from './start.ts'

const DEPLOYED_SERVICES = 200
const DEPLOYS = 3
const CREATES = 11
const LOSSES = 3
/** A node counts another toward its majority after five seconds of contact. */
const CONTACT_MS = 6000
const RATIO_MAX = 1.3
/** Failure detection probes at random times, which moves a median by this much. */
const DETECTION_NOISE = 1.05
const SLEEP = ['sleep', '9999']

type LogLine = Readonly<{ msg: string; time: string; change?: string }>

/** A lab keeps its state in memory, where a sync is free, so these nodes keep theirs in the temporary directory. */
async function inCluster(given: string, work: (lab: Lab) => Promise<Figures>): Promise<Figures> {
  const options = { nodes: 3, peers: 'cluster', timers: false, tree: await asPackaged(given) } as const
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

/** The first sample is a warm-up, and does not count. */
async function medianOf(count: number, sample: (n: number) => Promise<number>): Promise<number> {
  const values: number[] = []
  for (let n = 0; n <= count; n += 1) values.push(await sample(n))
  return median(values.slice(1))
}

/** Timed inside the host, without the time to enter it. */
async function commandMs(lab: Lab, command: string): Promise<number> {
  await untilEqual(lab)
  return 1000 * Number(await lab.sh('node1', `TIMEFORMAT=%R; { time tapmesh ${command} >/dev/null 2>&3; } 3>&2 2>&1`))
}

async function requestMs(lab: Lab, name: string): Promise<number> {
  await untilEqual(lab)
  const beganMs = performance.now()
  await lab.client('node1').createService({ name, replicas: 0, command: SLEEP })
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

async function deployMs(lab: Lab, stack: string, count: number): Promise<number> {
  const services = Object.fromEntries(
    Array.from({ length: count }, (_, n) => [`s${n}`, { command: SLEEP, deploy: { replicas: 0 } }]),
  )
  writeFileSync(lab.path('node1', '/run/stack.yml'), JSON.stringify({ services }))
  const ms = await commandMs(lab, `stack deploy -c /run/stack.yml ${stack}`)
  await lab.tapmesh('node1', 'stack', 'rm', stack)
  return ms
}

export const writes: Measurement = {
  name: 'writes',
  about: `creating a service, and deploying ${DEPLOYED_SERVICES} with 0 replicas, on one of three packaged managers`,
  run: (tree, scaled) =>
    inCluster(tree, async lab => ({
      createMs: await medianOf(CREATES, n => commandMs(lab, `service create -d --name c${n} -- ${SLEEP.join(' ')}`)),
      requestMs: await medianOf(CREATES, n => requestMs(lab, `r${n}`)),
      untilStartedMs: await medianOf(CREATES, n => untilStartedMs(lab, `t${n}`)),
      deployMs: await medianOf(DEPLOYS, n => deployMs(lab, `d${n}`, scaled(DEPLOYED_SERVICES))),
    })),
  targets: (own, other) =>
    other === undefined ? [] : [
      { what: 'service create, against the other tree', value: own.createMs! / other.createMs!, max: RATIO_MAX },
      { what: 'stack deploy, against the other tree', value: own.deployMs! / other.deployMs!, max: RATIO_MAX },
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
