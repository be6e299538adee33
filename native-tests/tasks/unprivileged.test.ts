// What a task with --user cannot do: read the cluster's keys, use the API, or make root act on its input.
// job: task-privileges
import type { TaskRun } from '../../src/api/client.ts'
import { makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { taskOutput } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', needs: { tools: ['crun', 'curl'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const CA_KEY = '/var/lib/tapmesh/identity/ca.key'
/** Runs a command that inherits a descriptor of the key. */
const WITH_KEY = ['bash', '-c', `exec "$@" 200<${CA_KEY}`, 'bash']
const DOCKER_SOCKET = '/run/tapmesh/docker.sock'
/** Only `nobody` and a process with root's capabilities can create files here. */
const TRACES = '/var/lib/traces'
/** Programs with the names of the helpers, which leave a file in TRACES. */
const PLANTED = '/var/lib/planted'
const ENV = [`PATH=${PLANTED}:/usr/bin:/bin`, 'LD_DEBUG=libs', `LD_DEBUG_OUTPUT=${TRACES}/loader`, 'a.b=c d']
const MOUNTS = [{ type: 'bind', source: PLANTED, target: '/usr/local/bin' } as const]
const KINDS: Record<string, Partial<TaskRun>> = {
  user: { user: 'nobody' },
  mounts: { user: 'nobody', mounts: MOUNTS, workdir: '/usr' },
  dropped: { capDrop: ['ALL'] },
  rootfs: { user: '65534', runtime: 'crun', rootfs: '/var/lib/box' },
  namespace: { user: 'nobody', command: [], health: undefined },
}

const start = (name: string, options: Partial<TaskRun>) =>
  lab.bareTask(NODE, name, 'mynet', { command: ['sleep', '1000'], ...options })
const exec = (...words: string[]) => lab.run(NODE, ...WITH_KEY, 'tapmesh', 'exec', ...words)
const checked = (name: string) =>
  until(`${name} is checked`, async () => (await lab.task(NODE, name)).health?.output || false)
const post = (path: string, body: object) =>
  lab.out(NODE, 'curl', '-sSf', '--unix-socket', DOCKER_SOCKET, '-d', JSON.stringify(body), `http://docker${path}`)

async function dockerExec(task: string, Cmd: string[], Tty = false): Promise<string> {
  const { Id } = JSON.parse(await post(`/containers/${task}/exec`, { Cmd, Tty, AttachStdout: true }))
  return post(`/exec/${Id}/start`, { Tty })
}

lab.test('a daemon with an inherited descriptor, a root file system and planted programs', async () => {
  await lab.daemon(NODE, 'stop')
  lab.start(NODE, ...WITH_KEY, 'tapmesh', 'daemon', '--config', '/etc/tapmesh/tapmesh.yaml')
  await until('the daemon', () => lab.status(NODE).then(() => true, () => false))
  await lab.createNetwork('mynet', [NODE])
  await makeRootfs(lab, NODE, '/var/lib/box')
  await lab.sh(NODE, `install -d -o nobody -m 700 ${TRACES}; mkdir -m 755 ${PLANTED}
    for name in mount umount nsenter setpriv stat; do
      printf '#!/bin/sh\\n: >${TRACES}/%s\\nexec /usr/bin/%s "$@"\\n' $name $name >${PLANTED}/$name
    done; chmod 755 ${PLANTED}/*`)
})

for (const [name, options] of Object.entries(KINDS)) {
  lab.test(`${name}: the environment reaches the command, and no program that has root's privileges`, async t => {
    await start(name, { env: ENV, health: { command: ['env'], intervalMs: 200 }, ...options })
    const seen = [(await exec(name, 'env')).stdout]
    for (const tty of [false, true]) seen.push(await dockerExec(name, ['env'], tty))
    if (name === 'user') seen.push((await exec('-t', name, 'env')).stdout)
    if (name !== 'namespace') await checked(name)
    t.equal(await lab.sh(NODE, `find ${TRACES} -uid 0 -print -delete`), '', 'root has created no file')
    t.same(seen.filter(output => !output.includes('a.b=c d')), [])
    await lab.client(NODE).removeTask(name, true)
  })
}

lab.test('the task, its check and exec have no capability, descriptor, key or API socket', async t => {
  const probe = ['sh', '-c', `echo $(id -u) $(grep -E '^Cap(Inh|Prm|Eff|Amb)' /proc/self/status | cut -f2 | sort -u) \
    $(ls /proc/self/fd) $(cat ${CA_KEY} 2>&1 | grep -o 'Permission denied') \
    $(for api in tapmesh docker; do curl -s --unix-socket /run/tapmesh/$api.sock http://d/; echo $?; done)
    exec "$@"`, 'sh']
  // Descriptor 3 is the directory that ls reads, and curl exits with 7 when it cannot connect.
  const expected = '65534 0000000000000000 0 1 2 3 Permission denied 7 7'
  await lab.sh(NODE, `test -S /run/tapmesh/tapmesh.sock; test -S ${DOCKER_SOCKET}`)
  await start('probe', { user: 'nobody', capAdd: ['ALL'], command: [...probe, 'sleep', '1000'],
    health: { command: probe, intervalMs: 200 } })
  t.equal(await until('its output', async () => await taskOutput(lab, NODE, 'probe') || false), expected)
  t.equal(await checked('probe'), `${expected}\n`)
  t.equal((await exec('probe', '--', ...probe)).stdout, `${expected}\n`)
  t.equal(await dockerExec('probe', probe, true), `${expected}\r\n`)
  await lab.client(NODE).removeTask('probe', true)
})

lab.test("a working directory may be below a private one, but the user's link does not lead there", async t => {
  await lab.sh(NODE, `install -d -m 700 /var/lib/private; install -d -m 755 /var/lib/private/app
    echo hunter2 >/var/lib/private/app/file; chmod 644 /var/lib/private/app/file
    install -d -o nobody /var/lib/home; ln -s /var/lib/private/app /var/lib/home/link`)
  const read = (workdir: string) =>
    lab.run(NODE, 'tapmesh', 'run', '--rm', '--network', 'mynet', '-u', 'nobody', '-w', workdir, '--', 'cat', 'file')
  t.match(await read('/var/lib/private/app'), { code: 0, stdout: 'hunter2\n' })
  const refused = { code: 125, stdout: /^$/, stderr: /cannot enter the working directory \/var\/lib\/home\/link/ }
  t.match(await read('/var/lib/home/link'), refused)
  await start('linked', { user: 'nobody' })
  t.match(await exec('-w', '/var/lib/home/link', 'linked', 'cat', 'file'), { ...refused, code: 127 })
  await lab.client(NODE).removeTask('linked', true)
})

lab.test("the lab's own daemon runs again", async () => {
  await lab.sh(NODE, 'pid=$(cat /run/tapmesh/tapmesh.pid); kill $pid; tail --pid=$pid -s 0.1 -f /dev/null')
  await lab.daemon(NODE, 'start')
})
