// The socket that a task gets for a bind mount of /var/run/docker.sock, and the option that sets its access.
import { closeSync, openSync, readFileSync, statSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { dockerClient, swarmLab } from './docker.test-kit.ts'
import { taskServer } from './task-socket.ts'

const SOCKET = { type: 'bind', source: '/var/run/docker.sock', target: '/var/run/docker.sock' } as const
const TASK = { networks: [{ network: 'mynet' }], command: ['sleep', '60'] }

/** The directory of a task is too long for a socket address. */
function clientIn(t: ExecutionContext, directory: string) {
  const fd = openSync(directory, 'r')
  t.teardown(() => closeSync(fd))
  return dockerClient(`/proc/self/fd/${fd}/docker.sock`)
}

test('a request waits until a daemon serves the socket, and the next daemon serves the same one', async t => {
  const { client, control, log, serveTaskSockets } = await swarmLab(t)
  const { directory, dockerApi } = await client.runTask({ ...TASK, mounts: [SOCKET] })
  t.is(dockerApi, 'read-only')
  t.deepEqual([directory, `${directory}/docker.sock`].map(path => statSync(path).mode & 0o777), [0o700, 0o666])
  const docker = clientIn(t, directory)
  for (let daemons = 0; daemons < 2; daemons += 1) {
    const pong = docker.get('/_ping')
    const served = serveTaskSockets(taskServer(control, log))
    t.is(await pong, 'OK')
    await served.close()
  }
})

test('a task is served with its own access until it ends', async t => {
  const { client, serveTaskSockets } = await swarmLab(t)
  const events: string[] = []
  const served = serveTaskSockets(async ({ access, fd, task }) => {
    events.push(`${task} ${access}`)
    return { close: async () => void (closeSync(fd), events.push(`${task} closed`)) }
  })
  await client.runTask({ ...TASK, name: 'plain' })
  await client.runTask({ ...TASK, name: 'writable', mounts: [{ ...SOCKET, source: '/run//docker.sock' }] })
  await client.runTask({ ...TASK, name: 'admin', mounts: [{ ...SOCKET, readOnly: true }], dockerApi: 'full' })
  await client.stopTask('admin')
  t.deepEqual(events, ['writable read-only', 'admin full', 'admin closed'])
  await served.close()
  t.is(events.at(-1), 'writable closed')
})

test('a socket that cannot be served is reported by doctor, and tried again', async t => {
  const { client, serveTaskSockets } = await swarmLab(t)
  let isBroken = true
  let isServed = false
  const served = serveTaskSockets(async ({ fd }) => {
    closeSync(fd)
    if (isBroken) throw new Error('it broke')
    isServed = true
    return { async close() {} }
  })
  t.teardown(served.close)
  const findings = async () => (await client.doctor()).checks.find(({ name }) => name === 'background')!.findings
  await client.runTask({ ...TASK, name: 'proxy', mounts: [SOCKET] })
  t.regex((await findings())[0]!.text, /failed to serve the Docker API to a task for \d+ s: task "proxy": it broke$/)
  isBroken = false
  await until(() => isServed, 'the next attempt')
  t.deepEqual(await findings(), [])
})

test("a host program gets a copy of /run without the host's socket", async t => {
  const { client } = await swarmLab(t)
  const { directory } = await client.runTask({ ...TASK, mounts: [{ ...SOCKET, target: '/run/docker.sock' }] })
  t.deepEqual(readFileSync(`${directory}/mounts`, 'utf8').split('\n').filter(line => line.includes('docker.sock')), [
    'mirror /run docker.sock', 'make_file /run/docker.sock',
    `mount_bind ${directory}/docker.sock /run/docker.sock rprivate`,
  ])
})

test('run refuses an access level that has no effect, and a mount point on the host', async t => {
  const { client } = await swarmLab(t)
  await t.throwsAsync(client.runTask({ ...TASK, dockerApi: 'full' }), { message: /docker\.sock is not mounted/ })
  await t.throwsAsync(client.runTask({ ...TASK, mounts: [SOCKET], labels: { 'tapmesh.docker-api': 'full' } }),
    { message: /specify --docker-api/ })
  await t.throwsAsync(client.runTask({ ...TASK, mounts: [{ type: 'bind', source: '/run', target: '/mnt' },
    { ...SOCKET, target: '/mnt/docker.sock' }] }), { message: /is the host's own Docker socket/ })
  t.deepEqual(await client.tasks(), [])
})

test('a refused write names the label that grants it, and so does the doctor until the run ends', async t => {
  const { client, control, docker, log, serveTaskSockets } = await swarmLab(t)
  const served = serveTaskSockets(taskServer(control, log))
  t.teardown(() => served.close())
  await control.tasks.images.pull('app:1')
  await docker.post('/containers/create?name=c',
    { Image: 'app:1', HostConfig: { NetworkMode: 'mynet', Binds: ['/var/run/docker.sock:/var/run/docker.sock'] } })
  await docker.post('/containers/c/start')
  const findings = async () => (await client.doctor()).checks.find(({ name }) => name === 'docker-socket')!.findings
  t.deepEqual(await findings(), [])
  const { body, status } = await clientIn(t, (await client.task('c')).directory).call('DELETE', '/volumes/v')
  const advice = /recreate the container with the label tapmesh.docker-api=full/
  t.is(status, 403)
  t.regex(body.message, advice)
  t.regex(JSON.stringify(await findings()), new RegExp(`task c was refused DELETE /volumes.*${advice.source}`))
  await docker.post('/containers/c/restart')
  t.deepEqual(await findings(), [])
})
