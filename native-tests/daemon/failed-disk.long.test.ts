// Daemons that start and stop on disks that do not work. The limits of a disk are as in production.
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { KEPT_GRACE_MS } from '../../src/cluster/tables/owners.ts'
import { joinThrough, nodesOf, untilEqual } from '../harness/cluster.ts'
import { Lab } from '../harness/lab.ts'
import { slowDown, withSlowSyncs } from '../harness/slow-disk.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const STATE = '/var/lib/tapmesh'
const SYNC_MS = 8000

const lab = new Lab({ nodes: 2, peers: 'none', timers: { failureDetectionMultiplier: 1 },
  needs: { tools: ['cc', 'ping'] } })
const untilNode2Is = (wanted: string): Promise<unknown> =>
  until(`node2 is ${wanted}`, async () => (await nodesOf(lab, 'node1')).some(one => !one.self && one.status === wanted))

void t.test('a daemon that restarts on a full disk keeps forwarding, and one with slow syncs stops in order', {
  skip: lab.lacks,
}, t => withSlowSyncs(SYNC_MS, async () => {
  t.teardown(() => lab.down())
  await lab.up()
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', `mkdir /run/kept; cp -a ${STATE}/. /run/kept
    mount -t tmpfs -o size=8m,mode=700 state ${STATE}; cp -a /run/kept/. ${STATE}`)
  await lab.daemon('node2', 'start')
  await lab.tapmesh('node1', 'init')
  await joinThrough(lab, 'node1', 'node2', 'worker')
  await lab.client('node1').createNetwork({ name: 'app', attachable: true, subnet: '10.0.1.0/24' })
  await untilEqual(lab)
  await lab.runTask('node2', 'web', 'app,ip=10.0.1.11', 'sleep', '1000')
  await untilEqual(lab)
  await lab.sh('node2', `cat /dev/zero >${STATE}/fill || true`)
  // So node2 loses the row of this task with its daemon.
  await lab.bareTask('node1', 'user', 'app')
  await untilReached(lab, 'node1/user', '10.0.1.11')
  await lab.daemon('node2', 'kill')
  await lab.daemon('node2', 'start')
  await delay(KEPT_GRACE_MS + 3000) // by then node1 would drop the rows of the previous daemon
  await untilNode2Is('Down')
  await untilReached(lab, 'node1/user', '10.0.1.11')
  await lab.sh('node2', `rm ${STATE}/fill`)
  await untilNode2Is('Ready')
  await untilEqual(lab)

  const { length } = await lab.log('node2')
  slowDown(lab, 'node2')
  await lab.sh('node2', 'kill "$(cat /run/tapmesh/tapmesh.pid)"')
  const lastWords = async () => /daemon stopped|shutdown timed out/.exec((await lab.log('node2')).slice(length))
  t.equal((await until('the daemon ends', lastWords))[0], 'daemon stopped')
}))
