// How a rollout goes on and ends, one step of its driver at a time.
import test from 'ava'
import { redact } from '../../../base/redact.ts'
import { VALUE_OCTETS_MAX } from '../../tables/rows.ts'
import { decide, deciderOf } from '../placement/decide.ts'
import type { TaskFact } from '../facts.ts'
import { Majority } from '../placement/majority.ts'
import type { Now } from '../orders.ts'
import { NAMED_SLOTS_BYTES_MAX, RolloutDriver } from './rollout.ts'
import {
  type RolloutRow, rolloutRow, type ServiceRow, TABLE_ROLLOUT, type ServiceTemplate, type UpdatePolicy,
} from '../rows.ts'
import { firstVersion } from '../versions.ts'
import { nodeOf, serviceOf, specOf, taskOf } from '../services.test-kit.ts'
import { factsOf, type Snapshot } from '../snapshots.test-kit.ts'
import { templateOf } from '../templates.ts'

const NODES = ['n1', 'n2', 'n3'].map(id => nodeOf(id))
const MONITOR_MS = 5000

function stepOf(driver: RolloutDriver, node: string, now: Now, facts: Snapshot) {
  const majority = new Majority(facts.nodes, node, now.nowMs)
  return driver.step('web', { now, facts: factsOf(facts), decider: deciderOf(facts), majority }, () => {})
}

/** A service of two slots whose generation 2 is rolled out. */
class Rollout {
  readonly web
  readonly rows = new Map<string, ServiceRow>()
  row: RolloutRow = { generation: 2, state: 'updating', slots: [], startedAt: 0, finishedAt: null,
    message: 'update in progress' }
  /** Of each manager; all but one leave it to that one. */
  readonly #drivers = NODES.map(node => new RolloutDriver(node.id))
  #nowMs = 1000

  constructor(policy: Partial<UpdatePolicy>, task: Partial<ServiceTemplate> = {}, replicas = 2) {
    const update = { ...specOf('web', 2).update, monitorMs: MONITOR_MS, ...policy }
    this.web = serviceOf('web', replicas, { command: ['new'], ...task }, { update, rollback: update }, 2)
  }

  task(what: string, state: TaskFact['state'], more: Partial<TaskFact> = {}): TaskFact {
    return taskOf(what, state, { generation: 2, template: templateOf(this.web), side: 1,
      createdAt: 5, stateAt: 5, ...more })
  }

  /** Steps until nothing more is written; answers the row then. */
  step(tasks: readonly TaskFact[], afterMs = 100): RolloutRow {
    this.#nowMs += afterMs
    for (let n = 0; n < 10; n += 1) {
      const facts = this.#facts(tasks)
      const now = { nowMs: this.#nowMs, wallMs: this.#nowMs }
      const write = this.#drivers.flatMap((driver, at) => stepOf(driver, NODES[at]!.id, now, facts))
        .find(one => one.table === TABLE_ROLLOUT)
      if (write === undefined) return this.row
      this.row = rolloutRow.parse(JSON.parse(new TextDecoder().decode(write.value!)))
    }
    throw new Error('it is written for ever')
  }

  #facts(tasks: readonly TaskFact[]) {
    return { nodes: NODES, services: [this.web], tasks, rollouts: new Map([['web', this.row]]),
      rows: this.rows, leases: new Map(), networks: new Map(), mayJudge: true,
      isFollowed: true }
  }
}

const OLD = [taskOf('web.1@n1'), taskOf('web.2@n2')]

test('start-first, continue: a command that always fails ends the rollout beside the old tasks',
  t => {
    const rollout = new Rollout({ order: 'start-first', failureAction: 'continue' })
    t.deepEqual(rollout.step(OLD).slots, ['1'])
    const first = rollout.task('web.1@n3', 'rejected')
    t.deepEqual(rollout.step([...OLD, first]).slots, ['1', '2'], 'the next one is not held up')
    const both = [...OLD, first, rollout.task('web.2@n3', 'failed')]
    t.is(rollout.step(both).state, 'updating')
    const trying = [...both, rollout.task('web.1@n2', 'starting', { createdAt: 9, attempt: 1 })]
    t.like(rollout.step(trying, MONITOR_MS), { state: 'completed', slots: ['1', '2'],
      message: 'update completed, but in 2 slots the new task failed and the old task is still running' })
    t.is(rollout.step(both, MONITOR_MS).state, 'completed', 'it is not begun again for these')
    // It is tried on, and where it succeeds the old one goes.
    const [slot] = decide({ nodes: NODES, services: [rollout.web], tasks: both,
      rollouts: new Map([['web', rollout.row]]) }).get('web')!
    t.like(slot, { isVacant: true, isWanted: true })
    t.not(slot!.node, null)
  })

const ratios: [name: string, failed: string[], ratio: number | undefined, state: RolloutRow['state']][] = [
  ['none may fail', ['web.1@n1'], undefined, 'paused'],
  ['one of two may', ['web.1@n1'], 0.5, 'updating'],
  ['and again in the same slot', ['web.1@n1', 'web.1@n2'], 0.5, 'updating'],
  ['two are too many', ['web.1@n1', 'web.2@n2'], 0.5, 'paused'],
  ['all may', ['web.1@n1', 'web.2@n2'], 1, 'updating'],
]
for (const [name, failed, maxFailureRatio, state] of ratios) {
  test(`how many new tasks may fail: ${name}`, t => {
    const rollout = new Rollout({ maxFailureRatio })
    t.deepEqual(rollout.step(OLD).slots, ['1'])
    const gone: TaskFact[] = []
    for (const what of failed) {
      gone.push(rollout.task(what, 'failed'))
      rollout.step([...OLD.filter(old => !gone.some(({ slot }) => slot === old.slot)), ...gone])
    }
    t.is(rollout.row.state, state)
  })
}

for (const [afterMs, state] of [[MONITOR_MS - 200, 'paused'], [MONITOR_MS + 200, 'completed']] as const) {
  test(`a new task that gets ill ${afterMs} ms after it came into service: ${state}`, t => {
    const rollout = new Rollout({ parallelism: 0 })
    rollout.step(OLD)
    const both = ['web.1@n1', 'web.2@n2'].map(what => rollout.task(what, 'running'))
    t.is(rollout.step(both).state, 'updating')
    const ill = rollout.task('web.1@n1', 'draining', { desired: 'shutdown', error: 'unhealthy: no answer' })
    if (state === 'completed') rollout.step(both, afterMs)
    t.is(rollout.step([ill, both[1]!], state === 'completed' ? 100 : afterMs).state, state)
  })
}

for (const [condition, state] of [['any', 'paused'], ['on-failure', 'updating'], ['none', 'updating']] as const) {
  test(`a new task that exits with 0 within the monitor period, restart condition ${condition}: ${state}`, t => {
    const rollout = new Rollout({}, { restart: { condition, delayMs: 5000, maxAttempts: null } })
    rollout.step(OLD)
    rollout.step([rollout.task('web.1@n1', 'running'), OLD[1]!])
    t.like(rollout.step([rollout.task('web.1@n1', 'complete'), OLD[1]!], 300),
      { state, slots: state === 'paused' ? [] : ['2'] })
  })
}

const failures: [name: string, state: TaskFact['state'], task: Partial<TaskFact>, detail: string][] = [
  ['its error', 'failed', { error: 'task: non-zero exit (3)', exitCode: 3 }, ': task: non-zero exit (3)'],
  ['its exit code if it has no error', 'complete', { exitCode: 0 }, ': exit code 0'],
  ['nothing more if it has neither', 'failed', { exitCode: null }, ''],
  ['its error on one line', 'rejected', { error: 'first\nsecond\n' }, ': first second'],
  ['the start of a long error, in whole characters', 'failed', { error: `x${'😀'.repeat(500)}` },
    `: x${'😀'.repeat(63)}…`],
]
for (const [name, state, more, detail] of failures) {
  for (const [failureAction, outcome] of [['pause', 'paused'], ['rollback', 'rolled back']] as const) {
    test(`an update that is ${outcome} reports the failed task and ${name}`, t => {
      const rollout = new Rollout({ failureAction })
      rollout.rows.set('web', rollout.web).set('web/previous', firstVersion(specOf('web', 2), 0))
      rollout.step(OLD)
      const failed = rollout.task('web.1@n1', state, more)
      t.is(rollout.step([failed, OLD[1]!]).message,
        `update ${outcome} due to failure or early termination of task ${failed.id}${detail}`)
    })
  }
}

test('health check output in the message of a paused update is redacted in reports', t => {
  const rollout = new Rollout({})
  rollout.step(OLD)
  const { message } = rollout.step([rollout.task('web.1@n1', 'failed', { error: 'unhealthy: password=x' }), OLD[1]!])
  t.regex(message, /: unhealthy: password=x$/)
  t.regex(String(redact(message)), /: unhealthy: …$/)
})

test('the first new task must last for the monitor period before the next slot is named', t => {
  const rollout = new Rollout({})
  rollout.step(OLD)
  const half = [rollout.task('web.1@n3', 'running'), OLD[1]!]
  t.deepEqual(rollout.step(half).slots, [])
  t.deepEqual(rollout.step(half, MONITOR_MS - 1).slots, [])
  t.deepEqual(rollout.step(half, 1).slots, ['2'])
})

test('a slot whose task does not run is named first, and one without a task holds up the others', t => {
  t.deepEqual(new Rollout({}).step([OLD[0]!, taskOf('web.2@n2', 'starting')]).slots, ['2'])
  t.deepEqual(new Rollout({}).step([OLD[0]!, taskOf('web.2@n2', 'failed')]).slots, [])
  t.deepEqual(new Rollout({ parallelism: 2 }).step([OLD[0]!, taskOf('web.2@n2', 'failed')]).slots, ['1'])
})

test('a task that is left from an unfinished update is replaced before those of the version that ran', t => {
  const rollout = new Rollout({})
  const previous = firstVersion(specOf('web', 2), 0)
  rollout.rows.set('web/previous', previous)
  t.deepEqual(rollout.step([taskOf('web.1@n1', 'running', { template: templateOf(previous) }), OLD[1]!]).slots, ['2'])
})

test('a named slot is taken back when another goes down before the new version has run', t => {
  const rollout = new Rollout({})
  t.deepEqual(rollout.step(OLD).slots, ['1'])
  t.deepEqual(rollout.step([OLD[0]!, taskOf('web.2@n2', 'failed')]).slots, [])
})

test('a rollout that is over is opened again for an old task that comes back', t => {
  const rollout = new Rollout({ order: 'stop-first' })
  rollout.row = { ...rollout.row, state: 'completed', finishedAt: 1 }
  t.is(rollout.step([rollout.task('web.1@n1', 'running')]).state, 'completed')
  t.like(rollout.step([rollout.task('web.1@n1', 'running'), OLD[1]!]),
    { state: 'updating', slots: ['2'] })
})

const UPDATE: UpdatePolicy = { ...specOf('web', 1).update, failureAction: 'rollback' }
const sides: [name: string, nodes: number, away: number, state: RolloutRow['state']][] = [
  ['all are here', 3, 0, 'rollback_started'], ['most are here', 3, 1, 'rollback_started'],
  ['most are away', 3, 2, 'paused'], ['of two one is away', 2, 1, 'rollback_started'],
]
for (const [name, count, away, state] of sides) {
  test(`an update that fails is rolled back, but not behind a split: ${name}`, t => {
    const nodes = Array.from({ length: count }, (_, n) =>
      nodeOf(`n${n + 1}`, { isAlive: n < count - away }))
    const web = serviceOf('web', 1, { command: ['new'] }, { update: UPDATE }, 2)
    const row = { spec: web.spec, version: 2, generation: 2, createdAt: 1, updatedAt: 1 }
    const rollout: RolloutRow = { generation: 2, state: 'updating', slots: ['1'], startedAt: 0,
      finishedAt: null, message: '' }
    const tasks = [taskOf('web.1@n1', 'failed', { generation: 2, template: templateOf(web),
      stateAt: 5 })]
    const facts = { nodes, services: [web], tasks, rollouts: new Map([['web', rollout]]),
      rows: new Map([['web', row], ['web/previous', row]]), leases: new Map(),
      networks: new Map(), mayJudge: true, isFollowed: true }
    const written = nodes.filter(node => node.isAlive)
      .flatMap(({ id }) => stepOf(new RolloutDriver(id), id, { nowMs: 100, wallMs: 100 }, facts))
      .find(write => write.table === TABLE_ROLLOUT)
    t.is(rolloutRow.parse(JSON.parse(new TextDecoder().decode(written!.value!))).state, state)
  })
}

const MANY = Array.from({ length: 1024 }, (_, n) => taskOf(`web.${n + 1}@n1`))

test('parallelism 0: the row names as many slots as it can hold, and the others when these are done', t => {
  const rollout = new Rollout({ parallelism: 0 }, {}, MANY.length)
  const first = rollout.step(MANY).slots
  t.true(first.length > 400 && JSON.stringify(first).length <= NAMED_SLOTS_BYTES_MAX + 1)
  const tasks = MANY.map(task => first.includes(task.slot) ? rollout.task(task.id, 'running') : task)
  t.is(rollout.step(tasks).slots[0], String(first.length + 1))
})

test('a long message is truncated to the space that the slots leave', t => {
  const rollout = new Rollout({ parallelism: 0 }, {}, MANY.length)
  rollout.row = { ...rollout.row, message: 'я'.repeat(1000) }
  const row = rollout.step(MANY)
  t.true(row.slots.length > 400 && Buffer.byteLength(JSON.stringify(row)) <= VALUE_OCTETS_MAX)
  t.regex(row.message, /^я{500,}$/)
})

test('a rollout pauses when its row is full of slots whose new task fails', t => {
  const rollout = new Rollout({ parallelism: 0, order: 'start-first', failureAction: 'continue' }, {}, MANY.length)
  const failed = rollout.step(MANY).slots.map(slot => rollout.task(`web.${slot}@n2`, 'failed'))
  t.is(rollout.step([...MANY, ...failed]).state, 'paused')
})
