// Whole daemons with floating addresses, under the faults of state.simulation.ci.test.ts and with drains and planned
// restarts: no two hosts ever have an address, and one does once a majority is connected.
import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { sized } from '../../base/sizes.test-kit.ts'
import { lanHosts } from '../../daemon/fake-kernel/kernel.test-kit.ts'
import { kill } from './disk.test-kit.ts'
import { checkHistory, FIRST_SEED, stepsIn } from './history.test-kit.ts'
import { answering, forgetAddresses, overlaps } from './lan.test-kit.ts'
import { StateCluster } from './state-cluster.test-kit.ts'
import { StateOperator } from './state-operator.test-kit.ts'

const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? sized(1, 3))
const ADDRESSES = ['192.0.3.1', '192.0.3.2', '192.0.3.3']
/** A planned restart that does not end, and some seconds. */
const PATIENCE_MS = 90_000

class FloatingCluster extends StateCluster {
  constructor() {
    super()
    for (const { address } of this.hosts) lanHosts.add(address)
  }

  holdersOf(address) {
    return answering(address).map(one => this.hosts.find(host => host.address === one)?.name)
  }

  async take(line) {
    const { host, words } = this.parse(line)
    if (!['!hand-over', '!holds'].includes(words[0])) {
      const outcome = await super.take(line)
      if (outcome !== null && words[0] === '!power-off') forgetAddresses(host.address)
      return outcome
    }
    if (words[0] === '!hand-over') {
      if (!host.isUp || host.id === '') return null
      await host.prepareRestart()
      this.clients.disconnect(host)
      await kill(host)
    }
    return { host, words, code: 0, output: '', before: this.view }
  }

  async close() {
    await super.close()
    for (const { address } of this.hosts) forgetAddresses(address)
  }
}

/** "NODE: !holds ADDRESS [SECONDS]" expects that node, and "!holds ADDRESS SECONDS not" any other. */
class HolderChecker {
  #cluster

  constructor(cluster) {
    this.#cluster = cluster
  }

  async check({ host, words: [word, address, seconds = 0, not] }, note) {
    const cluster = this.#cluster
    const violations = []
    if (word === '!holds') {
      const isMet = () =>
        cluster.holdersOf(address).length === 1 && cluster.holdersOf(address).includes(host.name) === !not
      if (!await cluster.eventually(isMet, 1000 * seconds)) violations.push(`wrong holder: ${address}`)
    }
    if (word === '!settle' && cluster.unsettled === null) {
      for (const { address: one } of await cluster.members[0].client.floatingAddresses()) {
        const isKnown = async () => {
          const named = await Promise.all(
            cluster.members.map(async ({ client }) => (await client.floatingAddress(one)).node?.name),
          )
          return cluster.holdersOf(one).length === 1 && named.every(name => name === cluster.holdersOf(one)[0])
        }
        if (!await cluster.eventually(isKnown, PATIENCE_MS)) violations.push(`no holder that all nodes know: ${one}`)
      }
    }
    note(`holders: ${ADDRESSES.map(one => cluster.holdersOf(one).join('+') || '-').join(' ')}`)
    return [...overlaps.splice(0).map(overlap => `two holders: ${overlap.join(' ')}`), ...violations]
  }

  close() {}
}

const KIND = { Cluster: FloatingCluster, checkers: [HolderChecker] }

function* steps(cluster, seed) {
  const random = makeRandom(seed)
  const node = () => cluster.hosts[pick(random, cluster.hosts.length)].name
  let hasAddresses = false
  for (const step of new StateOperator(cluster, seed).steps()) {
    yield step
    if (!hasAddresses && step.endsWith('!settle')) {
      hasAddresses = true
      for (const address of ADDRESSES) yield `node1: address create ${address}`
    }
    if (!hasAddresses || step.endsWith('!settle') || pick(random, 4) > 0) continue
    const [one, wait] = [node(), `node1: !wait ${[0, 1, 5, 12][pick(random, 4)]}`]
    yield* [
      [`${node()}: node update --availability ${['drain', 'active'][pick(random, 2)]} ${one}`],
      [`${one}: !hand-over`, wait, `${one}: !start`],
      [`${one}: !kill`, wait, `${one}: !start`],
      [wait],
    ][pick(random, 4)]
  }
}

const [A] = ADDRESSES
const ON_NODE2 = `
  node2: !join manager
  node3: !join manager
  node1: !settle
  node1: address create --constraint node.hostname==node2 ${A}
  node1: address update --constraint-rm node.hostname==node2 ${A}
  node2: !holds ${A}`

const HISTORIES = {
  'the majority takes the address from a holder that is cut off, and keeps it': `
    node2: !isolate
    node2: !holds ${A} 6 not
    node1: !settle
    node1: !wait 20
    node2: !holds ${A} 0 not`,
  'a node that reboots remembers that the holder is restarting': `
    node3: !isolate
    node2: !hand-over
    node1: !power-off
    node1: !heal
    node1: !start
    node1: !wait 30
    node2: !holds ${A}
    node2: !start
    node1: !wait 10
    node2: !holds ${A}
    node2: !power-off
    node2: !holds ${A} 6 not`,
  'the address stays while all nodes restart at once': `
    node2: !hand-over
    node1: !hand-over
    node3: !hand-over
    node1: !wait 10
    node2: !start
    node1: !start
    node3: !start
    node1: !wait 90
    node2: !holds ${A}`,
  'the address moves if a planned restart does not end': `
    node2: !hand-over
    node2: !holds ${A} 75 not`,
}

for (const [name, text] of process.env['SIMULATION_SEED'] === undefined ? Object.entries(HISTORIES) : []) {
  test.serial(name, t => checkHistory(t, KIND, 1, () => stepsIn(ON_NODE2 + text)))
}
for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
  test.serial(`each floating address has at most one holder, and eventually one, with seed ${seed}`, t =>
    checkHistory(t, KIND, seed, cluster => steps(cluster, seed)))
}
