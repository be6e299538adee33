import test from 'ava'
import { planText } from './plan.ts'

const object = (name: string, state: string, error: string | null = null) => ({
  feature: 'egress',
  family: 4,
  kind: 'table',
  name,
  why: state === 'obsolete' ? 'no longer needed' : 'filters',
  state,
  error,
})

test('differences are marked and counted, and each error is printed once', t => {
  const objects = [object('a', 'ok'), object('b', 'differs', 'no nft'), object('c\x1b[2J', 'obsolete', 'no nft')]
  const lines = planText({ objects, waiting: ['published ports'] }).split('\n')
  t.deepEqual(lines.slice(0, 6), [
    'egress', '  # filters', '  table     a', '+ table     b', '  error:    no nft', '  # no longer needed',
  ])
  t.true(lines[6].startsWith('- table     c') && !lines[6].includes('\x1b'))
  t.deepEqual(lines.slice(7), [
    '', 'The host has 2 differences from the plan.',
    'The daemon is starting, and has no plan yet for: published ports.',
  ])
})
