// Connections through VIPs and published ports survive planned restarts and crashes of every daemon on their path.
import { sized, soakSized } from '../../src/base/sizes.test-kit.ts'
import { untilWhole } from '../harness/cluster.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { type DaemonAction, useLab } from '../harness/lab.ts'
import { FLOW_PEER, type FlowClient, OpenFlows, TCP_CONNECTIONS, UDP_FLOWS } from '../harness/open-flows.ts'
import { untilSame } from '../harness/until-same.ts'
import { deployStable } from '../networking/converged.ts'
import { addressOf, untilPublished } from '../networking/ingress-lab.ts'

const RESTARTS = Number(process.env['RESTARTS'] ?? sized(3, soakSized(6, 20)))
const KILLS = Number(process.env['KILLS'] ?? RESTARTS)
const PORT = 7000
/** Each has a network of the same name. */
const SERVICES = [{ name: 'plain', published: 8001 }, { name: 'private', published: 8002 }]
const ALL_FLOWS = { tcp: TCP_CONNECTIONS, udp: UDP_FLOWS }

// No standby may reach its deadline on a busy machine.
const lab = useLab({ nodes: 3, peers: 'cluster', timers: { restartSeconds: 600 }, needs: { tools: ['ss'] } })
const BACKENDS = lab.nodes.length
let flows: OpenFlows
let tasksBefore: string[]

const portsOf = (published: number) =>
  (['tcp', 'udp'] as const).map(protocol => ({ published, target: PORT, protocol }))

function clientIn(where: string, targets: FlowClient['targets']): FlowClient {
  return { name: where, targets, start: (...words) => lab.start(where, process.execPath, FLOW_PEER, ...words) }
}

/** Every task that a node has or had, with its process. */
async function tasks(): Promise<string[]> {
  const all = await Promise.all(lab.nodes.map(async node =>
    (await lab.client(node).tasks()).map(({ name, pid, state }) => `${node} ${name} ${pid} ${state}`)))
  return all.flat().toSorted()
}

/** Waits until every control plane has the cluster's rows and has updated its forwarding tables. */
async function untilSettled(): Promise<void> {
  await untilWhole(lab)
  for (const { name, published } of SERVICES) {
    await untilBalanced(lab, name, name, BACKENDS)
    await untilPublished(lab, name, BACKENDS, portsOf(published))
  }
}

/** How often the daemons have resumed forwarding from this source. */
async function resumptions(from: 'standby' | 'snapshot'): Promise<number> {
  const logs = await Promise.all(lab.nodes.map(node => lab.log(node)))
  return logs.join('').split('\n')
    .filter(line => line.includes('"forwarding resumed"') && line.includes(`"from":"${from}"`)).length
}

/** @returns the working flows after the last restart */
async function restartInTurn(action: DaemonAction, count: number): Promise<object> {
  for (let n = 0; n < count; n++) {
    const node = lab.nodes[n % lab.nodes.length]!
    await lab.daemon(node, action)
    await flows.check(`after ${action} ${n + 1}, of ${node}`)
  }
  await untilSettled()
  return flows.check(`after the last ${action}`)
}

lab.test('flows are open through VIPs and published ports of all nodes', async t => {
  const manager = lab.client('node1')
  for (const name of ['plain', 'private', 'ingress']) await manager.createNetwork({ name, encrypted: name !== 'plain' })
  const vips = []
  for (const { name, published } of SERVICES) {
    const backends = await deployStable(lab, { name, replicas: BACKENDS, networks: [{ network: name }],
      ports: portsOf(published), command: [process.execPath, FLOW_PEER, 'server', String(PORT)] }, PORT)
    t.ok(new Set(backends.map(({ node }) => node!.name)).size > 1, `${name} runs on several nodes`)
    vips.push({ name: `VIP of ${name}`, address: await untilBalanced(lab, name, name, BACKENDS), port: PORT })
  }
  const networks = SERVICES.map(({ name }) => ({ network: name }))
  for (const node of lab.nodes) await lab.client(node).runTask({ name: `client-${node}`, networks })
  await untilSettled()
  tasksBefore = await tasks()
  flows = new OpenFlows([
    ...lab.nodes.map(node => clientIn(`${node}/client-${node}`, vips)),
    clientIn('client', lab.nodes.flatMap(node => SERVICES.map(({ name, published }) =>
      ({ name: `port of ${name} on ${node}`, address: addressOf(node), port: published })))),
  ])
  t.same(await flows.check('at the start'), { ...ALL_FLOWS, fewestBackends: BACKENDS })
})

lab.test(`they survive ${RESTARTS} planned restarts`, async t => {
  t.has(await restartInTurn('planned-restart', RESTARTS), ALL_FLOWS)
  t.equal(await resumptions('standby'), RESTARTS)
  for (const node of lab.nodes) await untilSame(t, `standbys on ${node}`, () => lab.standbys(node), [])
  t.same(await tasks(), tasksBefore, 'no task has moved or restarted')
})

lab.test(`they survive ${KILLS} kills`, async t => {
  t.has(await restartInTurn('crash-restart', KILLS), ALL_FLOWS)
  t.equal(await resumptions('snapshot'), KILLS)
  t.same(await tasks(), tasksBefore, 'no task has moved or restarted')
})
