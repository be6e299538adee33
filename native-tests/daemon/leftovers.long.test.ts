// What a daemon repairs: devices and namespace names that somebody removed, and tasks that were only half made when
// it was killed.
import { makeRandom, pick } from '../../src/base/prng.ts'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { SOCKET, useLab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, timers: { reconcileSeconds: 1 }, needs: { tools: ['ping', 'curl', 'pgrep', 'sysctl'] } })
const NODE = 'node1'
const KILLS = 20
const WINDOW_FACTOR = 1.4
const SEED = 20_260_101

const pidOf = async (name: string) => (await lab.task(NODE, name)).pid
const removeTask = (name: string) => lab.client(NODE).removeTask(name, true)

lab.test('a task on each of two nodes', async () => {
  await lab.createNetwork('mynet', lab.nodes)
  await lab.runTask(NODE, 'echo', 'mynet,ip=10.0.1.11', 'sleep', '100000')
  await lab.bareTask('node2', 'user', 'mynet,ip=10.0.1.12')
  await untilReached(lab, 'node2/user', '10.0.1.11')
})

lab.test('a device that somebody took away is made again', async t => {
  await lab.out(NODE, 'ip', '-n', 'tm-echo', 'link', 'delete', 'dev', 'eth0')
  await untilReached(lab, 'node2/user', '10.0.1.11')
  t.match(JSON.parse(await lab.out('node1/echo', 'ip', '-j', 'link', 'show', 'dev', 'eth0')),
    [{ address: '02:42:0a:00:01:0b', mtu: 1450 }])
})

lab.test('the routes of a task without NET_ADMIN are restored, but not a subnet route that was replaced', async t => {
  await lab.createNetwork('dual', [NODE], { subnet: '10.70.0.0/24', subnet6: 'fd00:70::/64', ipv6: true })
  await lab.bareTask(NODE, 'router', 'dual,ip=10.70.0.5', { command: ['sleep', '100000'], capDrop: ['NET_ADMIN'] })
  const inTask = (script: string) => lab.shWithDaemonPaused(NODE, `ip netns exec tm-router sh -ec '${script}'`)
  const routes = async () => {
    const lists = await Promise.all(['-4', '-6'].map(family => lab.out('node1/router', 'ip', '-j', family, 'route')))
    return lists.flatMap(list => JSON.parse(list)).map(({ dev, dst, metric, prefsrc }) => ({ dst, dev, metric, prefsrc }))
  }
  const before = await routes()
  t.match(before.map(({ dst }) => dst).join(), /^default,10\.70\.0\.0\/24,.*,fd00:70::\/64/)
  await inTask('ip route flush table main; ip -6 route del fd00:70::/64')
  await untilSame(t, 'the routes of the overlay and of egress are back', routes, before)

  await inTask('ip route replace prohibit 10.70.0.0/24; ip route del default')
  await until('the task has been repaired', async () => (await routes()).some(({ dst }) => dst === 'default'))
  t.match(await lab.out('node1/router', 'ip', 'route', 'show', '10.70.0.0/24'), /^prohibit 10\.70\.0\.0\/24\s*$/)
})

lab.test('a task with NET_ADMIN keeps its routes through repairs, new networks and kill -9', async t => {
  const client = lab.client(NODE)
  const changes = {
    replaced: 'ip route replace default via 10.70.0.99; ip -6 route replace default via fd00:70::63',
    deleted: 'ip route flush table main; ip -6 route flush via $(ip -6 route | awk "/via/ { print \\$3; exit }")',
    down: 'ip link set dev eth1 down; ip link set dev eth0 mtu 1300',
  }
  const names = Object.keys(changes)
  const settings = () =>
    Promise.all(names.map(name =>
      lab.sh(`${NODE}/${name}`, `cat /sys/class/net/eth0/mtu
        { ip route; ip -6 route; } | grep -v 'dev eth2' | sed 's/ *linkdown//; s/ *$//'`)
    ))
  for (const [name, script] of Object.entries(changes)) {
    await lab.runTask(NODE, name, 'dual', 'sleep', '100000')
    await lab.sh(`${NODE}/${name}`, script)
  }
  const changed = await settings()
  t.notMatch(changed[1], 'via')
  const untilRepaired = async () => {
    for (let round = 0; round < 2; round++) {
      await lab.out(NODE, 'ip', '-n', 'tm-router', 'route', 'del', 'default')
      await until('a repair', async () => (await lab.out(NODE, 'ip', '-n', 'tm-router', 'route')).includes('default'))
    }
  }
  await untilRepaired()
  t.same(await settings(), changed, 'repairs')
  for (const task of names) await client.connectTask('mynet', { task })
  t.same(await settings(), changed, 'network connect')
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  await untilRepaired()
  t.same(await settings(), changed, 'kill -9')
  t.same((await client.tasks()).flatMap(({ error }) => error ?? []), [])
  t.match((await lab.status(NODE)).wayOut, { state: 'open', reason: null })
  t.notMatch((await lab.run(NODE, 'tapmesh', 'doctor')).stdout, /task (?:replaced|deleted|down)/)
  for (const name of [...names, 'router']) await removeTask(name)
  await client.removeNetwork('dual')
})

const inode = (where: string) => lab.out(where, 'readlink', '/proc/self/ns/net')

lab.test('a namespace whose name somebody took away has it again, with all that is in it',
  async t => {
    await lab.bareTask(NODE, 'bare', 'mynet,ip=10.0.1.13')
    await lab.out('node1/bare', 'sysctl', '-w', 'net.ipv4.ip_default_ttl=77')
    const pid = await pidOf('echo')
    const before = [await inode('node1/echo'), await inode('node1/bare')]
    const takings = [
      'ip netns del tm-echo; ip netns del tm-bare',
      'ip netns del tm-echo; ip netns add tm-echo; umount /run/netns/tm-bare',
    ]
    for (const taking of takings) {
      await lab.shWithDaemonPaused(NODE, taking)
      await until(`the names are back after: ${taking}`, async () => {
        const now = await Promise.all(['tm-echo', 'tm-bare'].map(netns =>
          lab.run(NODE, 'ip', 'netns', 'exec', netns, 'readlink', '/proc/self/ns/net')))
        return now.every(({ stdout }, n) => stdout === before[n])
      })
    }
    await lab.daemon(NODE, 'kill')
    await lab.out(NODE, 'ip', 'netns', 'del', 'tm-echo')
    await lab.daemon(NODE, 'start')
    t.equal(await inode('node1/echo'), before[0], 'a new daemon finds it by the process')
    t.equal(await pidOf('echo'), pid)
    t.match(await lab.out('node1/bare', 'cat', '/proc/sys/net/ipv4/ip_default_ttl'), '77')
    for (const address of ['10.0.1.11', '10.0.1.13']) {
      await untilReached(lab, 'node2/user', address)
    }
    await lab.client(NODE).removeTask('bare')
  })

lab.test('what runs in a namespace without a name ends with its task', async t => {
  await lab.runTask(NODE, 'parent', 'mynet', 'sh', '-c', 'setsid sleep 4322 & sleep 4323')
  const left = async () => (await lab.run(NODE, 'pgrep', '-f', 'sleep 432[23]')).stdout
  await until('both run', async () => (await lab.run(NODE, 'pgrep', '-fxc', 'sleep 432[23]')).stdout === '2\n')
  await lab.shWithDaemonPaused(NODE, 'ip netns del tm-parent')
  await removeTask('parent')
  t.equal(await left(), '')
  t.equal((await lab.out(NODE, 'ls', '/run/netns')).trim(), 'tm-echo')
})

lab.test('devices that go while tasks come and go cost the daemon nothing', async t => {
  const { pid } = await lab.status(NODE)
  await lab.sh(NODE, `
    api() { curl -s --unix-socket ${SOCKET} -H 'content-type: application/json' "$@"; }
    taking() { for i in {1..100}; do ip -n tm-echo link delete dev eth0 2>/dev/null || true; done; }
    coming() {
      for i in {1..20}; do
        api -d '{"name":"come","networks":[{"network":"mynet"}]}' http://tapmesh/v1/tasks
        api -X DELETE http://tapmesh/v1/tasks/come
      done
    }
    taking & coming >/dev/null
    wait`)
  t.equal((await lab.status(NODE)).pid, pid)
  await untilReached(lab, 'node2/user', '10.0.1.11')
  t.same((await lab.client(NODE).tasks()).map(({ name }) => name), ['echo'])
  t.same((await lab.out(NODE, 'ls', '/run/netns')).trim(), 'tm-echo')
  await untilSame(t, 'one descriptor for one device', async () =>
    Number(await lab.sh(NODE, `grep -hs ^iff: /proc/${pid}/fdinfo/* | grep -vc tm-gso || true`)), 1)
})

/** Ids of tasks that have a folder or a control group. */
async function foldersAndGroups(): Promise<string[]> {
  const found = await lab.sh(NODE, `
    groups=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)/tapmesh.slice/tapmesh-tasks.service
    for place in /var/lib/tapmesh/tasks "$groups"; do
      find "$place" -mindepth 1 -maxdepth 1 -type d -printf '%f\\n' 2>/dev/null || true
    done | sed '/^log-copier$/d' | sort -u`)
  return found.split('\n').filter(id => id !== '')
}

/** The host's ends of ways out. */
async function waysOut(): Promise<string[]> {
  const devices = await lab.out(NODE, 'ls', '/sys/class/net')
  return devices.split('\n').filter(name => name.startsWith('tmg'))
}

/** The command that asks for a task. */
function asking(name: string, seconds: number): string {
  const body = { name, networks: [{ network: 'mynet' }], command: ['sleep', String(seconds)] }
  return `curl -s --unix-socket ${SOCKET} -H 'content-type: application/json' \
    -d '${JSON.stringify(body)}' http://tapmesh/v1/tasks >/dev/null`
}

/** How long it takes to make a task here and now, the command that asks included. */
async function makingMs(): Promise<number> {
  const took = await lab.sh(NODE, `began=$(date +%s%N); ${asking('whole', 4999)}
    echo $(($(date +%s%N) - began))`)
  await removeTask('whole')
  return Math.ceil(Number(took) / 1e6)
}

/** Ask for a task, kill the daemon `afterMs` later, and start it again. */
async function killWhileMaking(name: string, seconds: number, afterMs: number): Promise<void> {
  // The pause is the moment of the kill, which is what this is about.
  await lab.sh(NODE, `pid=$(cat /run/tapmesh/tapmesh.pid)
    ${asking(name, seconds)} &
    sleep ${afterMs / 1000}
    kill -KILL "$pid"
    wait || true
    while test -e "/proc/$pid"; do sleep 0.02; done`)
  await lab.daemon(NODE, 'start')
}

lab.test('what was half made is undone, whenever the daemon was killed', async t => {
  const random = makeRandom(SEED)
  // The speed of the machine varies, so the window follows it: it shrinks after a kill that came too late, and grows
  // after one that came too early.
  let windowMs = await makingMs()
  let made = 0
  let undone = 0
  for (let round = 0; round < KILLS; round += 1) {
    const seconds = 5000 + round
    const afterMs = pick(random, Math.ceil(windowMs))
    await killWhileMaking(`half${round}`, seconds, afterMs)
    const tasks = await lab.api<TaskView[]>(NODE, 'tasks')
    const half = tasks.find(task => task.name === `half${round}`)
    const sleeping = async () => Number((await lab.run(NODE, 'pgrep', '-fxc', `sleep ${seconds}`)).stdout)
    const when = `killed after ${afterMs} ms`
    // A task is running just before its command is executed.
    if (half === undefined) t.equal(await sleeping(), 0, `${when}: no process without a task`)
    else await untilSame(t, `${when}: the task has its process`, sleeping, 1)
    t.same((await lab.out(NODE, 'ls', '/run/netns')).trim().split('\n'),
      tasks.map(task => `tm-${task.name}`).toSorted(), when)
    t.same(await foldersAndGroups(), tasks.map(task => task.id).toSorted(), when)
    await untilSame(t, when, waysOut, tasks.map(task => task.wayOut!.device).toSorted())
    if (half === undefined) {
      const wasBegun = (await lab.log(NODE)).split('\n')
        .some(line => line.includes('partially created') && line.includes(`"half${round}"`))
      if (wasBegun) undone += 1
      else windowMs *= WINDOW_FACTOR
      continue
    }
    made += 1
    windowMs /= WINDOW_FACTOR
    t.match(half, { state: 'running' })
    t.equal((await ping(lab, `node1/half${round}`, '10.0.1.11')).received, 1, 'it is whole')
    await removeTask(`half${round}`)
  }
  t.comment(`seed ${SEED}, last within ${Math.ceil(windowMs)} ms: ${made} tasks were whole, ${undone} half made`)
  t.ok(made + undone > 0 && made < KILLS, 'the kills came at the right time')
  t.same((await lab.out(NODE, 'ls', '/run/netns')).trim(), 'tm-echo')
  t.same((await lab.out(NODE, 'ls', '/var/lib/tapmesh/tasks')).trim().split('\n').length, 1)
})
