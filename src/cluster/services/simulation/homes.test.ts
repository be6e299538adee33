// A task's data is on its node, so a service's slots stay where they are, whatever is done to the service.
import test from 'ava'
import { QUIET_NETWORK, World } from '../../tables/simulation.test-kit.ts'
import { previousKey, type ServiceRow, type ServiceSpec, TABLE_NODE_SPEC, TABLE_SERVICE } from '../rows.ts'
import { SERVICE_TABLES, VOLUME_TABLE } from '../tables.test-kit.ts'
import { firstVersion, nextVersion } from '../versions.ts'
import { rowWrite, ServiceHost } from './service-host.test-kit.ts'
import { specOf } from '../services.test-kit.ts'

const NODES = 3
const SETTLE_MS = 40_000

class Cluster {
  readonly #world = new World(7, NODES, QUIET_NETWORK, [VOLUME_TABLE, ...SERVICE_TABLES])
  readonly #hosts: ServiceHost[] = []
  #row: ServiceRow

  constructor(replicas: number, task: Partial<ServiceSpec['task']> = {}) {
    const { nodes } = this.#world
    for (const node of nodes) this.#hosts.push(new ServiceHost(this.#world, node, this.#hosts, true))
    this.#world.onChange = (node, changes) => this.#hosts[node.index]!.changed(changes)
    this.#world.onWord = (to, from, octets) => this.#hosts[to.index]!.hear(from, octets)
    for (const host of this.#hosts) host.boot()
    this.#world.runFor(3000)
    this.#row = firstVersion(specOf('db', replicas, task), this.#wallMs)
    this.#hosts[0]!.write(rowWrite(TABLE_SERVICE, 'db', this.#row))
    // Another service's tasks change which node is the emptiest.
    const other = firstVersion(specOf('web', 2), this.#wallMs)
    this.#world.runFor(2000)
    this.#hosts[0]!.write(rowWrite(TABLE_SERVICE, 'web', other))
    this.#world.runFor(SETTLE_MS)
  }

  get #wallMs(): number {
    return this.#world.wallMs(this.#hosts[0]!.node)
  }

  /** On which node each slot runs: "1 node0, 2 node2". */
  get places(): string {
    return this.#hosts.flatMap(host => [...host.local.values()]
      .filter(task => task.service === 'db' && task.state === 'running')
      .map(task => `${task.slot} ${host.node.name}`)).sort().join(', ')
  }

  change(more: Partial<ServiceSpec>): void {
    const next = nextVersion(this.#row, { ...this.#row.spec, ...more }, this.#wallMs)
    this.#hosts[1]!.write(rowWrite(TABLE_SERVICE, 'db', next),
      rowWrite(TABLE_SERVICE, previousKey('db'), this.#row))
    this.#row = next
    this.#world.runFor(SETTLE_MS)
  }

  force(): void {
    const { task } = this.#row.spec
    this.change({ task: { ...task, force: task.force + 1 } })
  }

  endAll(): void {
    for (const host of this.#hosts) {
      for (const task of host.local.values()) if (task.service === 'db') host.end(task, 1)
    }
    this.#world.runFor(SETTLE_MS)
  }

  /** Powers the node off until boot(). */
  kill(node: number): void {
    this.#hosts[node]!.kill(true)
    this.#world.runFor(SETTLE_MS)
  }

  boot(node: number): void {
    this.#hosts[node]!.boot()
    this.#world.runFor(SETTLE_MS)
  }

  /** Removes the service, and creates it again while other tasks crowd one node. */
  recreate(crowded: number): void {
    this.#hosts[0]!.write(rowWrite(TABLE_SERVICE, 'db', null))
    const constraints = [`node.hostname==${this.#hosts[crowded]!.node.name}`]
    this.#hosts[0]!.write(rowWrite(TABLE_SERVICE, 'load', firstVersion(specOf('load', 3, { constraints }), this.#wallMs)))
    this.#world.runFor(SETTLE_MS)
    this.#row = firstVersion(this.#row.spec, this.#wallMs)
    this.#hosts[0]!.write(rowWrite(TABLE_SERVICE, 'db', this.#row))
    this.#world.runFor(SETTLE_MS)
  }

  /** The node is down for a while, and returns with its volumes but without its tables. */
  loseTables(node: number): void {
    this.kill(node)
    this.#hosts[node]!.node.disk = { meta: null, rows: new Map() }
    this.boot(node)
  }

  get volumes(): string[] {
    return this.#hosts.flatMap(({ node, volumes }) => [...volumes.keys()].map(name => `${name} ${node.name}`))
  }

  setAvailability(node: number, availability: 'active' | 'drain'): void {
    const { id } = this.#hosts[node]!.node
    this.#hosts[0]!.write(rowWrite(TABLE_NODE_SPEC, id, { availability, labels: {} }))
    this.#world.runFor(SETTLE_MS)
  }
}

for (const replicas of [3, 4, 7]) {
  test(`${replicas} slots stay on their nodes`, t => {
    const cluster = new Cluster(replicas)
    const before = cluster.places
    t.is(before.split(', ').length, replicas)
    cluster.force()
    t.is(cluster.places, before, 'forced update')
    cluster.endAll()
    t.is(cluster.places, before, 'all failed at once')
    for (const fewer of [replicas - 1, 1, 0]) {
      cluster.change({ replicas: fewer })
      t.is(cluster.places.split(', ').filter(Boolean).length, fewer)
      cluster.change({ replicas })
      t.is(cluster.places, before, `scaled down to ${fewer} and up again`)
    }
    cluster.setAvailability(2, 'drain')
    const moved = cluster.places
    t.false(moved.includes('node2'), 'a drained node has none')
    t.is(moved.split(', ').length, replicas)
    cluster.setAvailability(2, 'active')
    cluster.force()
    t.is(cluster.places, moved, 'and what has moved stays there')
  })
}

test('slots with volumes wait for their node, however long, and go back to it', t => {
  const cluster = new Cluster(3, { mounts: [{ type: 'volume', source: 'data', target: '/data' }] })
  const before = cluster.places
  const without = (node: string) => before.split(', ').filter(place => !place.endsWith(node)).join(', ')
  cluster.setAvailability(2, 'drain')
  t.is(cluster.places, without('node2'))
  cluster.force()
  t.is(cluster.places, without('node2'), 'also through an update')
  cluster.setAvailability(2, 'active')
  t.is(cluster.places, before)
  cluster.kill(1)
  t.is(cluster.places, without('node1'))
  cluster.boot(1)
  t.is(cluster.places, before)
})

for (const [replicas, source] of [[1, 'data'], [2, 'data'], [3, 'data-{{.Task.Slot}}']] as const) {
  test(`${replicas} of "${source}": slots find their volumes without their task rows`, t => {
    const cluster = new Cluster(replicas, { mounts: [{ type: 'volume', source, target: '/data' }] })
    const { places, volumes } = cluster
    const home = Number(/^1 node(\d)/.exec(places)![1])
    cluster.recreate(home)
    t.is(cluster.places, places, 'removed and created again')
    cluster.loseTables(home)
    t.is(cluster.places, places, 'the node lost its tables')
    t.deepEqual(cluster.volumes, volumes, 'no task started on an empty volume')
  })
}
