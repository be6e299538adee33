// One history of overlapping commands for a service, made from a seed: updates to good, crashing and missing images,
// scaling, rollbacks and removals on random managers, with slow pulls and daemon restarts. The commands run through
// the daemon's Services, the tasks through the orchestrator and the real tables, all in virtual time.
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { pino } from 'pino'
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import { pick } from '../../../base/prng.ts'
import { existingRow } from '../../../cluster/services/removals.ts'
import {
  previousKey, serviceIdOf, type ServiceRow, type ServiceTaskRow, TABLE_ROLLOUT, TABLE_SERVICE, TABLE_TASK,
  type UpdatePolicy,
} from '../../../cluster/services/rows.ts'
import { BAD_COMMAND, CRASHING_COMMAND, decode, ServiceHost } from '../../../cluster/services/simulation/service-host.test-kit.ts'
import { slotNumbers } from '../../../cluster/services/slots.ts'
import { SERVICE_TABLES } from '../../../cluster/services/tables.test-kit.ts'
import type { Change, Write } from '../../../cluster/tables/events.ts'
import { QUIET_NETWORK, World } from '../../../cluster/tables/simulation.test-kit.ts'
import type { Config } from '../../common/config.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords, recordOf } from '../../store/records/records.ts'
import { input } from './services.test-kit.ts'
import { Services } from './services.ts'
import { directWrites } from '../../store/records/link.test-kit.ts'

const NAME = 'web'
const ID = serviceIdOf(NAME)
const GOOD = 'good'
const NODES = 3
const REPLICAS_MAX = 4
const MONITOR_MS = 1500
const PULLS_MS = [0, 0, 300, 3000]
const GAPS_MS = [0, 5, 200, 1000, 2000, 3500]
/** Shorter than it takes to declare a node dead: a lost node takes replicas with it, and that is not the update. */
const DOWNTIME_MS = 1000
const STEP_MS = 250
const SETTLE_MS = 120_000
const CONFIG = { mesh: { port: 7946 }, underlay: { port: 4789 }, node: { name: 'node' } } as Config
const log = pino({ level: 'silent' })

/** Stops at the first history that breaks an invariant, and logs what happened in it. */
export async function checkUpdateHistories(t: ExecutionContext, first: number, count: number): Promise<void> {
  for (let seed = first; seed < first + count; seed += 1) {
    const { fault, story } = await runUpdateHistory(seed)
    if (fault === null) continue
    t.log(story.join('\n'))
    t.fail(`seed ${seed}: ${fault}`)
  }
  t.pass()
}

export async function runUpdateHistory(seed: number): Promise<{ fault: string | null; story: string[] }> {
  const history = new UpdateHistory(seed)
  try {
    await history.run()
    return { fault: null, story: history.story }
  } catch (error) {
    return { fault: (error as Error).message, story: history.story }
  }
}

/** The part of a manager's daemon that takes commands. Commands that wait for a pull die with it. */
class Manager {
  readonly host: ServiceHost
  readonly services: Services
  readonly #records = new ClusterRecords()
  /** By table and key: rows are parsed only when a command reads them. */
  readonly #unread = new Map<string, Change>()

  constructor(world: World, host: ServiceHost, pull: () => Promise<void>) {
    this.host = host
    const records = (): ClusterRecords => this.#read()
    const link = { nodeId: host.node.id, get records() { return records() }, checkDisk: () => {},
      checkManager: () => {},
      ...directWrites((writes: readonly Write[]) => host.write(...writes.filter(({ table }) => table !== 'cluster'))),
    } as unknown as ClusterLink
    this.services = new Services({
      state: { link, networks: { list: () => [] } },
      config: CONFIG, log, version: '0.1.0', readLog: async () => null, makeIngress: async () => {},
      clock: { nowMs: () => world.nowMs, wallMs: () => world.wallMs(host.node) }, hostPorts: { check: () => {} },
      flowsTo: () => 0,
      pinImage: async name => {
        await pull()
        return { name, reference: name, fault: null }
      },
    })
  }

  changed(change: Change): void {
    this.#unread.set(`${change.table} ${change.key}`, change)
  }

  #read(): ClusterRecords {
    for (const change of this.#unread.values()) this.#records.apply(recordOf(change))
    this.#unread.clear()
    return this.#records
  }
}

class UpdateHistory {
  readonly story: string[] = []
  readonly #world: World
  readonly #hosts: ServiceHost[] = []
  readonly #managers: Manager[]
  readonly #policy: UpdatePolicy
  /** Tasks with a good image that are in service, by id, with their slots. */
  readonly #healthy = new Map<string, number>()
  /** So many replicas are wanted and have been healthy. */
  #reached = 0
  #desired = 0
  /** The creation times of removed services, each with the nodes that know of its removal. */
  readonly #removed = new Map<number, Set<ServiceHost>>()
  /** The service as the last acknowledged command left it, and the number of the command that set its image. */
  #acknowledged: { row: ServiceRow; imageBy: number } | null = null
  #commands = 0
  /** When the last pull of a manager ends. */
  #pulledMs = 0
  #fault: Error | null = null
  /** Times at which a command goes on. */
  #resumesMs: number[] = []

  /** Even seeds have one manager, odd seeds three. Every third seed loses datagrams. */
  constructor(seed: number) {
    const world = new World(seed, NODES, { ...QUIET_NETWORK, lossPerMille: seed % 3 === 0 ? 20 : 0 }, SERVICE_TABLES)
    this.#world = world
    for (const node of world.nodes) {
      const host = new ServiceHost(world, node, this.#hosts, node.index === 0 || seed % 2 === 1)
      host.pullMs = () => this.#oneOf(PULLS_MS)
      host.onWrite = writes => this.#written(host, writes)
      this.#hosts.push(host)
    }
    this.#managers = this.#hosts.filter(host => host.isManager)
      .map(host => new Manager(world, host, () => this.#pull(host)))
    world.onChange = (node, changes) => this.#changed(this.#hosts[node.index]!, changes)
    world.onWord = (to, from, octets) => this.#hosts[to.index]!.hear(from, octets)
    this.#policy = { parallelism: this.#oneOf([1, 1, 2]), delayMs: this.#oneOf([0, 0, 500]), monitorMs: MONITOR_MS,
      order: this.#oneOf(['stop-first', 'stop-first', 'start-first']),
      failureAction: this.#oneOf(['pause', 'rollback']) }
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) host.boot()
    this.#tell(JSON.stringify(this.#policy))
    await this.#runFor(500)
    this.#create(this.#managers[0]!)
    await this.#until('the service starts', () => this.#reached > 0 && this.#reached === this.#desired)
    for (let left = 3 + pick(this.#world.random, 4); left > 0; left--) {
      this.#act()
      await this.#runFor(this.#oneOf(GAPS_MS))
    }
    await this.#runFor(Math.max(DOWNTIME_MS, this.#pulledMs - this.#world.nowMs))
    await this.#recover()
  }

  #act(): void {
    const dice = pick(this.#world.random, 100)
    const manager = this.#oneOf(this.#managers)
    if (dice < 12 || manager.host.node.tables === null) return this.#restart(this.#oneOf(this.#hosts))
    if (this.#rowOn(manager.host) === undefined) return dice < 50 ? this.#create(manager) : undefined
    if (dice < 66) return this.#update(manager, this.#oneOf([GOOD, CRASHING_COMMAND, CRASHING_COMMAND, BAD_COMMAND]))
    if (dice < 81) return this.#scale(manager)
    if (dice < 92) return this.#command(manager, 'rollback', () => manager.services.rollback(NAME))
    this.#command(manager, 'remove', () => {
      const { createdAt } = this.#rowOn(manager.host)!
      this.#removed.set(createdAt, this.#removed.get(createdAt) ?? new Set())
      return manager.services.remove(NAME)
    })
    // Another manager has not heard of the removal yet.
    const other = this.#oneOf(this.#managers)
    if (other !== manager && other.host.node.tables !== null) this.#scale(other)
  }

  #scale(manager: Manager): void {
    const replicas = 1 + pick(this.#world.random, REPLICAS_MAX)
    this.#command(manager, `scale ${replicas}`, () => manager.services.update(NAME, { replicas }))
  }

  #create(manager: Manager): void {
    const replicas = 2 + pick(this.#world.random, REPLICAS_MAX - 1)
    this.#command(manager, `create ${replicas}`, () => manager.services.create(input({
      image: `${GOOD}:${this.#commands}`, command: [], replicas, update: this.#policy, rollback: this.#policy,
      restart: { condition: 'any', delayMs: 2000, maxAttempts: null } })))
  }

  #update(manager: Manager, kind: string): void {
    const image = `${kind}:${this.#commands + 1}`
    this.#command(manager, `update ${image}`, () => manager.services.update(NAME, { image }))
  }

  #command({ host }: Manager, what: string, run: () => Promise<unknown>): void {
    const number = this.#commands += 1
    const imageBefore = this.#rowOn(host)?.spec.task.imageName
    this.#tell(`${host.node.name} #${number}: ${what}`)
    this.#resumesMs.push(this.#world.nowMs)
    run().then(() => {
      this.#tell(`#${number} is acknowledged`)
      if (this.#managers.length === 1) this.#checkOrder(number, what, imageBefore)
    }, (error: Error) => {
      this.#tell(`#${number} is refused: ${error.message}`)
      if (!(error instanceof ConflictError || error instanceof NotFoundError)) this.#fault ??= error
    })
  }

  #pull({ node }: ServiceHost): Promise<void> {
    const { life } = node
    const atMs = this.#world.nowMs + this.#oneOf(PULLS_MS) + pick(this.#world.random, 3)
    this.#pulledMs = Math.max(this.#pulledMs, atMs)
    this.#resumesMs.push(atMs)
    return new Promise(resolve => this.#world.at(atMs, () => node.life === life && resolve()))
  }

  #restart(host: ServiceHost): void {
    if (this.#hosts.some(({ node }) => node.tables === null)) return
    this.#tell(`${host.node.name} restarts`)
    host.kill(false)
    this.#world.at(this.#world.nowMs + pick(this.#world.random, DOWNTIME_MS), () => host.boot())
  }

  /** A good update must bring back every replica, whatever came before. A removed service must lose all. */
  async #recover(): Promise<void> {
    const manager = this.#managers[0]!
    await this.#until('the nodes agree', () => this.#hosts.every(({ node }) =>
      node.tables!.digest(TABLE_SERVICE) === manager.host.node.tables!.digest(TABLE_SERVICE)))
    const running = () => this.#hosts.flatMap(({ local }) => [...local.values()])
      .filter(task => task.state === 'running')
    const row = this.#rowOn(manager.host)
    if (row === undefined) {
      return this.#until('nothing is left of the service', () => running().length === 0
        && this.#hosts.every(host => !host.rows(TABLE_SERVICE).has(ID)))
    }
    if (this.#removed.has(row.createdAt)) throw new Error('the removed service is back')
    if (!isGood(row)) this.#update(manager, GOOD)
    await this.#until('every replica is healthy and up to date', () => {
      const now = this.#rowOn(manager.host)!
      const live = manager.host.facts.tasks.filter(task => this.#healthy.has(task.id))
      return isGood(now) && live.length === now.spec.replicas && live.every(task => task.generation === now.generation)
    })
  }

  #changed(host: ServiceHost, changes: readonly Change[]): void {
    host.changed(changes)
    const manager = this.#managers.find(one => one.host === host)
    for (const change of changes) manager?.changed(change)
    if (!changes.some(({ table }) => table === TABLE_SERVICE)) return
    this.#checkReplicas()
    this.#checkRemoved(host)
  }

  #written(host: ServiceHost, writes: readonly Write[]): void {
    for (const { key, table, value } of writes) {
      if (table === TABLE_ROLLOUT && value !== null) {
        this.#tell(`${host.node.name} writes ${new TextDecoder().decode(value)}`)
      }
      if (table !== TABLE_TASK) continue
      const id = key.slice(host.node.id.length + 1)
      const task = value === null ? null : decode<ServiceTaskRow>(value)
      if (task !== null) this.#tell(`  ${host.node.name} slot ${task.slot} generation ${task.generation} ${task.state}`)
      if (task?.state === 'running' && host.local.get(id)?.program === GOOD) this.#healthy.set(id, Number(task.slot))
      else this.#healthy.delete(id)
    }
    this.#checkReplicas()
  }

  /** Healthy replicas never fall below the desired count minus the parallelism. */
  #checkReplicas(): void {
    const rows = this.#hosts.map(host => this.#rowOn(host))
    const slots = slotNumbersOf(rows[0]).filter(slot => rows.every(row => slotNumbersOf(row).includes(slot)))
    const desired = slots.length
    const healthy = new Set([...this.#healthy.values()].filter(slot => slots.includes(slot))).size
    this.#reached = desired < this.#desired ? Math.min(this.#reached, healthy) : Math.max(this.#reached, healthy)
    this.#desired = desired
    if (healthy < this.#reached - this.#policy.parallelism) this.#fail(`${healthy} of ${desired} replicas are healthy`)
  }

  /** A removed service stays removed on every node that has heard of the removal. */
  #checkRemoved(host: ServiceHost): void {
    const row = this.#rowOn(host)
    for (const [createdAt, informed] of this.#removed) {
      if (row === undefined && host.rows<ServiceRow>(TABLE_SERVICE).get(`${ID}/removed`)?.createdAt === createdAt) {
        informed.add(host)
      }
      if (row?.createdAt === createdAt && informed.has(host)) this.#fail(`the service is back on ${host.node.name}`)
    }
  }

  /** On one manager an acknowledged change is never undone by an earlier command, nor by the rollback of one. */
  #checkOrder(number: number, what: string, imageBefore: string | undefined): void {
    const { host } = this.#managers[0]!
    const row = this.#rowOn(host)
    const last = this.#acknowledged
    const [verb] = what.split(' ')
    if (verb === 'update' && last !== null) {
      if (row!.version <= last.row.version) this.#fail(`#${number} has not raised the version`)
      if (row!.spec.replicas !== last.row.spec.replicas) this.#fail(`#${number} has undone a change of the replicas`)
      const replaced = host.rows<ServiceRow>(TABLE_SERVICE).get(previousKey(ID))!
      const isUndone = last.imageBy > number && isGood(last.row) && last.row.spec.task.imageName !== imageBefore
      if (isUndone) this.#fail(`#${number} has undone the image of #${last.imageBy}`)
      if (!isGood(replaced)) this.#fail(`after #${number} a rollback would return to an image that never ran`)
    }
    if (verb === 'rollback' && !isGood(row!)) this.#fail(`#${number} has returned to an image that never ran`)
    this.#acknowledged = row === undefined ? null : { row, imageBy: verb === 'scale' ? last!.imageBy : number }
  }

  #rowOn(host: ServiceHost): ServiceRow | undefined {
    return existingRow(host.rows<ServiceRow>(TABLE_SERVICE), ID)
  }

  async #runFor(ms: number): Promise<void> {
    const endMs = this.#world.nowMs + ms
    for (;;) {
      const atMs = Math.min(endMs, ...this.#resumesMs)
      this.#world.run(atMs)
      if (this.#fault !== null) throw this.#fault
      if (!this.#resumesMs.includes(atMs)) return
      this.#resumesMs = this.#resumesMs.filter(other => other > atMs)
      await nextTurn()
    }
  }

  async #until(what: string, isSo: () => boolean): Promise<void> {
    for (const endMs = this.#world.nowMs + SETTLE_MS; !isSo(); await this.#runFor(STEP_MS)) {
      if (this.#world.nowMs > endMs) throw new Error(`not within ${SETTLE_MS} ms: ${what}`)
    }
  }

  #fail(message: string): void {
    this.#tell(message)
    this.#fault ??= new Error(message)
  }

  #oneOf<const T>(choices: readonly T[]): T {
    return choices[pick(this.#world.random, choices.length)]!
  }

  #tell(what: string): void {
    if (this.#fault === null) this.story.push(`${(this.#world.nowMs / 1000).toFixed(3)} ${what}`)
  }
}

const slotNumbersOf = (row: ServiceRow | undefined): number[] => row === undefined ? [] : slotNumbers(row)

function isGood({ spec }: ServiceRow): boolean {
  return spec.task.imageName!.startsWith(GOOD)
}
