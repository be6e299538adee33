// The disk of the state directory is full or read-only: forwarding continues, no stored state is lost, and a request
// for a change fails with advice.
import { existsSync } from 'node:fs'
import type { StatusView } from '../../src/daemon/diagnostics/status/views.ts'
import { untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { taskOutput } from '../harness/services.ts'
import { untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until, within } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['ping'] } })
const NODE = 'node1'
const STATE = '/var/lib/tapmesh'
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
const DAEMON = `tapmesh daemon --config ${CONFIG}`
const LOG_OCTETS_MAX = 1 << 20
const tapmesh = (...words: string[]) => lab.tapmesh(NODE, ...words)

const fill = () => lab.sh(NODE, `dd if=/dev/zero of=${STATE}/fill bs=4096 2>/dev/null || true`)

/** Returns the error output of a command that must fail. */
async function refusal(...words: string[]): Promise<string> {
  const { code, stderr } = await lab.run(NODE, 'tapmesh', ...words)
  if (code === 0) throw new Error(`not refused: ${words.join(' ')}`)
  return stderr
}

async function unsaved(): Promise<string[]> {
  const status = await lab.api<StatusView>(NODE, 'status')
  return status.unsaved.map(({ path }) => path.slice(STATE.length + 1)).toSorted()
}

lab.test('a state directory on a disk of 8 MiB, and tasks', async t => {
  await lab.daemon(NODE, 'stop')
  await lab.sh(NODE, `mkdir /run/kept; cp -a ${STATE}/. /run/kept
    mount -t tmpfs -o size=8m,mode=700 state ${STATE}; cp -a /run/kept/. ${STATE}
    printf 'tasks:\\n  logMaxBytes: ${LOG_OCTETS_MAX}\\n' >>${CONFIG}`)
  await lab.daemon(NODE, 'start')
  await lab.createNetwork('mynet', [NODE])
  await lab.runTask(NODE, 'web', 'mynet,ip=10.0.1.11', 'sleep', '1000')
  await lab.runTask(NODE, 'short', 'mynet', 'sh', '-c', 'trap "exit 7" TERM; touch /run/trapped; sleep 1000 & wait')
  await until('the trap is set', () => existsSync(lab.path(NODE, '/run/trapped')))
  await untilEqual(lab)
  await lab.bareTask('node2', 'user', 'mynet')
  await untilReached(lab, 'node2/user', '10.0.1.11')
  t.same(await unsaved(), [])
})

lab.test('a full disk: changes are refused with the cause, while forwarding and background work continue',
  async t => {
    await fill()
    const said = /^tapmesh: disk full: cannot write \/var\/lib\/tapmesh\/\S+; free up space in \/var\/lib/
    t.match(await refusal('network', 'create', 'other'), said)
    t.match(await refusal('run', '-d', '--network', 'mynet', '--', 'sleep', '1000'), said)
    t.match(await refusal('service', 'create', '--network', 'mynet', '--', 'sleep', '1000'), said)
    await tapmesh('stop', 'short')
    t.match(await lab.task(NODE, 'short'), { state: 'exited', exitCode: 7 })
    await untilSame(t, 'what is not saved', unsaved, ['cluster.db', 'state.db'])
    t.match(await tapmesh('status'), /^Not saved +disk full: .*state\.db.*retrying/m)
    await untilReached(lab, 'node2/user', '10.0.1.11')
  })

lab.test('a killed daemon restarts on the full disk with all its state', async t => {
  const { pid } = await lab.task(NODE, 'web')
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  t.match(await lab.task(NODE, 'web'), { pid, state: 'running' })
  t.match(await lab.task(NODE, 'short'), { state: 'exited', exitCode: 7 })
  await untilReached(lab, 'node2/user', '10.0.1.11')
})

lab.test('once there is free space, unsaved state is saved and commands work', async t => {
  await lab.sh(NODE, `rm ${STATE}/fill`)
  await tapmesh('network', 'create', 'other')
  await until('all is saved', async () => (await unsaved()).length === 0)
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  t.match(await lab.task(NODE, 'short'), { state: 'exited', exitCode: 7 })
  t.match(await tapmesh('network', 'ls'), /mynet[^]*other/)
  await tapmesh('rm', 'short')
})

lab.test('removing a task whose output has filled the disk frees the space', async t => {
  // Just below the size at which the log is truncated.
  await lab.runTask(NODE, 'loud', 'mynet', 'sh', '-c',
    `head -c ${LOG_OCTETS_MAX - 1000} /dev/zero; exec sleep 1000`)
  await until('it has said it', async () =>
    (await taskOutput(lab, NODE, 'loud')).length === LOG_OCTETS_MAX - 1000)
  await fill()
  await tapmesh('rm', '-f', 'loud')
  await tapmesh('network', 'rm', 'other')
  t.match(await tapmesh('network', 'create', 'third'), /^\w+$/, 'there is room for it')
  await lab.sh(NODE, `rm ${STATE}/fill`)
})

lab.test('a removal on a full disk is saved, and succeeds', async t => {
  await tapmesh('service', 'create', '-d', '--name', 'unwanted', '--replicas', '0', '--', 'sleep', '1000')
  await tapmesh('network', 'create', 'unwanted')
  for (const kind of ['service', 'network']) {
    await lab.sh(NODE, `cat /dev/zero >>${STATE}/fill 2>/dev/null || true`)
    await tapmesh(kind, 'rm', 'unwanted')
  }
  await lab.daemon(NODE, 'kill')
  await lab.sh(NODE, `rm ${STATE}/fill`)
  await lab.daemon(NODE, 'start')
  t.notMatch(await tapmesh('service', 'ls') + await tapmesh('network', 'ls'), /unwanted/)
})

lab.test('a task that writes to a full disk neither waits nor ends, and its log reports the loss', async t => {
  await lab.runTask(NODE, 'flood', 'mynet', 'sh', '-c', `wait_for() { until test -e $1; do sleep 0.05; done; }
    wait_for /run/full; seq 200000; touch /run/flooded; wait_for /run/room; echo again; exec sleep 1000`)
  await fill()
  await lab.out(NODE, 'touch', '/run/full')
  await until('it has written everything', () => existsSync(lab.path(NODE, '/run/flooded')))
  await lab.sh(NODE, `rm ${STATE}/fill; touch /run/room`)
  await until('the log goes on', async () => (await taskOutput(lab, NODE, 'flood')).endsWith('again'))
  t.match(await taskOutput(lab, NODE, 'flood'), /^tapmesh: \d+ bytes of output were lost: No space left on device$/m)
  await tapmesh('rm', '-f', 'flood')
  await until('all is saved', async () => (await unsaved()).length === 0)
  t.match((await lab.task(NODE, 'web')).state, 'running')
})

lab.test('a change that the disk refuses despite free space fails, and is saved once the disk recovers', async t => {
  const limitFiles = (bytes: string) =>
    lab.sh(NODE, `prlimit --pid "$(cat /run/tapmesh/tapmesh.pid)" --fsize=${bytes}:`)
  await limitFiles('1')
  // If a background write has failed first, the command is refused before it takes effect.
  const first = await refusal('policy', 'create', 'guard', '--to', 'label=db', '--from', 'label=app')
  t.match(first, /cannot write \S+cluster\.db/)
  t.match(await refusal('network', 'rm', 'third'), /cannot write \S+cluster\.db.*; the change is in effect, but may be lost/)
  t.notMatch(await refusal('network', 'create', 'refused'), /in effect/)
  await limitFiles('unlimited')
  await until('all is saved', async () => (await unsaved()).length === 0)
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  t.equal(/guard/.test(await tapmesh('policy', 'ls')), /in effect/.test(first))
  t.notMatch(await tapmesh('network', 'ls'), /third|refused/)
})

lab.test('a read-only state directory is reported as read-only, not as damaged', async t => {
  await lab.daemon(NODE, 'stop')
  await lab.sh(NODE, `mount --bind ${STATE} ${STATE}; mount -o remount,bind,ro ${STATE}`)
  const { code, stderr } = await lab.run(NODE, 'sh', '-c', `${DAEMON} >/dev/null`)
  t.equal(code, 1)
  t.match(stderr, /^tapmesh: read-only file system: cannot write \S+state\.db; remount \/var\/lib/)
  t.notMatch(stderr, /corrupt|move/)
  await lab.out(NODE, 'umount', STATE)
  await lab.daemon(NODE, 'start')
  t.match((await lab.task(NODE, 'web')).state, 'running')
})

for (const [name, command] of [
  ['a full disk', `exec ${DAEMON} >/dev/full 2>&1`],
  ['a reader who is gone', `exec > >(:) 2>&1; wait $!; exec ${DAEMON}`],
] as const) {
  lab.test(`a log that goes to ${name}: the daemon continues, and counts the loss`, async t => {
    await lab.daemon('node2', 'stop')
    const daemon = lab.start('node2', 'bash', '-c', command)
    await until('it answers', () => lab.status('node2').catch(() => false))
    await untilReached(lab, 'node2/user', '10.0.1.11')
    t.ok(await lab.count('node2', 'log.lines_lost') > 0)
    await lab.sh('node2', 'kill "$(cat /run/tapmesh/tapmesh.pid)"')
    await within('the daemon ends', daemon.ended)
    await lab.daemon('node2', 'start')
  })
}
