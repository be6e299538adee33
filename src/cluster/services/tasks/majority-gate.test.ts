// What becomes of a claim whose node loses the majority before the task starts.
import test from 'ava'
import { FEATURE_LEVEL } from '../../features/level.ts'
import { Majority, STEADY_MS } from '../placement/majority.ts'
import { nodeOf } from '../services.test-kit.ts'
import { MajorityGate } from './majority-gate.ts'
import type { OwnTask } from './own-task.ts'
import { LAG_WAIT_MAX_MS } from './patience.ts'
import { type Step, TaskAgenda } from './step.ts'

/** The node lags until `lagUntilMs`, and hears the others from `heardFromMs` on. */
function fateOf(lagUntilMs: number, heardFromMs: number): [string, number] {
  const due = new TaskAgenda()
  const gate = new MajorityGate('n0', due)
  let isWithdrawn = false
  const own = { id: 'task', sinceMs: 0, apply: () => isWithdrawn = true } as unknown as OwnTask
  for (let nowMs = 0; nowMs < Infinity; nowMs = due.nextMs) {
    const isDoubtful = nowMs < heardFromMs
    const contact = { heardMs: isDoubtful ? -1 : nowMs, steadySinceMs: heardFromMs, isNear: true, isDoubtful,
      hasLeft: false }
    const nodes = ['n0', 'n1', 'n2'].map(id => nodeOf(id, { contact, level: FEATURE_LEVEL }))
    const step = {
      now: { nowMs },
      lag: { isLagging: nowMs < lagUntilMs },
      facts: { onPartition: 'majority', nodes: new Map(nodes.map(node => [node.id, node])) },
      majority: new Majority(nodes, 'n0', nowMs),
    } as unknown as Step
    gate.begin(step)
    due.take(nowMs)
    if (gate.mayStart(step, own)) return ['started', nowMs]
    if (isWithdrawn) return ['withdrawn', nowMs]
  }
  return ['forgotten', Infinity]
}

test('a node that does not lag withdraws the claim at once', t => {
  t.deepEqual(fateOf(0, 1000), ['withdrawn', 0])
})

test('a node that lagged keeps the claim, and starts the task only when the majority is steady again', t => {
  t.deepEqual(fateOf(2000, 1000), ['started', 1000 + STEADY_MS])
})

test('a node that is cut off withdraws the claim soon after its lag has ended, and even if it never ends', t => {
  t.deepEqual(fateOf(2000, Infinity), ['withdrawn', 2500 + STEADY_MS])
  t.deepEqual(fateOf(Infinity, Infinity), ['withdrawn', LAG_WAIT_MAX_MS])
})
