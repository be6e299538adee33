import test from 'ava'
import { serviceOf, taskOf } from '../services.test-kit.ts'
import { settleSlot, SLOT_TAKEN } from './claims.ts'
import { RIVAL_WAIT_MS, Vacancies, VANISHED_MS } from './vacancies.ts'

const service = serviceOf('web', 1)
const earlier = taskOf('web.1@n1', 'shutdown', { createdAt: 1 })
const holder = taskOf('web.1@n2', 'running', { createdAt: 2 })
const leaving = { ...holder, state: 'draining', desired: 'shutdown' }
const yielded = { ...leaving, state: 'shutdown', error: SLOT_TAKEN }
const rival = taskOf('web.1@n3', 'running', { createdAt: 3, term: 1 })

/** After a node has seen each of these states of the slot, all at time 0. */
function freeAtMs(...history) {
  const vacancies = new Vacancies()
  const plans = history.map(tasks => {
    const state = settleSlot({ service, drained: new Set(), hasStandby: true }, '1', [earlier, ...tasks])
    return { ...state, service, isWanted: true, isVacant: state.holder === null && state.leaving.length === 0,
      delayMs: 0 }
  })
  for (const plan of plans) vacancies.follow('web/1', plan, 0)
  return vacancies.freeAtMs(plans.at(-1))
}

test('a slot whose task has yielded to an unknown one waits for the row of that task', t => {
  t.is(freeAtMs([holder], [yielded]), RIVAL_WAIT_MS)
  t.is(freeAtMs([holder], [leaving], [yielded], [yielded]), RIVAL_WAIT_MS)
})

test('it does not wait once that task is known, or if none is expected', t => {
  const failed = { ...rival, state: 'failed' }
  t.is(freeAtMs([holder], [yielded], [yielded, failed]), 0)
  t.is(freeAtMs([holder], [yielded], [yielded, { ...failed, createdAt: 1.5, claimedAt: 1.5 }]), 0)
  t.is(freeAtMs([holder], [yielded], [yielded, { ...rival, isHidden: true }]), VANISHED_MS)
  t.is(freeAtMs([holder], [holder, rival], [yielded, rival], [yielded, failed]), 0)
  t.is(freeAtMs([holder], [{ ...yielded, error: '' }]), 0)
  t.is(freeAtMs([yielded]), 0, 'the other task may be long gone')
})
