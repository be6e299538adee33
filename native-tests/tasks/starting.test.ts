// A task between its creation and its command: who waits for its setup, and who does not.
// job: containers 1
import { STARTS_AT_ONCE } from '../../src/daemon/runtime/tasks/tasks.ts'
import { untilEqual } from '../harness/cluster.ts'
import { makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['crun'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const ROOT = '/var/lib/starting'
const SLEEP = ['sleep', '1000']
const KINDS = [['a host process', {}], ['a container', { runtime: 'crun', rootfs: ROOT }]] as const

const client = () => lab.client(NODE)
const starting = async () => (await client().tasks()).filter(({ pid, state }) => state === 'created' && pid !== null)
const untilStarting = (count: number) => until(`${count} tasks start`, async () => (await starting()).length >= count)

/** No task gets past unshare(1), the first step of its setup, until `work` is done. */
async function whileSetupIsHeld(work: () => Promise<void>): Promise<void> {
  await lab.sh(NODE, `program=$(command -v unshare); cp "$program" /var/lib/unshare; touch /run/held
    printf '#!/bin/sh\\nwhile test -e /run/held; do sleep 0.1; done; exec /var/lib/unshare "$@"\\n' >/var/lib/gate
    chmod +x /var/lib/gate; mount --bind /var/lib/gate "$program"`)
  try {
    await work()
  } finally {
    await lab.sh(NODE, 'umount -l "$(command -v unshare)"; rm /run/held')
  }
}

lab.test('a network and a root file system', async () => {
  await lab.createNetwork('mynet', [NODE])
  await makeRootfs(lab, NODE, ROOT)
})

for (const [kind, options] of KINDS) {
  lab.test(`${kind} is running only once it is set up, and other commands do not wait for that`, async t => {
    let started = Promise.resolve('')
    await whileSetupIsHeld(async () => {
      started = lab.bareTask(NODE, 'slow', 'mynet', { command: SLEEP, hostname: 'inside',
        health: { command: ['true'] }, ...options })
      await untilStarting(1)
      await lab.createNetwork('other', [NODE])
      await client().removeNetwork('other')
      t.match(await lab.run(NODE, 'tapmesh', 'exec', 'slow', 'true'), { code: 1, stderr: /"slow" is still starting/ })
      t.match(await lab.task(NODE, 'slow'), { state: 'created', health: null })
    })
    await started
    t.equal((await lab.task(NODE, 'slow')).state, 'running')
    t.equal(await lab.tapmesh(NODE, 'exec', 'slow', 'cat', '/etc/hostname'), 'inside')
    await client().removeTask('slow', true)
  })
}

lab.test('a task whose setup hangs can be stopped', t => whileSetupIsHeld(async () => {
  const started = lab.runTask(NODE, 'stuck', 'mynet', ...SLEEP)
  await untilStarting(1)
  t.match(await client().stopTask('stuck', 0), { state: 'exited', exitCode: 137 })
  await started
  await client().removeTask('stuck')
}))

lab.test('a stop does not wait for pending starts', async t => {
  const create = (name: string, replicas: number) => client().createService(
    { name, replicas, command: SLEEP, networks: [{ network: 'mynet' }], constraints: [`node.hostname==${NODE}`] })
  await create('old', 1)
  await untilRunning(lab, NODE, 'old', 1)
  await lab.runTask(NODE, 'single', 'mynet', ...SLEEP)
  await whileSetupIsHeld(async () => {
    await create('many', 2 * STARTS_AT_ONCE)
    await untilStarting(STARTS_AT_ONCE)
    t.match(await client().stopTask('single'), { state: 'exited' })
    await client().removeService('old')
    await until('its task is removed', async () =>
      !(await client().tasks()).some(({ name }) => name.startsWith('old.')))
    t.equal((await starting()).length, STARTS_AT_ONCE, 'the other starts are still pending')
  })
  await untilRunning(lab, NODE, 'many', 2 * STARTS_AT_ONCE)
  await client().removeService('many')
  await client().removeTask('single')
  await until('no task is left', async () => (await client().tasks()).length === 0)
})

lab.test('a daemon removes a task whose setup its predecessor did not see finish', t => whileSetupIsHeld(async () => {
  const started = lab.runTask(NODE, 'orphan', 'mynet', ...SLEEP).catch(() => null)
  await untilStarting(1)
  await lab.daemon(NODE, 'kill')
  await started
  await lab.daemon(NODE, 'start')
  t.same(await client().tasks(), [])
  t.equal((await lab.run(NODE, 'pgrep', '-f', 'task-shim')).code, 1)
  await untilEqual(lab)
}))

lab.test("a task has no mounts of other tasks' namespace names, unless it asks for them", async t => {
  await lab.runTask(NODE, 'first', 'mynet', ...SLEEP)
  await lab.tapmesh(NODE, 'run', '-d', '--name', 'tool', '--network', 'mynet', '-v', '/run/netns:/run/netns',
    '--', ...SLEEP)
  t.notMatch(await lab.tapmesh(NODE, 'exec', 'first', 'cat', '/proc/self/mountinfo'), /\/run\/netns\/tm-/)
  t.match(await lab.tapmesh(NODE, 'exec', 'tool', 'nsenter', '--net=/run/netns/tm-first', 'ip', 'link'), /eth0/)
  for (const name of ['first', 'tool']) await client().removeTask(name, true)
})
