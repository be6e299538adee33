// A node is drained, and a service whose updates start new tasks first moves away from it: on each node, and
// at each moment, as many tasks are in service as are wanted. Some seeds, which are the same each time.
import type { ExecutionContext } from 'ava'
import { pick } from '../../../base/prng.ts'
import { QUIET_NETWORK, World } from '../../tables/simulation.test-kit.ts'
import { TABLE_NODE_SPEC, TABLE_SERVICE } from '../rows.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { firstVersion } from '../versions.ts'
import { NETWORK, rowWrite, ServiceHost } from './service-host.test-kit.ts'
import { specOf } from '../services.test-kit.ts'

const NODES_MIN = 2
const NODES_SPREAD = 5
const LOOK_MS = 20
const START_MS = 20_000
/** Where the node that is to take over is one of an older release, another one does so later. */
const MOVED_MS = 40_000

class Move {
  readonly #world: World
  readonly #hosts: ServiceHost[] = []
  readonly wanted: number
  /** The fewest tasks that one of the nodes has known to be in service during the move. */
  fewest = Infinity
  movedMs = 0

  /** @param isOld nodes of a release that starts nothing first when a node is drained */
  constructor(seed: number, isOld: (index: number) => boolean) {
    this.#world = new World(seed, NODES_MIN + seed % NODES_SPREAD, { ...QUIET_NETWORK, lossPerMille: seed % 3 * 20 },
      SERVICE_TABLES)
    for (const node of this.#world.nodes) {
      const host = new ServiceHost(this.#world, node, this.#hosts, node.index < 3)
      host.isStoppingFirst = isOld(node.index)
      this.#hosts.push(host)
    }
    this.#world.onChange = (node, changes) => this.#hosts[node.index]!.changed(changes)
    this.#world.onWord = (to, from, octets) => this.#hosts[to.index]!.hear(from, octets)
    this.wanted = 1 + pick(this.#world.random, 2 * this.#hosts.length)
    for (const host of this.#hosts) host.boot()
    this.#world.runFor(3000)
    const { update } = specOf('web', 1)
    const spec = specOf('web', this.wanted, { networks: [{ id: NETWORK, aliases: [] }] },
      { update: { ...update, order: 'start-first' } })
    this.#hosts[0]!.write(rowWrite(TABLE_SERVICE, 'web', firstVersion(spec, 1)))
    this.#until(() => this.#hosts.every(host => inService(host) === this.wanted), START_MS)
  }

  /** Sets this node to `drain`, and waits until its tasks run elsewhere. */
  drain(index: number): void {
    const { node } = this.#hosts[index]!
    const beganMs = this.#world.nowMs
    this.#hosts[0]!.write(rowWrite(TABLE_NODE_SPEC, node.id, { availability: 'drain', labels: {} }))
    this.#until(() => {
      this.fewest = Math.min(this.fewest, ...this.#hosts.map(inService))
      return runningOn(this.#hosts[index]!) === 0
        && this.#hosts.reduce((sum, host) => sum + runningOn(host), 0) === this.wanted
    }, MOVED_MS)
    this.movedMs = this.#world.nowMs - beganMs
  }

  #until(isSo: () => boolean, withinMs: number): void {
    for (const endMs = this.#world.nowMs + withinMs; !isSo();) {
      if (this.#world.nowMs > endMs) throw new Error(`not within ${withinMs} ms: ${this.#hosts.map(runningOn).join()}`)
      this.#world.runFor(LOOK_MS)
    }
  }
}

/** Tasks that get connections, as this node knows it. */
const inService = ({ facts }: ServiceHost): number =>
  facts.tasks.filter(({ isHidden, state }) => !isHidden && state === 'running').length
const runningOn = ({ local }: ServiceHost): number =>
  [...local.values()].filter(({ state }) => state === 'running').length

export function checkMoves(t: ExecutionContext, seeds: number): void {
  for (let seed = 1; seed <= seeds; seed += 1) {
    const move = new Move(seed, () => false)
    move.drain(seed % NODES_MIN)
    t.true(move.fewest >= move.wanted, `seed ${seed}: ${move.fewest} of ${move.wanted}`)
  }
}

export function checkMovesWithOlderNodes(t: ExecutionContext, seeds: number): void {
  for (let seed = 1; seed <= seeds; seed += 1) {
    const move = new Move(seed, index => index % 2 === seed % 2)
    move.drain(seed % NODES_MIN)
    t.true(move.movedMs < MOVED_MS)
  }
}
