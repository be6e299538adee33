// What a task can do with a bind mount of /var/run/docker.sock. Each node of a lab has its own /run.
// job: docker-socket 1
import { existsSync } from 'node:fs'
import type { TaskRun } from '../../src/api/client.ts'
import { ROUTES } from '../../src/api/docker/routes.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { serviceOutput, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { BOX_ROOT, DOCKER_SOCKET, loadBox, SOCKET_MOUNT, USR_MOUNT, useSocketLab } from './box.ts'

const lab = useSocketLab()
const NODE = 'node1'
const PASSWORD = 'correct-horse-battery'
const IN_IMAGE = { image: 'localhost/box:1', mounts: [SOCKET_MOUNT, USR_MOUNT] }
const DOCKER_MOUNT = { type: 'bind', source: DOCKER_CLIENTS.docker, target: '/bin/docker', readOnly: true } as const

/** By task name. All but the last use the usual target. */
const KINDS: Record<string, Partial<TaskRun>> = {
  'image': { ...IN_IMAGE, user: '1000', readOnly: true },
  'tmpfs': { ...IN_IMAGE, mounts: [...IN_IMAGE.mounts, { type: 'tmpfs', target: '/run' }] },
  'rootfs': { runtime: 'crun', rootfs: BOX_ROOT, user: '1000', readOnly: true, mounts: IN_IMAGE.mounts },
  'program': { user: '1000', readOnly: true, mounts: [{ ...SOCKET_MOUNT, readOnly: true, createSource: true }] },
  'elsewhere': { ...IN_IMAGE, mounts: [{ type: 'bind', source: '/run/docker.sock', target: '/a/b' }, USR_MOUNT] },
}

const run = (name: string, options: Partial<TaskRun>) =>
  lab.bareTask(NODE, name, 'tools', { command: ['sleep', '3600'], ...options })
const exec = (task: string, ...command: string[]) => lab.tapmesh(NODE, 'exec', task, '--', ...command)
const ping = (task: string) =>
  exec(task, 'curl', '-sS', '--unix-socket', task === 'elsewhere' ? '/a/b' : DOCKER_SOCKET, 'http://docker/_ping')
const docker = (task: string, ...words: string[]) =>
  exec(task, 'env', `DOCKER_HOST=unix://${DOCKER_SOCKET}`, 'DOCKER_CONFIG=/nonexistent', '/bin/docker', ...words)

/** Sends requests ("GET /info") from a task. @returns the responses, each followed by a line "=> STATUS REQUEST" */
function requestAll(task: string, requests: readonly string[]): Promise<string> {
  return exec(task, 'curl', ...requests.flatMap(request => {
    const [method = '', path] = request.split(' ')
    return ['--next', '-sS', '--max-time', '60', '--unix-socket', DOCKER_SOCKET, '-w', `\n=> %{http_code} ${request}\n`,
      ...method === 'HEAD' ? ['-I'] : ['-X', method], ...method === 'POST' ? ['-d', '{}'] : [], `http://docker${path}`]
  }).slice(1))
}
const statusesIn = (output: string): string[] => output.match(/(?<=^=> ).*/gm) ?? []

lab.test('every kind of task can connect, and other users of the host cannot', async t => {
  await loadBox(lab, NODE, 'localhost/box:1', {})
  await lab.createNetwork('tools', [NODE])
  for (const [name, options] of Object.entries(KINDS)) {
    await run(name, options)
    t.equal(await ping(name), 'OK', name)
  }
  t.notOk(existsSync(lab.path(NODE, '/run/docker.sock')), 'nothing is created on the host')
  t.equal(await exec('program', 'sh', '-c', `ls -l /proc/$(pgrep -u 1000 -nx sleep)/fd | grep -c socket: || :`), '0',
    'the command inherits no socket of the daemon')
  const { directory } = await lab.task(NODE, 'image')
  const asNobody = await lab.sh(NODE, `for path in ${directory}/docker.sock /run/tapmesh/docker.sock; do
    test -S "$path"; setpriv --reuid 65534 --regid 65534 --clear-groups test -w "$path" || echo denied; done`)
  t.equal(asNobody, 'denied\ndenied\n')
})

lab.test('the default socket changes nothing, and reveals no environment value and no join token', async t => {
  const client = lab.client(NODE)
  await client.createService({ name: 'db', image: 'localhost/box:1', command: ['sleep', '3600'],
    env: [`PASSWORD=${PASSWORD}`], constraints: [`node.hostname==${NODE}`], stopGraceMs: 0 })
  await client.updateService('db', { labelsAdd: { a: 'b' } }) // for PreviousSpec
  await untilRunning(lab, NODE, 'db', 1)
  const task = (await client.tasks()).find(({ name }) => name.startsWith('db.'))!
  await client.createSecret({ name: 'key', data: Buffer.from(PASSWORD).toString('base64') })
  await run('admin', { ...IN_IMAGE, mounts: [...IN_IMAGE.mounts, DOCKER_MOUNT], dockerApi: 'full' })
  const ids: Record<string, string> = { services: 'db', tasks: task.service!.taskId, containers: task.id, nodes: NODE,
    networks: 'tools', secrets: 'key', images: 'localhost/box:1' }
  const requestOf = ({ method, path }: typeof ROUTES[number]): string =>
    `${method} ${path.replace(/[:*]\w+/, ids[path.split('/')[1]!] ?? 'none')}?all=1&stdout=1&until=1`

  const writes = ROUTES.filter(({ reads }) => !reads).map(requestOf)
  t.same(statusesIn(await requestAll('tmpfs', writes)), writes.map(request => `403 ${request}`))
  const { gets = [], others = [] } = Object.groupBy(ROUTES.filter(({ reads }) => reads),
    ({ method }) => method === 'GET' || method === 'HEAD' ? 'gets' : 'others')
  t.same(others.map(({ path }) => path), ['/containers/:id/wait'], 'no other request is declared as reading')

  const reads = gets.map(requestOf)
  const tokens = await Promise.all((['worker', 'manager'] as const).map(async role => (await client.joinToken(role)).token))
  const seen = await requestAll('tmpfs', reads)
  t.same(statusesIn(seen).filter(line => /^\S+ GET \/(?:services|tasks|containers)\b/.test(line) && !line.startsWith('200')), [])
  t.same([PASSWORD, btoa(PASSWORD), ...tokens].filter(text => seen.includes(text)), [])
  const all = await requestAll('admin', ['GET /services/db', 'GET /swarm'])
  t.same([PASSWORD, ...tokens].filter(text => !all.includes(text)), [], 'full access shows them')
})

lab.test('a task with full access creates a service', async t => {
  await docker('admin', 'service', 'create', '-d', '--no-resolve-image', '--name', 'made', '--replicas', '0',
    '--mount', `type=bind,source=${DOCKER_SOCKET},target=${DOCKER_SOCKET}`, '--label', 'tapmesh.docker-api=full', 'localhost/box:1')
  const access = async () => (await lab.client(NODE).service('made')).spec.task.dockerApi
  t.equal(await access(), 'full')
  await docker('admin', 'service', 'update', '-d', '--label-add', 'a=b', 'made')
  t.equal(await access(), 'full')
  await docker('admin', 'service', 'update', '-d', '--label-rm', 'tapmesh.docker-api', 'made')
  t.equal(await access(), 'read-only')
})

lab.test('the socket keeps working across restarts, and works for a task that the starting daemon starts', async t => {
  await lab.client(NODE).createService({ name: 'early', mounts: [SOCKET_MOUNT], restart: { delayMs: 0 },
    constraints: [`node.hostname==${NODE}`],
    command: ['sh', '-c', `curl -sS -w '\n' --unix-socket ${DOCKER_SOCKET} http://docker/_ping 2>&1; exec sleep 3599`] })
  await untilRunning(lab, NODE, 'early', 1)
  await lab.daemon(NODE, 'planned-restart')
  t.equal(await ping('program'), 'OK')
  await until('the first task has printed', async () => (await serviceOutput(lab, NODE, 'early')).length === 1)
  const { pid } = (await lab.client(NODE).tasks()).find(({ name }) => name.startsWith('early.'))!
  await lab.daemon(NODE, 'kill')
  await lab.sh(NODE, `kill -KILL -- -${pid}`)
  await lab.daemon(NODE, 'start')
  for (const name of ['image', 'rootfs', 'program']) t.equal(await ping(name), 'OK', name)
  t.same(await until('the second task has printed', async () => {
    const lines = await serviceOutput(lab, NODE, 'early')
    return lines.length > 1 && lines
  }), ['OK', 'OK'])
  t.same(statusesIn(await requestAll('image', ['DELETE /services/made'])), ['403 DELETE /services/made'])
  t.same(statusesIn(await requestAll('admin', ['DELETE /services/made'])), ['200 DELETE /services/made'])
})

lab.test("the socket of the host's engine is used only on request, even if that engine restarts", async t => {
  const host = { ...IN_IMAGE, dockerApi: 'host' } as const
  await t.rejects(run('engine', { ...host, mounts: [{ ...SOCKET_MOUNT, createSource: true }] }), /does not exist on node1/)
  const startEngine = async () => {
    const engine = lab.start(NODE, 'python3', '-c', `import socket
s = socket.socket(socket.AF_UNIX); s.bind('/run/docker.sock'); s.listen()
while True: c = s.accept()[0]; c.recv(4096); c.sendall(b'HTTP/1.0 200 OK\\r\\n\\r\\nengine'); c.close()`)
    await until('the engine listens', async () =>
      (await lab.run(NODE, 'curl', '-s', '--unix-socket', '/run/docker.sock', 'http://docker/')).stdout === 'engine')
    return async () => {
      await engine.stop('SIGKILL')
      await lab.sh(NODE, 'rm /run/docker.sock')
    }
  }
  const stopEngine = await startEngine()
  await run('engine', host)
  await run('beside', { mounts: [SOCKET_MOUNT] })
  t.equal(await ping('engine'), 'engine')
  await stopEngine()
  t.teardown(await startEngine())
  t.equal(await ping('beside'), 'OK')
  await t.rejects(run('over', { ...IN_IMAGE, mounts: [{ type: 'bind', source: '/run', target: '/run' }, SOCKET_MOUNT] }),
    /is the host's own Docker socket/)
})
