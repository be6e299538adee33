// Whole daemons with floating addresses, under the faults of state.simulation.ci.test.ts and with drains, planned restarts,
// failing proxies and silent switch ports: no two hosts ever have an address, and once a majority is connected, a host has it
// that can serve it if any can.
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { DRAIN_LEAST_MS } from '../../cluster/services/tasks/drains.ts'
import { lanHosts, silentPorts } from '../../daemon/fake-kernel/kernel.test-kit.ts'
import { startListeners } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { kill } from './disk.test-kit.ts'
import { checkHistory, FIRST_SEED, stepsIn } from './history.test-kit.ts'
import { answering, forgetAddresses, overlaps, removalsMs, takeovers } from './lan.test-kit.ts'
import { StateCluster } from './state-cluster.test-kit.ts'
import { StateOperator } from './state-operator.test-kit.ts'

const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(1, 3))
const ADDRESSES = ['192.0.3.1', '192.0.3.2', '192.0.3.3']
/** A planned restart that does not end, and some seconds. */
const PATIENCE_MS = 90_000

const PROXY = 'service create -d --name proxy --mode global -p published=80,target=80,mode=host -- sleep 777'

/** Two more services in host mode. The first is pinned to node3, and the second has one task on any node. */
const MEDIA =
  'service create -d --name media --constraint node.hostname==node3 -p published=81,target=81,mode=host -- sleep 888'
const GAME = 'service create -d --name game -p published=82,target=82,mode=host -- sleep 999'

const handOver = async (cluster, host) => {
  await host.prepareRestart()
  cluster.clients.disconnect(host)
  await kill(host)
}

/** The steps besides those of StateCluster. One that returns null is not possible now. */
const ACTIONS = {
  /** HOST…: the others that start their planned restarts at the same time. */
  '!hand-over'(cluster, host, names) {
    const hosts = [...new Set([host, ...names.map(name => cluster.hostNamed(name))])].filter(one =>
      one.isUp && one.id !== ''
    )
    return hosts.length === 0 ? null : Promise.all(hosts.map(one => handOver(cluster, one)))
  },
  /** Its proxy exits, and so does each that starts there. */
  '!break-proxy'(cluster, host) {
    cluster.broken.add(host)
    for (const proxy of cluster.proxiesOf(host)) proxy.exit(1)
  },
  '!repair-proxy': (cluster, host) => void cluster.broken.delete(host),
  /** Only this host's port is silent from now on. */
  '!silence'(_, host) {
    silentPorts.clear()
    silentPorts.add(host.address)
  },
  '!repair-ports': () => silentPorts.clear(),
  '!holds': () => {},
  '!served': () => {},
  '!takeovers': () => {},
  '!interrupted': () => {},
}

class FloatingCluster extends StateCluster {
  broken = new Set()
  /** The hosts whose proxy has started to drain, and so to refuse connections, while they had the first address. */
  interrupted = []
  #proxies = new WeakSet()
  #onStart = (process, { argv }) => {
    const host = this.hosts.find(one => one.owns(process))
    if (!argv.includes('777') || host === undefined) return
    this.#proxies.add(process)
    if (this.broken.has(host)) void delay(1).then(() => process.exit(1))
    void process.ended.then(() => {
      const wasHolder = this.holdersOf(ADDRESSES[0]).includes(host.name)
        || performance.now() < (removalsMs.get(host.address) ?? -Infinity) + DRAIN_LEAST_MS
      if (process.signals.length > 0 && wasHolder) this.interrupted.push(host.name)
    })
  }

  constructor() {
    super()
    for (const { address } of this.hosts) lanHosts.add(address)
    startListeners.add(this.#onStart)
  }

  holdersOf(address) {
    return answering(address).map(one => this.hosts.find(host => host.address === one)?.name)
  }

  proxiesOf(host) {
    return host.processes.filter(one => this.#proxies.has(one))
  }

  /** Whether its only holder can serve it, or no member can. */
  isServed(address) {
    const able = this.members.filter(host =>
      host.isUp && !silentPorts.has(host.address) && !this.broken.has(host)
      && this.proxiesOf(host).length > 0
    )
    const holders = this.holdersOf(address)
    return holders.length === 1 && (able.length === 0 || able.some(({ name }) => name === holders[0]))
  }

  async take(line) {
    const { host, words } = this.parse(line)
    if (!(words[0] in ACTIONS)) {
      const outcome = await super.take(line)
      if (outcome !== null && words[0] === '!power-off') forgetAddresses(host.address)
      return outcome
    }
    if (await ACTIONS[words[0]](this, host, words.slice(1)) === null) return null
    return { host, words, code: 0, output: '', before: this.view }
  }

  async close() {
    await super.close()
    startListeners.delete(this.#onStart)
    silentPorts.clear()
    takeovers.length = 0
    for (const { address } of this.hosts) forgetAddresses(address)
  }
}

/**
 * - "NODE: !holds ADDRESS [SECONDS]" expects that node, and "!holds ADDRESS SECONDS not" any other.
 * - "!served ADDRESS SECONDS" expects a holder that can serve it, and that no holder's proxy was stopped.
 * - "NODE: !interrupted" expects that its proxy was stopped while it was the holder.
 * - "!takeovers [MAX]" expects no more than that many since the last such step.
 */
class HolderChecker {
  #cluster

  constructor(cluster) {
    this.#cluster = cluster
  }

  async check({ host, words: [word, ...args] }, note) {
    const cluster = this.#cluster
    const [address, seconds = 0, not] = args
    const violations = []
    if (word === '!holds') {
      const isMet = () =>
        cluster.holdersOf(address).length === 1 && cluster.holdersOf(address).includes(host.name) === !not
      if (!await cluster.eventually(isMet, 1000 * seconds)) violations.push(`wrong holder: ${address}`)
    }
    if (word === '!served') {
      if (!await cluster.eventually(() => cluster.isServed(address), 1000 * seconds))
        violations.push(`not served: ${address}`)
      violations.push(...cluster.interrupted.splice(0).map(name => `proxy stopped on the holder: ${name}`))
    }
    if (word === '!interrupted' && !cluster.interrupted.splice(0).includes(host.name))
      violations.push(`proxy not stopped: ${host.name}`)
    if (word === '!takeovers') {
      const { length } = takeovers.splice(0)
      if (length > Number(args[0] ?? Infinity)) violations.push(`too many takeovers: ${length}`)
    }
    if (word === '!settle' && cluster.unsettled === null) {
      for (const { address: one } of await cluster.members[0].client.floatingAddresses()) {
        const isKnown = async () => {
          const named = await Promise.all(
            cluster.members.map(async ({ client }) => (await client.floatingAddress(one)).node?.name),
          )
          return cluster.isServed(one) && named.every(name => name === cluster.holdersOf(one)[0])
        }
        if (!await cluster.eventually(isKnown, PATIENCE_MS))
          violations.push(`no holder that can serve and that all nodes know: ${one}`)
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
      for (const service of [PROXY, MEDIA, GAME]) yield `node1: ${service}`
    }
    if (!hasAddresses || step.endsWith('!settle') || pick(random, 4) > 0) continue
    const [one, wait] = [node(), `node1: !wait ${[0, 1, 5, 12][pick(random, 4)]}`]
    const some = cluster.hosts.map(({ name }) => name).filter(name => name === one || pick(random, 2) === 0)
    yield* [
      [`${node()}: node update --availability ${['drain', 'active'][pick(random, 2)]} ${one}`],
      [`${one}: !hand-over ${some.join(' ')}`, wait, ...some.map(name => `${name}: !start`)],
      [`${one}: ${['!break-proxy', '!repair-proxy'][pick(random, 2)]}`],
      [`${one}: ${['!silence', '!repair-ports'][pick(random, 2)]}`],
      [`${one}: !kill`, wait, `${one}: !start`],
      [wait],
    ][pick(random, 6)]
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

/** Each set of these nodes restarts at once, and stays away for longer than a lease. */
const restartsOf = names =>
  names.reduce((sets, name) => [...sets, [name], ...sets.map(set => [...set, name])], []).map(set => `
    ${set[0]}: !hand-over ${set.join(' ')}
    node1: !wait 6
    node2: !holds ${A}
    ${set.map(name => `${name}: !start`).join('\n')}
    node1: !wait 2`).join('')

const HISTORIES = {
  'the holder keeps the address during planned restarts of any set of nodes, also while one is down': `
    node1: !takeovers
    ${restartsOf(['node1', 'node2', 'node3'])}
    node3: !power-off
    ${restartsOf(['node1', 'node2'])}
    node1: !takeovers 0`,
  'the holder keeps the address while disks are slow, also in a restart of the others': `
    node1: !takeovers
    node1: !slow-disk 2
    node2: !slow-disk 2
    node3: !slow-disk 2
    node1: !hand-over node3
    node1: !wait 6
    node1: !start
    node3: !start
    node1: !wait 6
    node1: !takeovers 0`,
  'the address leaves a failed proxy and a silent port, and a proxy before its update': `
    node1: !takeovers
    node1: ${PROXY}
    node1: !wait 10
    node1: !takeovers 0
    node1: service update -d --force proxy
    node1: !wait 25
    node1: !served ${A} 0
    node1: address update --constraint-add node.hostname==node2 ${A}
    node1: address update --constraint-rm node.hostname==node2 ${A}
    node2: !break-proxy
    node2: !holds ${A} 1 not
    node1: !silence
    node3: !holds ${A} 4
    node3: !silence
    node1: !holds ${A} 6`,
  'a pinned service neither attracts the address nor excuses a failed proxy': `
    node1: ${PROXY}
    node1: !takeovers
    node1: ${MEDIA}
    node1: !wait 15
    node1: !takeovers 0
    node1: address update --constraint-add node.hostname==node3 ${A}
    node1: address update --constraint-rm node.hostname==node3 ${A}
    node3: !break-proxy
    node3: !holds ${A} 1 not
    node3: !repair-proxy
    node1: !wait 15
    node1: service update -d --force proxy
    node1: !wait 25
    node1: !served ${A} 0`,
  'the address follows a single task, but less than the proxy, and not at all if it names another service': `
    node1: ${PROXY}
    node1: address update --service-add proxy ${A}
    node1: ${GAME.replace('-d', '-d --constraint node.hostname==node3')}
    node1: !wait 5
    node1: service update -d --constraint-rm node.hostname==node3 game
    node1: !wait 15
    node2: !holds ${A}
    node1: address update --service-rm proxy ${A}
    node3: !holds ${A} 5
    node3: !break-proxy
    node3: !holds ${A} 1 not
    node1: address update --service-add game ${A}
    node3: !holds ${A} 5`,
  'an update does not wait indefinitely for an address that has no better node': `
    node1: address update --constraint-add node.hostname!=node3 ${A}
    node1: ${PROXY}
    node1: !silence
    node1: !wait 5
    node1: service update -d --force proxy
    node1: !wait 25
    node2: !holds ${A}
    node2: !interrupted`,
  'an address that needs no majority is served by the last node': `
    node1: address update --on-partition continue ${A}
    node1: !wait 2
    node3: !stop
    node2: !power-off
    node1: !holds ${A} 6`,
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
  'the address stays while all nodes restart, one after the other': `
    node1: !takeovers
    node1: !hand-over
    node3: !hand-over
    node2: !hand-over
    node1: !wait 10
    node2: !start
    node1: !start
    node3: !start
    node1: !wait 75
    node2: !holds ${A}
    node1: !takeovers 0`,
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
