// The syncs of a node hang while its task writes to a shared volume. The task serves until another node can replace it,
// and exits before the replacement starts.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import t from 'tap'
import { joinThrough, untilEqual } from '../harness/cluster.ts'
import { Lab } from '../harness/lab.ts'
import { untilConverged, untilRunning } from '../harness/services.ts'
import { slowDown, withSlowSyncs } from '../harness/slow-disk.ts'
import { until } from '../harness/wait.ts'

const FOREVER_MS = 3_600_000
/** Each host has its own /run. */
const SETTINGS = '/run/db-settings'
/** It takes a second to exit, in which a replacement must not start. */
const WRITER =
  `trap 'sleep 1; echo "exit $NODE" >>/mnt/log; exit' TERM; echo "start $NODE" >>/mnt/log; sleep 9999 & wait`

// The limit of a disk grows with this setting, so it is as in production.
const lab = new Lab({ nodes: 3, peers: 'none', timers: { failureDetectionMultiplier: 1 }, needs: { tools: ['cc'] } })

void t.test('a writer on a node whose disk hangs', { skip: lab.lacks }, t => withSlowSyncs(FOREVER_MS, async () => {
  // All hosts share /tmp.
  const shared = mkdtempSync('/tmp/tapmesh-shared-')
  const events = (): string[] => readFileSync(`${shared}/log`, 'utf8').trim().split('\n')
  t.teardown(() => lab.down().finally(() => rmSync(shared, { recursive: true })))
  await lab.up()
  await lab.tapmesh('node1', 'init')
  for (const node of ['node2', 'node3']) await joinThrough(lab, 'node1', node, 'manager')
  for (const node of ['node1', 'node2']) await lab.tapmesh('node1', 'node', 'update', '--availability', 'pause', node)
  await lab.out('node3', 'mkdir', SETTINGS)
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'db', '--env', 'NODE={{.Node.Hostname}}',
    '--restart-delay', '1s', '--mount', `type=bind,source=${SETTINGS},target=/srv`, '--mount',
    `source=data,target=/mnt,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${shared},`
      + 'volume-label=tapmesh.storage=shared', '--', 'sh', '-c', WRITER)
  await untilConverged(lab, 'db', 1)
  await lab.tapmesh('node1', 'node', 'update', '--availability', 'active', 'node2')
  await untilEqual(lab)

  const repair = slowDown(lab, 'node3')
  // This change waits for the disk, and so does every later one on that node.
  const change = lab.start('node3', 'tapmesh', 'volume', 'create', 'other')
  await until('node2 has failed twice to start a replacement',
    async () =>
      (await lab.client('node1').serviceTasks('db')).filter(({ error }) => error.includes(SETTINGS)).length >= 2)
  t.same(events(), ['start node3'], 'the writer keeps running')

  await lab.out('node2', 'mkdir', SETTINGS)
  const [replacement] = await untilRunning(lab, 'node1', 'db', 1)
  await until('the replacement has written', () => events().includes('start node2'))
  t.same(events(), ['start node3', 'exit node3', 'start node2'])

  repair()
  await change.exited()
  t.equal((await untilConverged(lab, 'db', 1))[0]!.id, replacement!.id)
  t.same(events(), ['start node3', 'exit node3', 'start node2'], 'the recovery changes nothing')
}))
