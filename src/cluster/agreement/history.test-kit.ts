// One seeded history: clients change a few objects on every node while faults happen, and the checker judges the record.
import { ConflictError, NoMajorityError, NotManagerError } from '../../base/errors.ts'
import { makeRandom, pick } from '../../base/prng.ts'
import { QUIET_NETWORK } from '../tables/simulation.test-kit.ts'
import { violationsOf } from './linearizability.test-kit.ts'
import { Managers, writeOf } from './managers.test-kit.ts'

const OBJECTS = ['a', 'b', 'c']
const FAULTS = 10

class Refusal extends Error {}

class History {
  operations = []
  backups = new Map()

  constructor(seed, { isEnabled = true }) {
    this.random = makeRandom(seed ^ 0x5bd1e995)
    const managers = 3 + this.below(3)
    const network = this.below(2) === 0
      ? QUIET_NETWORK
      : { ...QUIET_NETWORK, lossPerMille: 200, dupPerMille: 50, latePerMille: 30, delaySpreadMs: 20 }
    this.cluster = new Managers(seed, managers, 5 - managers, network)
    this.cluster.isEnabled = isEnabled
    for (const manager of this.cluster.all) manager.syncMs = this.any([0, 10, 100])
  }

  below(count) {
    return pick(this.random, count)
  }

  any(list = this.cluster.all) {
    return list[this.below(list.length)]
  }

  request(manager, kind = this.any(['create', 'add', 'add', 'add', 'remove']), object = this.any(OBJECTS)) {
    if (!manager.isUp || manager.node.isPaused || manager.roleOf(manager.id) !== 'manager') return null
    const { world } = this.cluster
    const label = `l${this.operations.length}`
    const operation = { object, kind, label, node: manager.node.name, startMs: world.nowMs, outcome: 'unknown' }
    const { life } = manager.node
    this.operations.push(operation)
    return manager.agreement.change(() => {
      if (manager.roleOf(manager.id) !== 'manager') throw new NotManagerError('this node is a worker')
      const before = manager.read(object)
      if ((kind === 'create') === (before !== null)) throw new Refusal()
      const labels = kind === 'remove' ? null : kind === 'read' ? before : [...before ?? [], label]
      return { writes: kind === 'read' ? [] : [writeOf(object, labels)], result: () => labels }
    }).then(labels => ({ outcome: 'ok', labels }), error => {
      if (error instanceof Refusal) return { outcome: 'refused' }
      if (error instanceof NoMajorityError) return { outcome: error.facts.outcome }
      if (error instanceof ConflictError) return { outcome: 'unchanged' }
      if (manager.node.life === life) this.crash ??= error.stack
      return {}
    }).then(result => manager.node.life === life && Object.assign(operation, result, { endMs: world.nowMs }))
  }

  fault() {
    const { cluster, cluster: { all, world } } = this
    const [one, two, three] = all.map(manager => [this.random(), manager]).sort(([a], [b]) => a - b).map(([, x]) => x)
    const restart = (change = () => {}) => {
      if (one.isUp) this.any([() => one.kill(), () => one.cutPower()])()
      change()
      world.at(world.nowMs + this.below(4000), () => one.isUp || one.start())
    }
    // With the votes of a majority lost, only a forced new cluster could go on.
    const mayLose = () => all.every(({ isUp }) => isUp) && cluster.isSettled
    this.any([
      () => cluster.isolate(one),
      () => cluster.isolate(one, two),
      () => cluster.cut([one], all.filter(other => other !== one)),
      () => cluster.cut(all.filter(other => other !== one), [one]),
      () => {
        const far = all.filter(other => ![one, two, three].includes(other))
        cluster.cut([one, two], far)
        cluster.cut(far, [one, two])
      },
      () => cluster.heal(),
      () => cluster.heal(),
      () => restart(),
      () => {
        // At the worst moment: just after it has sent or received a vote.
        let left = 1 + this.below(6)
        cluster.drops = (from, to) => {
          if ([from, to].includes(one) && --left === 0) world.at(world.nowMs, () => restart())
          return false
        }
      },
      () => {
        for (const manager of all) manager.cutPower()
        world.at(world.nowMs + 500, () => all.forEach(manager => manager.isUp || manager.start()))
      },
      () => {
        world.pause(one.node)
        world.at(world.nowMs + this.below(12_000), () => world.resume(one.node))
      },
      () => {
        one.node.aheadMs = this.any([-3_600_000, -25_000, -2000, 2000, 25_000, 3_600_000])
        if (Math.abs(one.node.aheadMs) > 60_000) world.at(world.nowMs + this.below(8000), () => one.node.aheadMs = 0)
      },
      () => {
        one.isDiskFull = true
        world.at(world.nowMs + this.below(5000), () => one.isDiskFull = false)
      },
      () => mayLose() && one.wasVoter && restart(() => one.loseVotes()),
      () =>
        mayLose() && restart(() => {
          const disk = this.backups.get(one)
          one.loseVotes({ ...disk, rows: new Map(disk.rows) })
        }),
      () => this.changeRole(one, two),
      () => this.changeRole(one, one),
    ])()
  }

  changeRole(at, { id }) {
    if (!at.isUp || at.node.isPaused) return
    at.agreement.change(() => {
      const role = at.roleOf(id) === 'manager' ? 'worker' : 'manager'
      // Two managers would write directly, and so would the others after a demotion that leaves two voters.
      const isAllowed = role === 'manager' || (at.agreement.voters.length > 3 && this.cluster.isSettled)
      return { writes: isAllowed ? [writeOf(`role/${id}`, role)] : [] }
    }).catch(() => {})
  }

  async calm() {
    const { cluster, cluster: { all, world } } = this
    cluster.heal()
    cluster.drops = () => false
    for (const manager of all) {
      manager.isDiskFull = false
      if (manager.isUp) world.resume(manager.node)
      else manager.start()
    }
    await cluster.runFor(500)
    return !cluster.isEnabled || cluster.until(() => cluster.isSettled, 60_000)
  }

  async run() {
    const { cluster, cluster: { all, world } } = this
    cluster.start()
    // The first voters are chosen under faults too.
    await cluster.runFor(200 + this.below(300))
    if (this.below(3) === 0) this.any([() => cluster.isolate(this.any()), () => this.any().kill()])()
    await cluster.runFor(this.below(1000))
    if (!await this.calm()) return ['the managers did not begin to vote']
    await cluster.runFor(1200)
    for (const manager of all) {
      const { disk } = manager.node
      this.backups.set(manager, { ...disk, rows: new Map(disk.rows) })
    }
    for (let fault = 0; fault < FAULTS; fault += 1) {
      this.fault()
      for (let count = 2 + this.below(8); count > 0; count -= 1) {
        void this.request(this.any())
        await cluster.runFor(this.any([0, 0, 4, 8, 40, 400, 1200]))
      }
    }
    if (!await this.calm()) return ['the voters did not recover']
    return this.judge(world)
  }

  /** Every node, also a worker, must end with what the last change left. */
  async judge(world) {
    const { cluster, cluster: { all }, operations } = this
    const last = () => this.any(all.filter(one => one.isUp && one.roleOf(one.id) === 'manager'))
    const works = async () => (await cluster.finish(this.request(last(), 'read') ?? Promise.resolve({}))).outcome
    let tries = 0
    while (!['ok', 'refused'].includes(await works())) if (++tries === 10) return ['changes still fail without faults']
    const isEqual = () =>
      all.every(one => one.isUp && one.node.tables.digest('specs') === all[0].node.tables.digest('specs'))
    if (!await cluster.until(isEqual, 120_000)) return ['the tables did not converge']
    for (const object of OBJECTS) {
      const labels = all[0].read(object)
      const outcome = labels === null ? 'refused' : 'ok'
      operations.push({ object, kind: 'read', startMs: world.nowMs, endMs: world.nowMs, outcome, labels })
    }
    return [this.crash ?? [], cluster.split ?? [], cluster.lostVote ?? [], violationsOf(operations)].flat()
  }
}

/** @returns what went wrong, and how many operations had each outcome */
export async function runHistory(seed, options = {}) {
  const history = new History(seed, options)
  const violations = await history.run()
  const outcomes = Object.groupBy(history.operations, ({ outcome }) => outcome)
  return { violations, counts: Object.fromEntries(Object.entries(outcomes).map(([name, list]) => [name, list.length])) }
}

/** Fails with the first history that has a violation. Otherwise every outcome must have occurred. */
export async function checkHistories(t, first, count) {
  const totals = { ok: 0, refused: 0, unchanged: 0, unknown: 0 }
  for (let seed = first; seed < first + count; seed += 1) {
    const { counts, violations } = await runHistory(seed)
    if (violations.length > 0) return t.fail(`seed ${seed}: ${violations.join('\n')}`)
    for (const outcome of Object.keys(totals)) totals[outcome] += counts[outcome] ?? 0
  }
  t.log(totals)
  t.true(Object.values(totals).every(total => total >= count))
}
