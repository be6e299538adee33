import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { ClusterFacts } from '../facts.ts'
import type { LocalEvent, RestoredTask } from '../orders.ts'
import type { ServiceTaskRow } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'
import { makeDrainCounters } from './drains.ts'
import { Orchestrator } from './orchestrator.ts'

const SERVICE = serviceOf('db', 1)

/** Returns a function that runs a node for ten seconds, and gives the number of starts and the last row written. */
function setUp(restored: readonly RestoredTask[]) {
  const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  facts.nodes.set('n1', nodeOf('n1'))
  facts.services.set('db', SERVICE)
  let nowMs = 0
  const machine = new Orchestrator(
    { node: 'n1', facts, makeId: () => 'new', restored, drainCounters: makeDrainCounters() }, { nowMs, wallMs: 0 },
  )
  return (occupant: string | null, ...events: LocalEvent[]) => {
    const surroundings = { mayJudge: true, isFollowed: true, contact: () => null, occupantOf: () => occupant }
    const orders = Array.from({ length: 10 },
      () => machine.step({ nowMs: nowMs += 1000, wallMs: nowMs }, surroundings, events.splice(0)))
    const { value } = orders.flatMap(({ writes }) => writes).at(-1)!
    const row = JSON.parse(new TextDecoder().decode(value!)) as ServiceTaskRow
    return { starts: orders.flatMap(({ starts }) => starts).length, row }
  }
}

test('a task whose record was lost holds its slot until its processes have exited', t => {
  const row = taskOf('db.1@n1', 'running', { template: templateOf(SERVICE), container: 'c' })
  const run = setUp([{ id: 'old', row, local: 'unrecorded', container: 'c', exitCode: null }])
  t.like(run(null), { starts: 0, row: { state: 'draining', desired: 'shutdown' } })
  t.is(run(null, { type: 'ended', task: 'old', exitCode: null }).starts, 1)
})

test('a task does not start beside another process of its slot, and reports why', t => {
  const run = setUp([])
  t.like(run('waiting for PID 7'), { starts: 0, row: { error: 'waiting for PID 7' } })
  t.like(run(null), { starts: 1, row: { error: '' } })
})
