// A service finds its volume after everything that loses its task rows, and never starts on an empty one by itself.
import type { Test } from 'tap'
import { DEATH_DEADLINE_MS, joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: { failureDetectionMultiplier: 2 } })
const STATE = '/var/lib/tapmesh'
const STACK = `services:
  db:
    command: [sh, -c, 'echo started >> /mnt/starts; exec sleep 1000']
    volumes: ['data:/mnt']
    deploy: { restart_policy: { delay: 0s } }
volumes:
  data:
`

const deploy = () => lab.sh('node1', `tapmesh stack deploy --detach -c - app <<'END'\n${STACK}END`)
const starts = async () => Number(await lab.sh('node2', `cat ${STATE}/volumes/app_data/_data/starts | wc -l`))
const places = async () => (await lab.client('node1').clusterVolumes()).map(({ node }) => node.name)

async function startsAtHome(t: Test, action: () => Promise<unknown>): Promise<void> {
  const before = await starts()
  await action()
  await until('the service starts again on its data', async () => (await starts()) > before, DEATH_DEADLINE_MS)
  await until('it is shown there', async () => (await liveTasksOf(lab, 'node1', 'app_db'))[0]?.node?.name === 'node2')
  t.same(await lab.client('node1').volumes(), [], 'node1 has no empty volume')
}

async function whileStopped(script: string): Promise<void> {
  await untilEqual(lab)
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', `cd ${STATE} && ${script}`)
  await lab.daemon('node2', 'start')
  await untilWhole(lab)
}

lab.test('a service goes to a volume that was created in advance, despite other load', async t => {
  await whileStopped('tar -czf /var/lib/backup.tar.gz identity cluster.db*')
  await lab.client('node2').createVolume({ name: 'app_data' })
  const constraints = ['node.hostname==node2']
  await lab.client('node1').createService({ name: 'load', replicas: 2, constraints, command: ['sleep', '1000'] })
  await untilRunning(lab, 'node1', 'load', 2)
  await until('the volume is known', async () => (await places()).length === 1)
  await startsAtHome(t, deploy)
})

lab.test('stack rm and deploy', async t => {
  await lab.tapmesh('node1', 'stack', 'rm', 'app')
  await until('its task is gone', async () => (await lab.client('node2').volume('app_data')).tasks.length === 0)
  await startsAtHome(t, deploy)
})

async function keepsRunning(t: Test, script: string): Promise<void> {
  const [before] = await untilRunning(lab, 'node1', 'app_db', 1)
  const count = await starts()
  await whileStopped(script)
  const [after] = await untilRunning(lab, 'node2', 'app_db', 1, DEATH_DEADLINE_MS)
  t.same([after!.id, await starts()], [before!.id, count], 'the same task runs')
  t.same(await lab.client('node1').volumes(), [], 'node1 has no empty volume')
}

lab.test('a restore from before the volume existed', t =>
  keepsRunning(t, 'rm -rf identity cluster.db* && tar -xzf /var/lib/backup.tar.gz'))

lab.test('the loss of cluster.db', t => keepsRunning(t, 'rm cluster.db*'))

lab.test('the loss of state.db', async t => {
  await untilRunning(lab, 'node2', 'load', 2)
  const running = (await lab.client('node2').tasks()).flatMap(({ pid }) => pid ?? [])
  await startsAtHome(t, () => whileStopped(`kill -KILL ${running.join(' ')} && rm -f state.db* state.json`))
})

lab.test('leave needs --force, and the volume returns under the new ID', async t => {
  await untilEqual(lab)
  const refused = await lab.run('node2', 'tapmesh', 'leave')
  t.equal(refused.code, 1)
  t.match(refused.stderr, /volumes on this node: app_data \(app_db\);/)
  await lab.tapmesh('node1', 'stack', 'rm', 'app')
  await lab.tapmesh('node2', 'leave', '--force')
  await until('the volume is forgotten', async () => (await places()).length === 0)
  await joinThrough(lab, 'node1', 'node2', 'worker')
  await untilRunning(lab, 'node1', 'load', 2)
  await until('the volume is known again', async () => (await places()).length === 1)
  await startsAtHome(t, deploy)
})

lab.test('a task that is rejected leaves a volume that holds no slot', async t => {
  const mounts = [{ source: 'blank', target: '/mnt' }]
  await lab.client('node2').createVolume({ name: 'blank' })
  await until('the volume is known', async () => (await places()).length === 2)
  await lab.sh('node1', 'cp /bin/sleep /var/lib/only-here')
  await lab.client('node1').createService({ name: 'picky', mounts, command: ['/var/lib/only-here', '1000'],
    restart: { delayMs: 0 } })
  t.equal((await untilRunning(lab, 'node1', 'picky', 1))[0]!.node!.name, 'node1')
})
