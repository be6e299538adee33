// A node that left or was removed, and returns with its old state, learns that it is no longer a member and leaves. A
// node that never left can rejoin from a backup.
import type { Test } from 'tap'
import type { StatusView } from '../../src/daemon/diagnostics/status/views.ts'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import {
  clusterOf, cut, DEATH_DEADLINE_MS, joinThrough, nodesOf, rowsOf, stateOf, untilEqual, untilWhole,
} from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilRunning, untilSteered } from '../harness/services.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({
  nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 2 }, needs: { tools: ['curl', 'ip'] },
})
const STATE = '/var/lib/tapmesh'
const KEPT = '/var/lib/kept'
const CURL_NO_CONNECTION = 7
const OTHERS = ['node1', 'node2']

const idOf = async (node: string) => (await clusterOf(lab, node))!.nodeId

/** Copies node3's state directory, as a backup would. */
async function backUp(): Promise<void> {
  // `join` returns before the tables have arrived, and without them node3 would not know where the others are.
  await untilEqual(lab)
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', `rm -rf ${KEPT}; cp -a ${STATE} ${KEPT}`)
  await lab.daemon('node3', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
}

async function restore(): Promise<void> {
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', `rm -rf ${STATE}/identity ${STATE}/cluster.db*
    cp -a ${KEPT}/identity ${KEPT}/cluster.db* ${STATE}`)
  await lab.daemon('node3', 'start')
}

async function join(role: 'worker' | 'manager'): Promise<void> {
  await joinThrough(lab, 'node1', 'node3', role)
  await untilWhole(lab)
}

/** Restores node3 from the copy, and checks that it leaves the cluster and reports why. */
async function isSentAway(test: Test): Promise<void> {
  await restore()
  const status = await until('node3 is in no cluster', async () => {
    const seen = await lab.status('node3')
    // The reason is recorded only after the gossip sockets have closed.
    return seen.cluster === null && seen.lastCluster?.end === 'removed' && seen
  }, DEATH_DEADLINE_MS)
  test.match(status.lastCluster, { name: 'lab', end: 'removed' } as Partial<StatusView['lastCluster']>)
  test.match(await lab.tapmesh('node3', 'status'),
    /\nCluster +inactive\nRemoved +from cluster "lab" by \S+, .* ago; to rejoin, run: tapmesh join --token TOKEN 192/)
  await untilSame(test, 'the others are left', async () => (await nodesOf(lab, 'node1')).length, OTHERS.length)
}

lab.test('a node that has not left comes back from its backup', async t => {
  await lab.client('node1').createService({
    name: 'web', replicas: 3, ports: [{ published: 8080, target: 80 }], command: ['tapmesh', 'whoami'],
  })
  await untilRunning(lab, 'node1', 'web', 3)
  const before = await idOf('node3')
  await backUp()
  await restore()
  await untilWhole(lab)
  await untilEqual(lab)
  t.equal(await idOf('node3'), before)
  t.equal((await rowsOf(lab, 'node1', 'cluster')).filter(row => row.key.startsWith('removed/')).length, 0)
})

lab.test('a node that was removed meanwhile leaves, and its service tasks stop', async t => {
  await untilRunning(lab, 'node1', 'web', 3)
  await untilSteered(lab, 'node3', 8080)
  await lab.daemon('node3', 'stop')
  await lab.client('node1').removeNode('node3', true)
  await lab.daemon('node3', 'start')
  // If the keys change just after it has met the others, it asks a manager only once it considers them dead.
  await until('node3 is in no cluster', async () => await clusterOf(lab, 'node3') === null, DEATH_DEADLINE_MS)
  await until('no task of a service is left', async () =>
    (await lab.api<TaskView[]>('node3', 'tasks')).length === 0)
  t.match(await lab.log('node3'), /this node was removed by a manager; leaving the cluster/)
  await untilSame(t, 'connections to published ports are refused', async () =>
    (await lab.run('client', 'curl', '-s', '--max-time', '3', 'http://192.168.56.13:8080/')).code, CURL_NO_CONNECTION)
  await isSentAway(t)
  await join('worker')
  t.equal((await lab.status('node3')).lastCluster, null)
})

lab.test('a node that has left cannot rejoin with a copy of its identity', async t => {
  await backUp()
  const id = await idOf('node3')
  const left = await lab.run('node3', 'tapmesh', 'leave')
  t.same([left.code, left.stdout, left.stderr], [0, 'Node left the cluster.\n', ''])
  t.equal((await lab.status('node3')).lastCluster, null)
  await untilEqual(lab, OTHERS)
  t.ok((await rowsOf(lab, 'node2', 'cluster')).some(row => row.key === `removed/${id}`))
  await isSentAway(t)
  for (const node of OTHERS) {
    t.not(await stateOf(lab, node, 'node3'), 'alive')
  }
})

lab.test('an unacknowledged leave is reported, and a manager can complete it', async t => {
  await join('manager')
  await backUp()
  const id = await idOf('node3')
  await cut(lab, 'node3', true)
  const left = await lab.run('node3', 'tapmesh', 'leave', '--force')
  t.equal(left.code, 0)
  t.match(left.stderr, new RegExp(`^tapmesh: no manager acknowledged .* tapmesh node rm -f ${id}\n$`))
  t.match(await lab.tapmesh('node3', 'status'), new RegExp(`\nLeft +cluster "lab" .* node rm -f ${id}\n`))
  await lab.tapmesh('node1', 'node', 'rm', '-f', id)
  await cut(lab, 'node3', false)
  await isSentAway(t)
})

lab.test('a manager revokes the certificate of a node that is no longer listed', async t => {
  const id = 'n'.repeat(25)
  const refused = await lab.run('node1', 'tapmesh', 'node', 'rm', id)
  t.equal(refused.code, 1)
  t.match(refused.stderr,
    /^tapmesh: node "n+" is no longer in the cluster; use --force to revoke its certificate .*\n$/)
  t.equal(await lab.tapmesh('node1', 'node', 'rm', '-f', id), id)
  await until('node2 knows it', async () =>
    (await rowsOf(lab, 'node2', 'cluster')).some(row => row.key === `removed/${id}`))
  await untilWhole(lab, OTHERS)
})
