// Where containers must behave as Docker's do, with images that are unusual or hostile, and shared registry logins.
// It makes node2 a worker, so it is the last file of its lab.
// job: containers 5
import { joinThrough, untilEqual } from '../harness/cluster.ts'
import { AUTH, PASSWORD, REGISTRY, startCraftedRegistry, USER } from '../harness/crafted-registry.ts'
import { useLab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['podman', 'crun', 'curl', 'tar'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const PLAIN = `${REGISTRY}/plain:1`

const client = () => lab.client(NODE)
const tapmesh = (...words: string[]) => lab.tapmesh(NODE, ...words)
const run = (...words: string[]) => tapmesh('run', '--rm', '--network', 'mynet', ...words)
const start = (name: string, image: string) => lab.bareTask(NODE, name, 'mynet', { image: `${REGISTRY}/${image}` })
const healthOf = async (name: string) => (await lab.task(NODE, name)).health

let digests: Record<string, string>

lab.test('an image with two tags is listed once, and found by its id', async t => {
  digests = await startCraftedRegistry(lab)
  await lab.createNetwork('mynet', [NODE])
  const { id } = await client().pullImage(PLAIN)
  await client().pullImage(`${REGISTRY}/plain:2`)
  t.equal((await client().images()).filter(image => image.id === id).length, 1)
  t.same((await client().removeImage(id.slice(0, 12), true)).deleted, [id])
})

lab.test('a service pins the list of a multi-platform image, and no list of another repository', async t => {
  for (const name of ['multi-oci', 'multi-docker', 'mirrored']) {
    const { service } = await client().createService({ name, image: `${REGISTRY}/${name}:1`, replicas: 0 })
    t.equal(service.spec.image?.reference, `${REGISTRY}/${name}@${digests[`${name}:1`]}`)
    await client().removeService(name)
  }
})

lab.test('a container has the files that Docker adds, and variables from a file', async t => {
  await lab.sh(NODE, `printf 'A=file\\nB=file\\n' >/run/vars`)
  t.equal(await run('--env-file', '/run/vars', '-e', 'B=option', PLAIN, 'sh', '-c',
    'echo $A $B; ls /.dockerenv; readlink /etc/mtab'), 'file option\n/.dockerenv\n/proc/mounts')
})

lab.test('a container reads its limits in its own cgroups, and cannot change them', async t => {
  t.equal(await run('--pids-limit', '77', PLAIN, 'sh', '-c', `cut -d: -f3 /proc/self/cgroup | sort -u
    cd /sys/fs/cgroup; [ -e pids.max ] || cd pids; cat pids.max; (echo 99 >pids.max) 2>&1 | grep -o 'Read-only.*'`),
  '/\n77\nRead-only file system')
}, { limits: ['pids'] })

lab.test('device files of an image cannot be opened, in a volume or a read-only container either', async t => {
  const script = 'for at in /zero /data/zero; do head -c 1 $at 2>&1 | grep -o "Permission denied"; done; true'
  for (const options of [['-v', '/data'], ['--read-only']]) {
    t.equal(await run(...options, `${REGISTRY}/device:1`, 'sh', '-c', script), 'Permission denied\nPermission denied',
      options.join(' '))
  }
})

lab.test('an image whose /etc/group is a FIFO runs', async t => {
  t.equal(await run(`${REGISTRY}/fifo:1`, 'id', '-u'), '1000')
})

lab.test('the check of an OCI image counts, with the times that were given', async t => {
  await start('oci', 'checked-oci:1')
  await until('it is unhealthy', async () => (await healthOf('oci'))?.status === 'unhealthy')
  await client().removeTask('oci', true)
  await tapmesh('service', 'create', '-d', '--name', 'late', '--constraint', `node.hostname==${NODE}`,
    '--stop-grace-period', '0', '--health-start-period', '1h', '--health-interval', '200ms',
    `${REGISTRY}/checked-oci:1`)
  const { name } = await until('its check has failed', async () => (await client().tasks())
    .find(task => task.name.startsWith('late.') && task.health?.output.trim() === 'checked'))
  t.match(await healthOf(name), { status: 'starting', failures: 0 })
  await tapmesh('exec', name, 'touch', '/tmp/up')
  await untilRunning(lab, NODE, 'late', 1)
  await client().removeService('late')
  t.match(await lab.run(NODE, 'tapmesh', 'run', '--network', 'mynet', '--health-retries', '5', PLAIN),
    { code: 2, stderr: /require --health-cmd or --health-tcp: image .*plain:1 has no health check/ })
  const { pending } = await client().createService({ name: 'unused', image: PLAIN, replicas: 0,
    health: { retries: 5 } })
  t.match(pending.join(), /health options have no effect/)
  await client().removeService('unused')
})

lab.test('a config can be the entrypoint of a container, and the program of a plain command', async t => {
  await lab.sh(NODE, `printf '#!/bin/sh\\necho ran\\n' | tapmesh config create entry -`)
  const config = ['--config', 'source=entry,target=/run/entry.sh,mode=0555']
  t.equal(await run(...config, '--entrypoint', '/run/entry.sh', PLAIN), 'ran')
  t.equal(await run(...config, '--', '/run/entry.sh'), 'ran')
  const { missing } = await client().createService({ name: 'entry', command: ['/run/entry.sh'], replicas: 0,
    configs: [{ name: 'entry', target: '/run/entry.sh', mode: 0o555 }] })
  t.equal(missing, undefined)
  await client().removeService('entry')
})

lab.test('a plain command mounts a volume where the host has no directory', async t => {
  const mounts = ['-v', 'kept:/no-such-data', '--tmpfs', '/var/lib/no-such/memory']
  await tapmesh('run', '-d', '--name', 'plain', '--network', 'mynet', ...mounts, '-w', '/no-such-data', '--',
    'sh', '-c', 'echo host >/run/seen; : >/var/lib/no-such/memory/a; echo kept >file; exec sleep 1000')
  await until('exec sees the volume', async () =>
    (await lab.run(NODE, 'tapmesh', 'exec', 'plain', 'cat', '/no-such-data/file')).stdout === 'kept\n')
  t.equal(await lab.sh(NODE, 'cat /run/seen; ls -d /no-such-data /var/lib/no-such 2>/dev/null || true'), 'host\n')
  await client().removeTask('plain', true)
  t.match(await lab.run(NODE, 'tapmesh', 'run', '--rm', '--network', 'mynet', '--read-only', ...mounts, '--',
    'sh', '-c', 'cat /no-such-data/file; ls /sys/class/net/lo/mtu; touch /new 2>/dev/null || exit 23'),
  { code: 23, stdout: /^kept\n\/sys\/class\/net\/lo\/mtu\n$/ })
})

lab.test('a restart keeps edits of /etc/hosts and a long check, in spite of an invalid record', async t => {
  await start('long', 'long-check:1')
  await until('crun has created the container', async () =>
    (await lab.run(NODE, 'tapmesh', 'exec', 'long', 'sh', '-c', ':')).code === 0)
  await tapmesh('exec', 'long', 'sh', '-c', 'echo "10.9.9.9 mine" >>/etc/hosts')
  await lab.daemon(NODE, 'kill')
  await lab.out(NODE, process.execPath, '-e', `new (require('node:sqlite').DatabaseSync)('/var/lib/tapmesh/state.db')
    .prepare('INSERT INTO records VALUES (?, ?, ?)').run('tasks', 'x', '{"name":"broken"}')`)
  await lab.daemon(NODE, 'start')
  await until('it is healthy', async () => (await healthOf('long'))?.status === 'healthy')
  t.match(await tapmesh('exec', 'long', 'cat', '/etc/hosts'), /\n10\.9\.9\.9 mine$/)
  t.match(await lab.log(NODE), /skipped invalid record.*broken|broken.*skipped invalid record/)
  t.match((await lab.run(NODE, 'tapmesh', 'doctor')).stdout, /state\.damaged-[0-9a-f]+\.json/)
  t.match(await lab.sh(NODE, 'cat /var/lib/tapmesh/state.damaged-*.json'), '{"name":"broken"}')
  await client().removeTask('long', true)
})

lab.test('the Docker API checks and uses the credentials of a client without keeping them', async t => {
  const post = (path: string, ...words: string[]) => lab.out(NODE, 'curl', '-s', '-w', '%{http_code}', '-X', 'POST',
    '--unix-socket', '/run/tapmesh/docker.sock', ...words, `http://docker${path}`)
  const login = (password: string) => JSON.stringify({ username: USER, password, serveraddress: REGISTRY })
  t.match(await post('/auth', '-d', login('wrong')), /invalid username.*401$/s)
  t.match(await post('/auth', '-d', login(PASSWORD)), /Login Succeeded.*200$/s)
  const pull = `/images/create?fromImage=${REGISTRY}/private/app:3`
  t.match(await post(pull), /access denied/)
  t.match(await post(pull, '-H', `X-Registry-Auth: ${Buffer.from(login(PASSWORD)).toString('base64url')}`), /200$/)
  t.equal((await lab.run(NODE, 'grep', '-rlF', '-D', 'skip', AUTH, '--exclude-dir=overlay', '/var/lib/tapmesh',
    '/run/tapmesh')).stdout, '')
})

lab.test("a manager's login reaches a worker only for its services, and is on no disk in clear", async t => {
  const login = { registry: REGISTRY, username: USER, password: PASSWORD }
  const image = (tag: number) => `${REGISTRY}/private/app:${tag}`
  const create = (name: string, ...words: string[]) => tapmesh('service', 'create', '-d', '--name', name,
    '--stop-grace-period', '0', '--constraint', 'node.hostname==node2', ...words)
  await untilEqual(lab)
  await lab.tapmesh('node2', 'leave')
  await joinThrough(lab, NODE, 'node2', 'worker')
  await client().logIn(login)
  await untilEqual(lab)
  await t.rejects(lab.client('node2').pullImage(image(1)), /access denied/)
  await create('one', image(1))
  await untilRunning(lab, NODE, 'one', 1)
  for (const node of lab.nodes) {
    const found = await lab.run(node, 'grep', '-rlF', '-D', 'skip', '-e', AUTH, '-e', PASSWORD,
      '--exclude-dir=overlay', '/var/lib/tapmesh', '/run/tapmesh')
    t.equal(found.stdout, '', node)
  }
  for (const node of lab.nodes) t.notMatch(await lab.log(node), new RegExp(`${AUTH}|${PASSWORD}`))

  await client().logOut(REGISTRY)
  await client().logIn({ ...login, local: true })
  await untilEqual(lab)
  t.same(await client().secrets(), [])
  await t.rejects(lab.client('node2').pullImage(image(2)), /access denied/)
  await create('two', '--with-registry-auth', image(2))
  await untilRunning(lab, NODE, 'two', 1)
})
