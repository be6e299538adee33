// Entry of bench/gossip: groups of real processes, one after the other, and a table of what they
// took to know of a change and of a death, and of what they use when nothing happens.
import { setTimeout as pause } from 'node:timers/promises'
import { GossipGroup, type Idle } from './group.ts'
import { type Kind, KINDS, type Starter, starterOf } from './kinds.ts'
import { takeLock } from '../common/lock.ts'
import { integerOf, runCommand, select, type Values } from '../common/runner.ts'
import { median, quantile } from '../common/statistics.ts'

const COMMAND = {
  name: 'bench/gossip',
  summary: "compare tapmesh's gossip with HashiCorp's memberlist, using real processes.",
  options: {
    members: { short: 'm', value: 'LIST', help: 'cluster sizes (default 3,10,25,50)' },
    kinds: { short: 'k', value: 'LIST', help: `any of ${KINDS.join(', ')} (default all)` },
    changes: { short: 'c', value: 'N', help: 'number of consecutive changes (default 60)' },
    kills: { value: 'N', help: 'number of members to kill and restart (default 3)' },
    'idle-seconds': { short: 'i', value: 'N', help: 'duration of the idle measurement (default 20)' },
    clear: { help: 'disable encryption (default: AES-128)' },
    quick: { short: 'q', help: '3 and 10 members, few changes, one kill' },
    json: { help: 'print JSON instead of a table' },
  },
  notes: `Kinds: "memberlist" is Debian's Go package, "mesh" is tapmesh's membership protocol alone, and
"cluster" adds keepalives, replicated tables and the store on disk.
A change is one memberlist user message or one table row. It counts as undelivered after 15 s.

Example: bench/gossip --quick --json | jq .results`,
} as const
const KEY = '00112233445566778899aabbccddeeff'
/** Members end after this time, whatever happens to us. */
const LIFE_SECONDS = 3600
const MEMBERS_MAX = 200
/** After the start, so that what it caused is over. */
const SETTLE_MS = 10_000
/** Between two changes at random, so that none keeps step with anybody's timer. */
const PAUSE_MIN_MS = 200
const PAUSE_SPREAD_MS = 500

type Plan = Readonly<{
  members: readonly number[]
  kinds: readonly Kind[]
  changes: number
  kills: number
  idleSeconds: number
  keys: string
}>

/** Of each repetition. `all` is when the last of the others knew, `half` the median. */
type Result = Readonly<{
  kind: Kind
  members: number
  changeHalfMs: readonly number[]
  changeAllMs: readonly number[]
  killFirstMs: readonly number[]
  killAllMs: readonly number[]
  restartAllMs: readonly number[]
  idle: Idle
  /** Members that never heard of a change; the delays are those of the others. */
  untold: number
  falseDeaths: number
}>

function readPlan({ quick, ...values }: Values<typeof COMMAND.options>): Plan {
  return {
    members: (values.members ?? (quick ? '3,10' : '3,10,25,50')).split(',')
      .map(text => integerOf('--members', text, NaN, MEMBERS_MAX, 2)),
    kinds: select('kind', values.kinds, KINDS, String),
    changes: integerOf('--changes', values.changes, quick ? 20 : 60, 10_000, 0),
    kills: integerOf('--kills', values.kills, quick ? 1 : 3, 100, 0),
    idleSeconds: integerOf('--idle-seconds', values['idle-seconds'], quick ? 10 : 20, 600),
    keys: values.clear ? '' : KEY,
  }
}

async function measure(starter: Starter, members: number, plan: Plan): Promise<Result> {
  const group = new GossipGroup(starter, plan.keys)
  const stop = () => { void group.stop().finally(() => process.exit(1)) }
  process.once('SIGINT', stop)
  process.once('SIGTERM', stop)
  try {
    await group.start(members)
    await pause(SETTLE_MS)
    const idle = await group.idle(plan.idleSeconds)
    const changes = []
    for (let i = 0; i < (starter.spreads ? plan.changes : 0); i += 1) {
      changes.push(await group.change())
      await pause(PAUSE_MIN_MS + Math.random() * PAUSE_SPREAD_MS)
    }
    const kills = []
    const restarts = []
    for (let i = 0; i < plan.kills; i += 1) {
      const index = i % members
      kills.push(await group.kill(index))
      restarts.push(await group.restart(index))
      await pause(SETTLE_MS)
    }
    const { falseDeaths, untold } = group
    const last = (delays: readonly number[]) => delays.at(-1) ?? 0
    return {
      kind: starter.kind, members, idle, untold, falseDeaths,
      changeHalfMs: changes.map(median), changeAllMs: changes.map(last),
      killFirstMs: kills.map(delays => delays[0] ?? 0), killAllMs: kills.map(last),
      restartAllMs: restarts.map(last),
    }
  } finally {
    process.off('SIGINT', stop)
    process.off('SIGTERM', stop)
    await group.stop()
  }
}

const HEADINGS = [
  'members', 'kind', 'change reaches half, p50 ms', 'change reaches all, p50/p99/max ms',
  'kill, first/all p50 (max) s', 'restart seen by all, p50 ms', 'idle CPU ms/s', 'B/s', 'packets/s',
  'RSS MiB', 'undelivered', 'false deaths',
]

function rowOf(result: Result): string[] {
  const { changeAllMs, changeHalfMs, idle, killAllMs, killFirstMs, restartAllMs } = result
  const ms = (values: readonly number[], part: number) => quantile(values, part).toFixed(1)
  const seconds = (values: readonly number[], part: number) =>
    (quantile(values, part) / 1000).toFixed(1)
  const isTold = changeAllMs.length > 0
  return [
    String(result.members), result.kind, isTold ? ms(changeHalfMs, 0.5) : '-',
    isTold ? [0.5, 0.99, 1].map(part => ms(changeAllMs, part)).join(' / ') : '-',
    killAllMs.length === 0 ? '-'
      : `${seconds(killFirstMs, 0.5)} / ${seconds(killAllMs, 0.5)} (${seconds(killAllMs, 1)})`,
    restartAllMs.length === 0 ? '-' : median(restartAllMs).toFixed(0),
    idle.cpuMs.toFixed(1), idle.octets.toFixed(0), idle.packets.toFixed(1),
    idle.residentMiB.toFixed(0), String(result.untold), String(result.falseDeaths),
  ]
}

function tableOf(results: readonly Result[]): string {
  const rows = [HEADINGS, HEADINGS.map(() => '---'), ...results.map(rowOf)]
  return rows.map(row => `| ${row.join(' | ')} |\n`).join('')
}

await runCommand(COMMAND, async values => {
  const plan = readPlan(values)
  const unlock = await takeLock()
  const results: Result[] = []
  try {
    for (const members of plan.members) {
      for (const kind of plan.kinds) {
        process.stderr.write(`bench/gossip: ${members} of ${kind}\n`)
        results.push(await measure(await starterOf(kind, LIFE_SECONDS), members, plan))
      }
    }
  } finally {
    await unlock()
  }
  const sealed = plan.keys !== ''
  process.stdout.write(values.json ? `${JSON.stringify({ sealed, results })}\n` : tableOf(results))
  return 0
})
