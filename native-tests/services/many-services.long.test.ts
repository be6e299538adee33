// Many services at once, and how soon one answers: what the size and the hurry of a cluster bring
// to light, and not one service alone. Rows are those of the checklist of Swarm's behaviours.
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import type { ServiceCreate } from '../../src/api/client.ts'
import type { TapmeshError } from '../../src/base/errors.ts'
import { sized } from '../../src/base/sizes.test-kit.ts'
import type { NetworkView } from '../../src/daemon/network/networks/views.ts'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { joinThrough, rowsOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { awaitKernelState, kernelState } from '../harness/kernel-state.ts'
import { SOCKET, useLab } from '../harness/lab.ts'
import { liveTasksOf, servicesOf, untilConverged } from '../harness/services.ts'
import { curl, pingEach, untilListens } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { createUntilPinged } from './first-ping.ts'

const SERVICES = sized(6, 30)
const REPLICAS = sized(5, 10)
/** Detects a hang while hundreds of tasks start or stop. */
const ALL_TASKS_MS = 600_000
/** What a daemon may hold more than before its first task, the room of its tables included. */
const GROWTH_KB = 98_304
/** Networks and services that two nodes create at once. */
const SAME = sized(10, 50)
const REST_SECONDS = 1
const ROOT = '/var/lib/box'

const lab = useLab({ nodes: 3, daemons: false,
  needs: { tools: ['ping', 'curl', 'crun', 'nsenter', 'pgrep', 'getent'], files: ['/bin/busybox'] } })

const names = (what: string, count: number) =>
  Array.from({ length: count }, (_, n) => `${what}${n}`)

/** Asks of one node's daemon, over one connection, in order. */
async function ask(node: string, method: string, asks: readonly [path: string, body?: object][],
  words = ''): Promise<void> {
  const config = asks.map(([path, body]) => [`url = http://tapmesh/v1/${path}`, 'silent',
    `unix-socket = ${SOCKET}`, `request = ${method}`, 'output = /dev/null', words,
    ...body === undefined ? [] : ['header = "content-type: application/json"',
      `data = ${JSON.stringify(JSON.stringify(body))}`]].join('\n')).join('\nnext\n')
  await lab.sh(node, `curl --config - <<'END'\n${config}\nEND`)
}

async function memoryKb(node: string): Promise<number> {
  const { pid } = await lab.status(node)
  return Number(await lab.sh(node, `awk '/^VmRSS/ { print $2 }' /proc/${pid}/status`))
}

/** What its daemon has taken of the processors, its packet workers included, and images it made. */
async function spent(node: string): Promise<{ seconds: number; images: number }> {
  const { pid, plane } = await lab.status(node)
  const ticks = await lab.sh(node, `awk '{ print $14 + $15 }' /proc/${pid}/stat`)
  return { seconds: Number(ticks) / 100, images: plane.generation }
}

/** Creates a service in "mynet", and waits until every node knows that its tasks run. */
async function start(node: string, name: string, replicas: number, more: Partial<ServiceCreate> = {}): Promise<void> {
  await lab.client(node).createService({ name, replicas, networks: [{ network: 'mynet' }], command: ['sleep', '10000'],
    ...more })
  await untilConverged(lab, name, replicas)
}

/** Where a task of a service is entered. */
async function placesOf(service: string): Promise<string[]> {
  return (await liveTasksOf(lab, 'node1', service))
    .map(({ id, name, node }) => `${node!.name}/${name}.${id}`)
}

lab.test('three nodes, which let an address rest for a second only', async t => {
  for (const node of lab.nodes) {
    await lab.sh(node,
      `printf 'addresses: {restSeconds: ${REST_SECONDS}}\\n' >>/etc/tapmesh/tapmesh.yaml`)
    await lab.daemon(node, 'start')
  }
  await lab.client('node1').initCluster({ name: 'lab' })
  for (const node of ['node2', 'node3']) await joinThrough(lab, 'node1', node, 'manager')
  await untilWhole(lab)
  await lab.createNetwork('mynet', ['node1'])
  await untilEqual(lab)
  t.equal((await lab.status('node3')).networks.length, 1)
})

lab.test('B10: the VIP is the first address after the gateway, and tasks follow it', async t => {
  await start('node1', 'first', 2)
  const [first] = (await servicesOf(lab, 'node2')).filter(({ name }) => name === 'first')
  t.same(first!.vips.map(({ address }) => address), ['10.0.1.2/24'])
  for (const place of await placesOf('first')) {
    t.match(await lab.out(place, 'ip', '-4', '-o', 'addr', 'show', 'dev', 'eth0'),
      /inet 10\.0\.1\.[34]\/24 /)
  }
})

lab.test('B13: network inspect calls a task by service, slot and id', async t => {
  const places = await placesOf('first')
  const shown = await Promise.all(lab.nodes.map(node => lab.tapmesh(node, 'network', 'inspect',
    '-f', '{{range .Containers}}{{.Name}} {{end}}', 'mynet')))
  t.same(shown.flatMap(text => text.trim().split(' ')).filter(name => name !== '').sort(),
    places.map(place => place.split('/')[1]).sort())
  for (const place of places) t.match(place, /\/first\.[12]\.[0-9a-z]{25}$/)
})

lab.test('B14: two tasks of one node listen on one port, and the node does not', async t => {
  await start('node1', 'hello', 2,
    { constraints: ['node.hostname==node3'], command: ['tapmesh', 'whoami', '--port', '8080'] })
  const places = await placesOf('hello')
  t.same(places.map(place => place.split('/')[0]), ['node3', 'node3'])
  for (const place of places) {
    await untilListens(lab, place, 8080)
    t.match(await curl(lab, place, 'http://127.0.0.1:8080/'), /Hostname/)
  }
  t.not((await lab.run('node3', 'curl', '-s', '--max-time', '5', 'http://127.0.0.1:8080/')).code, 0)
})

lab.test('D2, D3, D4: a VIP is pinged from every node, with or without a task', async t => {
  const [hello] = (await servicesOf(lab, 'node1')).filter(({ name }) => name === 'hello')
  const [vip] = hello!.vips[0]!.address.split('/')
  for (const node of lab.nodes) {
    await lab.runTask(node, `client-${node}`, 'mynet', 'sleep', '10000')
    await untilEqual(lab)
    const from = `${node}/client-${node}`
    const { received, text } = await pingEach(lab, from, vip!, 2)
    t.equal(received, 2, text)
    t.match(text, /ttl=64/)
  }
})

lab.test('C16: the members of a service find each other over the overlay', async t => {
  await start('node2', 'mysql-galera', 3)
  const places = await placesOf('mysql-galera')
  for (const place of places) {
    const [node, task] = place.split('/')
    const found = await lab.tapmesh(node!, 'exec', task!, '--', 'sh', '-c',
      'for a in $(getent ahostsv4 tasks.mysql-galera | cut -d" " -f1 | sort -u); do '
      + 'ping -c1 -W60 "$a" >/dev/null && echo "$a"; done')
    t.equal(found.split('\n').length, 3, `${place}: ${found}`)
  }
})

lab.test('from service create to the first ping by name', async t => {
  t.ok(await createUntilPinged(lab, 'quick') >= 0, 'the name has no reply before the service exists')
  const [task] = await untilConverged(lab, 'quick', 1)
  // The next test lists the processes.
  const { pid } = await lab.task(task!.node!.name, task!.container!)
  await until('its command runs', async () =>
    (await lab.run(task!.node!.name, 'pgrep', '-g', String(pid), '-fx', 'sleep 10000')).code === 0)
})

lab.test('--runtime crun: tasks of a service in a root file system of their own', async t => {
  await lab.sh('node1', `mkdir -p ${ROOT}/bin ${ROOT}/etc; cp /bin/busybox ${ROOT}/bin
    chroot ${ROOT} /bin/busybox --install -s /bin`)
  const before = await kernelState(lab, 'node1')
  await lab.tapmesh('node2', 'service', 'create', '--update-monitor', '0s', '--name', 'box', '--network', 'mynet',
    '--stop-grace-period', '0s', '--replicas', '2', '--constraint', 'node.hostname==node1', '--runtime', 'crun',
    '--rootfs', ROOT, '--', 'sh', '-c', 'ls -d /*; ps -o pid,comm | grep -w 1; exec sleep 10000')
  await untilEqual(lab)
  const logs = await until('both have spoken', async () => {
    const text = await lab.tapmesh('node3', 'service', 'logs', 'box')
    return text.match(/\| +1 sh$/gm)?.length === 2 && text
  })
  t.match(logs, /\| \/bin$/m)
  t.notMatch(logs, /\| \/home$/m)
  const [place] = await placesOf('box')
  t.match(await lab.tapmesh('node1', 'exec', place!.split('/')[1]!, '--', 'nslookup', 'hello'),
    /Name:\s+hello/)
  await lab.client('node1').removeService('box')
  t.same(await awaitKernelState(lab, 'node1', before), before)
})

lab.test(`two nodes create ${SAME} networks and services at once: all end equal`, async t => {
  await Promise.all(['node1', 'node2'].map(async node => {
    await ask(node, 'POST', names('net', SAME).map(name => ['networks', { name, labels: {} }]))
    await ask(node, 'POST', names('same', SAME).map((name, n) => ['services',
      { name, replicas: 0, command: ['sleep', '1000'], networks: [{ network: `net${n}` }] }]))
  }))
  const look = () => Promise.all(lab.nodes.map(async node => {
    const networks = (await lab.api<NetworkView[]>(node, 'networks'))
      .filter(({ scope }) => scope === 'swarm')
      .map(({ id, name, subnet, vni }) => ({ id, name, subnet, vni }))
      .sort((a, b) => a.name < b.name ? -1 : 1)
    const services = (await servicesOf(lab, node)).filter(({ name }) => name.startsWith('same'))
    return { networks, services }
  }))
  // Tables can be equal between two batches of address allocations, or before a VIP follows its network's subnet.
  const seen = await until('all nodes show the same, with a VIP for every service', async () => {
    await untilEqual(lab)
    const views = await look()
    return views.every(view => isDeepStrictEqual(view, views[0]))
      && views[0]!.services.filter(({ vips }) => vips.length === 1).length === SAME && views
  })
  const { networks, services } = seen[0]!
  t.same([networks.length, services.length], [SAME + 1, SAME])
  for (const what of ['id', 'subnet', 'vni'] as const) {
    t.equal(new Set(networks.map(network => network[what])).size, SAME + 1, what)
  }
  await ask('node3', 'DELETE', names('same', SAME).map(name => [`services/${name}`]))
  await until('they use the networks no more', async () => {
    await ask('node3', 'DELETE', names('net', SAME).map(name => [`networks/${name}`]))
    return (await lab.status('node3')).networks.length === 1
  })
  await untilEqual(lab)
})

/** Also none that has ended. */
async function untilNoneOfServices(): Promise<void> {
  await until('no node has a task of a service', async () =>
    (await Promise.all(lab.nodes.map(node => lab.api<TaskView[]>(node, 'tasks'))))
      .every(tasks => tasks.every(({ service }) => service === null)), ALL_TASKS_MS)
}

const sleepers = () => Promise.all(lab.nodes.map(node =>
  lab.sh(node, "pgrep -fx 'sleep 4331' | sort")))

/** A daemon that is started anew under its tasks is back before others start them, too. */
async function restartOne(t: Test): Promise<void> {
  const before = await sleepers()
  const lines = (await lab.log('node2')).split('\n').length - 1
  await lab.daemon('node2', 'kill')
  await lab.daemon('node2', 'start')
  const logged = async () => (await lab.log('node2')).split('\n').slice(lines, -1)
  await until('node2 has restored its tasks', async () => (await logged()).join().includes('tasks restored'))
  await untilWhole(lab)
  await untilEqual(lab)
  t.same(await sleepers(), before, 'none has ended, and none was started')
  // Of two nodes that claim a slot at once one ends its task, which stays in the list.
  const task = (await lab.api<TaskView[]>('node2', 'tasks')).findLast(({ service, state }) => service !== null && state === 'running')
  t.match(await lab.tapmesh('node2', 'exec', task!.id, '--', 'ping', '-c1', '-w60', 'many0'),
    / [1-9] received/, 'names and frames')
  const said = (await logged()).filter(line => line !== '')
    .map(line => JSON.parse(line) as { msg: string; tasks?: number; tookMs?: number })
  const taken = said.findIndex(({ msg }) => msg === 'tasks restored')
  const joined = said.findIndex(({ msg }) => msg === 'cluster membership active')
  t.ok(joined >= 0 && joined < taken, 'it joins first')
  t.comment(`${said[taken]!.tasks} tasks taken up in ${said[taken]!.tookMs} ms`)
}

/**
 * Repeats a change that got no majority in time, as on a busy machine while the managers start hundreds of tasks.
 * @param doneCode the error if an earlier attempt took effect after all
 */
async function untilAgreed(t: Test, doneCode: string, change: () => Promise<unknown>): Promise<void> {
  let mayBeDone = false
  await until('a majority agrees', () => change().then(() => true, (error: TapmeshError) => {
    if (mayBeDone && error.code === doneCode) return true
    if (error.code !== 'TM_NO_MAJORITY') throw error
    t.comment(error.message)
    mayBeDone ||= error.facts['outcome'] === 'unknown'
    return false
  }), ALL_TASKS_MS)
}

/** All services at once; then they are removed, one after the other. */
async function comeAndGo(t: Test): Promise<void> {
  const before = await Promise.all(lab.nodes.map(spent))
  const beganMs = performance.now()
  for (const name of names('many', SERVICES)) {
    await untilAgreed(t, 'TM_CONFLICT', () => lab.client('node1').createService({ name,
      networks: [{ network: 'large' }], replicas: REPLICAS, command: ['sleep', '4331'], stopGraceMs: 1000 }))
  }
  const running = async (): Promise<number> => {
    const counts = await Promise.all(lab.nodes.map(node =>
      lab.sh(node, "pgrep -fxc 'sleep 4331' || true")))
    return counts.reduce((sum, count) => sum + Number(count), 0)
  }
  await until(`${SERVICES * REPLICAS} tasks run`, async () =>
    (await servicesOf(lab, 'node3')).filter(({ name, running: count }) =>
      name.startsWith('many') && count === REPLICAS).length === SERVICES, ALL_TASKS_MS)
  const upMs = performance.now()
  const after = await Promise.all(lab.nodes.map(spent))
  t.comment(`daemons until then: ${after.map(({ seconds, images }, n) =>
    `${(seconds - before[n]!.seconds).toFixed(1)} s, ${images - before[n]!.images} images`)
    .join('; ')}`)
  // Of two nodes that claim a slot at once, one stops its task.
  for (const name of names('many', SERVICES)) await untilConverged(lab, name, REPLICAS, ALL_TASKS_MS)
  await until('no task runs twice', async () => await running() === SERVICES * REPLICAS)
  t.equal(await running(), SERVICES * REPLICAS, 'none runs twice')
  await restartOne(t)
  for (const name of names('many', SERVICES)) {
    await untilAgreed(t, 'TM_NOT_FOUND', () => lab.client('node2').removeService(name))
  }
  await untilNoneOfServices()
  const goneMs = performance.now()
  t.comment(`${SERVICES * REPLICAS} tasks: up after ${Math.round(upMs - beganMs)} ms, gone after `
    + `${Math.round(goneMs - upMs)} ms`)
}

lab.test(`${SERVICES} services of ${REPLICAS} tasks come up and go away, and leave nothing`,
  async t => {
    await lab.createNetwork('large', ['node1'], { subnet: '10.200.0.0/22' })
    const others = await servicesOf(lab, 'node1')
    for (const { id } of others) await lab.client('node1').removeService(id)
    await untilNoneOfServices()
    await untilEqual(lab)
    const before = await Promise.all(lab.nodes.map(node => kernelState(lab, node)))
    const memory = await Promise.all(lab.nodes.map(memoryKb))
    await comeAndGo(t)
    const after = await Promise.all(lab.nodes.map(memoryKb))
    t.comment(`memory of the daemons: ${memory.join(', ')} kB, then ${after.join(', ')} kB`)
    for (const [n, kb] of after.entries()) t.ok(kb - memory[n]! < GROWTH_KB, lab.nodes[n])
    const states = await Promise.all(lab.nodes.map((node, n) => awaitKernelState(lab, node, before[n]!)))
    t.same(states, before, 'processes, namespaces, devices, mounts, control groups, folders')
    const { id } = (await lab.status('node1')).networks.find(({ name }) => name === 'large')!
    await until('all addresses are free again', async () =>
      (await rowsOf(lab, 'node2', 'lease')).filter(({ deleted, key }) =>
        !deleted && key.startsWith(`${id}/`)).length <= 1)
    await untilEqual(lab)
    const { endpoints } = await lab.status('node1')
    t.equal(endpoints.filter(({ network }) => network === 'large').length, 0)
    await lab.client('node1').removeNetwork('large')
  })
