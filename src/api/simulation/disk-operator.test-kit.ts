// Random disk faults for a DiskCluster of three managers and a worker, one host at a time, with work during each.
import { makeRandom, pick } from '../../base/prng.ts'
import { serviceIdOf } from '../../cluster/services/rows.ts'
import { OBJECTS } from './clients.test-kit.ts'
import { DISK_FAULTS } from './disk.test-kit.ts'

const MOVES = Number(process.env['SIMULATION_MOVES'] ?? 3)
const MANAGERS = ['node1', 'node2', 'node3']
/** Each has its own allocating manager. */
const NETWORKS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'].map(name => `--network ${name}`).join(' ')
/** Each has its own manager for rollouts. */
const SERVICES = ['web1', 'web2', 'web3']

/** A request for a missing object would find a service whose ID starts with that name. */
function nameFor(move: number): string {
  let name = `new${move}`
  while (OBJECTS.includes(serviceIdOf(name)[0]!)) name += 'x'
  return name
}

export function* diskSteps(seed: number): Iterable<string> {
  const random = makeRandom(seed)
  const oneOf = <T>(choices: readonly T[]): T => choices[pick(random, choices.length)]!
  for (const name of NETWORKS.match(/n\d/g)!) yield `node1: network create ${name}`
  yield* ['node2: !join manager', 'node3: !join manager', 'node4: !join worker', 'node1: !settle']
  for (const name of SERVICES) yield `node1: service create -d --name ${name} --replicas 2 --network n1 -- sleep 600`
  yield `node1: service create -d --name db --mount src=pgdata,dst=/mnt/data${oneOf(['', ' --on-node-loss wait'])} `
    + '-- sleep 600'
  yield* [...OBJECTS.map(object => `node1: !create ${object}`), 'node1: !wait 6', 'node1: !settle']

  for (let move = 1; move <= MOVES; move += 1) {
    const broken = oneOf([...MANAGERS, 'node4'])
    const manager = oneOf(MANAGERS.filter(name => name !== broken))
    const request = (): string =>
      `${oneOf(MANAGERS)}: !${oneOf(['add', 'add', 'create', 'remove'])} ${oneOf(OBJECTS)} &`
    yield* [request(), `node1: !wait ${oneOf([0, 0.02, 0.05])}`, `${broken}: !break-disk ${oneOf(DISK_FAULTS)}`,
      request()]
    yield `${broken}: !crash-task ${oneOf(SERVICES)}`
    yield `node1: !wait ${oneOf([0, 5, 19, 30])}`
    yield `${manager}: service create -d --name ${nameFor(move)} --replicas 2 ${NETWORKS} -- sleep 600`
    for (const name of SERVICES) yield `${manager}: service update -d --container-label-add version=${move} ${name}`
    yield* [request(), oneOf(['node1: !expect-service', 'node1: !expect-service', 'node1: !wait 21']), request()]
    yield* oneOf([[], [], [`${broken}: !kill`], [`${broken}: !power-off`], [`${broken}: !repair-disk`, request()]])
    yield 'node1: !settle'
  }
}
