// Five real daemons under random faults, judged by the checkers of the simulations. FAULT_SEED chooses the faults, and
// FAULT_SECONDS their minimum duration. The whole record is kept as history.json in TEST_LOGS.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { soakSized } from '../../src/base/sizes.test-kit.ts'
import { makeRandom } from '../../src/base/prng.ts'
import { violationsOf } from '../../src/cluster/agreement/linearizability.test-kit.ts'
import { joinThrough, untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilConverged } from '../harness/services.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'
import { Clients } from './clients.ts'
import { Episodes, MANAGERS } from './episodes.ts'
import { FaultyHosts } from './faulty-hosts.ts'
import { SLOTS, TaskRecorder } from './task-recorder.ts'

const SEED = Number(process.env['FAULT_SEED'] ?? 1)
const SECONDS = Number(process.env['FAULT_SECONDS'] ?? soakSized(120, 600))
/** A history in which nearly everything fails proves nothing. */
const CHANGES_PER_SECOND_MIN = 0.3
const HOUR_MS = 3_600_000

const lab = useLab({
  nodes: 5,
  daemons: false,
  timers: { failureDetectionMultiplier: 1 },
  needs: { tools: ['nft', 'python3'] },
})
const directory = mkdtempSync(join(tmpdir(), 'tapmesh-faults-'))
const hosts = new FaultyHosts(lab)
const tasks = new TaskRecorder(directory)
const clients = new Clients(lab, makeRandom(~SEED))
const episodes = new Episodes(lab, hosts, tasks, makeRandom(SEED))

process.on('exit', () => {
  rmSync(directory, { recursive: true, force: true })
  if (process.env['TEST_LOGS'] === undefined) return
  const { operations } = clients
  const history = { originMs: performance.timeOrigin, events: episodes.events, runs: tasks.runs, operations }
  writeFileSync(join(process.env['TEST_LOGS'], 'history.json'), JSON.stringify(history))
})

function countsOf(words: readonly string[]): string {
  return [...Map.groupBy(words.toSorted(), word => word)].map(([word, all]) => `${word}: ${all.length}`).join(', ')
}

lab.test('the test can step the clock of a daemon', async () => {
  await hosts.repair()
  const client = lab.client('node1')
  for (const stepMs of [HOUR_MS, 0]) {
    hosts.stepClock('node1', stepMs)
    await until(`the clock is ${stepMs} ms ahead`, async () => {
      const { createdAt } = await client.createVolume({ name: 'clock' })
      await client.removeVolume('clock')
      return Math.abs(Date.parse(createdAt) - Date.now() - stepMs) < HOUR_MS / 2
    })
  }
})

lab.test('three managers and two workers run the services', async t => {
  await lab.client('node1').initCluster({})
  for (const [n, node] of lab.nodes.entries()) {
    if (n > 0) await joinThrough(lab, 'node1', node, n < MANAGERS ? 'manager' : 'worker')
  }
  await episodes.settle()
  await tasks.listen()
  for (const service of tasks.services()) {
    await lab.client('node1').createService(service)
    await untilConverged(lab, service.name!, service.replicas!)
  }
  await untilSame(t, 'each slot has one process', async () => tasks.liveSlots, SLOTS)
  for (const node of lab.nodes) await hosts.backUp(node)
})

lab.test(`clients make changes during ${SECONDS} s of faults with seed ${SEED}`, async t => {
  const endMs = performance.now() + SECONDS * 1000
  clients.start()
  try {
    while (performance.now() < endMs || !episodes.hasHadEveryFault) await episodes.run()
  } finally {
    await hosts.repair().finally(() => clients.stop())
  }
  const outcomes = clients.operations.map(({ outcome }) => outcome)
  t.comment(countsOf(episodes.events.map(({ fault }) => fault)))
  t.comment(countsOf(outcomes))
  t.same(clients.unexpectedErrors, [])
  t.ok(outcomes.filter(outcome => outcome === 'ok').length >= SECONDS * CHANGES_PER_SECOND_MIN, 'enough have succeeded')
})

lab.test('the cluster recovers', async t => {
  await episodes.settle()
  for (const { name, replicas } of tasks.services()) await untilConverged(lab, name!, replicas!)
  await untilSame(t, 'each slot has one process', async () => tasks.liveSlots, SLOTS)
})

lab.test('the history of each object is linearizable, and every node has its result', async t => {
  await untilEqual(lab)
  await clients.readAll()
  t.same(violationsOf(clients.operations), [])
})

lab.test('no task started in a minority, beside its exclusive predecessor, or on an empty volume', async t => {
  t.comment(`task starts: ${countsOf(tasks.runs.map(({ slot }) => slot.split('.')[0]!))}`)
  t.ok(tasks.runs.length > SLOTS.length, 'the faults have replaced tasks')
  t.same(tasks.violations(hosts), [])
  t.same(tasks.runs.flatMap(({ newVolumes }) => newVolumes).sort(), ['data-1', 'data-2', 'data-3'])
})
