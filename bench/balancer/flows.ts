// How long the packet path takes to find a flow, by both of its keys, in a table that is nearly
// full: 200,000 flows, asked in random order, and as many that are not there.
import { mkdtempSync, rmSync } from 'node:fs'
import { systemClock } from '../../src/base/clock.ts'
import { makeRandom } from '../../src/base/prng.ts'
import {
  FLOW_BACKEND, FLOW_CLIENT, FLOW_KIND, FLOW_PORTS, FLOW_REPLY_PORTS, FLOW_SHIFT, FLOW_SOURCE,
  FLOW_VIRTUAL, FLOWS_DEFAULT, PHASE_DATAGRAMS,
} from '../../src/path/conntrack/memory.ts'
import { openFlowStore } from '../../src/overlay/workers/flow-store.ts'
import {
  enterFlow, findForward, findReply, type Flows, makeFlows, NO_FLOW, takeRow,
} from '../../src/path/conntrack/table.ts'
import { makeCounters } from '../../src/path/counters.ts'
import { pick, runCommand } from '../common/runner.ts'
import { median } from '../common/statistics.ts'

const FLOWS = 200_000
const KIND = 17 << 24 | 4097
const VIRTUAL = 0x0a000164
const BACKEND = 0x0a000109
const ROUNDS = 50
const SEED = 0x5eed

const COMMAND = {
  name: 'bench/flows',
  summary: `measure the CPU time of a lookup among ${FLOWS} flows.`,
  options: {
    memory: { value: 'KIND', help: '"file", as in the daemon (default), or "private", in huge pages' },
    json: { help: 'print JSON instead of a table' },
  },
} as const

/** Flow `n`: of one of 200 clients, from a port of its own. */
const clientOf = (n: number): number => 0x0a000200 + n % 200
const portOf = (n: number): number => 10_000 + Math.floor(n / 200)

function makeTable(memory: string): Flows {
  const directory = memory === 'file' ? mkdtempSync('/dev/shm/tapmesh-flows-') : null
  const { capacity, memories } = openFlowStore({ directory, workers: 1, senders: 1, flowsMax: FLOWS_DEFAULT, seed: SEED,
    nowMs: 0, monotonicOffsetMs: 0, clock: systemClock, onWarning: console.error })
  if (directory !== null) rmSync(directory, { recursive: true })
  const flows = makeFlows(SEED, makeCounters(), { memories, mine: 0, capacity })
  const { rows } = flows.own
  for (let n = 0; n < FLOWS; n++) {
    const row = takeRow(flows)
    const at = row << FLOW_SHIFT
    rows[at + FLOW_KIND] = KIND
    rows[at + FLOW_CLIENT] = clientOf(n)
    rows[at + FLOW_VIRTUAL] = VIRTUAL
    rows[at + FLOW_PORTS] = portOf(n) << 16 | 53
    rows[at + FLOW_BACKEND] = BACKEND
    rows[at + FLOW_SOURCE] = clientOf(n)
    rows[at + FLOW_REPLY_PORTS] = 53 << 16 | portOf(n)
    enterFlow(flows, row, PHASE_DATAGRAMS, 0, 0)
  }
  return flows
}

/** Nanoseconds of a look-up, of all of `asked` once. */
function measure(asked: Int32Array, find: (n: number) => number, found: boolean): number {
  let right = 0
  const begin = process.cpuUsage()
  for (let i = 0; i < asked.length; i++) if ((find(asked[i]!) !== NO_FLOW) === found) right += 1
  const { user, system } = process.cpuUsage(begin)
  if (right !== asked.length) throw new Error(`${asked.length - right} lookups returned the wrong result`)
  return (user + system) * 1000 / asked.length
}

await runCommand(COMMAND, async values => {
const flows = makeTable(pick('memory', values.memory ?? 'file', ['file', 'private'], String))
const random = makeRandom(1)
const asked = Int32Array.from({ length: FLOWS }, () => random() % FLOWS)
const kinds: [name: string, find: (n: number) => number, found: boolean][] = [
  ['client to backend', n => findForward(flows, KIND, clientOf(n), VIRTUAL, portOf(n) << 16 | 53), true],
  ['backend to client', n => findReply(flows, KIND, BACKEND, clientOf(n), 53 << 16 | portOf(n)), true],
  ['miss', n => findReply(flows, KIND, BACKEND, clientOf(n), 54 << 16 | portOf(n)),
    false],
  // What any look-up must do, and what the machine takes for that alone.
  ['one memory read', n => flows.own.rows[((1 + n) << FLOW_SHIFT) + FLOW_KIND]!, true],
]
const report = Object.fromEntries(kinds.map(([name, find, found]) => {
const times = Array.from({ length: ROUNDS }, () => measure(asked, find, found))
// The minimum too, because on a busy machine other processes evict the rows from the caches.
return [name, [median(times), Math.min(...times)]] as const
}))
if (values.json) console.log(JSON.stringify(report))
else {
  console.log(`CPU time per lookup among ${FLOWS} flows in random order, in ns`)
  console.log('                     median    min')
  for (const [name, ns] of Object.entries(report)) {
    console.log(name.padEnd(20), ...ns.map(one => one.toFixed(1).padStart(6)))
  }
}
return 0
})
