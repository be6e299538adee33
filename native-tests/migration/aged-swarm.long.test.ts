// A real Swarm ages at random, migrates, and goes back. If the dry run is clean, the migration succeeds, and otherwise
// nothing stops. Every slot keeps its node, version and data, nothing that has completed runs again, and no volume has
// two writers. MIGRATION_SEED selects one seed, or with MIGRATION_SEEDS the first of several.
import t, { type Test } from 'tap'
import { soakSized } from '../../src/base/sizes.test-kit.ts'
import { useLab } from '../harness/lab.ts'
import { SWARM_NEEDS } from '../harness/swarm.ts'
import { AgedSwarm } from './aged-swarm.ts'
import { checkNodes, checkStarts, checkSwarm, checkTapmesh, checkWrites } from './checks.ts'
import { eventText } from './evidence.ts'
import { drawHistory, type History, NODES } from './history.ts'
import { settledTapmesh, type Slot, type SwarmState } from './systems.ts'

const FIRST_SEED = Number(process.env['MIGRATION_SEED'] ?? 1)
const SEEDS = Number(
  process.env['MIGRATION_SEEDS'] ?? (process.env['MIGRATION_SEED'] === undefined ? soakSized(2, 20) : 1),
)
/** One fix may uncover another problem. */
const REFUSALS_MAX = 3

const lab = useLab({ nodes: NODES.length, daemons: false,
  needs: { ...SWARM_NEEDS, tools: [...SWARM_NEEDS.tools!, 'busybox', 'crun', 'flock', 'podman'] } })
const aged = new AgedSwarm(lab)
const { evidence } = aged
t.teardown(() => evidence.close())

type States = Map<string, SwarmState>

const problemsOf = (plan: string): string[] => plan.split(/^Problems:$/m)[1]?.match(/(?<=^ {2})\S.*/gm) ?? []

/** Two replicas always find a node. Swarm would keep the numbers of the running slots if it removed only the others. */
async function restartWithTwoReplicas(name: string): Promise<void> {
  await aged.docker('service', 'scale', '--detach', `${name}=0`)
  await aged.settled()
  await aged.docker('service', 'scale', '--detach', `${name}=2`)
}

/** Does what a problem advises. Any other problem fails the test, because these histories give no reason for it. */
async function fix(problem: string): Promise<void> {
  const name = /^service (\S+):/.exec(problem)?.[1]
  const replicas = /scale it to (\d+)/.exec(problem)?.[1]
  const [, program, words = ''] = /`(docker|tapmesh) (service (?:rollback|scale|update --force) [^`]+)`/.exec(problem)
    ?? []
  if (program === 'tapmesh') await lab.tapmesh('node1', ...words.split(' '))
  else if (program === 'docker') await aged.docker(...words.split(' '), '--detach')
  else if (replicas !== undefined) await aged.docker('service', 'scale', '--detach', `${name}=${replicas}`)
  else if (problem.includes('make room for it')) await restartWithTwoReplicas(name!)
  else throw new Error(`unexpected problem: ${problem}`)
}

/** @returns the clean plan, and the state for which it was made */
async function fixUntilClean(t: Test, options: readonly string[]): Promise<{ before: States; plan: string }> {
  const summaryOf = (states: States) =>
    Object.fromEntries([...states].map(([name, { Spec, slots }]) => [name, { Spec, slots }]))
  for (let refusals = 0; refusals <= REFUSALS_MAX; refusals++) {
    const before = await aged.settled()
    const seen = evidence.events().length
    const { code, stdout: plan } = await aged.tapmesh('node1', 'migrate', '--dry-run', ...options)
    const problems = problemsOf(plan)
    for (const [name, { slots }] of before) {
      if (!slots.some(({ isOutdated }) => isOutdated)) continue
      t.ok(problems.some(text => text.startsWith(`service ${name}:`)), `${name} is refused for its outdated tasks`)
    }
    if (code !== 0) {
      if (problems.length === 0) throw new Error('the dry run has failed without a problem')
      t.equal((await aged.tapmesh('node1', 'migrate', '--force', ...options)).code, 1, 'the migration is refused too')
    }
    t.strictSame(summaryOf(await aged.settled()), summaryOf(before), 'Swarm is unchanged')
    t.strictSame(evidence.events().slice(seen).map(eventText), [], 'no task has stopped or started')
    t.strictSame(await lab.client('node1').services(), [], 'tapmesh has no service')
    if (code === 0) return { before, plan }
    for (const problem of problems) {
      t.comment(`refused: ${problem}`)
      await fix(problem)
    }
  }
  throw new Error('the fixes do not lead to a clean plan')
}

/** Completes the last running task of each service, so that no other slot gets a new number in the rollback. */
async function completeInTapmesh(names: readonly string[], slots: ReadonlyMap<string, Slot[]>): Promise<void> {
  for (const name of names) {
    const { container, start } = slots.get(name)!.findLast(({ state }) => state === 'running') ?? {}
    if (start === undefined) continue
    await lab.client(start.node).killTask(container!, 'SIGUSR1')
    await aged.untilCompleted(start.task)
  }
}

async function migrateAndReturn(t: Test, history: History): Promise<void> {
  const options = history.copied.flatMap(pattern => ['--copy-volume', pattern])
  const { before, plan } = await fixUntilClean(t, options)

  const atMigration = evidence.events().length
  const migration = await aged.tapmesh('node1', 'migrate', '--force', ...options)
  if (!t.equal(migration.code, 0, 'the migration succeeds after a clean dry run')) return
  const moved = await settledTapmesh(lab, evidence, before)
  await checkTapmesh(t, aged, before, moved, plan)
  await checkNodes(t, aged, before, plan, history)
  await completeInTapmesh(history.completedLater, moved)
  const last = await settledTapmesh(lab, evidence, before)
  checkStarts(t, 'in tapmesh', evidence.events().slice(atMigration), [...moved.values()].flat())

  const atRollback = evidence.events().length
  const rollback = await aged.tapmesh('node1', 'migrate', '--rollback', '--force')
  if (!t.equal(rollback.code, 0, 'the rollback succeeds')) return
  const after = await aged.settled()
  checkSwarm(t, before, last, after, rollback.stdout)
  const client = lab.client('node1')
  t.strictSame([await client.services(), await client.configs()], [[], []], 'tapmesh keeps no service and no record')
  checkStarts(t, 'after the rollback', evidence.events().slice(atRollback),
    [...after.values()].flatMap(one => one.slots))
}

lab.test('Swarm and tapmesh run on the same hosts', async t => {
  await aged.up()
  t.same((await aged.nodes()).map(({ Description }) => Description.Hostname).sort(), NODES)
})

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  lab.test(`seed ${seed}: an aged Swarm migrates and goes back`, async t => {
    const history = drawHistory(seed)
    await aged.reset()
    try {
      await aged.age(history)
      await migrateAndReturn(t, history)
    } catch (error) {
      t.error(error)
    }
    checkWrites(t, evidence.events(), history)
    if (!t.passing()) { for (const line of await aged.transcript()) t.comment(line) }
  })
}
