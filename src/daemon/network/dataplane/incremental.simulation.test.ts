// After every step of a random history, a node that has followed it agrees with one that starts from its result.
import { isDeepStrictEqual } from 'node:util'
import { inspect } from 'node:util'
import test from 'ava'
import { makeRandom, pick } from '../../../base/prng.ts'
import { sized } from '../../../base/sizes.test-kit.ts'
import { lookUp, namesIn, taskAt } from '../../../cluster/dns/names.ts'
import { PUBLISHED_SERVICE, PUBLISHED_TARGET } from '../../../path/fib/published.ts'
import { findPublished, publishedWord } from '../../../path/fib/tables.ts'
import { PROTOCOL_TCP } from '../../../wire/ipv4.ts'
import { AWAIT_TASK_MS } from '../directory/awaited-tasks.ts'
import { ADDRESSES, History, PORTS, VNIS } from './history.test-kit.ts'
import { describeNetwork, fakeTap, serviceText, TestNode } from './node.test-kit.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 1)
const STEPS = sized(200, 600)

/** It gets the rows in the opposite order. */
function fromScratch({ rows, state }: TestNode): TestNode {
  const node = new TestNode().join()
  for (const row of [...rows.values()].reverse()) node.put(row.table, row.key, row.value, row)
  for (const table of ['networks', 'vteps', 'tasks']) {
    for (const record of state[table].list().reverse()) node.state[table].add({ ...record })
  }
  for (const portId of state.taps.keys()) node.state.taps.set(portId, fakeTap())
  for (const name of state.link.records.doubtful.keys()) node.state.link.records.doubtful.set(name, true)
  for (const id of state.awaited.keys()) node.state.awaited.set(id, true)
  node.state.set({ host: state.host, pathMtu: state.pathMtu })
  return node
}

function describe(node: TestNode) {
  const { tables } = node
  return {
    networks: VNIS.map(vni => describeNetwork(tables, vni, ADDRESSES)),
    published: PORTS.map(port => findPublished(tables, PROTOCOL_TCP, 1, port)).map(row => row < 0 ? null
      : [publishedWord(tables, row, PUBLISHED_TARGET),
        serviceText(tables, publishedWord(tables, row, PUBLISHED_SERVICE))]),
    accepted: Object.fromEntries(node.publisher.balancing.published),
    distances: Object.fromEntries(node.publisher.balancing.all.map(({ row }) =>
      [row.rank, row.backends.map(({ address, distance }) => [address, distance])])),
    header: [tables.hostSlot, tables.firstTurn],
    slots: [...node.tunnel.datapath.ports.keys()].sort(),
    names: node.names.networks().map(network => [
      network.id, ADDRESSES.map(address => taskAt(network, address)?.name),
      namesIn(network).map(name => [name, ...[lookUp(network, name), lookUp(network, `tasks.${name}`, 'a')]
        // The order of `tasks` has no meaning.
        .map(found => found && { ...found, tasks: found.tasks.map(one => inspect(one)).sort() })]),
    ]),
  }
}

for (const seed of sized([SEED], [SEED, SEED + 1])) {
  test(`incremental tables, names and own rows equal those built from scratch: TAPMESH_SEED=${seed}`, t => {
    const random = makeRandom(seed)
    const history = new History(random)
    const { node, taps } = history
    let balancedSteps = 0
    for (let step = 0; step < STEPS; step++) {
      for (let changes = 1 + pick(random, 4); changes > 0; changes--) {
        history.step()
        if (pick(random, 4) === 0) node.names.networks() // a query between two updates
      }
      node.publisher.publish()
      node.clock.advance(2 * AWAIT_TASK_MS) // only the node that saw a task disappear waits for it
      const seen = describe(node)
      const fresh = fromScratch(node)
      const wanted = describe(fresh)
      if (!isDeepStrictEqual(seen, wanted)) return t.deepEqual(seen, wanted, `step ${step}`)
      t.deepEqual(fresh.writes, [], `own rows at step ${step}`)
      const open = new Set(node.state.taps.values())
      t.true(taps.every(tap => tap.closes === (open.has(tap) ? 0 : 1)), `descriptors at step ${step}`)
      if (/service \d \[\d/.test(JSON.stringify(seen.networks))) balancedSteps += 1
    }
    t.true(balancedSteps > STEPS / 10, `${balancedSteps} steps had a VIP with a reachable backend`)
  })
}
