// Services and jobs go through partitions, crashes, pauses, clock steps, lost disks, restores, role changes and commands.
// The record must pass guarantees-checker.test-kit.ts, and every slot must run once when the cluster is whole again.
import { pick } from '../../../base/prng.ts'
import type { Histories } from '../../simulation/seeds.test-kit.ts'
import type { ServiceTemplate } from '../rows.ts'
import { hasSpread, violationsOf } from './guarantees-checker.test-kit.ts'
import { type Backup, RecordedCluster } from './recorded-cluster.test-kit.ts'
import type { ServiceHost } from './service-host.test-kit.ts'

const SIZES = [3, 3, 4, 3, 5, 3, 2]
const EVENTS = 8
/** Between two events: within a claim, within failure detection, or until tasks have moved. */
const GAPS_MAX_MS = [150, 150, 2000, 2000, 14_000]
const CLOCK_STEPS_MS = [20_000, -20_000, 90_000, -90_000]
const FETCH_POLL_MS = 0.5
const FETCH_POLLS = 400
const SETTLE_MS = 180_000
const CHECKED_ONE_IN = 50
const REPLICAS = 2
/** `web` is replaced when its node is lost, `lock` is not, and `db` has a volume for each slot. */
const SERVICES = ['web', 'lock', 'db']
const JOBS = ['batch', 'migrate']
const EXCLUSIVE = ['lock', 'migrate']

/** What a test switches off, to show that the checker notices. */
export type Safeguard = 'majority' | 'permits' | 'volume table' | 'wait for tables'

type Result = Readonly<{ fault: string | null; nodes: number; story: string[] }>

export function runGuaranteesHistory(seed: number, without?: Safeguard): Result {
  const history = new GuaranteesHistory(seed, without)
  const result = { nodes: history.cluster.hosts.length, story: history.story }
  try {
    const unsettled = history.run()
    const faults = [...violationsOf(history.cluster), ...unsettled]
    return { ...result, fault: faults.length === 0 ? null : faults.join('; ') }
  } catch (error) {
    return { ...result, fault: (error as Error).message }
  }
}

export const GUARANTEES_HISTORIES: Histories = { run: runGuaranteesHistory, command: 'scripts/simulate --guarantees' }

class GuaranteesHistory {
  readonly story: string[] = []
  readonly cluster: RecordedCluster
  readonly #without: Safeguard | undefined
  readonly #backups = new Map<ServiceHost, Backup>()
  /** When a disk was last lost or restored. */
  #damagedMs: number | null = null

  constructor(seed: number, without: Safeguard | undefined) {
    this.#without = without
    this.cluster = new RecordedCluster({
      seed,
      nodes: SIZES[seed % SIZES.length]!,
      lossPerMille: (seed % 4) * 10,
      onPartition: without === 'majority' ? 'continue' : 'majority',
      hasVolumeTable: without !== 'volume table',
      isChecked: seed % CHECKED_ONE_IN === 1,
    })
    for (const name of EXCLUSIVE) this.cluster.exclusive.add(name)
  }

  /** Returns the services that do not run as they should in the end. */
  run(): string[] {
    const { cluster } = this
    const { hosts, world } = cluster
    for (const name of [...SERVICES, this.#oneOf(JOBS)]) this.#deploy(hosts[0]!, name)
    world.runFor(this.#chance(8) === 0 ? this.#chance(500) : 3500)
    for (const host of hosts) this.#backups.set(host, cluster.backUp(host))
    for (let n = 0; n < EVENTS; n += 1) {
      const host = this.#oneOf(cluster.members)
      const actions = host.node.tables === null ? this.#whileDown(host)
        : host.node.isPaused ? { resumes: () => cluster.resume(host) }
        : { ...this.#faults(host), ...this.#commands(host) }
      const [name, act] = this.#oneOf(Object.entries(actions))
      this.story.push(`${(world.nowMs / 1000).toFixed(3)} ${host.node.name}: ${name}`)
      act()
      world.runFor(this.#chance(this.#oneOf(GAPS_MAX_MS)))
    }
    return this.#repair()
  }

  #faults(host: ServiceHost): Record<string, () => void> {
    const { cluster } = this
    const others = cluster.members.filter(other => other !== host)
    const other = others.length === 0 ? [] : [this.#oneOf(others)]
    const otherName = other[0]?.node.name
    const stepMs = this.#oneOf(CLOCK_STEPS_MS)
    const replaceDisk = (backup: Backup | null) => (): void => {
      cluster.kill(host, false)
      cluster.restore(host, backup)
      if (this.#without === 'wait for tables') host.mustNotClaim = false
      this.#damagedMs = cluster.world.nowMs
      cluster.boot(host)
    }
    // The guarantees cover the loss of one file at a time.
    const mayDamage = others.length > 0
      && (this.#damagedMs === null || hasSpread(cluster, this.#damagedMs, cluster.world.nowMs))
    return {
      'is cut off': () => cluster.split([host]),
      [`is cut off together with ${otherName}`]: () => cluster.split([host, ...other]),
      [`is cut off from ${otherName}`]: () => cluster.split([host], other),
      [`reaches only ${otherName}`]: () => cluster.split([host], others.filter(one => !other.includes(one))),
      'cannot send': () => cluster.cut([host], others),
      'cannot receive': () => cluster.cut(others, [host]),
      ...(cluster.world.isCut
        && { 'the network heals': () => cluster.heal(), 'the network is repaired': () => cluster.heal() }),
      'its daemon crashes': () => cluster.kill(host, false),
      'loses power': () => cluster.kill(host, true),
      'reboots': () => {
        cluster.kill(host, true)
        cluster.boot(host)
      },
      'is paused': () => cluster.pause(host),
      [`its clock is ${stepMs / 1000} s ahead`]: () => cluster.setClock(host, stepMs),
      'its tasks fail': () => host.local.forEach(task => host.end(task, 1)),
      'its job tasks complete': () => host.local.forEach(task => JOBS.includes(task.service) && host.end(task, 0)),
      'is backed up': () => host.mustNotClaim || this.#backups.set(host, cluster.backUp(host)),
      ...(mayDamage && {
        'loses its tables': replaceDisk(null),
        'is restored': replaceDisk(this.#backups.get(host)!),
        'loses its tables, and is cut off while it fetches them': () => {
          replaceDisk(null)()
          for (let n = 0; n < FETCH_POLLS && host.facts.services.length === 0; n += 1)
            cluster.world.runFor(FETCH_POLL_MS)
          cluster.split([host])
          if (host.isManager && this.#chance(2) === 0) this.#deploy(host, 'db')
        },
      }),
    }
  }

  #commands(host: ServiceHost): Record<string, () => void> {
    const { cluster } = this
    if (!host.isManager) return { 'is promoted': () => host.setRole(true) }
    const name = this.#oneOf([...SERVICES, 'db'])
    const job = this.#oneOf(JOBS)
    const replicas = this.#chance(5)
    const target = this.#oneOf(cluster.members)
    return {
      [`scales ${name} to ${replicas}`]: () => this.#deploy(host, name, replicas),
      [`updates ${name}`]: () => this.#deploy(host, name, REPLICAS, 1 + this.#chance(1000)),
      'deploys all services': () => SERVICES.forEach(one => this.#deploy(host, one)),
      [`runs ${job}`]: () => this.#deploy(host, job),
      [`drains ${target.node.name}`]: () => cluster.setAvailability(host, target, 'drain'),
      [`removes and creates ${name}`]: () => {
        cluster.removeService(host, name)
        cluster.world.runFor(this.#chance(2000))
        this.#deploy(host, name)
      },
      ...(cluster.members.some(one => one !== host && one.isManager) && { 'is demoted': () => host.setRole(false) }),
    }
  }

  #whileDown(host: ServiceHost): Record<string, () => void> {
    const { cluster } = this
    const manager = cluster.up.find(({ isManager }) => isManager)
    // Another node must be left that has the tables.
    const mayRemove = manager !== undefined && cluster.members.every(({ mustNotClaim }) => !mustNotClaim)
    return mayRemove && cluster.members.length > 2 && this.#chance(4) === 0
      ? { 'is switched off and removed': () => cluster.removeNode(manager, host) }
      : { starts: () => cluster.boot(host) }
  }

  #repair(): string[] {
    const { cluster } = this
    const { members, world } = cluster
    this.story.push(`${(world.nowMs / 1000).toFixed(3)} everything is repaired`)
    cluster.heal()
    for (const host of members) {
      cluster.setClock(host, 0)
      if (host.node.isPaused) cluster.resume(host)
      if (host.node.tables === null) cluster.boot(host)
    }
    const manager = members.find(({ isManager }) => isManager)!
    const isEqual = (): boolean =>
      manager.node.tables!.tableNames()
        .every(table => members.every(({ node }) => node.tables!.digest(table) === manager.node.tables!.digest(table)))
    if (!cluster.until(isEqual, SETTLE_MS)) return ['the tables do not converge']
    cluster.deleteRemovedVolumes(manager)
    for (const host of members) cluster.setAvailability(manager, host, 'active')
    for (const name of SERVICES) this.#deploy(manager, name)
    const slotsOf = (name: string): string => cluster.running(name).map(({ slot }) => slot).sort().join()
    const unsettled = (): string[] => SERVICES.filter(name => slotsOf(name) !== '1,2')
    cluster.until(() => unsettled().length === 0, SETTLE_MS)
    return unsettled().map(name => `${name} runs in slots [${slotsOf(name)}] in the end`)
  }

  #deploy(manager: ServiceHost, name: string, replicas = REPLICAS, force = 0): void {
    const task: Partial<ServiceTemplate> = {
      force,
      ...(JOBS.includes(name) && { job: { startedAt: 0 } }),
      ...(EXCLUSIVE.includes(name) && this.#without !== 'permits' && { onNodeLoss: 'wait' }),
      ...(name === 'db' && { mounts: [{ type: 'volume', source: 'data-{{.Task.Slot}}', target: '/data' }] }),
    }
    this.cluster.deploy(manager, name, replicas, task)
  }

  #chance(below: number): number {
    return pick(this.cluster.world.random, below)
  }

  #oneOf<T>(all: readonly T[]): T {
    return all[this.#chance(all.length)]!
  }
}
