// Images in tasks and services: pulled, pinned, run with a writable layer, updated without a lost request, protected
// from podman's cleanup, and reported when missing. All come from a registry in the lab.
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { untilEqual } from '../harness/cluster.ts'
import { podmanWords, pushImage } from '../harness/images.ts'
import { awaitKernelState, type KernelState, kernelState } from '../harness/kernel-state.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE, underLoad } from '../harness/request-load.ts'
import { liveTasksOf, serviceOf, untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { DEADLINE_MS, until, within } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', registry: true,
  needs: { tools: ['podman', 'docker-registry', 'crun', 'curl', 'python3', 'tc'], files: ['/bin/busybox'] } })
const NODE = 'node1'

const tapmesh = (...words: string[]) => lab.tapmesh(NODE, ...words)
const run = (...words: string[]) => lab.run(NODE, 'tapmesh', 'run', '--rm', '--network', 'mynet', ...words)
const tasksOf = (name: string) => lab.api<ServiceTaskView[]>(NODE, `services/${name}/tasks`)
const urls = ['192.168.56.11', '192.168.56.12'].map(address => `http://${address}:8080/`)

let before: KernelState
let silentCreated: Promise<unknown>

/** bcrypt of "secret". */
const SECRET_HASH = '$2b$05$xlyuBPIxkbYY5N.CXHfom.zZaiJE8R3HPWWWB9kx/ErbRx4vwaEua'
/** A registry that requires a password, and one that accepts connections and never responds. */
const REGISTRIES = `cat >/run/closed.yml <<'YAML'
version: 0.1
storage: {filesystem: {rootdirectory: /var/lib/tapmesh-registry}}
auth: {htpasswd: {realm: lab, path: /run/users}}
http: {addr: "192.168.56.1:5001"}
YAML
echo 'joe:${SECRET_HASH}' >/run/users
exec >/dev/null 2>&1 # who goes on in the background would hold the output of this shell
docker-registry serve /run/closed.yml & exec python3 -c "import socket, time
s = socket.create_server(('192.168.56.1', 5002)); time.sleep(1000)"`

lab.test('a registry with two images', async t => {
  await lab.createNetwork('mynet', [NODE])
  before = await kernelState(lab, NODE)
  lab.start('client', 'bash', '-c', REGISTRIES)
  for (const node of lab.nodes) {
    await lab.sh(node, `for port in 5001 5002; do printf '[[registry]]\nlocation = "registry:%s"\ninsecure = true\n' $port; done >>/etc/containers/registries.conf`)
  }
  await until('the registries listen', async () =>
    (await lab.sh('client', 'ss -Hltn')).match(/:500[12] /g)?.length === 2)
  // Started early, because a pull from this registry takes long to time out.
  silentCreated = lab.start(NODE, 'tapmesh', 'service', 'create', '-d', '--name', 'silent', 'registry:5002/web:1').ended
  await pushImage(lab, NODE, 'web:1', { word: 'one', changes: ['ENV A=b', 'VOLUME /data', 'WORKDIR /www'] })
  await pushImage(lab, NODE, 'web:2', { word: 'two' })
  t.match(await tapmesh('image', 'pull', 'web:1'), 'registry:5000/web:1')
  t.match(await tapmesh('images'), /^REPOSITORY +TAG +IMAGE ID +CREATED +SIZE\nregistry:5000\/web +1 +[0-9a-f]{12} .* ago +[\d.]+MiB$/)
})

lab.test('a task sees the files, environment, working directory and volumes of its image, and is filtered', async t => {
  const { stdout } = await run('-e', 'C=d', 'web:1', 'sh', '-c',
    'echo "$A $C $PWD $(id -u)"; cat /data/file; grep Seccomp: /proc/self/status; : >/www/mine; ls /www')
  t.equal(stdout, 'b d /www 0\nfirst\nSeccomp:\t2\nindex.html\nmine\n')
  t.equal((await run('web:1', 'ls')).stdout, 'index.html\n', 'each has a layer of its own')
  t.equal((await run('--entrypoint', 'echo a', 'web:1', 'b')).stdout, 'a b\n')
  t.equal((await run('--read-only', 'web:1', 'sh', '-c', '(: >/www/a) 2>/dev/null || (: >/data/a) && echo data')).stdout, 'data\n')
  t.equal((await run('-u', 'web', 'web:1', 'id', '-un')).stdout, 'web\n')
  t.equal(await tapmesh('volume', 'ls', '-q'), '')
  // The name of a host program still runs that program.
  t.equal((await run('hostname')).code, 0)
  t.match(await run('--', 'web:1'),
    { code: 125, stderr: /"web:1": executable file not found in \$PATH; to run an image, omit the "--"/ })
})

lab.test('ten tasks on two nodes respond through the VIP and the published port', async t => {
  await tapmesh('service', 'create', '-q', '--name', 'app', '--network', 'mynet', '--replicas', '10', '-p', '8080:80',
    '--stop-grace-period', '3s', '--update-monitor', '1s', 'web:1')
  const tasks = await untilRunning(lab, NODE, 'app', 10)
  t.equal(new Set(tasks.map(task => task.node!.name)).size, 2)
  await untilLed(lab, 'app', 10)
  for (const node of lab.nodes) await untilSteered(lab, node, 8080)
  for (const url of urls) t.equal(await lab.out('client', 'curl', '-s', url), 'Hostname: one\n')
  t.equal((await run('web:1', 'wget', '-qO-', 'http://app/')).stdout, 'Hostname: one\n')
  t.match(await tapmesh('service', 'ls'), / 10\/10 +web:1 +\*:8080->80\/tcp/)
  t.match(await tapmesh('service', 'inspect', '-f', '{{.Spec.TaskTemplate.ContainerSpec.Image}}', 'app'),
    /^web:1@sha256:[0-9a-f]{64}$/)
})

lab.test('an update to another image loses no request', async t => {
  const { answers, faults, hosts } = await underLoad(lab, urls, async untilServers => {
    await tapmesh('service', 'update', '-q', '--image', 'web:2', '--update-parallelism', '5', '--update-order',
      'start-first', 'app')
    await untilServers(2)
  }, { ...ADAPTIVE, perSecond: 50 })
  t.same(faults, [], `${answers} answers`)
  t.same(Object.keys(hosts).sort(), ['one', 'two'])
  t.equal((await serviceOf(lab, NODE, 'app')).update!.state, 'completed')
})

lab.test('tasks keep running when podman cleans up, and when crun and the daemon are killed', async t => {
  // An empty default store: podman cannot open the machine's own through the lab's overlay.
  await lab.out(NODE, 'unshare', '--mount', 'sh', '-ec',
    'mkdir -p /var/lib/containers; mount -t tmpfs containers /var/lib/containers; podman system prune -af')
  await lab.out(NODE, ...podmanWords, 'system', 'prune', '-af')
  // Even a cleanup aimed at the daemon's own store does not remove their files.
  await lab.run(NODE, 'podman', '--root', '/var/lib/tapmesh/images/store', '--runroot', '/run/tapmesh/images',
    '--storage-driver', 'overlay', 'image', 'prune', '-af')
  await until('the tasks of the old image have ended', async () => (await lab.client(NODE).tasks())
    .every(({ image, state }) => state === 'exited' || image?.startsWith('web:1') !== true)
    && (await tasksOf('app')).every(({ state }) => state !== 'draining'))
  const victim = (await liveTasksOf(lab, NODE, 'app')).find(({ node }) => node!.name === NODE)!
  const { pid: shim } = await lab.task(NODE, victim.container!)
  await lab.sh(NODE, `kill -KILL "$(pgrep -P ${shim} -x crun)"`)
  await until('another one runs in its place', async () =>
    (await tasksOf('app')).some(({ state }) => state === 'failed')
    && (await liveTasksOf(lab, NODE, 'app')).length === 10)
  await within('"silent" is created', silentCreated)
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  await untilEqual(lab)
  await untilRunning(lab, NODE, 'app', 10)
  await untilLed(lab, 'app', 10)
  for (const { container, node } of (await liveTasksOf(lab, NODE, 'app')).slice(0, 4)) {
    t.equal((await lab.tapmesh(node!.name, 'exec', container!, 'cat', '/www/index.html')), 'Hostname: two')
  }
  t.match(await lab.run('node2', 'tapmesh', 'rmi', 'web:2'), { code: 1, stderr: /No such image|in use by "app\./ })
})

lab.test("bad input: service ps explains a missing image in Docker's words, and other services continue", async t => {
  await pushImage(lab, NODE, 'arm:1', { architecture: 'arm64' })
  const rows: [name: string, image: string, says: RegExp][] = [
    ['absent', 'no-such:1', /^No such image: no-such:1$/],
    ['arm', 'arm:1', /platform \(linux\/arm64\) does not match the detected host platform \(linux\/amd64\)/],
    ['closed', 'registry:5001/web:1',
      /^No such image: registry:5001\/web:1 \(pull access denied; run `tapmesh login registry:5001` .*\)$/],
    ['silent', 'registry:5002/web:1', /^No such image: registry:5002\/web:1 \(no response for 30 seconds\)$/],
  ]
  await Promise.all(rows.map(async ([name, image, says]) => {
    if (name !== 'silent') await tapmesh('service', 'create', '-d', '--name', name, '--restart-delay', '2s', image)
    const task = await until(`${name} is rejected`, async () =>
      (await tasksOf(name)).find(({ state }) => state === 'rejected'), 2 * DEADLINE_MS)
    t.match(task.error, says)
  }))
  t.equal((await liveTasksOf(lab, NODE, 'app')).length, 10)
  await tapmesh('service', 'rm', 'absent', 'arm', 'silent')
  t.match(await lab.run(NODE, 'sh', '-c', 'echo wrong | tapmesh login -u joe --password-stdin registry:5001'),
    { code: 1, stderr: /invalid username\/password/ })
  for (const node of lab.nodes) {
    t.match(await lab.sh(node, 'echo secret | tapmesh login --local -u joe --password-stdin registry:5001'), 'Login Succeeded')
  }
  await untilRunning(lab, NODE, 'closed', 1)
  await lab.client(NODE).removeService('closed')
  t.notMatch(await lab.log(NODE), 'secret')
})

lab.test('two nodes pull at once, an interrupted pull is retried, and a full disk is reported', async t => {
  await pushImage(lab, NODE, 'big:1', { ballast: 40 << 20 })
  const full = await lab.sh('node2', `used=$(df -k --output=used /var/lib/tapmesh | tail -n 1)
    mount -o remount,size=$((used + 20000))k /var/lib/tapmesh; tapmesh run --network mynet big:1 2>&1 || true
    mount -o remount,size=50% /var/lib/tapmesh`)
  t.match(full, /No such image: big:1 \(no space left on device\)/)
  // So slow that no pull finishes before the registry is killed.
  await lab.sh('client', 'tc qdisc add dev eth1 root tbf rate 4mbit burst 64kbit latency 400ms')
  const pulling = Promise.all(lab.nodes.map(node => lab.tapmesh(node, 'pull', 'big:1')))
  await until('both have begun', async () => (await Promise.all(lab.nodes.map(node =>
    lab.api<{ layers: number; name: string }[]>(node, 'images/pulls')))).every(pulls => pulls.some(({ layers, name }) => name === 'big:1' && layers > 0)))
  // One script restarts the registry, so that it is back before the nodes have used up their attempts.
  lab.start('client', 'bash', '-c', `pid=$(pgrep -o -x docker-registry); mapfile -d '' words </proc/$pid/cmdline
    kill -KILL $pid; tc qdisc del dev eth1 root
    while ss -Hltn sport = :5000 | grep -q .; do sleep 0.05; done; exec "\${words[@]}" >/dev/null 2>&1`)
  t.same(await pulling, ['registry:5000/big:1', 'registry:5000/big:1'])
})

lab.test('without podman, the error names what to install', async t => {
  await lab.sh(NODE, 'mount --bind /dev/null "$(command -v podman)"')
  const answer = await run('web:1')
  t.match(answer, { code: 125, stderr: /^tapmesh: podman is not installed, .*; run `apt install podman`\n$/ })
  await lab.sh(NODE, 'umount "$(command -v podman)"')
})

lab.test("an image defines its tasks' stop signal and health check", async t => {
  const script = 'trap "exit 7" QUIT; touch /tmp/ready; while :; do sleep 0.1; done'
  await pushImage(lab, NODE, 'well:1', {
    changes: ['STOPSIGNAL SIGQUIT', `ENTRYPOINT ${JSON.stringify(['sh', '-c', script])}`],
    more: ['HEALTHCHECK --interval=500ms CMD test -e /tmp/ready'] })
  await tapmesh('run', '-d', '--name', 'well', '--network', 'mynet', 'well:1')
  await until('it is healthy', async () => (await lab.task(NODE, 'well')).health?.status === 'healthy')
  await lab.client(NODE).stopTask('well', DEADLINE_MS)
  t.match(await lab.task(NODE, 'well'), { state: 'exited', exitCode: 7, image: 'well:1' })
  await lab.client(NODE).removeTask('well')
})

lab.test('nothing is left but the images, and they can be removed', async t => {
  await lab.client(NODE).removeService('app')
  await until('all tasks are gone', async () => (await lab.client(NODE).tasks()).length === 0)
  await until('nothing is pulled', async () => (await lab.api<unknown[]>(NODE, 'images/pulls')).length === 0)
  await until('all layers are deleted', async () => await lab.sh(NODE, 'ls -A /var/lib/tapmesh/images/layers') === '')
  t.match(await tapmesh('image', 'prune', '-af'), /^Deleted Images:\n[^]*Total reclaimed space: [\d.]+MiB$/)
  t.equal(await tapmesh('images', '-q'), '')
  t.same(await awaitKernelState(lab, NODE, before), before)
})
