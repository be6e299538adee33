// A daemon that is killed with -9: its tasks go on, and the next daemon takes them up.
// job: cluster 4
import { text } from 'node:stream/consumers'
import { QUICK_ROTATION, useClusterLab } from '../harness/cluster-lab.ts'
import { ping, untilListens, untilReached } from '../harness/traffic.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'

// The VTEPs that this file adds stay, so it is the last one in a shared lab.
const lab = useClusterLab({ start: 'standalone', timers: QUICK_ROTATION, needs: { tools: ['ping', 'ss'] } })
const NODE = 'node1'
const ECHO = 'require("node:net").createServer(peer => peer.pipe(peer)).listen(7)'
/** Sends each line of its input over one TCP connection, and prints what comes back. */
const TALK = 'exec 3<>/dev/tcp/10.0.1.11/7; while read -r line; do echo "$line" >&3; '
  + 'read -r answer <&3; echo "$answer"; done'

const pidOf = async (name: string) => (await lab.task(NODE, name)).pid

lab.test('endpoints respond again, and processes and connections have not noticed', async t => {
  await lab.client('node1').addVtep({ address: '192.168.56.12' })
  await lab.client('node2').addVtep({ address: '192.168.56.11' })
  await lab.createNetwork('mynet', ['node1', 'node2'])
  await lab.runTask(NODE, 'echo', 'mynet,ip=10.0.1.11', process.execPath, '-e', ECHO)
  await lab.bareTask('node2', 'user', 'mynet,ip=10.0.1.12')
  await untilReached(lab, 'node2/user', '10.0.1.11')
  await untilListens(lab, 'node1/echo', 7)
  const talk = lab.start('node2/user', 'bash', '-c', TALK)
  const pid = await pidOf('echo')
  for (const killed of ['node1', 'node2']) {
    talk.write(`before ${killed}\n`)
    await until('an answer', () => talk.stdout.includes(`before ${killed}\n`))
    await lab.daemon(killed, 'kill')
    t.equal((await ping(lab, 'node2/user', '10.0.1.11', '-c1', '-W1')).received, 0,
      'without a daemon nothing passes')
    await lab.daemon(killed, 'start')
    await untilReached(lab, 'node2/user', '10.0.1.11')
    talk.write(`after ${killed}\n`)
    await until('an answer on the same connection', () => talk.stdout.includes(`after ${killed}\n`))
  }
  t.equal(talk.stdout, 'before node1\nafter node1\nbefore node2\nafter node2\n')
  t.equal(await pidOf('echo'), pid)
  t.equal((await lab.status(NODE)).endpoints.length, 1)
  await talk.stop()
})

lab.test('a task that ended meanwhile is shown with its exit code', async t => {
  await lab.sh(NODE, 'mkfifo /run/kept /run/removed')
  const command = (name: string) => ['sh', '-c', `read -r code </run/${name}; exit "$code"`]
  await lab.runTask(NODE, 'kept', 'mynet', ...command('kept'))
  await lab.bareTask(NODE, 'removed', 'mynet', { command: command('removed'), remove: true })
  const pids = [await pidOf('kept'), await pidOf('removed')]
  await lab.daemon(NODE, 'kill')
  await lab.sh(NODE, 'echo 23 >/run/kept; echo 24 >/run/removed')
  for (const pid of pids) {
    await until(`end of ${pid}`, async () =>
      (await lab.run(NODE, 'test', '-e', `/proc/${pid}`)).code !== 0)
  }
  await lab.daemon(NODE, 'start')
  const exited = await lab.task(NODE, 'kept')
  t.match(exited, { state: 'exited', exitCode: 23, pid: null })
  t.same(exited.endpoints, [])
  await t.rejects(lab.task(NODE, 'removed'), { code: 'TM_NOT_FOUND' }, '--rm was kept, too')
  t.same((await lab.out(NODE, 'ls', '/run/netns')).trim().split('\n'), ['tm-echo'])
  await lab.client(NODE).removeTask('kept')
})

lab.test('a task is stopped by a daemon that did not start it', async t => {
  await lab.runTask(NODE, 'old', 'mynet', 'sh', '-c',
    'trap "exit 6" TERM; echo ready; while :; do sleep 0.05; done')
  await until('it is ready', async () => await text(lab.client(NODE).taskLog('old')) === 'ready\n')
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  t.match(await lab.task(NODE, 'old'), { state: 'running' })
  await lab.client(NODE).stopTask('old', DEADLINE_MS)
  t.match(await lab.task(NODE, 'old'), { state: 'exited', exitCode: 6 })
  await lab.client(NODE).removeTask('old')
})
