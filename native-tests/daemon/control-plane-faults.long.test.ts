// Open connections and published ports while the control plane of their backend's node stalls or crashes.
import { setTimeout as pause } from 'node:timers/promises'
import { DEATH_DEADLINE_MS, stateOf, untilWhole } from '../harness/cluster.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { addressOf, publish } from '../networking/ingress-lab.ts'

const PORT = 7000
const PUBLISHED = 8001
const PRESERVING = 8002
const NETWORKS = ['plain', 'encrypted']
/** Longer than flows wait after a restart. */
const DOWN_MS = 20_000

const lab = useLab({ nodes: 2, peers: 'cluster', timers: { failureDetectionMultiplier: 2 },
  needs: { tools: ['busybox', 'curl'] } })
const connections = new Map<string, Running>()
let daemon: Running

const inject = (fault: string) =>
  lab.sh('node2', `echo ${fault} >/run/fault; kill -WINCH "$(cat /run/tapmesh/tapmesh.pid)"`)
const untilDown = () =>
  until('node2 is down', async () => await stateOf(lab, 'node1', 'node2') === 'dead', DEATH_DEADLINE_MS)
const send = (line: string): void => connections.forEach(connection => connection.write(`${line}\n`))

async function untilEchoed(line: string): Promise<void> {
  for (const [name, connection] of connections) {
    await until(`"${line}" returns from ${name}`, () => connection.stdout.includes(line))
  }
}

async function startDaemon(): Promise<void> {
  daemon = lab.start('node2', 'env', `NODE_OPTIONS=--require=${import.meta.dirname}/control-plane-faults.cjs`,
    'tapmesh', 'daemon')
  await until('node2 uses its own tables', () =>
    /API ready/.test(daemon.stdout)
    && (!/forwarding resumed/.test(daemon.stdout) || /forwarding tables replaced/.test(daemon.stdout)))
  await untilWhole(lab)
}

async function openConnections(): Promise<void> {
  const open = (where: string, address: string, port: number): void =>
    void connections.set(`${address}:${port}`, lab.start(where, 'busybox', 'nc', address, String(port)))
  for (const name of NETWORKS) await lab.client('node1').createNetwork({ name, encrypted: name === 'encrypted' })
  await publish(lab, {
    name: 'echo',
    replicas: 1,
    constraints: ['node.hostname==node2'],
    networks: NETWORKS.map(network => ({ network })),
    ports: [{ published: PUBLISHED, target: PORT }, { published: PRESERVING, target: PORT, source: 'preserve' }],
    command: ['busybox', 'nc', '-ll', '-p', String(PORT), '-e', 'cat'],
  })
  for (const name of NETWORKS) {
    await lab.bareTask('node1', name, name)
    open(`node1/${name}`, await untilBalanced(lab, 'echo', name, 1), PORT)
    const { backends } = (await lab.client('node1').balanced()).find(({ network }) => network === name)!
    open(`node1/${name}`, backends[0]!.address, PORT)
  }
  for (const node of lab.nodes) for (const port of [PUBLISHED, PRESERVING]) open('client', addressOf(node), port)
  send('open')
  await untilEchoed('open')
}

lab.test('VIP, direct and published connections outlast a stall and every kind of crash', async t => {
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', 'rm -r /run/tapmesh/forwarding') // a worker that fails soon after resuming discards the flows
  await startDaemon()
  await openConnections()

  await inject('stall')
  await untilDown()
  send('stall')
  await pause(DOWN_MS)
  await lab.sh('node2', 'rm /run/fault')
  await untilEchoed('stall')
  t.pass('stall')

  for (const fault of ['worker-error', 'failing-standby', 'hanging-handover']) {
    await inject(fault)
    t.not(await daemon.exited(), 0, fault)
    const { code } = await lab.run('client', 'curl', '-sm1', `${addressOf('node2')}:${PUBLISHED}`)
    t.equal(code, 28, 'a new client waits instead of being refused')
    if (fault === 'worker-error') await untilDown()
    send(fault)
    await startDaemon()
    await untilEchoed(fault)
  }

  for (const fault of ['exception', 'rejection']) {
    await inject(fault)
    t.equal(await daemon.exited(), 1, fault)
    t.equal((await lab.client('node1').node('node2')).status, 'Restarting')
    send(`standby after ${fault}`)
    await untilEchoed(`standby after ${fault}`)
    await startDaemon()
    send(`daemon after ${fault}`)
    await untilEchoed(`daemon after ${fault}`)
  }
  await Promise.all([...connections.values(), daemon].map(one => one.stop()))
  await lab.daemon('node2', 'start')
})
