// The API's latency and the daemon's memory while the daemon removes a large volume.
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { Lab } from '../../native-tests/harness/lab.ts'
import { exec } from '../../src/base/exec.ts'
import { BenchError } from '../common/hosts.ts'
import { median, quantile } from '../common/statistics.ts'
import { procOf, residentMegabytes } from './daemon-costs.ts'
import type { Figures, Measurement } from './measurement.ts'

const FILES = 1_000_000
const FILES_PER_DIRECTORY = 1000
const IDLE_REQUESTS = 2000
const REQUEST_PAUSE_MS = 5
const STEP_MAX_MS = 1_800_000
const NODE = 'node1'
const STATE = '/var/lib/tapmesh'

/** @returns the latencies in milliseconds, sorted */
async function latenciesUntil(lab: Lab, isDone: (requests: number) => boolean): Promise<number[]> {
  const client = lab.client(NODE)
  const endMs = performance.now() + STEP_MAX_MS
  const latenciesMs: number[] = []
  do {
    const beganMs = performance.now()
    if (beganMs > endMs) throw new BenchError(`the volume was not deleted within ${STEP_MAX_MS / 1000} s`)
    await client.volume('other')
    latenciesMs.push(performance.now() - beganMs)
    await pause(REQUEST_PAUSE_MS)
  } while (!isDone(latenciesMs.length))
  return latenciesMs.sort((a, b) => a - b)
}

async function fill(lab: Lab, directory: string, files: number): Promise<void> {
  const script = `cd ${directory}; for n in $(seq ${Math.ceil(files / FILES_PER_DIRECTORY)}); do
    mkdir $n; seq -f $n/%g ${FILES_PER_DIRECTORY} | xargs touch; done; sync -f .`
  const { code, stderr } = await exec(lab.words(NODE, ['sh', '-ec', script]), STEP_MAX_MS)
  if (code !== 0) throw new BenchError(`cannot create ${files} files: ${stderr.trim()}`)
}

async function measure(lab: Lab, scaled: (size: number) => number): Promise<Figures> {
  const client = lab.client(NODE)
  for (const name of ['large', 'other']) await client.createVolume({ name })
  await fill(lab, `${STATE}/volumes/large/_data`, scaled(FILES))
  const measureIdle = () => latenciesUntil(lab, requests => requests >= scaled(IDLE_REQUESTS))
  await measureIdle() // V8 compiles the code of the request
  const idle = await measureIdle()
  writeFileSync(`${procOf(lab, NODE)}/clear_refs`, '5') // resets VmHWM: proc_pid_clear_refs(5)
  const beforeMegabytes = residentMegabytes(lab)
  const beganMs = performance.now()
  const [busy] = await Promise.all([
    latenciesUntil(lab, () =>
      readdirSync(lab.path(NODE, `${STATE}/volumes`)).every(name => name !== 'large')
      && readdirSync(lab.path(NODE, `${STATE}/volumes/.work`)).length === 0),
    client.removeVolume('large'),
  ])
  const peakKibibytes = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`${procOf(lab, NODE)}/status`, 'utf8'))![1])
  return {
    removalSeconds: (performance.now() - beganMs) / 1000,
    idleMedianMs: median(idle),
    busyMedianMs: median(busy),
    idleP99Ms: quantile(idle, 0.99),
    busyP99Ms: quantile(busy, 0.99),
    idleMaxMs: idle.at(-1)!,
    busyMaxMs: busy.at(-1)!,
    growthMegabytes: peakKibibytes * 1024 / 1e6 - beforeMegabytes,
  }
}

export const removal: Measurement = {
  name: 'removal',
  about: `API latency and memory while a volume of ${FILES} files is removed`,
  async run(tree, scaled) {
    const lab = new Lab({ nodes: 1, daemons: false, timers: false, tree })
    // A lab keeps its state in memory, where deleting a file costs much less.
    const disk = mkdtempSync('/var/tmp/tapmesh-removal-')
    try {
      await lab.up()
      await lab.out(NODE, 'mount', '--bind', disk, STATE)
      await lab.daemon(NODE, 'start')
      return await measure(lab, scaled)
    } finally {
      await lab.down()
      await exec(['rm', '-rf', disk], STEP_MAX_MS)
    }
  },
  targets: own => [
    { what: 'median latency against idle', value: own.busyMedianMs! / own.idleMedianMs!, max: 2 },
    { what: '99th percentile against idle', value: own.busyP99Ms! / own.idleP99Ms!, max: 2 },
    { what: 'growth of the daemon, in MB', value: own.growthMegabytes!, max: 20 },
  ],
}
