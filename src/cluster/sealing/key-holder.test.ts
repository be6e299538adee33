// Keys of encrypted networks in a seeded simulation: rows and packet workers lag, the key ring rotates on both sides of
// partitions, tasks come and go, and daemons restart. SEED repeats one run.
import { createPrivateKey } from 'node:crypto'
import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { adopt, makeRing, nextLamport, noticeOf, ROTATE_GAP_MS, rotate } from '../identity/keyring.ts'
import { commonKey, KeyHolder, RETIRE_MS } from './key-holder.ts'
import { deriveNetworkKey } from './keys.ts'
import { mayHaveKey } from './rights.ts'

const SEEDS = process.env['SEED'] === undefined ? Array.from({ length: 40 }, (_, n) => n + 1) : [Number(process.env['SEED'])]
const AUTHORITY = createPrivateKey({ key: Buffer.from(`302e020100300506032b657004220420${'07'.repeat(32)}`, 'hex'), format: 'der', type: 'pkcs8' })
const NETWORKS = ['red', 'blue']
const STEP_MS = 2000
const NO_SERVICES = { services: new Map(), rollouts: new Map(), tasks: [], nodeSpec: undefined, nodeLabels: {} }

class History {
  nowMs = 0
  rotatedAtMs = 0

  constructor(seed) {
    this.random = makeRandom(seed)
    const ring = makeRing([0, 1, 2].map(() => this.octets(32)), 0)
    this.nodes = ['m1', 'm2', 'w1', 'w2', 'w3', 'greedy'].map(id => ({
      id, role: id.startsWith('m') ? 'manager' : 'worker', ring, side: 0, serves: new Set(), heard: new Map(), holder: this.holder([]),
    }))
  }

  octets = length => Buffer.from(Array.from({ length }, this.random))
  holder = saved => new KeyHolder(saved, () => this.octets(16).toString('hex'))
  chance = every => pick(this.random, every) === 0
  any = list => list[pick(this.random, list.length)]
  keysOf = (node, id) => node.holder.keysOf({ id, createdAt: '' })

  /** The greedy node has no task anywhere, and constantly requests all keys. */
  facts(node) {
    return NETWORKS.map(id => ({
      id, createdAt: '', use: node.serves.has(id) ? 'served' : node.id === 'greedy' ? 'awaited' : 'none',
      peers: [...node.heard].flatMap(([other, { rows }]) =>
        rows.has(id) ? [{ ...rows.get(id), node: other.id, isHere: other.side === node.side }] : []),
    }))
  }

  rotate() {
    if (this.nowMs - this.rotatedAtMs < ROTATE_GAP_MS) return
    const manager = this.any(this.nodes.slice(0, 2))
    manager.ring = rotate(manager.ring, this.octets(32), nextLamport(manager.ring), this.rotatedAtMs = this.nowMs)
  }

  upset() {
    const [node, network] = [this.any(this.nodes.slice(0, -1)), this.any(NETWORKS)]
    if (this.chance(3) && !node.serves.delete(network)) node.serves.add(network)
    if (this.chance(15)) node.holder = this.holder(node.holder.keys)
    if (this.chance(20)) for (const one of this.nodes) one.side = pick(this.random, 2)
    if (this.chance(5)) this.rotate()
  }

  step() {
    this.nowMs += STEP_MS
    for (const node of this.nodes) {
      const near = this.nodes.filter(other => other !== node && other.side === node.side)
      node.inWorkers = node.holder.keys
      node.holder.markInstalled(node.inWorkers)
      for (const other of near) this.hear(node, other)
      const notice = noticeOf(node.ring)
      for (const network of this.facts(node).filter(one => node.holder.lacks(one, notice))) {
        this.ask(node, node.role === 'manager' ? node : this.any(near.filter(({ role }) => role === 'manager')), network.id)
      }
      node.holder.step(this.nowMs, this.facts(node), notice)
    }
  }

  /** A row arrives within eight seconds. */
  hear(node, other) {
    if (this.nowMs - (node.heard.get(other)?.atMs ?? 0) < 4 * STEP_MS && !this.chance(3)) return
    if (other.role === 'manager' && other.ring.current !== node.ring.current) node.ring = adopt(node.ring, other.ring)
    node.heard.set(other, { atMs: this.nowMs, rows: new Map([...other.serves].map(id =>
      [id, { salt: other.holder.saltOf(id), keys: other.holder.announced({ id, createdAt: '' }).map(key => key.id) }])) })
  }

  ask(node, manager, id) {
    if (manager === undefined || node.isShutOut) return
    const requesters = [...manager.heard].filter(([, { rows }]) => rows.has(id)).map(([other]) => other.id)
    if (mayHaveKey({ nodeId: node.id, role: node.role }, { id, vni: 5000, attachable: true, requesters }, NO_SERVICES)) {
      node.holder.take(deriveNetworkKey(AUTHORITY, manager.ring, id, ''))
    }
  }

  settle() {
    for (const node of this.nodes) node.side = 0
    for (let ms = 0; ms < 3 * RETIRE_MS; ms += STEP_MS) this.step()
  }

  /** The paths on which a frame would be lost now. */
  closedWays() {
    return NETWORKS.flatMap(id => {
      const serving = this.nodes.filter(node => node.serves.has(id))
      return serving.flatMap(from => serving.filter(to => to !== from && !this.opens(from, to, id)).map(to => `${id}: ${from.id} > ${to.id}`))
    })
  }

  opens(from, to, id) {
    const [there, back] = [from.heard.get(to).rows.get(id), to.heard.get(from).rows.get(id)]
    const key = commonKey(this.keysOf(from, id), there)
    return there.salt === to.holder.saltOf(id) && back.salt === from.holder.saltOf(id)
      && [this.keysOf(to, id), to.inWorkers].every(keys => keys.some(({ secret }) => secret === key?.secret))
  }
}

test('through partitions, rotations and restarts, keys reach exactly the nodes that serve a network', t => {
  for (const seed of SEEDS) {
    const history = new History(seed)
    for (let n = 0; n < 150; n++) {
      const before = history.nodes.map(({ holder }) => holder.keys)
      history.upset()
      history.step()
      const unearned = history.nodes.filter(({ holder, serves }, i) => holder.keys.some(key => !before[i].includes(key) && !serves.has(key.network)))
      t.is(unearned.length, 0, `seed ${seed}`)
    }
    history.settle()
    t.deepEqual(history.closedWays(), [], `seed ${seed}`)
    history.rotate()
    history.settle()
    for (const node of history.nodes) {
      t.deepEqual(node.holder.keys.map(({ id }) => id).sort(),
        [...node.serves].map(id => deriveNetworkKey(AUTHORITY, history.nodes[0].ring, id, '').id).sort(), `seed ${seed}, ${node.id}`)
    }
  }
})

test('rotations lose no frame, also while one worker gets no key', t => {
  for (const seed of SEEDS) {
    const history = new History(seed)
    for (const node of history.nodes.slice(1, -1)) node.serves.add('red')
    history.settle()
    for (let n = 0; n < 120; n++) {
      history.nodes[2].isShutOut = n > 20 && n < 90
      history.rotate()
      history.step()
      t.is(history.closedWays().join(), '', `seed ${seed}, step ${n}`)
    }
  }
})

const service = constraints => new Map([['web', { createdAt: 1, generation: 1, spec: { mode: 'replicated', replicas: 1, task: { constraints, networks: [{ id: 'red' }] } } }]])
const tasks = [{ node: 'w1', service: 'web', slot: '1', state: 'assigned' }]
const RIGHTS = [
  ['runs a service in it', {}, { services: service([]), tasks }, true],
  ['runs a service in another', { id: 'blue' }, { services: service([]), tasks }, false],
  ['claims a task that it may not run', {}, { services: service(['node.role==manager']), tasks }, false],
  ['asks for an address where only services may', { requesters: ['w1'] }, {}, false],
  ['serves published ports', { vni: 4096 }, {}, true],
]
for (const [name, network, facts, may] of RIGHTS) {
  test(`a worker that ${name} gets ${may ? 'the' : 'no'} key`, t => {
    t.is(mayHaveKey({ nodeId: 'w1', nodeName: 'w1', role: 'worker' },
      { id: 'red', vni: 5000, attachable: false, requesters: [], ...network }, { ...NO_SERVICES, ...facts }), may)
  })
}
