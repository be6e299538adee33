// Managers with real tables, records and resolvers, on a simulated network.
import { pino } from 'pino'
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import type { Change, Write } from '../../../cluster/tables/events.ts'
import { type NetworkSpec, QUIET_NETWORK, type SimNode, World } from '../../../cluster/tables/simulation.test-kit.ts'
import { SHARED_TABLES } from '../../store/records/kinds.ts'
import { ClusterRecords, recordOf } from '../../store/records/records.ts'
import { encodeRow, nodeKey, TABLE_NODE } from '../../store/records/shapes.ts'
import { ConflictResolver } from './resolver.ts'

const SETTLE_MS = 15_000

export const put = (table: string, key: string, row: object | null): Write => ({ table, key,
  value: row && encodeRow({ ...row }) })

export class Manager {
  records!: ClusterRecords
  readonly logged: object[] = []
  /** What its resolver has written. */
  readonly repairs: Write[] = []
  /** It writes no histories and resolves nothing. */
  isOlder = false
  readonly node: SimNode
  readonly #world: World
  #resolver!: ConflictResolver

  constructor(world: World, node: SimNode) {
    this.#world = world
    this.node = node
  }

  get wallMs(): number {
    return this.#world.wallMs(this.node)
  }

  /** Also after a crash. */
  start(): void {
    const { node } = this
    this.records = new ClusterRecords()
    const log = pino({ level: 'warn' }, { write: line => this.logged.push(JSON.parse(line)) })
    const write = (writes: readonly Write[]): void => {
      this.repairs.push(...writes)
      this.#write(writes, 'background')
    }
    this.#resolver = new ConflictResolver({ clock: { wallMs: () => this.wallMs }, log },
      { isManager: true, records: this.records, write })
    this.follow([...node.disk.rows.values()].map(({ row }) => ({ ...row, new: row, isShown: true })))
    this.#world.start(node)
    this.#write([
      put(TABLE_NODE, nodeKey(node.id), { name: node.name, role: 'manager', version: '', level: FEATURE_LEVEL,
        address: '192.0.2.1', port: 4789, meshPort: 7946, joinedAt: '', remoteChecksum: false, labels: {} }),
    ], 'background')
  }

  follow(changes: readonly Pick<Change, 'isShown' | 'key' | 'new' | 'table'>[]): void {
    const resolver = this.#resolver
    for (const change of changes) {
      this.records.apply(recordOf(change))
      if (!this.isOlder) resolver.follow(change)
    }
    // Virtual time runs no microtasks.
    this.#world.at(this.#world.nowMs, () => resolver.resolve())
  }

  /** Some time passes afterwards, so that the order of the calls is that of the stamps. */
  command(...writes: Write[]): void {
    this.#write(writes, 'command')
    this.#world.runFor(100)
  }

  background(...writes: Write[]): void {
    this.#write(writes, 'background')
    this.#world.runFor(100)
  }

  #write(writes: readonly Write[], origin: 'command' | 'background'): void {
    this.#world.step(this.node, { type: 'write',
      writes: this.isOlder ? writes : this.#resolver.prepare(writes, origin) })
  }
}

export function startManagers(seed = 1, count = 3, network: NetworkSpec = QUIET_NETWORK) {
  const world = new World(seed, count, network, SHARED_TABLES)
  const managers = world.nodes.map(node => new Manager(world, node))
  world.onChange = (node, changes) => managers[node.index]!.follow(changes)
  for (const manager of managers) manager.start()
  const settle = (): void => world.runFor(SETTLE_MS)
  settle()
  return {
    world,
    managers,
    settle,
    cutOff({ node }: Manager): void {
      world.cut([node], world.nodes)
      world.cut(world.nodes, [node])
    },
    /** @throws if the tables do not converge */
    heal(): void {
      world.heal()
      settle()
      for (const { name } of SHARED_TABLES) {
        if (new Set(world.nodes.map(({ tables }) => tables!.digest(name))).size > 1)
          throw new Error(`table ${name} differs`)
      }
    },
  }
}
