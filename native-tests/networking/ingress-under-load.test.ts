// Published ports under many connections, and while tasks are replaced or scaled.
// job: flows 2
import { join } from 'node:path'
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { undeploy } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE } from '../harness/request-load.ts'
import { untilConverged, untilLed, untilRunning } from '../harness/services.ts'
import { curl } from '../harness/traffic.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { checkEven, fieldsOf, TASKS } from './balancing.ts'
import { addressOf, publish, WEB } from './ingress-lab.ts'
import { type Held, NAMING_SERVER } from './long-connections.ts'
import { updateUnderLoad } from './rolling-update.ts'

const CONNECTIONS = 3000
const LONG = 100
/** `tapmesh whoami` closes its connections on SIGTERM, and so loses requests when it is short of CPU. */
const GRACEFUL_SERVER = join(import.meta.dirname, 'graceful-server.py')
const HOLDERS = join(import.meta.dirname, 'long-connections.ts')

const lab = useLab({ nodes: 3, peers: 'cluster',
  needs: { tools: ['curl', 'perl', 'python3', 'ip', 'ss'], rawSocket: true } })

/** What a task calls itself. */
const hostnameOf = ({ container }: ServiceTaskView): string => container!.slice(0, 12)

lab.test('3,000 connections to one node are even to one over three tasks', async t => {
  await publish(lab, { ...WEB, command: ['python3', GRACEFUL_SERVER], stopGraceMs: DEADLINE_MS })
  const text = await curl(lab, 'client', '--http1.0', '--max-time', '100', '-Z',
    '--parallel-max', '16', `http://${addressOf('node2')}:8080/?[1-${CONNECTIONS}]`)
  const names = fieldsOf(text, 'Hostname')
  checkEven(t, names, 'from outside')
  t.equal(names.length, CONNECTIONS)
})

lab.test('an update of all tasks loses no request of 200 a second', async t => {
  const before = await untilRunning(lab, 'node1', 'web', TASKS)
  const load = await updateUnderLoad(lab, ADAPTIVE)
  t.comment(`${load.answers} answers, ${load.perSecond.toFixed(0)} a second`)
  const after = await untilRunning(lab, 'node1', 'web', TASKS)
  t.notOk(after.some(({ id }) => before.some(one => one.id === id)), 'all tasks are new')
  t.strictSame(load.faults, [])
  t.ok(Object.keys(load.hosts).length > TASKS + 1, 'old and new tasks have answered')
})

lab.test('scaled from 3 to 6 to 2, no connection to a task that stays is broken', async t => {
  await publish(lab, { name: 'talk', replicas: TASKS, ports: [{ published: 8081, target: 80 }], stopGraceMs: 1000,
    command: NAMING_SERVER })
  const holder = lab.start('client', process.execPath, HOLDERS, String(LONG),
    ...lab.nodes.map(node => `${addressOf(node)}:8081`))
  await until('all connections are open', () => holder.stdout.includes('open'))
  for (const count of [6, 2]) {
    await lab.client('node1').updateService('talk', { replicas: count })
    await untilConverged(lab, 'talk', count)
    await untilLed(lab, 'talk', count)
  }
  const staying = (await untilRunning(lab, 'node1', 'talk', 2)).map(hostnameOf)
  holder.write('enough\n')
  await holder.exited()
  const { open, over } = JSON.parse(holder.stdout.split('\n')[1]!) as Held
  t.comment(`open: ${JSON.stringify(open)}, over: ${JSON.stringify(over)}`)
  t.same(Object.keys(open).sort(), staying.sort())
  t.notOk(staying.some(name => name in over), 'none of these is over')
  const sum = (of: Record<string, number>) => Object.values(of).reduce((all, one) => all + one, 0)
  t.equal(sum(open) + sum(over), LONG)
  t.ok(sum(open) >= Math.floor(LONG / TASKS) * 2)
  await undeploy(lab, 'talk')
})
