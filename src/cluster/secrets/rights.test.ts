// Which nodes get a secret, according to the replicated rows.
import test from 'ava'
import { requirementOf } from '../legacy/capabilities.ts'
import { OWN_LABELS } from '../features/node-labels.ts'
import { previousKey, type RolloutRow, type ServiceSpec, type ServiceTaskState } from '../services/rows.ts'
import { specOf } from '../services/services.test-kit.ts'
import { mayHaveKey } from '../sealing/rights.ts'
import { mayHave, type RightsFacts } from './rights.ts'

const worker = { nodeId: 'n2', nodeName: 'node2', role: 'worker' as const }
const using = (name: string, change: Partial<ServiceSpec> = {}, generation = 1) =>
  ({ spec: specOf('web', 2, {}, { ...change, task: specOf('web', 2, { ...change.task, secrets: [{ name }] }).task }), generation, createdAt: 1 })
const task = (state: ServiceTaskState = 'preparing', slot = '1', node = 'n2') =>
  ({ node, service: 'web', slot, state })

function facts(change: Partial<RightsFacts> = {}): RightsFacts {
  return { services: new Map([['web', using('key')]]), rollouts: new Map(), tasks: [task()], nodeSpec: undefined,
    nodeLabels: { ...OWN_LABELS, zone: 'b' }, ...change }
}

const constrained = (constraint: string) => {
  const { task: template } = specOf('web', 2, { constraints: [constraint] })
  return new Map([['web', using('key', { task: template }, 2)]])
}
const zone = { availability: 'active' as const, labels: { zone: 'b' } }

const rows: [name: string, may: boolean, facts: RightsFacts][] = [
  ['a node that starts a task of a service that uses it', true, facts()],
  ['one that has such a task', true, facts({ tasks: [task('running', '2')] })],
  ['one without a task', false, facts({ tasks: [] })],
  ['one whose task has ended', false, facts({ tasks: [task('failed'), task('shutdown')] })],
  ['one beside another that has a task', false, facts({ tasks: [task('running', '1', 'n3')] })],
  ['one with a task of a service that uses another', false, facts({ services: new Map([['web', using('other')]]) })],
  ['one with a task of a service that is gone', false, facts({ services: new Map() })],
  ['one that claims a slot that there is not', false, facts({ tasks: [task('preparing', '3'), task('preparing', '0')] })],
  ['one that the service is not for', false, facts({ services: constrained('node.hostname==node3') })],
  ['one that managers have not labelled so', false, facts({ services: constrained('node.labels.zone==b') })],
  ['one that knows what a secret is', true,
    facts({ services: constrained(requirementOf('task-parts')) })],
  ['one that managers have labelled so', true,
    facts({ services: constrained('node.labels.zone==b'), nodeSpec: zone })],
  ['one that was drained', false, facts({ nodeSpec: { ...zone, availability: 'drain' } })],
  ['a node with its task of a global service', true,
    facts({ services: new Map([['web', using('key', { mode: 'global', replicas: null })]]), tasks: [task('preparing', 'n2')] })],
  ['a node with that of another one', false,
    facts({ services: new Map([['web', using('key', { mode: 'global', replicas: null })]]), tasks: [task('preparing', 'n3')] })],
]
for (const [name, may, all] of rows) {
  test(`${may ? 'handed to' : 'refused to'} ${name}`, t => t.is(mayHave(worker, 'secret', 'key', all), may))
}

const phases: [name: string, rollout: Partial<RolloutRow>, may: boolean][] = [
  ['before the update has begun', { generation: 1, state: 'completed', finishedAt: 2 }, true],
  ['during the update', {}, true],
  ['while the update is paused', { state: 'paused' }, true],
  ['while old tasks run on where the new ones fail', { state: 'completed', finishedAt: 2, slots: ['1'] }, true],
  ['after the update', { state: 'completed', finishedAt: 2 }, false],
  ['after a rollback', { state: 'rollback_completed', finishedAt: 2 }, false],
  ['when a claim to an old task has reopened the update', { cause: 'straggler' }, false],
  ['during a rebalance', { cause: 'rebalance' }, false],
]
for (const [name, rollout, may] of phases) {
  test(`the previous spec ${may ? 'grants' : 'grants no'} secrets and network keys ${name}`, t => {
    const rollouts = new Map<string, RolloutRow>([['web',
      { generation: 2, state: 'updating', slots: [], startedAt: 1, finishedAt: null, message: '', ...rollout }]])
    const before = using('key', { task: specOf('web', 2, { networks: [{ id: 'net', aliases: [] }] }).task })
    const after = (current: typeof before) =>
      facts({ rollouts, services: new Map([['web', current], [previousKey('web'), before]]) })
    const secretRemoved = after(using('other', {}, 2))
    t.is(mayHave(worker, 'secret', 'key', secretRemoved), may)
    t.is(mayHave(worker, 'secret', 'key', after(constrained('node.labels.trusted==1').get('web')!)), may)
    t.is(mayHaveKey(worker, { id: 'net', vni: 5000, attachable: false, requesters: [] }, secretRemoved), may)
  })
}

test('managers have all of them', t => {
  t.true(mayHave({ ...worker, role: 'manager' }, 'secret', 'key', facts({ tasks: [] })))
})

test('a config of the same name is a different object', t => t.false(mayHave(worker, 'config', 'key', facts())))
