// Typical published stack files, and the first steps of tutorials as printed. Both use small images that the test
// builds under the usual names.
import { join } from 'node:path'
import type { Test } from 'tap'
import { untilEqual } from '../harness/cluster.ts'
import { awaitKernelState, type KernelState, kernelState } from '../harness/kernel-state.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { pushPublishedImages } from './published-images.ts'
import { liveTasksOf, untilConverged, untilRunning, untilSteered } from '../harness/services.ts'
import { typedAt } from '../harness/typed.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', registry: true,
  needs: { tools: ['podman', 'docker-registry', 'crun', 'curl', 'script', 'python3'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const ADDRESSES = ['192.168.56.11', '192.168.56.12']
/** Detects a hang: a rolling update of images pulls, and kills tasks that ignore their signal after ten seconds. */
const DEPLOYED_MS = 180_000
const before = new Map<string, KernelState>()

const page = (port: number, query = '', address = ADDRESSES[1]) =>
  lab.out('client', 'curl', '-sS', '--max-time', '60', `http://${address}:${port}/${query}`)
const untilPage = (port: number, shows: RegExp) => until(`port ${port} shows ${shows}`, async () => {
  const { code, stdout } = await lab.run('client', 'curl', '-s', '--max-time', '5', `http://${ADDRESSES[0]}:${port}/`)
  return code === 0 && shows.test(stdout)
}, DEPLOYED_MS)

async function untilPorts(...ports: number[]): Promise<void> {
  await untilEqual(lab)
  for (const port of ports) await untilSteered(lab, 'node2', port)
}

/** `edit` is a sed script, because users change a stack by editing its file. */
const deploy = (stack: string, { edit = '', words = '', variables = '' } = {}) =>
  lab.sh(NODE, `cd ${join(ROOT, 'native-tests', 'services', 'stacks', stack)}
    sed -E '${edit}' stack.yml | ${variables} tapmesh stack deploy ${words} -c - ${stack}`)

/** Removing a stack removes everything except its volumes, which are removed separately. */
async function remove(t: Test, stack: string, ...volumes: string[]): Promise<void> {
  await lab.tapmesh(NODE, 'stack', 'rm', stack)
  await until(`nothing of ${stack} is left`, async () => {
    const client = lab.client(NODE)
    const lists = await Promise.all([client.services(), client.networks(), client.configs(), client.secrets(),
      ...lab.nodes.map(node => lab.client(node).tasks())])
    return lists.flat().every(({ name }) => !name.startsWith(`${stack}_`))
  }, DEPLOYED_MS)
  const left = await Promise.all(lab.nodes.map(node => lab.client(node).volumes()))
  t.same([...new Set(left.flat().map(({ name }) => name))].toSorted(), volumes)
  for (const node of lab.nodes) await lab.client(node).pruneVolumes({ all: true })
}

/** Waits until `count` tasks of a service run, and all of them in `image`. */
async function untilImage(name: string, image: string, count: number): Promise<void> {
  await until(`${count} tasks of ${name} run in ${image}`, async () => {
    const tasks = await liveTasksOf(lab, NODE, name)
    return tasks.length === count && tasks.every(task => task.image!.includes(image))
  }, DEPLOYED_MS)
  await untilConverged(lab, name, count, DEPLOYED_MS)
}

lab.test('images with popular names', async () => {
  for (const node of lab.nodes) before.set(node, await kernelState(lab, node))
  await pushPublishedImages(lab, 'client')
})

lab.test('a web application with its database and cache', async t => {
  await deploy('shop')
  await untilConverged(lab, 'shop_web', 2, DEPLOYED_MS)
  await untilConverged(lab, 'shop_cache', 1, DEPLOYED_MS)
  await untilPage(8080, /^Shop 1\.0/)
  await untilRunning(lab, NODE, 'shop_db', 1, DEPLOYED_MS)
  await untilPorts(8080)
  t.match(await page(8080, '?add=tea'), /^Shop 1\.0 on [0-9a-f]{12}\nGoods: tea\nVisits: [1-9]/m)
  t.match(await lab.tapmesh(NODE, 'stack', 'services', 'shop'), /shop_web .* 2\/2 +shop\/web:1\.0 +\*:8080->80\/tcp/)
  const [db] = await liveTasksOf(lab, NODE, 'shop_db')
  t.equal(await lab.tapmesh(db!.node!.name, 'exec', db!.container!, 'stat', '-c', '%a', '/run/secrets/db_password'), '400')
  // Unpublished ports are unreachable from outside, and the internal network has no egress.
  t.notMatch(await lab.tapmesh(db!.node!.name, 'exec', db!.container!, 'ip', 'route'), 'default')

  const said = await deploy('shop', { variables: 'WEB_TAG=1.1', words: '--prune',
    edit: 's/replicas: 2/replicas: 3/; /^      - cache$/d; /^  cache:/,/^$/d' })
  t.match(said, /^Removing service shop_cache$/m)
  await untilImage('shop_web', 'shop/web:1.1', 3)
  await until('the list shows the new tag', async () => /_web .* 3\/3 +shop\/web:1\.1/.test(
    await lab.tapmesh(NODE, 'service', 'ls')))
  await untilPage(8080, /^Shop 1\.1 on [0-9a-f]{12}\nGoods: tea\nVisits: 0$/m)
  await remove(t, 'shop', 'shop_db-data')
})

lab.test('monitoring, with an agent on each node that reads the files of its host', async t => {
  const canLimit = lacking({ limits: ['memory'] }) === false
  await deploy('monitoring', { words: canLimit ? '-c memory.yml' : '' })
  await untilPage(3000, /nodename="node1"[^]*nodename="node2"|nodename="node2"[^]*nodename="node1"/)
  const [agent] = await untilRunning(lab, NODE, 'monitoring_node-exporter', 2)
  const inAgent = (...words: string[]) => lab.run(agent!.node!.name, 'tapmesh', 'exec', agent!.container!, ...words)
  t.equal((await inAgent('hostname')).stdout, `${agent!.node!.name}\n`)
  t.match((await inAgent('touch', '/rootfs/tmp/mine')).stderr, /Read-only file system/)
  await untilConverged(lab, 'monitoring_prometheus', 1)
  await untilPorts(9090)
  t.match(await page(9090), String.raw`node_exclude ^/(sys|proc|dev|host|etc)($|/)`)

  await deploy('monitoring', { variables: 'PROMETHEUS_TAG=v2.54.0', words: '--prune',
    edit: '/^  grafana:$/,/^$/d; s/replicas: 1/replicas: 2/' })
  await untilImage('monitoring_prometheus', 'prom/prometheus:v2.54.0', 2)
  const listed = await lab.tapmesh(NODE, 'service', 'ls')
  t.match(listed, /_prometheus .* 2\/2 +prom\/prometheus:v2\.54\.0/)
  t.notMatch(listed, 'grafana')
  await untilPage(9090, /nodename="node1"/)
  await remove(t, 'monitoring', 'monitoring_grafana', 'monitoring_prometheus')
})

lab.test('votes go by a queue and a worker to a database', async t => {
  await deploy('voting')
  await untilPage(5000, /^Cats vs Dogs!/)
  for (const name of ['redis', 'db', 'result']) await untilConverged(lab, `voting_${name}`, 1, DEPLOYED_MS)
  const [vote] = await untilConverged(lab, 'voting_vote', 2, DEPLOYED_MS)
  await untilPage(5001, /^/)
  await untilPorts(5000, 5001)
  await until('a vote is counted', async () => {
    await page(5000, '?vote=a')
    return /^ *[1-9]\d* a$/m.test(await page(5001))
  }, DEPLOYED_MS)
  const { code } = await lab.run(vote!.node!.name, 'tapmesh', 'exec', vote!.container!, 'nslookup', 'db')
  t.not(code, 0, 'the other network has no name here')

  await deploy('voting', { variables: 'VOTE_TAG=after', words: '--prune', edit: '/^  result:$/,/^$/d; s/replicas: 2/replicas: 3/' })
  await untilPage(5000, /^Tea vs Coffee!/)
  await untilRunning(lab, NODE, 'voting_vote', 3, DEPLOYED_MS)
  await until('the port of the removed service is closed', async () =>
    (await lab.run('client', 'curl', '-s', '--max-time', '5', `http://${ADDRESSES[0]}:5001/`)).stdout === '')
  await remove(t, 'voting', 'voting_db-data')
})

/** A command and its expected terminal output. $ID is this node's task of the service named in the third element. */
type Step = readonly [line: string, shows: RegExp, service?: string]

/** Erases the current line of the terminal. */
const ERASED = '\u001b[2K'
/** A task that lost its slot: while other services change, two nodes may claim a slot at once. */
const LOST_CLAIM = / Shutdown +(?:Starting|Draining|Shutdown)/
const ID_LINE = /^[0-9a-z]{25}$/m
const CONVERGED = /verify: Service converged/
/** Commands that show the effect of an earlier one, which may take time to reach a task or a server to listen. */
const AWAITS_CHANGE = /^curl |\$ID (?:drill|nslookup|ping) /
/** The tutorials run concurrently, as if by different readers. */
const TUTORIALS: readonly (readonly Step[])[] = [
  [
    ['tapmesh network create --driver overlay go-demo', ID_LINE],
    ['tapmesh service create --name go-demo-db --network go-demo mongo', CONVERGED],
    ['tapmesh service inspect --pretty go-demo-db', /^ Image:\s+mongo:latest@sha256:[^]*^Networks: go-demo /m],
    ['tapmesh service create --name util --network go-demo --mode global alpine sleep 1000000000', CONVERGED],
    ['tapmesh service ps util', /^(\S+ +util\.[0-9a-z]{25} +alpine:latest +node[12] +Running .*\n?){2}$/m],
    ['tapmesh exec -it $ID apk add --update drill', /Installing drill/, 'util'],
    ['tapmesh exec -it $ID drill go-demo-db', /^go-demo-db\.\s+600\s+IN\s+A\s+10\.0\.\d+\.\d+$/m, 'util'],
    ['tapmesh exec -it $ID ping -c 1 go-demo-db', /1 packets received/, 'util'],
    ['tapmesh exec -it $ID ping -c 1 tasks.go-demo-db', /1 packets received/, 'util'],
    ['tapmesh exec -it $ID ip addr', /inet 10\.0\.\d+\.\d+\/24 .*eth0/, 'util'],
    ['tapmesh service scale go-demo-db=0', /^go-demo-db scaled to 0$/m],
    ['tapmesh exec -it $ID drill go-demo-db', /^$/, 'util'],
    ['tapmesh service rm go-demo-db util', /^util$/m],
  ],
  [
    ['tapmesh network create -d overlay demo', ID_LINE],
    ['tapmesh service create --name whoami -p 8000:8000 --network demo -d jwilder/whoami', ID_LINE],
    ['tapmesh service create --name test -d --network demo busybox:1.28.3 /bin/sh -c "while true;do sleep 3600;done"', ID_LINE],
    ['tapmesh service scale whoami=3', CONVERGED],
    ['curl http://127.0.0.1:8000', /^I'm [0-9a-f]{12}$/m],
    ['tapmesh service ps whoami', /^(\S+ +(\\_ )?whoami\.\d +jwilder\/whoami:latest +node[12] +Running .*\n?){3}$/m],
    ['tapmesh exec -it $ID ping -c 1 whoami', /1 packets received/, 'test'],
    ['tapmesh exec -it $ID ifconfig', /^eth0 [^]*inet addr:10\.0\.\d+\.\d+/m, 'test'],
    ['tapmesh exec -it $ID nslookup whoami', /Server:\s+127\.0\.0\.11[^]*Address: 10\.0\.\d+\.\d+/, 'test'],
    ['tapmesh exec -it $ID nslookup tasks.whoami', /(Name:\s+tasks\.whoami\s+Address: 10\.0\.\d+\.\d+\s*){3}/, 'test'],
    ['tapmesh service rm whoami test', /^test$/m],
  ],
  [
    ['tapmesh service create --name front nginx:latest', CONVERGED],
    ['tapmesh service ls', /front +replicated +1\/1 +nginx:latest/],
    ['tapmesh container ls', /^ID +NAME +IMAGE +COMMAND .*\n[^]* front\.1\.\S+ +nginx:latest +"nginx -g 'daemon o/m, 'front'],
    ['tapmesh service update front --replicas 3', CONVERGED],
    ['tapmesh service ps front', /^(\S+ +(\\_ )?front\.\d +nginx:latest +node[12] +Running .*\n?){3}$/m],
    ['tapmesh service rm front', /^front$/m],
    ['tapmesh network create -d overlay mynet', ID_LINE],
    ['tapmesh service create --name web --network mynet -p 8080:80 --replicas 2 containous/whoami', CONVERGED],
    ['tapmesh service ls', /web +replicated +2\/2 +containous\/whoami:latest +\*:8080->80\/tcp/],
    ['curl http://192.168.56.11:8080 http://192.168.56.12:8080',
      /^Hostname: (\S+)\nRemoteAddr: 10\.0\.0\.\d+:\d+\nHostname: (?!\1)\S+\nRemoteAddr: 10\.0\.0\./m],
    ['tapmesh service rm web', /^web$/m],
  ],
]

lab.test('the commands of tutorials print what the tutorials show', async t => {
  await Promise.all(TUTORIALS.map(async steps => {
    for (const [line, shows, service] of steps) {
      await untilEqual(lab)
      const [node, id] = service === undefined ? [NODE, ''] : await placeOfOne(service)
      const screen = async () => (await typedAt(lab, node, line.replace('$ID', id), 160))
        .map(text => text.split(ERASED).at(-1)!).filter(text => !LOST_CLAIM.test(text)).join('\n')
      t.match(!AWAITS_CHANGE.test(line) ? await screen() : await until(`${line} shows ${shows}`, async () => {
        const text = await screen()
        return shows.test(text) && { text }
      }).then(({ text }) => text), shows, line)
    }
  }))
})

async function placeOfOne(service: string): Promise<[node: string, id: string]> {
  const [task] = await until(`${service} runs`, async () => {
    const tasks = await liveTasksOf(lab, NODE, service)
    return tasks.length > 0 && tasks
  })
  return [task!.node!.name, task!.container!]
}

lab.test('nothing is left', async t => {
  await lab.tapmesh(NODE, 'network', 'prune', '-f')
  for (const node of lab.nodes) {
    await until(`no task is on ${node}`, async () => (await lab.client(node).tasks()).length === 0, DEPLOYED_MS)
    t.same(await lab.client(node).volumes(), [], 'volumes of images go with their tasks')
    await lab.client(node).pruneImages(true)
    t.same(await awaitKernelState(lab, node, before.get(node)!), before.get(node))
  }
})
