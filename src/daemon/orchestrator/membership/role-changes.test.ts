// Random promotions, demotions and crashes in virtual time, with delayed rows and lost responses.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { sleep } from '../../../base/clock.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { makeRandom, pick } from '../../../base/prng.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { JoinAuthority } from '../../../cluster/identity/join-authority.ts'
import { makeCluster, makeMember, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import type { Role } from '../../../cluster/identity/member.ts'
import { activeRole, isSteppingDown, pendingRole } from '../../../cluster/identity/roles.ts'
import type { Request } from '../../../cluster/rpc/calls.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { isRefused } from '../../../cluster/rpc/protocol.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { roleKey } from '../../store/records/cluster-rows.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, nodeKey, TABLE_NODE } from '../../store/records/shapes.ts'
import { replicaIn } from '../../store/replica/replica.test-kit.ts'
import type { KeyRotation } from './key-rotation.ts'
import { RoleChanges } from './role-changes.ts'
import { roleWrite } from './role-decisions.ts'
import type { TrustParts } from './trust-parts.ts'

const SEEDS = 100
const first = await makeCluster()
const IDENTITIES = await Promise.all((['manager', 'manager', 'worker'] as const).map((role, n) =>
  makeMember(first, { nodeId: String(n).repeat(25), nodeName: `node${n}`, role })))
const log = pino({ level: 'silent' })
const exporter = new Uint8Array(32)

class World {
  readonly clock = new FakeClock(NOW_MS)
  readonly nodes: SimulatedNode[]
  readonly below: (limit: number) => number
  stamp = 0n

  constructor(seed: number) {
    const random = makeRandom(seed)
    this.below = limit => pick(random, limit)
    this.nodes = IDENTITIES.map(identity => new SimulatedNode(this, identity))
  }

  /** Mostly short, and sometimes as long as a partition. */
  delayMs(): number {
    return this.below(this.below(4) === 0 ? 12_000 : 300)
  }
}

class SimulatedNode {
  readonly records = new ClusterRecords()
  readonly id: string
  readonly #world: World
  readonly #stamps = new Map<string, bigint>()
  identity: Identity
  hasSecret: boolean
  roles!: RoleChanges
  handlers = new RpcHandlers()
  #closing = new AbortController()

  constructor(world: World, identity: Identity) {
    this.#world = world
    this.identity = identity
    this.id = identity.certificate.nodeId
    this.hasSecret = identity === IDENTITIES[0]
  }

  /** Also after a crash: only the identity, the secret and the rows are on disk. */
  start(): void {
    this.#closing.abort()
    this.#closing = new AbortController()
    const { clock, nodes } = this.#world
    const identity = { current: this.identity, update: (change: Partial<Identity>) => {
      identity.current = this.identity = { ...this.identity, ...change }
      this.hasSecret &&= this.identity.authorityKey !== null
    } }
    const tables = { tableNames: () => [], get: () => null, hasLeft: false }
    const cluster = {
      records: this.records, replica: replicaIn(), address: { host: '192.168.56.12', port: 7946 }, checkDisk: () => {},
      node: { tables, write: (writes: Write[]) => this.write(writes) },
      write: (writes: Write[]) => this.write(writes),
      publishRole: (isCopying: boolean) => this.#publish(isCopying),
      rpc: { anyManager: (use: (line: Line) => Promise<unknown>) => this.#ask(use) },
    }
    const copyContents = async (from: string): Promise<void> => {
      await sleep(clock, this.#world.below(300))
      this.hasSecret ||= this.identity.authorityKey !== null && nodes.find(({ id }) => id === from)!.hasSecret
    }
    const keys = { follow: () => {}, fetchFrom: async () => {},
      rotateSecrets: () => ({ table: 'cluster', key: 'secrets', value: null }) } as unknown as KeyRotation
    this.roles = new RoleChanges({ cluster, identity, closing: this.#closing.signal,
      host: withLoops({ clock, log, copyContents, state: { disk: { lastJob: null } } }) } as
      unknown as TrustParts, keys, () => {})
    this.handlers = new RpcHandlers()
    void new JoinAuthority(this.handlers, { clock, identity: () => this.identity, roles: this.roles.grant,
      seeds: () => [], objection: () => null, isRemoved: () => false, reach: () => Promise.reject(), onCertified() {} })
    this.#publish(this.roles.own.isCopying)
    this.roles.begin()
  }

  /** As a manager would, by what it knows. */
  decide(id: string, role: Role): void {
    const state = this.records.roleOf(id)
    const isLast = role === 'worker' && [...this.records.nodes].every(([other, row]) => other === id || row.role === role)
    if (activeRole(this.roles.own) !== 'manager' || isLast || role === (pendingRole(state) ?? activeRole(state))) return
    this.write([roleWrite(id, { role })])
  }

  write(writes: readonly Write[]): void {
    const world = this.#world
    for (const write of writes) {
      const stamp = ++world.stamp
      this.take(write, stamp, this.id)
      for (const node of world.nodes) world.clock.after(world.delayMs(), () => node.take(write, stamp, this.id))
    }
  }

  take(write: Write, stamp: bigint, writer: string): void {
    if (stamp <= (this.#stamps.get(write.key) ?? 0n)) return
    this.#stamps.set(write.key, stamp)
    this.records.apply({ ...write, hidden: false, stamp, writer })
    if (write.key === roleKey(this.id)) this.roles.follow()
  }

  #publish(isCopying: boolean): void {
    const { address, nodeName: name, role } = this.identity.certificate
    this.write([{ table: TABLE_NODE, key: nodeKey(this.id), value: encodeRow({ name, role, address, version: '',
      port: 4789, meshPort: 7946, joinedAt: '', remoteChecksum: false, labels: {}, isCopying }) }])
  }

  async #ask(use: (line: Line) => Promise<unknown>): Promise<unknown> {
    const { below, clock, nodes } = this.#world
    const servers = nodes.filter(({ id }) => id !== this.id
      && (this.records.nodes.get(id)?.role === 'manager' || isSteppingDown(this.records.roleOf(id))))
    const server = servers[below(servers.length || 1)]
    if (server === undefined) throw new RpcError('no-manager', 'no known managers')
    const member = this.identity.certificate
    const call = async (_name: string, request: Request<'role'>) => {
      await sleep(clock, below(300))
      const answer = await server.handlers.get('role')!(request,
        { member, exporter, source: '', version: '', checkAgain: () => null })
      await sleep(clock, this.#world.delayMs())
      if (isRefused(answer) || below(5) === 0) throw new RpcError('no-answer', 'refused or lost')
      return answer
    }
    return use({ call, exporter, authority: first.authority, peer: server.identity.certificate } as unknown as Line)
  }
}

async function faultOf(seed: number): Promise<string | null> {
  const { below, clock, nodes } = new World(seed)
  const anyNode = (): SimulatedNode => nodes[below(nodes.length)]!
  for (const node of nodes) node.start()
  clock.advance(15_000)
  for (let n = 0; n < 16; n += 1) {
    const role = below(3) === 0 ? 'manager' : 'worker'
    clock.after(below(8) * 3000 + below(200), () => n % 4 === 0 ? anyNode().start() : anyNode().decide(anyNode().id, role))
  }
  const isSettled = (): boolean => nodes.every(({ records }) => nodes.every(({ id, identity }) =>
    pendingRole(records.roleOf(id)) === undefined && records.nodes.get(id)?.role === identity.certificate.role))
  for (let ms = 0, settledMs = 0; ms < 25_000 || settledMs < 15_000; ms += 100) {
    if (ms > 300_000) return 'the roles do not settle'
    clock.advance(100)
    await nextTurn()
    if (!nodes.some(({ hasSecret, identity }) => hasSecret && identity.authorityKey !== null)) return 'the secret is lost'
    settledMs = isSettled() ? settledMs + 100 : 0
  }
  return null
}

test(`the roles settle, and some manager always has the CA key and the secret (seeds 1 to ${SEEDS})`, async t => {
  for (let seed = 1; seed <= SEEDS; seed += 1) t.is(await faultOf(seed), null, `seed ${seed}`)
})
