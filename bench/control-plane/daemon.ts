// Entry of bench/daemon: what a daemon costs when it starts and at rest, and how it bears many tasks. Three nodes of
// the lab. The exit code is 1 when a restart or a command takes longer than it may.
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { exec } from '../../src/base/exec.ts'
import { closeOnSignals, enter } from '../common/entry.ts'
import { BenchError, waitUntil } from '../common/hosts.ts'
import { takeLock } from '../common/lock.ts'

const SERVICES = 300
const RESTARTED_TASKS = 400
const STARTED_TASKS = 1000
const RESTART_MAX_MS = 4000
const ANSWER_MAX_MS = 1000
const REST_SECONDS = 20
const STEP_MAX_MS = 600_000
const NODES = ['node1', 'node2', 'node3']
const CURL = 'curl -sS --fail-with-body --unix-socket /run/tapmesh/tapmesh.sock'
const PID = '$(cat /run/tapmesh/tapmesh.pid)'
/** Those that look, and those that change something. */
const COMMANDS = ['status', 'service ls', 'node ls', 'network create NAME', 'network rm NAME']

const [tree = join(import.meta.dirname, '..', '..')] = parseArgs({ allowPositionals: true }).positionals

async function lab(command: string, ...words: string[]): Promise<string> {
  const { code, stderr, stdout } = await exec([resolve(tree, 'scripts', 'lab'), command, '--name', 'cost', ...words], STEP_MAX_MS)
  if (code !== 0) throw new BenchError(`lab ${command} ${words.join(' ')}: ${stderr}`)
  return stdout
}

const sh = (node: string, script: string): Promise<string> => lab('exec', node, '--', 'bash', '-euc', script)
const say = (what: string, figure: string): void => console.log(`${what.padEnd(56)}${figure}`)

/** Of all threads of a daemon, since its start. */
async function processorMs(node: string): Promise<number> {
  return Number(await sh(node, `awk '{ ns += $1 } END { printf "%.1f", ns / 1e6 }' /proc/${PID}/task/*/schedstat`))
}

async function timedMs(work: Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await work
  return Math.round(performance.now() - beganMs)
}

async function atRest(what: string): Promise<void> {
  await pause(REST_SECONDS * 1000)
  const beforeMs = await processorMs('node1')
  await pause(REST_SECONDS * 1000)
  const ms = (await processorMs('node1') - beforeMs) / REST_SECONDS
  const megabytes = Number(await sh('node1', `ps -o rss= -p ${PID}`)) * 1024 / 1e6
  say(what, `${ms.toFixed(1)} ms/s, ${megabytes.toFixed(0)} MB`)
}

async function runningTasks(): Promise<number> {
  await pause(500)
  const services = JSON.parse(await sh('node3', `${CURL} http://tapmesh/v1/services`)) as { running: number }[]
  return services.reduce((sum, { running }) => sum + running, 0)
}

const untilRunning = (count: number): Promise<void> =>
  waitUntil(async () => await runningTasks() === count, STEP_MAX_MS, `${count} tasks`)

async function resting(): Promise<boolean> {
  await lab('daemon', 'node2', 'restart')
  say('CPU time until the API responds', `${(await processorMs('node2')).toFixed(0)} ms`)
  await atRest('idle with 3 nodes')
  await sh('node1', `for n in $(seq ${SERVICES}); do ${CURL} -o /dev/null http://tapmesh/v1/services --json \
    '{"name": "s'$n'", "networks": [{"network": "large"}], "command": ["sleep", "9999"]}'; done`)
  await untilRunning(SERVICES)
  await atRest(`idle with ${SERVICES} services of one task`)
  return true
}

async function restarting(): Promise<boolean> {
  await sh('node1', `tapmesh service create -d --name many --network large --replicas ${RESTARTED_TASKS} \
    --constraint node.hostname==node2 -- sleep 9999`)
  await untilRunning(RESTARTED_TASKS)
  const sleepers = async (): Promise<string[]> => (await sh('node2', 'pgrep -x sleep')).split('\n')
  const before = await sleepers()
  const labMs = await timedMs(lab('daemon', 'node2', 'restart'))
  // From the signal to when it tells systemd that it is ready.
  const log = (await lab('logs', 'node2')).trim().split('\n').map(line => JSON.parse(line) as { msg: string; time: string })
  const atMs = (text: string): number => Date.parse(log.findLast(({ msg }) => msg === text)!.time)
  const tookMs = atMs('API ready') - atMs('stopping')
  await pause(REST_SECONDS * 1000)
  const after = await sleepers()
  const ended = before.filter(pid => !after.includes(pid)).length
  const isCalledDead = (await lab('logs', 'node1') + await lab('logs', 'node3')).includes('"change":"failed"')
  say(`restart with ${RESTARTED_TASKS} tasks`, `${tookMs} ms (${labMs} including scripts/lab and tapmesh status), `
    + `${ended} tasks exited, ${isCalledDead ? '' : 'not '}declared dead`)
  return tookMs < RESTART_MAX_MS && ended === 0 && !isCalledDead
}

async function starting(): Promise<boolean> {
  await sh('node1', `tapmesh service create -d --name many --network large --replicas ${STARTED_TASKS} -- sleep 9999`)
  const slowestMs = new Map<string, number>()
  let round = 0
  const tookMs = await timedMs(waitUntil(async () => {
    const node = NODES[round++ % NODES.length]!
    for (const command of COMMANDS) {
      const seconds = await sh(node, `TIMEFORMAT=%R; { time tapmesh ${command.replace('NAME', `n${round}`)} >/dev/null 2>&3; } 3>&2 2>&1`)
      slowestMs.set(command, Math.max(slowestMs.get(command) ?? 0, Math.round(Number(seconds) * 1000)))
    }
    return await runningTasks() === STARTED_TASKS
  }, STEP_MAX_MS, `${STARTED_TASKS} tasks`))
  say(`starting ${STARTED_TASKS} tasks`, `${(tookMs / 1000).toFixed(0)} s`)
  for (const [command, ms] of slowestMs) say(`  slowest of ${round} concurrent runs: ${command}`, `${ms} ms`)
  return Math.max(...slowestMs.values()) < ANSWER_MAX_MS
}

await enter('bench/daemon', async () => {
  const unlock = await takeLock()
  closeOnSignals(async () => void await lab('down'))
  const held: boolean[] = []
  for (const part of [resting, restarting, starting].filter(({ name }) => name === (process.env['PART'] ?? name))) {
    try {
      await lab('up')
      await sh('node1', 'tapmesh network create --subnet 10.200.0.0/20 large')
      held.push(await part())
    } finally {
      await lab('down')
    }
  }
  await unlock()
  return held.every(Boolean) ? 0 : 1
})
