// How long forwarding pauses when a daemon restarts: the longest silence of two UDP flows that the node balances, one
// through a VIP of an encrypted network and one through a published port.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { untilBalanced } from '../../native-tests/harness/deploy.ts'
import { Lab } from '../../native-tests/harness/lab.ts'
import { FLOW_PEER } from '../../native-tests/harness/open-flows.ts'
import type { Running } from '../../native-tests/harness/running.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { median } from '../common/statistics.ts'
import type { Figures, Measurement } from './measurement.ts'
import { asPackaged } from './start.ts'

const RESTARTS = 7
const PORT = 7000
const PUBLISHED = 8000
/** After the API is ready, so that the first update of the forwarding tables is included. */
const SETTLE_MS = 1000
const PROBE = join(import.meta.dirname, 'pause-probe.ts')
const SIGUSR2_BIT = 0x800

/** Replaces the daemon of node2 without the delays of scripts/lab. */
async function restart(lab: Lab, kind: 'planned' | 'kill'): Promise<void> {
  const { pid } = await lab.status('node2')
  const caught = /^SigCgt:.*(...)$/m.exec(readFileSync(lab.path('node2', `/proc/${pid}/status`), 'utf8'))![1]!
  // The releases have no planned restart.
  const signal = kind === 'kill' ? 'KILL' : (parseInt(caught, 16) & SIGUSR2_BIT) === 0 ? 'TERM' : 'USR2'
  await lab.sh('node2', `kill -${signal} ${pid}
    while [[ -e /proc/${pid} ]]; do sleep 0.005; done
    setsid tapmesh daemon </dev/null &>>/run/daemon.log &`)
  await until('the next daemon responds', () => lab.status('node2').catch(() => null))
  await sleep(SETTLE_MS)
}

/** Since the previous call. */
async function longestSilenceMs(probes: readonly Running[]): Promise<number> {
  return Math.max(...await Promise.all(probes.map(async probe => {
    const seen = probe.stdout.length
    probe.write('\n')
    await until('a probe has a response', () => probe.stdout.length > seen)
    return Number(probe.stdout.slice(seen))
  })))
}

async function measure(tree: string, count: number): Promise<Figures> {
  const lab = new Lab({ nodes: 2, peers: 'cluster', timers: false, tree })
  try {
    await lab.up()
    await lab.tapmesh('node1', 'network', 'create', '--opt', 'encrypted', 'private')
    await lab.client('node1').createService({ name: 'echo', networks: [{ network: 'private' }],
      constraints: ['node.hostname==node1'], ports: [{ published: PUBLISHED, target: PORT, protocol: 'udp' }],
      command: [process.execPath, FLOW_PEER, 'server', String(PORT)] })
    await until('node2 has the network', async () =>
      (await lab.client('node2').networks()).some(({ name }) => name === 'private'))
    await lab.bareTask('node2', 'probe', 'private')
    const vip = await untilBalanced(lab, 'echo', 'private', 1)
    const probes = [lab.start('node2/probe', process.execPath, PROBE, vip, String(PORT)),
      lab.start('client', process.execPath, PROBE, '192.168.56.12', String(PUBLISHED))]
    await restart(lab, 'planned') // fills the compile cache
    await longestSilenceMs(probes)
    await sleep(SETTLE_MS)
    const undisturbedMs = await longestSilenceMs(probes)
    const pausesMs = { planned: [] as number[], kill: [] as number[] }
    for (let n = 0; n < count; n++) {
      for (const kind of ['planned', 'kill'] as const) {
        await restart(lab, kind)
        pausesMs[kind].push(await longestSilenceMs(probes))
      }
    }
    return { undisturbedMs, plannedMs: median(pausesMs.planned), plannedWorstMs: Math.max(...pausesMs.planned),
      killMs: median(pausesMs.kill), killWorstMs: Math.max(...pausesMs.kill) }
  } finally {
    await lab.down()
  }
}

const targets: Measurement['targets'] = own => [
  { what: 'median pause in a planned restart, in ms', value: own.plannedMs!, max: 100 },
  { what: 'median pause after kill -9 and an immediate start, in ms', value: own.killMs!, max: 500 },
]

export const pause: Measurement = {
  name: 'pause',
  about: `the forwarding pause in ${RESTARTS} planned restarts and after ${RESTARTS} kills`,
  run: (tree, scaled) => measure(tree, scaled(RESTARTS)),
  targets,
}

export const packagedPause: Measurement = {
  name: 'packaged-pause',
  about: 'the same for this tree as a package; --against runs its tree as it is',
  run: async (tree, scaled) => measure(await asPackaged(tree), scaled(RESTARTS)),
  targets,
}
