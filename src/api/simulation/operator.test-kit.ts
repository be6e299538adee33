// The random operator. Each move yields steps one at a time, so it sees the cluster as the previous step left it.
import { existsSync } from 'node:fs'
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import type { ServiceView } from '../client.ts'
import { journalOf, LARGE_VOLUME, SHUTDOWN_MS, volumesOf } from './application.test-kit.ts'
import type { Cluster } from './cluster.test-kit.ts'
import { meets, parseConstraint } from './constraints.test-kit.ts'
import type { Host } from './host.test-kit.ts'

type Steps = Iterable<string>
type Move = (operator: Operator) => Steps

const VOLUMES = ['pgdata', 'pgwal', 'part-1', 'part-2', 'shop_orders']
const CONSTRAINTS = ['node.role==manager', 'node.role==worker', 'node.labels.disk==ssd', 'node.labels.disk!=hdd']
const DEPLOY = 'stack deploy -c shop.yml shop'
/** Longer than it takes to declare a node down. */
const OUTAGE_SECONDS = 30

const mount = (source: string, target = 'data'): string => `type=volume,src=${source},dst=/mnt/${target}`

export class Operator {
  readonly cluster: Cluster
  readonly #random: Random32
  /** Oldest first. A backup is valid while its host keeps that node ID. */
  readonly #backups: { file: string; nodeId: string }[] = []

  constructor(cluster: Cluster, seed: number) {
    this.cluster = cluster
    this.#random = makeRandom(seed)
  }

  oneOf<T>(choices: readonly T[]): T {
    return choices[pick(this.#random, Math.max(1, choices.length))]!
  }

  chance(percent: number): boolean {
    return pick(this.#random, 100) < percent
  }

  /** Mostly one that has data. */
  host(): Host {
    const { hosts } = this.cluster
    const holders = hosts.filter(host => VOLUMES.some(volume => journalOf(host, volume).length > 0))
    return this.oneOf([...hosts, ...holders, ...holders])
  }

  service(): ServiceView | undefined {
    return this.oneOf(this.cluster.view.services)
  }

  constraint(): string {
    return this.chance(65) ? this.oneOf(CONSTRAINTS) : `node.hostname${this.oneOf(['==', '!='])}${this.host().name}`
  }

  /** Mostly constraints that some node meets. */
  constraints(): string[] {
    const constraint = this.constraint()
    return this.cluster.view.nodes.some(node => meets(node, constraint)) || this.chance(20) ? [constraint] : []
  }

  /** A command on any manager; nothing if none is up. */
  manage(command: string): Steps {
    const { managers } = this.cluster
    return managers.length === 0 ? [] : [`${this.oneOf(managers).name}: ${command}`]
  }

  backUp({ id, name }: Host): string {
    const file = `${name}-${this.#backups.length + 1}.tar.gz`
    this.#backups.push({ file, nodeId: id })
    return `${name}: backup ${file}`
  }

  /** Of any age; undefined if the host has none. */
  backupOf({ id }: Host): string | undefined {
    const valid = this.#backups.filter(({ file, nodeId }) => nodeId === id && existsSync(this.cluster.pathOf(file)))
    return this.oneOf(valid)?.file
  }

  /** Each history favors other moves, which reaches states that an even mix rarely does. */
  *steps(moves: number): Steps {
    const favored = Object.values(MOVES).flatMap(([weight, move]) =>
      Array<Move>(weight * this.oneOf([0, 1, 1, 4])).fill(move)
    )
    yield* setUp(this)
    for (let n = 0; n < moves; n += 1) {
      if (!this.cluster.isWhole && this.chance(this.cluster.managers.length === 0 ? 80 : 30)) yield* startAll(this)
      yield* this.oneOf(favored)(this)
    }
    yield* repair(this)
    yield `node1: !wait ${OUTAGE_SECONDS}`
  }
}

function* setUp(operator: Operator): Steps {
  const [first, ...others] = operator.cluster.hosts
  const roles = operator.oneOf([['manager', 'manager'], ['manager', 'manager'], ['worker', 'worker'], ['manager',
    'worker']])
  for (const [n, { name }] of others.entries()) yield `${name}: !join ${roles[n]}`
  for (const { name } of [first!, ...others]) {
    if (operator.chance(70)) yield* operator.manage(`node update --label-add disk=ssd ${name}`)
  }
  for (const host of operator.cluster.managers) yield operator.backUp(host)
  yield* create(operator)
  yield* editStack(operator)
}

function* create(operator: Operator): Steps {
  const has = (name: string): boolean => operator.cluster.view.services.some(service => service.name.startsWith(name))
  const choices = [
    // A service of another name takes over the volume.
    ...has('db') ? [] : [`${operator.oneOf(['db', 'db', 'db2'])} --mount ${mount('pgdata')}`],
    ...has('kv') ? [] : [`kv --replicas 2 --mount ${mount('part-{{.Task.Slot}}')}`],
  ]
  if (choices.length === 0) return
  const options = [...operator.constraints().map(text => `--constraint ${text}`),
    ...operator.chance(40) ? ['--on-node-loss wait'] : []]
  yield* operator.manage(['service create -d --name', operator.oneOf(choices), ...options, '-- sleep 600'].join(' '))
}

function* editStack(operator: Operator): Steps {
  const deploy = { replicas: operator.oneOf([0, 1, 1, 1]), placement: { constraints: operator.constraints() } }
  const db = { command: ['sleep', '600'], volumes: ['orders:/mnt/data'], deploy }
  yield `node1: !write shop.yml ${JSON.stringify({ services: { db }, volumes: { orders: {} } })}`
  yield* operator.manage(DEPLOY)
}

/** A move on a random service. */
const onService = (command: (service: ServiceView, operator: Operator) => string): Move => operator => {
  const service = operator.service()
  return service === undefined ? [] : operator.manage(command(service, operator))
}

const scale = onService(({ name, spec }, operator) =>
  `service scale -d ${name}=${operator.oneOf([0, 1, ...name === 'kv' ? [2] : []].filter(n => n !== spec.replicas))}`
)

const updateUnrelated = onService(({ name, version }, operator) =>
  `service update -d ${
    operator.oneOf([`--env-add V=${version}`, `--label-add v=${version}`, '--force',
      '--on-node-loss wait', '--constraint-add node.hostname!=elsewhere'])
  } ${name}`
)

const constrain = onService(({ name, spec: { task: { constraints } } }, operator) => {
  const removed = constraints.filter(() => operator.chance(70)).map(text => `--constraint-rm ${text}`)
  const added = removed.length > 0 && operator.chance(30) ? [] : [`--constraint-add ${operator.constraint()}`]
  return ['service update -d', ...removed, ...added, name].join(' ')
})

const rollBack = onService(({ name }) => `service rollback -d ${name}`)
const redeploy: Move = operator => operator.manage(DEPLOY)

function* changeMounts(operator: Operator): Steps {
  const db = operator.cluster.view.services.find(({ name }) => name.startsWith('db'))
  if (db === undefined) return
  const change = db.spec.mounts!.length > 1 ? '--mount-rm /mnt/wal' : `--mount-add ${mount('pgwal', 'wal')}`
  yield* operator.manage(`service update -d ${change} ${db.name}`)
}

/** A change of a node, often followed by a change of a service that must not give up its volume. */
const onNode = (command: (host: Host, operator: Operator) => string): Move =>
  function*(operator) {
    yield* operator.manage(command(operator.host(), operator))
    while (operator.chance(40)) yield* operator.oneOf([updateUnrelated, scale, redeploy, rollBack])(operator)
  }

const label = onNode(({ name }, operator) =>
  `node update ${operator.oneOf(['--label-rm disk', '--label-add disk=hdd', '--label-add disk=ssd'])} ${name}`
)

const changeRole = onNode((host, { cluster }) =>
  `node ${cluster.nodeOf(host)?.role === 'manager' ? 'demote' : 'promote'} ${host.name}`
)

const changeAvailability = onNode((host, operator) => {
  const isActive = operator.cluster.nodeOf(host)?.availability === 'Active'
  return `node update --availability ${isActive ? operator.oneOf(['drain', 'drain', 'pause']) : 'active'} ${host.name}`
})

function* prune(operator: Operator, { name }: Host = operator.host()): Steps {
  yield `${name}: ${operator.chance(80) ? 'volume prune --all --force' : 'system prune --all --volumes --force'}`
}

function* removeVolume(operator: Operator): Steps {
  const host = operator.host()
  const volumes = VOLUMES.filter(volume => journalOf(host, volume).length > 0)
  if (volumes.length > 0) yield `${host.name}: volume rm ${operator.oneOf(volumes)}`
}

function* takeDown(operator: Operator, hosts: readonly Host[] = [operator.host()]): Steps {
  for (const { name } of hosts) yield `${name}: ${operator.oneOf(['!stop', '!power-off'])}`
  if (operator.chance(60)) yield `node1: !wait ${OUTAGE_SECONDS}`
}

function* startAll(operator: Operator): Steps {
  for (let down; (down = operator.cluster.hosts.filter(({ isUp }) => !isUp)).length > 0;) {
    const host = operator.oneOf(down)
    yield `${host.name}: !start`
    if (operator.chance(15)) yield* prune(operator, host)
  }
}

function* backUp(operator: Operator): Steps {
  for (const host of operator.cluster.managers) if (operator.chance(50)) yield operator.backUp(host)
}

/** Often during an outage of the other nodes, so that the restored node is alone with its old state. */
function* restore(operator: Operator): Steps {
  const { cluster } = operator
  const host = operator.host()
  const backup = operator.backupOf(host)
  if (backup === undefined) return
  if (operator.chance(50)) yield* scale(operator)
  yield* takeDown(operator, [host, ...operator.chance(60) ? cluster.hosts.filter(other => other !== host) : []])
  yield `${host.name}: restore ${backup}`
  yield `${host.name}: !start`
  if (operator.chance(60)) yield* prune(operator, host)
}

/** The backup may be older than the volumes that the host loses. */
function* restoreOnNewDisk(operator: Operator): Steps {
  yield* startAll(operator)
  const host = operator.host()
  const backup = operator.backupOf(host)
  if (backup === undefined || operator.cluster.nodeOf(host) === undefined) return
  const lost = VOLUMES.filter(volume => journalOf(host, volume).length > 0)
  yield `${host.name}: !new-disk`
  if (host.isUp) return
  if (operator.chance(50)) yield `node1: !wait ${OUTAGE_SECONDS}`
  yield `${host.name}: restore ${backup}`
  yield `${host.name}: !start`
  if (operator.chance(30)) yield* [`${host.name}: !power-off`, `${host.name}: !start`]
  for (const volume of lost) if (operator.chance(70)) yield `${host.name}: volume rm ${volume}`
}

/** Scales a single writer down to any of its slots, and creates it again, often while its task is still stopping. */
function* recreateWithGap(operator: Operator): Steps {
  yield* startAll(operator)
  const create = (name: string, ...options: string[]): Steps =>
    operator.manage(['service create -d --name', name, '--on-node-loss wait --mount', mount(LARGE_VOLUME), ...options,
      '-- sleep 600'].join(' '))
  const settle = `node1: !wait ${2 * SHUTDOWN_MS / 1000}`
  if (!operator.cluster.isWhole) return
  yield* create('log', '--replicas 2 --replicas-max-per-node 1')
  yield settle
  const writers = operator.cluster.hosts.filter(host =>
    host.processes.some(task => volumesOf(task).includes(LARGE_VOLUME))
  )
  let name = 'log'
  if (writers.length === 2) {
    const pin = `node.hostname==${operator.oneOf(writers).name}`
    yield* operator.manage(`service update -d --replicas 1 --constraint-add ${pin} log`)
    yield settle
    yield* operator.manage('service rm log')
    if (operator.chance(30)) yield settle
    name = operator.oneOf(['log', 'log', 'log2'])
    yield* create(name, ...operator.chance(50) ? [`--constraint ${pin}`] : [])
  }
  yield* operator.manage(`service rm ${name}`)
  yield settle
}

function* forceNewCluster(operator: Operator): Steps {
  const [survivor, ...lost] = operator.cluster.managers.toSorted(() => operator.oneOf([-1, 1]))
  if (survivor === undefined) return
  yield* takeDown(operator, lost)
  yield `${survivor.name}: init --force-new-cluster`
}

function* removeNode(operator: Operator): Steps {
  const host = operator.host()
  if (operator.cluster.managers.every(manager => manager === host)) return
  if (operator.chance(30)) {
    yield `${host.name}: leave${operator.oneOf(['', ' --force'])}`
    return
  }
  yield `${host.name}: !power-off`
  yield `node1: !wait ${OUTAGE_SECONDS}`
  yield* operator.manage(`node rm ${host.name}`)
}

/** A host that has left or was removed returns as a new node, with the volumes that it had. */
function* rejoin(operator: Operator): Steps {
  for (const host of operator.cluster.hosts.filter(one => operator.cluster.nodeOf(one) === undefined)) {
    yield `${host.name}: !start`
    yield `${host.name}: !join ${operator.oneOf(['manager', 'worker'])}`
  }
}

/** Makes the nodes fit each service in turn, so that the checks see it run. The services keep their constraints. */
function* repair(operator: Operator): Steps {
  const { cluster } = operator
  yield* startAll(operator)
  for (const { availability, name } of cluster.view.nodes) {
    if (availability !== 'Active') yield* operator.manage(`node update --availability active ${name}`)
  }
  for (const { name, spec } of cluster.view.services) {
    for (const constraint of spec.task.constraints) {
      const { key, value } = parseConstraint(constraint)
      if (key === 'hostname') continue
      const change = key === 'role' ? `--role ${value}` : '--label-add disk=ssd'
      for (const node of cluster.view.nodes) {
        if (!meets(node, constraint)) yield* operator.manage(`node update ${change} ${node.name}`)
      }
    }
    if (spec.replicas === 0) yield* operator.manage(`service scale -d ${name}=1`)
  }
}

/** With their weights. */
const MOVES: Readonly<Record<string, readonly [weight: number, move: Move]>> = {
  create: [3, create],
  remove: [1, onService(({ name }) => (name === 'shop_db' ? 'stack rm shop' : `service rm ${name}`))],
  scale: [3, scale],
  updateUnrelated: [2, updateUnrelated],
  constrain: [4, constrain],
  changeMounts: [1, changeMounts],
  rollBack: [2, rollBack],
  editStack: [2, editStack],
  redeploy: [2, redeploy],
  removeStack: [1, operator => operator.manage('stack rm shop')],
  label: [4, label],
  changeRole: [3, changeRole],
  changeAvailability: [3, changeAvailability],
  prune: [2, prune],
  removeVolume: [1, removeVolume],
  takeDown: [2, takeDown],
  backUp: [1, backUp],
  restore: [3, restore],
  restoreOnNewDisk: [2, restoreOnNewDisk],
  recreateWithGap: [2, recreateWithGap],
  forceNewCluster: [1, forceNewCluster],
  removeNode: [1, removeNode],
  rejoin: [2, rejoin],
}
