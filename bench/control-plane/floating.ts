// The outage of a floating address when its node dies, beside keepalived on the same nodes, and what a drain costs.
import { writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { untilEqual, untilWhole } from '../../native-tests/harness/cluster.ts'
import type { Lab } from '../../native-tests/harness/lab.ts'
import { untilConverged } from '../../native-tests/harness/services.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { ECHO_SERVER, lanClient, type Outcome, outcomesIn } from '../../native-tests/networking/lan-client.ts'
import { median } from '../common/statistics.ts'
import { inCluster } from './majority.ts'
import type { Figures, Measurement } from './measurement.ts'

const DEATHS = 9
const DRAINS = 6
const OURS = { address: '192.168.56.10', port: 7000 } as const
const THEIRS = { address: '192.168.56.20', port: 7100 } as const
/** node1 runs the task, so that only the address has to move. */
const HOLDERS = ['node2', 'node3']
const GAP_MS = 10
/** Shorter than the time after which a client repeats its SYN. */
const ATTEMPT_MS = 300
const PATIENT_MS = 10_000
/** A node that has just started takes no address for the time of a lease. */
const SETTLE_MS = 6000
const KEEPALIVED =
  `vrrp_instance bench {\n interface eth1\n virtual_router_id 7\n virtual_ipaddress {\n ${THEIRS.address}\n }\n}\n`

async function keepalivedMaster(lab: Lab): Promise<string> {
  return until('keepalived has one master', async () => {
    const has = await Promise.all(
      HOLDERS.map(async node => (await lab.out(node, 'ip', 'address')).includes(`${THEIRS.address}/`)),
    )
    return has.filter(Boolean).length === 1 && HOLDERS[has.indexOf(true)]
  })
}

async function moveTo(lab: Lab, node: string): Promise<void> {
  const constraints = [`node.hostname==${node}`]
  await lab.client('node1').updateFloatingAddress(OURS.address, { constraintsAdd: constraints })
  await lab.client('node1').updateFloatingAddress(OURS.address, { constraintsRemove: constraints })
}

/** One node has both addresses when it dies. @returns the outages of tapmesh and keepalived */
async function outagesMs(lab: Lab): Promise<number[]> {
  const victim = await keepalivedMaster(lab)
  await moveTo(lab, victim)
  const clients = [OURS, THEIRS].map(({ address, port }) =>
    lab.start('client', ...lanClient('-', GAP_MS, ATTEMPT_MS, port, address))
  )
  const served = (sinceMs: number): Promise<Outcome[]> =>
    Promise.all(
      clients.map(client =>
        until('a connection succeeds',
          () => outcomesIn(client.stdout).find(one => one.word === 'ok' && one.beganMs > sinceMs))
      ),
    )
  await served(0)
  // Both renew once a second.
  await pause(1500 + 1000 * Math.random())
  await lab.setCable(victim, false)
  const diedMs = Date.now()
  await lab.daemon(victim, 'kill')
  const outages = (await served(diedMs)).map(({ endedMs }) => endedMs - diedMs)
  for (const client of clients) await client.stop()
  await lab.setCable(victim, true)
  await lab.daemon(victim, 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  await pause(SETTLE_MS)
  return outages
}

/** The holder has a task too. */
async function drain(lab: Lab): Promise<Outcome[]> {
  const api = lab.client('node1')
  const holder = (await api.floatingAddress(OURS.address)).node!.name
  const client = lab.start('client', ...lanClient('-', GAP_MS, PATIENT_MS, OURS.port, OURS.address))
  await until('a connection succeeds', () => outcomesIn(client.stdout).length > 0)
  await api.updateNode(holder, { availability: 'drain' })
  await until('the address has moved',
    async () => ![holder, undefined].includes((await api.floatingAddress(OURS.address)).node?.name))
  await untilConverged(lab, 'echo', lab.nodes.length - 1)
  // Until the last connection of the drain has ended.
  await pause(PATIENT_MS)
  await client.stop()
  await api.updateNode(holder, { availability: 'active' })
  await untilConverged(lab, 'echo', lab.nodes.length)
  return outcomesIn(client.stdout)
}

async function measure(lab: Lab, scaled: (size: number) => number): Promise<Figures> {
  const api = lab.client('node1')
  await api.createService({ name: 'echo', mode: 'global', constraints: ['node.hostname==node1'],
    ports: [{ published: OURS.port, target: 7 }], command: [...ECHO_SERVER, '7'] })
  await api.createFloatingAddress({ address: OURS.address, constraints: ['node.hostname!=node1'] })
  for (const node of HOLDERS) {
    writeFileSync(lab.path(node, '/run/keepalived.conf'), KEEPALIVED)
    lab.start(node, 'keepalived', '-nP', '-f', '/run/keepalived.conf')
    lab.start(node, ...ECHO_SERVER, String(THEIRS.port))
  }
  const deaths: number[][] = []
  while (deaths.length < scaled(DEATHS)) deaths.push(await outagesMs(lab))
  await api.updateService('echo', { constraintsRemove: ['node.hostname==node1'] })
  await untilConverged(lab, 'echo', lab.nodes.length)
  const connections: Outcome[] = []
  for (let n = 0; n < scaled(DRAINS); n++) connections.push(...await drain(lab))
  const [ours, theirs] = [0, 1].map(n => deaths.map(outages => outages[n]!))
  return {
    outageMs: median(ours!),
    outageMaxMs: Math.max(...ours!),
    keepalivedOutageMs: median(theirs!),
    keepalivedOutageMaxMs: Math.max(...theirs!),
    drainConnections: connections.length,
    drainFailedConnections: connections.filter(({ word }) => word === 'failed').length,
    drainSlowestMs: connections.reduce((most, { beganMs, endedMs }) => Math.max(most, endedMs - beganMs), 0),
  }
}

export const floating: Measurement = {
  name: 'floating',
  about: "a floating address when its node dies, beside keepalived's, and when it is drained",
  run: (tree, scaled) => inCluster(tree, lab => measure(lab, scaled)),
  targets: own => [
    { what: 'outage, against keepalived', value: own.outageMs! / own.keepalivedOutageMs!, max: 1.5 },
    { what: 'connections that failed during drains', value: own.drainFailedConnections!, max: 0 },
  ],
}
