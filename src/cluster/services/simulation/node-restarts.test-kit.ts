// A cluster with services whose daemons restart, in virtual time, with the real membership and tables.
import { RESTARTS_TABLE } from '../../tables/restarts.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { MeshWorld } from './mesh-world.test-kit.ts'
import {
  previousKey, type RolloutRow, type ServiceRow, type ServiceSpec, TABLE_ROLLOUT, TABLE_SERVICE, TABLE_TASK,
} from '../rows.ts'
import { firstVersion, nextVersion } from '../versions.ts'
import { type LocalTask, NETWORK, rowWrite, ServiceHost } from './service-host.test-kit.ts'
import { specOf } from '../services.test-kit.ts'

export const RESTART_MS = 60_000
const LOOK_MS = 50

type Options = Readonly<{ nodes?: number; managers?: number }>

export class RestartingCluster {
  readonly world: MeshWorld
  readonly hosts: ServiceHost[] = []
  /** "VIEWER OWNER" for each task row that was hidden or dropped although its owner had not deleted it. */
  readonly withdrawn: string[] = []

  constructor(seed: number, { nodes = 3, managers = nodes }: Options = {}) {
    const world = this.world = new MeshWorld(seed, nodes, [...SERVICE_TABLES, { name: RESTARTS_TABLE, owned: true }],
      seed % 3 * 20)
    world.keepsRows = true
    for (const node of world.nodes) {
      node.aheadMs = (node.index % 3 - 1) * 12_000
      this.hosts.push(new ServiceHost(world, node, this.hosts, node.index < managers))
    }
    world.onChange = (node, changes) => {
      for (const { isShown, key, new: row, old, table, wasShown } of changes) {
        if (table !== TABLE_TASK || !wasShown || isShown || row?.value === null) continue
        // The tombstone of an ended task may be lost with the boot that wrote it.
        if (!new TextDecoder().decode(old!.value!).includes('"state":"running"')) continue
        this.withdrawn.push(`${node.id} ${key.split('/')[0]}`)
      }
      this.hosts[node.index]!.changed(changes)
    }
    world.onWord = (to, from, octets) => this.hosts[to.index]!.hear(from, octets)
    for (const host of this.hosts) host.boot()
    world.runFor(3000)
  }

  /** Creates the service `web`, and waits until it runs. */
  create(replicas: number | null, order: ServiceSpec['update']['order'] = 'stop-first'): void {
    const spec = specOf('web', replicas, { networks: [{ id: NETWORK, aliases: [] }] },
      { update: { ...specOf('web', 1).update, order, monitorMs: 1000 } })
    this.hosts[0]!.write(rowWrite(TABLE_SERVICE, 'web', firstVersion(spec, 1)))
    this.until('web runs', () => this.tasks().length === (replicas ?? this.hosts.length))
    this.world.runFor(2000)
  }

  /** @param change without it, the tasks get another command */
  update(manager: ServiceHost, change?: Partial<ServiceSpec>): void {
    const before = manager.rows<ServiceRow>(TABLE_SERVICE).get('web')!
    const task = { ...before.spec.task, command: ['sleep', String(before.version)] }
    const next = nextVersion(before, { ...before.spec, ...change ?? { task } }, this.world.wallMs(manager.node))
    manager.write(rowWrite(TABLE_SERVICE, 'web', next), rowWrite(TABLE_SERVICE, previousKey('web'), before))
  }

  rollout(host: ServiceHost): RolloutRow | undefined {
    return host.rows<RolloutRow>(TABLE_ROLLOUT).get('web')
  }

  /** The processes that run on these hosts. */
  tasks(hosts: readonly ServiceHost[] = this.hosts): LocalTask[] {
    return hosts.flatMap(({ local }) => [...local.values()]).filter(({ state }) => state === 'running')
  }

  ids(hosts?: readonly ServiceHost[]): string[] {
    return this.tasks(hosts).map(({ id }) => id).sort()
  }

  /** Announces a restart, and stops the daemon once that is confirmed. */
  stop(host: ServiceHost, waitMs = RESTART_MS): void {
    this.world.step(host.node, { type: 'restart', waitMs })
    this.world.runFor(LOOK_MS)
    this.until('the restart is confirmed', () => host.node.tables!.isRestartKnown, 3000)
    this.world.step(host.node, { type: 'stop' })
    host.kill(false)
  }

  /** Whether `viewer` shows the tasks of `owner`. */
  shows(viewer: ServiceHost, owner: ServiceHost): boolean {
    return viewer.facts.tasks.some(({ isHidden, node }) => node === owner.node.id && !isHidden)
  }

  /** @returns how long it took */
  until(what: string, holds: () => boolean, withinMs = 60_000): number {
    const beganMs = this.world.nowMs
    while (!holds()) {
      if (this.world.nowMs - beganMs > withinMs) throw new Error(`not within ${withinMs} ms: ${what}`)
      this.world.runFor(LOOK_MS)
    }
    return this.world.nowMs - beganMs
  }
}
