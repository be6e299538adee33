// Slots that start where they ran in another system, or have completed there.
import test from 'ava'
import { currentPlans } from '../../../cluster/services/placement/current-plans.ts'
import { TABLE_NODE_SPEC } from '../../../cluster/services/rows.ts'
import { encodeService, levelOfRow } from '../../../cluster/services/service-codec.ts'
import { levelInUse } from '../../store/records/facts.ts'
import { bench, input, WEB } from './services.test-kit.ts'

const ONCE = { restart: { condition: 'none', delayMs: 0, maxAttempts: null } }

async function web(origins, more = {}, level = undefined) {
  const lab = bench(true, level)
  await lab.services.create({ ...input({ replicas: Object.keys(origins).length, ...more }), origins })
  const plans = () => currentPlans(lab.records.facts, WEB)
  return { ...lab, plans, states: () => lab.services.tasks('web').map(({ state }) => state).join(' ') }
}

test('only its origin may start the first task of a slot, unless that node takes none', async t => {
  const { plans, put } = await web({ 1: { node: 'n3' }, 2: { node: 'n3' }, 3: { node: 'n1' } })
  t.deepEqual(plans().map(({ node, others }) => [node, ...others]), [['n3'], ['n3'], ['n1']])
  put(TABLE_NODE_SPEC, 'n3', { availability: 'drain', labels: {} })
  t.false(plans().some(({ node }) => node === 'n3' || node === null))
})

test('a completed slot runs again only when its task changes, or it is removed and added', async t => {
  const origins = { 1: { node: 'n1', isComplete: true }, 2: { node: 'n2', isComplete: true } }
  const { plans, services, states } = await web(origins, ONCE)
  t.like(services.get('web'), { completed: 2, running: 0 })
  await services.update('web', { labelsAdd: { a: 'b' }, constraintsAdd: ['node.id!=n3'] })
  t.is(states(), 'complete complete')
  await t.throwsAsync(services.setMaxLevel(8), { message: /would run the slots .* completed in Swarm: web/ })
  await services.update('web', { replicas: 1 })
  await services.update('web', { replicas: 2 })
  t.is(states(), 'complete pending')
  await services.update('web', { envAdd: ['A=1'] })
  t.is(states(), 'pending pending')
  t.is(plans()[0].node, 'n1')
})

test('a node that would run a completed slot can neither join nor open the store', async t => {
  const { records, services } = await web({ 1: { node: 'n1', isComplete: true } }, ONCE)
  const levels = () => [levelInUse(records), levelOfRow(encodeService(records.facts.rows.get(WEB)))]
  t.deepEqual(levels(), [9, 9])
  await services.update('web', { envAdd: ['A=1'] })
  t.deepEqual(levels(), [4, 4])
})

test('origins must name slots and nodes, and completed ones need the feature level', async t => {
  await t.throwsAsync(web({ 2: { node: 'n1' } }), { message: /it has no slot 2/ })
  await t.throwsAsync(web({ 1: { node: 'n9' } }), { message: /no node has the ID n9/ })
  await t.throwsAsync(web({ 1: { isComplete: true } }, ONCE, 8), { message: /needs feature level 9/ })
})
