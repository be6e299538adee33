import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { makeRandom, pick } from '../../base/prng.ts'
import { makeFloatingCounters } from './counters.ts'
import { Election } from './election.ts'
import { GRANTS_MAX } from './grants.ts'
import { encodeFloating } from './message.ts'

const ADDRESS = '192.0.2.10'
/** As late as Linux removes an address. */
const LATE_MS = 1200
const SEEDS = Number(process.env['ELECTION_SEEDS'] ?? 150)

/** A host, whose kernel and disk outlast its daemon. */
class Host {
  standing = 'active'
  penalty = 0
  /** It exchanges only the messages of feature level 7. */
  isOld = false
  election = null
  saved = []
  counters = makeFloatingCounters()
  isDiskFull = false
  /** Timers and messages wait here while the daemon is frozen. */
  backlog = null
  /** By address: the end of its lifetime. */
  kernel = new Map()
  events = []

  constructor(world, name) {
    Object.assign(this, { world, name })
    this.start()
  }

  has(address) {
    return this.world.clock.nowMs() < (this.kernel.get(address) ?? -Infinity) + LATE_MS
  }

  run(work) {
    if (this.backlog === null) work()
    else this.backlog.push(work)
  }

  start() {
    const { world } = this
    const { clock } = world
    const others = () => world.hosts.filter(host => host !== this)
    const election = this.election = new Election({
      self: this.name,
      clock: { nowMs: () => clock.nowMs(), wallMs: () => clock.wallMs(),
        after: (ms, run) => clock.after(ms, () => this.run(run)) },
      seconds: 3,
      saved: this.saved,
      counters: this.counters,
      save: grants => !this.isDiskFull && Boolean(this.saved = grants),
      addresses: () => world.addresses,
      peers: () => others().map(({ name }) => name),
      isCurrent: name => !this.isOld && !world.hosts.find(host => host.name === name).isOld,
      hasMajorityRule: address => world.hasMajorityRule && !world.continuing.includes(address),
      fitness: () => ({ penalty: this.penalty, offer: this.penalty, impediments: this.penalty > 0 ? ['task'] : [] }),
      standing: address => world.addresses.includes(address) ? this.standing : 'unable',
      rivals: () =>
        others().filter(host => host.election !== null && host.standing === 'active').map(({ name }) => name),
      send: (to, bytes) => world.send(this, world.hosts.find(({ name }) => name === to), bytes),
      put: (address, seconds) => {
        this.kernel.set(address, clock.nowMs() + 1000 * seconds)
        if (world.holders(address).length > 1) world.overlaps.push(`${clock.nowMs()}: ${world.holders(address)}`)
        return true
      },
      remove: address => (this.kernel.delete(address), true),
      announce: () => this.events.push('announced'),
      setClosed: (_, isClosed, onApplied) => (this.events.push(isClosed ? 'closed' : 'opened'), onApplied?.()),
      onChange: (_, reason) => this.events.push(reason ?? 'taken'),
    })
    for (const [address, endMs] of this.kernel) {
      if (this.has(address)) election.adopt(address, Math.ceil((endMs - clock.nowMs()) / 1000) - 1)
    }
    clock.after(0, () => this.run(() => election.step()))
  }

  kill() {
    this.election?.stop()
    this.election = this.backlog = null
  }

  thaw() {
    const backlog = this.backlog ?? []
    this.backlog = null
    for (const work of backlog) work()
  }

  impair(penalty) {
    this.penalty = penalty
    this.set(this.standing)
  }

  /** The start of a planned restart. @returns whether its addresses and those of the others are safe */
  prepareRestart(seconds = 60) {
    const { election } = this
    election.extend(seconds)
    return this.world.clock.runUntil(() => election.isExtended && election.isPledged, 6000)
  }

  set(standing) {
    this.standing = standing
    this.run(() => this.election?.step())
  }
}

class World {
  clock = new FakeClock(1000)
  overlaps = []
  /** The addresses that need no majority. */
  continuing = []
  cuts = new Set()
  hosts = []
  messages = 0
  /** The delays of the copies of a message. */
  delays = () => [1]

  constructor(size, { addresses = [ADDRESS], hasMajorityRule = size > 2 } = {}) {
    Object.assign(this, { addresses, hasMajorityRule })
    for (let n = 1; n <= size; n++) this.hosts.push(new Host(this, `node${n}`))
    this.clock.advance(6000)
  }

  get holder() {
    return this.hosts.find(host => host.has(ADDRESS))
  }

  holders(address = ADDRESS) {
    return this.hosts.filter(host => host.has(address)).map(({ name }) => name)
  }

  send(from, to, bytes) {
    this.messages++
    for (const ms of this.cuts.has(`${from.name} ${to.name}`) ? [] : this.delays()) {
      this.clock.after(ms, () => to.run(() => to.election?.hear(from.name, bytes)))
    }
  }

  isolate(host, directions = ['in', 'out']) {
    for (const { name } of this.hosts) {
      if (directions.includes('in')) this.cuts.add(`${name} ${host.name}`)
      if (directions.includes('out')) this.cuts.add(`${host.name} ${name}`)
    }
  }

  /** How long it takes until another host than `host` has the address. */
  untilMovedFrom(host) {
    const beganMs = this.clock.nowMs()
    const hasMoved = this.clock.runUntil(() => this.holders().some(name => name !== host.name), 100_000)
    return hasMoved ? this.clock.nowMs() - beganMs : Infinity
  }
}

for (const size of [1, 2, 3, 4, 20]) {
  test(`one of ${size} nodes takes and announces the address, and all know which`, t => {
    const world = new World(size)
    const { holder } = world
    world.clock.advance(30_000)
    t.deepEqual(world.holders(), [holder.name])
    t.deepEqual(holder.events, ['taken', 'announced', 'announced', 'announced', 'announced'])
    t.true(world.hosts.every(({ election }) => election.holderOf(ADDRESS) === holder.name))
  })
}

const FAULTS = {
  'killed': host => host.kill(),
  'frozen': host => (host.backlog = []),
  'cut off': host => host.world.isolate(host),
  'not heard': host => host.world.isolate(host, ['out']),
}

for (const [name, fail] of Object.entries(FAULTS)) {
  test(`the address leaves a holder that is ${name} within a lease, and does not return`, t => {
    const world = new World(3)
    const { holder } = world
    fail(holder)
    t.true(world.untilMovedFrom(holder) < 4700)
    const next = world.holders()
    world.cuts.clear()
    if (holder.election === null) holder.start()
    holder.thaw()
    world.clock.advance(30_000)
    t.deepEqual([world.holders(), world.overlaps], [next, []])
  })
}

test('a holder that hears nothing does not keep the others from the address', t => {
  const world = new World(3)
  const { holder } = world
  world.isolate(holder, ['in'])
  t.true(world.untilMovedFrom(holder) < 5000)
  t.deepEqual(world.overlaps, [])
})

test('a holder that stalls for less than its lease takes the address again', t => {
  const world = new World(3)
  const { holder } = world
  holder.backlog = []
  world.clock.advance(3200)
  holder.thaw()
  t.is(world.untilMovedFrom(holder), Infinity)
})

test('the holder keeps the address while the other nodes crash and start at once', t => {
  const world = new World(3)
  const { holder } = world
  for (const host of world.hosts.filter(one => one !== holder)) host.kill()
  world.clock.advance(700)
  for (const host of world.hosts.filter(one => one !== holder)) host.start()
  world.clock.advance(20_000)
  t.deepEqual(holder.events.filter(event => event !== 'announced'), ['taken'])
})

test('a drained holder closes the address, and hands it over before a client repeats its SYN', t => {
  const world = new World(3)
  world.clock.advance(2000)
  const { holder } = world
  holder.set('drained')
  t.true(world.untilMovedFrom(holder) < 700)
  t.deepEqual(holder.events.slice(-3), ['closed', 'opened', 'it was handed over'])
})

test('a drained node holds the address only while no other can', t => {
  const world = new World(3)
  const { holder } = world
  const [other, third] = world.hosts.filter(one => one !== holder)
  for (const host of [other, third]) host.set('unable')
  world.clock.advance(3000)
  holder.set('drained')
  t.is(world.untilMovedFrom(holder), Infinity)
  other.set('active')
  t.true(world.untilMovedFrom(holder) < 2000)
  other.kill()
  t.true(world.untilMovedFrom(other) < 7000)
})

test('a node that restarts still honors a long lease', t => {
  const world = new World(3)
  const { holder } = world
  const [witness, absent] = world.hosts.filter(one => one !== holder)
  world.isolate(absent)
  holder.election.extend(20)
  world.clock.advance(100)
  for (const host of [holder, witness]) host.kill()
  witness.start()
  world.cuts.clear()
  t.true(world.untilMovedFrom(holder) < 25_000)
  t.deepEqual(world.overlaps, [])
})

test('nodes that cannot read their saved leases wait for the longest one, also after another restart', t => {
  const world = new World(3)
  const { holder } = world
  const others = world.hosts.filter(host => host !== holder)
  holder.election.extend(60)
  world.clock.advance(100)
  holder.kill()
  for (const host of others) host.saved = { lostSeconds: 60 }
  for (let n = 0; n < 2; n++) {
    for (const host of others) {
      host.kill()
      host.start()
    }
    world.clock.advance(20_000)
  }
  t.true(world.untilMovedFrom(holder) < 60_000)
  t.deepEqual(world.overlaps, [])
  t.deepEqual(others.map(({ saved }) => saved), [[], []])
})

test('bad messages and too many leases are counted', t => {
  const [{ counters, election }] = new World(3).hosts
  const request = n =>
    encodeFloating({ kind: 'request', from: 'node2', round: 1,
      claims: [{ address: `10.0.${n >> 8}.${n & 255}`, seconds: 3, heldSinceMs: 0 }] })
  election.hear('node2', request(0).subarray(0, 5))
  election.hear('node3', request(0))
  // One lease exists already.
  for (let n = 0; n < GRANTS_MAX; n++) election.hear('node2', request(n))
  t.deepEqual({ ...counters }, { malformed: 1, wrongSender: 1, grantsFull: 1 })
})

test('a long lease is not granted unless it is saved', t => {
  const world = new World(3)
  const { holder } = world
  for (const host of world.hosts) host.isDiskFull = true
  holder.election.extend(60)
  world.clock.advance(500)
  t.false(holder.election.isExtended)
  for (const host of world.hosts) host.isDiskFull = false
  world.clock.advance(500)
  t.true(holder.election.isExtended)
})

test('of two nodes, each holds the address in a partition, and then the later one keeps it', t => {
  const world = new World(2)
  const { holder } = world
  const other = world.hosts.find(one => one !== holder)
  world.isolate(holder)
  world.clock.advance(20_000)
  t.is(world.holders().length, 2)
  other.events.length = 0
  world.cuts.clear()
  world.clock.advance(3000)
  t.deepEqual(world.holders(), [other.name])
  t.true(other.events.includes('announced'))
})

const losses = host => host.events.filter(event => !['announced', 'taken'].includes(event))
const othersOf = holder => holder.world.hosts.filter(host => host !== holder)

test('an unfit holder hands the address to the fittest node within a second, and it stays there', t => {
  for (let best = 0; best < 4; best++) {
    const world = new World(5)
    const { holder } = world
    const others = othersOf(holder)
    for (const host of others) host.impair(host === others[best] ? 1 : 2)
    world.clock.advance(2000)
    holder.impair(3)
    t.true(world.untilMovedFrom(holder) < 1000)
    holder.impair(1)
    t.deepEqual([world.untilMovedFrom(others[best]), world.holders()], [Infinity, [others[best].name]])
  }
})

test('after the death of the holder the fittest node takes over, as fast as if it were fully fit', t => {
  const world = new World(3)
  const { holder } = world
  const [worse, better] = othersOf(holder)
  for (const [host, penalty] of [[worse, 2], [better, 1], [holder, 1]]) host.penalty = penalty
  world.clock.advance(3000)
  holder.kill()
  t.true(world.untilMovedFrom(holder) < 4700)
  t.deepEqual(world.holders(), [better.name])
})

test('nodes that fail together leave the address where it is, and all know why it is not served', t => {
  const world = new World(3)
  const { holder } = world
  for (const host of [holder, ...othersOf(holder)]) host.impair(1)
  t.is(world.untilMovedFrom(holder), Infinity)
  t.deepEqual(world.hosts.map(({ election }) => election.impedimentsOf(ADDRESS)), [['task'], ['task'], ['task']])
})

test('an unfit holder keeps the address if the better node has just died, or could get no majority', t => {
  const interrupts = [([better]) => better.kill(),
    ([, ...rest]) => rest.forEach(host => (host.prepareRestart(), host.kill()))]
  for (const interrupt of interrupts) {
    const world = new World(5)
    const { holder } = world
    for (const host of othersOf(holder).slice(1)) host.impair(1)
    world.clock.advance(2000)
    interrupt(othersOf(holder))
    holder.impair(1)
    world.clock.advance(20_000)
    t.deepEqual([world.holders(), losses(holder).includes('it was handed over')], [[holder.name], false])
  }
})

test('an older node, which makes no offer, succeeds a drained holder but no unfit one', t => {
  const world = new World(3)
  const { holder } = world
  for (const host of othersOf(holder)) host.isOld = true
  world.clock.advance(2000)
  holder.impair(1)
  t.is(world.untilMovedFrom(holder), Infinity)
  holder.impair(0)
  holder.set('drained')
  t.true(world.untilMovedFrom(holder) < 1000)
})

for (const [size, down] of [[3, 0], [3, 1], [5, 0], [5, 2]]) {
  test(`the holder keeps the address while any of ${size} nodes restart in any order, with ${down} down`, t => {
    for (let seed = 1; seed <= 40; seed++) {
      const random = makeRandom(seed)
      const world = new World(size)
      const { holder } = world
      for (const host of othersOf(holder).slice(0, down)) host.kill()
      const shuffled = hosts =>
        hosts.map(host => [pick(random, 99), host]).sort(([a], [b]) => a - b).map(([, host]) => host)
      const restarting = world.hosts.filter(({ election }) => election !== null && pick(random, 4) > 0)
      const wait = () => world.clock.advance(pick(random, [1, 300, 5000][pick(random, 3)]))
      if (seed % 2 === 0) { for (const { election } of restarting) election.extend(60) }
      for (const host of shuffled(restarting)) {
        t.true(host.prepareRestart(), `seed ${seed}`)
        host.kill()
        wait()
      }
      world.clock.advance(8000)
      for (const host of shuffled(restarting)) {
        host.start()
        wait()
      }
      world.clock.advance(90_000)
      t.deepEqual([world.holders(), losses(holder), world.overlaps], [[holder.name], [], []], `seed ${seed}`)
    }
  })
}

test('a pledge binds the next daemon of its node, because the holder counts it without hearing from it', t => {
  const world = new World(3)
  const { holder } = world
  const [pledger] = othersOf(holder)
  pledger.prepareRestart()
  pledger.kill()
  world.isolate(holder)
  pledger.start()
  world.clock.advance(55_000)
  t.deepEqual([world.holders(), losses(holder)], [[holder.name], []])
  t.true(world.untilMovedFrom(holder) < 20_000)
  t.deepEqual(world.overlaps, [])
})

test('a pledge ends when its node is back, so the next failover is as fast as ever', t => {
  const world = new World(3)
  const { holder } = world
  const [pledger] = othersOf(holder)
  pledger.prepareRestart()
  pledger.kill()
  pledger.start()
  world.clock.advance(100)
  t.deepEqual(pledger.saved, [])
  holder.kill()
  t.true(world.untilMovedFrom(holder) < 4700)
})

test('a node that has missed the return of its pledge asks the former holder for it', t => {
  const world = new World(3)
  const { holder } = world
  const [pledger] = othersOf(holder)
  pledger.prepareRestart()
  pledger.kill()
  holder.set('leaving')
  world.untilMovedFrom(holder)
  const next = world.holder
  pledger.start()
  world.clock.advance(2000)
  holder.kill()
  world.clock.advance(20_000)
  t.deepEqual([world.holders(), losses(next)], [[next.name], []])
})

test('the holder keeps the address while slow disks delay the long grants', t => {
  const world = new World(3)
  const { holder } = world
  for (const host of world.hosts) host.isDiskFull = true
  for (const { election } of world.hosts) election.extend(60)
  world.clock.advance(10_000)
  t.deepEqual([losses(holder), holder.election.isExtended], [[], false])
  t.true(holder.kernel.get(ADDRESS) <= world.clock.nowMs() + 3000)
})

test('only an address without a majority rule is served by the last node, and its holders resolve a partition', t => {
  const [usual, continuing] = [ADDRESS, '192.0.2.11']
  const world = new World(3, { addresses: [usual, continuing] })
  world.continuing = [continuing]
  for (const host of world.hosts) world.isolate(host)
  world.clock.advance(10_000)
  t.deepEqual([world.holders(usual).length, world.holders(continuing).length], [0, 3])
  world.cuts.clear()
  world.clock.advance(10_000)
  t.deepEqual([world.holders(usual).length, world.holders(continuing).length], [1, 1])
})

for (const directions of [['in'], ['in', 'out']]) {
  test(`without a majority rule, a node that is cut off (${directions}) does not displace a holder with a majority`, t => {
    const world = new World(3, { hasMajorityRule: false })
    const { holder } = world
    world.isolate(othersOf(holder)[0], directions)
    world.clock.advance(20_000)
    world.cuts.clear()
    world.clock.advance(3000)
    t.deepEqual([world.holders(), losses(holder)], [[holder.name], []])
  })
}

test('without a majority rule, a node that has just started does not block a handover', t => {
  const world = new World(3, { hasMajorityRule: false })
  const { holder } = world
  const [starting] = othersOf(holder)
  starting.kill()
  starting.saved = { lostSeconds: 60 }
  starting.start()
  holder.set('leaving')
  t.true(world.untilMovedFrom(holder) < 1000)
})

test('many addresses spread over the nodes, and share their messages', t => {
  const addresses = Array.from({ length: 256 }, (_, n) => `fd00::${n + 1}`)
  const world = new World(3, { addresses })
  t.true(addresses.every(address => world.holders(address).length === 1))
  t.true(world.hosts.every(({ kernel }) => kernel.size > 50))
  world.messages = 0
  world.clock.advance(10_000)
  t.true(world.messages < 700, String(world.messages))
  world.addresses = []
  world.clock.advance(2000)
  t.true(world.hosts.every(({ kernel }) => kernel.size === 0))
})

test('under random faults no two nodes have an address, and afterwards one has', t => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = makeRandom(seed)
    const oneOf = choices => choices[pick(random, choices.length)]
    const world = new World(oneOf([3, 3, 4, 5]), { addresses: [ADDRESS, 'fd00::1'] })
    if (seed % 4 === 0) world.hosts[0].isOld = true
    const restart = host => (host.kill(), host.start())
    const moves = [
      host => host.kill(),
      restart,
      host => host.election ?? host.start(),
      host => (host.kernel.clear(), restart(host)),
      host => (host.backlog ??= []),
      host => host.thaw(),
      host => world.isolate(host, oneOf([['in'], ['out'], ['in', 'out']])),
      host => world.cuts.add(`${host.name} ${oneOf(world.hosts).name}`),
      () => world.cuts.clear(),
      () => world.cuts.clear(),
      host => host.set(oneOf(['active', 'active', 'drained', 'leaving', 'starting', 'unable'])),
      host => host.impair(oneOf([0, 0, 1, 2])),
      host => host.backlog ?? (host.election?.extend(20), world.clock.advance(500), host.kill()),
      host => (host.isDiskFull = pick(random, 3) === 0),
      host => {
        host.run(() => host.election?.extend(oneOf([5, 20])))
        world.clock.advance(oneOf([0, 10, 300]))
        host.kill()
      },
      () => {
        const maxMs = oneOf([5, 300, 1500, 6000])
        world.delays = () => Array.from({ length: oneOf([0, 1, 1, 1, 2]) }, () => pick(random, oneOf([5, maxMs])))
      },
    ]
    for (let n = 0; n < 80; n++) {
      oneOf(moves)(pick(random, 3) === 0 && world.holder || oneOf(world.hosts))
      if (pick(random, 4) === 0) { for (const host of world.hosts) if (host.election === null) host.start() }
      world.clock.advance(pick(random, oneOf([20, 500, 3000, 6000])))
    }
    world.cuts.clear()
    world.delays = () => [1]
    for (const host of world.hosts) {
      host.thaw()
      host.isDiskFull = false
      if (host.election === null) host.start()
      host.set('active')
    }
    world.clock.advance(40_000)
    t.deepEqual([world.overlaps, world.addresses.map(one => world.holders(one).length)], [[], [1, 1]], `seed ${seed}`)
  }
})
