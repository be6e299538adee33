// The outage of a floating address after three faults, beside keepalived on the same nodes, and what a drain costs.
import { writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { untilEqual, untilWhole } from '../../native-tests/harness/cluster.ts'
import type { Lab } from '../../native-tests/harness/lab.ts'
import type { Running } from '../../native-tests/harness/running.ts'
import { untilConverged } from '../../native-tests/harness/services.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { ECHO_SERVER, lanClient, type Outcome, outcomesIn } from '../../native-tests/networking/lan-client.ts'
import { median } from '../common/statistics.ts'
import { inCluster } from './majority.ts'
import type { Figures, Measurement } from './measurement.ts'

const REPETITIONS = 5
const DRAINS = 2
const OURS = { address: '192.168.77.10', port: 7000 } as const
const THEIRS = { address: '192.168.77.20', port: 7100 } as const
const DRAINED_PORT = 7001
const VICTIM = 'node2'
const SUCCESSOR = 'node3'
const GAP_MS = 10
/** Shorter than the time after which a client repeats its SYN. */
const ATTEMPT_MS = 300
const PATIENT_MS = 10_000
/** A node that has just started or recovered waits before it takes an address. */
const SETTLE_MS = 6000
/** Every timer has its default: one advertisement and one check a second, and one failed check is a fault. */
const KEEPALIVED = `global_defs {
  script_user root
}
vrrp_script proxy {
  script "/bin/bash -c ': </dev/tcp/127.0.0.1/${THEIRS.port}'"
}
vrrp_instance bench {
  interface eth2
  virtual_router_id 7
  virtual_ipaddress {
    ${THEIRS.address}
  }
  track_script {
    proxy
  }
}
`

type Fault = Readonly<{
  about: string
  /** Starts the names of its figures. */
  name: string
  begin: (lab: Lab) => Promise<unknown>
  end: (lab: Lab) => Promise<unknown>
}>

const setPort = (lab: Lab, ...words: string[]) => lab.out('client', 'ip', 'link', 'set', 'dev', VICTIM, ...words)
/** It writes its process ID to /run/proxy-PORT.pid. */
const proxy = (
  port: number,
): string[] => ['sh', '-c', 'echo $$ >"$0"; exec "$@"', `/run/proxy-${port}.pid`, ...ECHO_SERVER, String(port)]
const startTheirProxy = (lab: Lab, node: string) => lab.start(node, ...proxy(THEIRS.port))
const startKeepalived = (lab: Lab, node: string) => lab.start(node, 'keepalived', '-nP', '-f', '/run/keepalived.conf')

/** The death comes last: the next daemon does not remember the other faults, so each repetition starts alike. */
const FAULTS: readonly Fault[] = [{
  about: 'a dead proxy',
  name: 'deadProxy',
  begin: lab => lab.sh(VICTIM, 'kill -KILL $(cat /run/proxy-*.pid)'),
  end: async lab => startTheirProxy(lab, VICTIM),
}, {
  about: 'a silent LAN port',
  name: 'silentPort',
  begin: lab => setPort(lab, 'nomaster'),
  end: lab => setPort(lab, 'master', 'front'),
}, {
  about: 'a dead node',
  name: 'deadNode',
  async begin(lab) {
    await lab.setCable(VICTIM, false) // first, or it would hand the address over
    await setPort(lab, 'down')
  },
  async end(lab) {
    await lab.daemon(VICTIM, 'kill')
    await setPort(lab, 'up')
    await lab.setCable(VICTIM, true)
    await lab.daemon(VICTIM, 'start')
  },
}]

/** The clients' LAN, apart from that of the cluster: eth2 of each node, and the bridge `front` in the client. */
async function addLan(lab: Lab): Promise<void> {
  await lab.sh('client',
    'ip link add name front up address 02:00:00:00:77:01 type bridge; ip address add 192.168.77.1/24 dev front')
  for (const [n, node] of lab.nodes.entries()) {
    await lab.addCable('client', node, node, 'eth2')
    await lab.out('client', 'ip', 'link', 'set', 'dev', node, 'up', 'master', 'front')
    await lab.sh(node, `ip link set dev eth2 up; ip address add 192.168.77.1${n + 1}/24 dev eth2`)
  }
}

function untilOnlyVictimHas(lab: Lab, address: string): Promise<unknown> {
  const has = async (node: string) => await lab.out(node, 'ip', 'address', 'show', 'to', address) !== ''
  return until(`only ${VICTIM} has ${address}`, async () => await has(VICTIM) && !await has(SUCCESSOR))
}

/** Gives both addresses to the victim. @returns the successor's new keepalived */
async function prepare(lab: Lab, keepalived: Running): Promise<Running> {
  await keepalived.stop()
  await untilWhole(lab)
  await untilEqual(lab)
  await untilConverged(lab, 'proxy', 2)
  await untilOnlyVictimHas(lab, THEIRS.address)
  const next = startKeepalived(lab, SUCCESSOR)
  await pause(SETTLE_MS)
  const constraints = [`node.hostname==${VICTIM}`]
  await lab.client('node1').updateFloatingAddress(OURS.address, { constraintsAdd: constraints })
  await untilOnlyVictimHas(lab, OURS.address)
  await lab.client('node1').updateFloatingAddress(OURS.address, { constraintsRemove: constraints })
  // Behind a silent port, keepalived has stayed the master, so it does not announce its address again.
  await lab.out('client', 'ip', 'neighbor', 'flush', 'to', THEIRS.address)
  return next
}

/** One fault hits both addresses. @returns the outages of tapmesh and keepalived */
async function outagesMs(lab: Lab, { about, begin, end }: Fault): Promise<number[]> {
  const clients = [OURS, THEIRS].map(({ address, port }) =>
    lab.start('client', ...lanClient('-', GAP_MS, ATTEMPT_MS, port, address))
  )
  const first = (client: Running, word: Outcome['word'], sinceMs: number): Promise<Outcome> =>
    until(`a connection is reported as ${word}`,
      () => outcomesIn(client.stdout).find(one => one.word === word && one.beganMs > sinceMs))
  for (const client of clients) await first(client, 'ok', 0)
  // Both renew once a second.
  await pause(1000 + 1000 * Math.random())
  for (const { address } of [OURS, THEIRS]) await untilOnlyVictimHas(lab, address)
  await begin(lab)
  const failedMs = Date.now()
  // A killed program can serve for a moment longer, so the outage ends with the first success after a failure.
  const outages = await Promise.all(clients.map(async client => {
    const { beganMs } = await first(client, 'failed', failedMs)
    return (await first(client, 'ok', beganMs)).endedMs - failedMs
  }))
  for (const client of clients) await client.stop()
  await end(lab)
  console.log(`  ${about}: tapmesh ${outages[0]} ms, keepalived ${outages[1]} ms`)
  return outages
}

async function measureFaults(lab: Lab, repetitions: number): Promise<Figures> {
  await lab.client('node1').createService({ name: 'proxy', mode: 'global', constraints: ['node.hostname!=node1'],
    ports: [{ mode: 'host', published: OURS.port, target: OURS.port }], command: proxy(OURS.port) })
  for (const node of [VICTIM, SUCCESSOR]) {
    writeFileSync(lab.path(node, '/run/keepalived.conf'), KEEPALIVED)
    startTheirProxy(lab, node)
  }
  startKeepalived(lab, VICTIM)
  await untilOnlyVictimHas(lab, THEIRS.address)
  let keepalived = startKeepalived(lab, SUCCESSOR)
  const results = new Map(FAULTS.map(fault => [fault, [] as number[][]]))
  for (let n = 0; n < repetitions; n++) {
    for (const [fault, all] of results) {
      keepalived = await prepare(lab, keepalived)
      all.push(await outagesMs(lab, fault))
    }
  }
  await untilWhole(lab)
  await lab.client('node1').removeService('proxy')
  return Object.fromEntries(
    [...results].flatMap(([{ name }, all]) =>
      [name, `${name}Keepalived`].flatMap((prefix, side) => {
        const outages = all.map(both => both[side]!)
        return [[`${prefix}Ms`, median(outages)], [`${prefix}MaxMs`, Math.max(...outages)]]
      })
    ),
  )
}

/** The holder has a task too. */
async function drain(lab: Lab): Promise<Outcome[]> {
  const api = lab.client('node1')
  const holder = (await api.floatingAddress(OURS.address)).node!.name
  const client = lab.start('client', ...lanClient('-', GAP_MS, PATIENT_MS, DRAINED_PORT, OURS.address))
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
  await addLan(lab)
  await until('the nodes have seen the LAN, and accept the address',
    () => api.createFloatingAddress({ address: OURS.address, constraints: ['node.hostname!=node1'] }).catch(() => null))
  const outages = await measureFaults(lab, scaled(REPETITIONS))
  await api.createService({ name: 'echo', mode: 'global', ports: [{ published: DRAINED_PORT, target: 7 }],
    command: [...ECHO_SERVER, '7'] })
  await untilConverged(lab, 'echo', lab.nodes.length)
  await pause(SETTLE_MS)
  const connections: Outcome[] = []
  for (let n = 0; n < scaled(DRAINS); n++) connections.push(...await drain(lab))
  return {
    ...outages,
    drainConnections: connections.length,
    drainFailedConnections: connections.filter(({ word }) => word === 'failed').length,
    drainSlowestMs: connections.reduce((most, { beganMs, endedMs }) => Math.max(most, endedMs - beganMs), 0),
  }
}

export const floating: Measurement = {
  name: 'floating',
  about: "a floating address after three faults, beside keepalived's, and in a drain",
  run: (tree, scaled) => inCluster(tree, lab => measure(lab, scaled)),
  targets: own => [
    ...FAULTS.map(({ about, name }) => ({ what: `outage after ${about}, against keepalived`,
      value: own[`${name}Ms`]! / own[`${name}KeepalivedMs`]!, max: 1.5 })
    ),
    { what: 'connections that failed during drains', value: own.drainFailedConnections!, max: 0 },
  ],
}
