// The cost of a daemon on a router. Two clusters of one node each are measured at the same time, so that the machine's
// load affects both alike.
import { setTimeout as pause } from 'node:timers/promises'
import { Lab } from '../../native-tests/harness/lab.ts'
import { exec } from '../../src/base/exec.ts'
import { BenchError } from '../common/hosts.ts'
import { cpuMs, residentMegabytes } from './daemon-costs.ts'
import type { Figures, Measurement } from './measurement.ts'

const FEW = 10
const MANY = 100_000
const NODES = { few: 'node1', many: 'node2' } as const
const WARM_UP_MS = 50_000
const WINDOW_MS = 40_000
const STEP_MAX_MS = 600_000
/** Changes about 200 routes per second. */
const CHURN = `while :; do for verb in add del; do
  seq -f "route $verb 12.0.0.%g via 192.168.56.1 proto bgp" 10; seq -f "route $verb 2001:db8:f::%g via fd00:56::1" 10
  sleep 0.1; done; done | ip -force -batch -`

/** A quarter of them are IPv6 routes, and every other one is outside the main table. */
async function addRoutes(lab: Lab, node: string, count: number): Promise<void> {
  const script = `seq ${count} | awk '{ a = int($1 / 65536); b = $1 % 65536; table = int($1 / 4) % 2 ? 100 : 254
    if ($1 % 4) printf "route add %d.%d.%d.0/24 via 192.168.56.1 table %d\\n", 20 + a, b / 256, b % 256, table
    else printf "route add 2001:db8:%x:%x::/64 via fd00:56::1 table %d\\n", 4096 + a, b, table }' | ip -batch -`
  const { code, stderr } = await exec(lab.words(node, ['sh', '-ec', script]), STEP_MAX_MS)
  if (code !== 0) throw new BenchError(`cannot add ${count} routes: ${stderr.trim()}`)
}

async function measure(lab: Lab, node: string, address: string, routes: number): Promise<Figures> {
  const client = lab.client(node)
  const cpuOf = async (work: () => Promise<unknown>): Promise<number> => {
    const beforeMs = cpuMs(lab, [node])
    await work()
    return cpuMs(lab, [node]) - beforeMs
  }
  const load = async (): Promise<number> => 1000 * await cpuOf(() => pause(WINDOW_MS)) / WINDOW_MS
  await client.initCluster({ advertise: address })
  await addRoutes(lab, node, routes)
  await pause(WARM_UP_MS)
  const idleCpuMsPerSecond = await load()
  const [churnCpuMsPerSecond] = await Promise.all([
    load(),
    lab.run(node, 'timeout', String(WINDOW_MS / 1000), 'sh', '-c', CHURN),
  ])
  return {
    idleCpuMsPerSecond,
    churnCpuMsPerSecond,
    idleMegabytes: residentMegabytes(lab, node),
    networkCpuMs: await cpuOf(() => client.createNetwork({ name: 'net' })),
    taskCpuMs: await cpuOf(() => client.runTask({ command: ['sleep', '9999'], networks: [{ network: 'net' }] })),
    doctorCpuMs: await cpuOf(() => client.doctor()),
    startupCpuMs: await lab.daemon(node, 'restart').then(() => cpuMs(lab, [node])),
  }
}

export const routes: Measurement = {
  name: 'routes',
  about: `CPU and memory of a daemon with ${FEW} and ${MANY} routes on its host, also while they change`,
  async run(tree, scaled) {
    const lab = new Lab({ nodes: 2, peers: 'none', ipv6: true, timers: false, tree })
    try {
      await lab.up()
      const [few, many] = await Promise.all([
        measure(lab, NODES.few, '192.168.56.11', FEW),
        measure(lab, NODES.many, '192.168.56.12', scaled(MANY)),
      ])
      return Object.fromEntries(Object.keys(few).flatMap(name => {
        const suffix = name[0]!.toUpperCase() + name.slice(1)
        return [[`few${suffix}`, few[name]!], [`many${suffix}`, many[name]!]]
      }))
    } finally {
      await lab.down()
    }
  },
  targets: own =>
    [['idle CPU', 'IdleCpuMsPerSecond'], ['CPU while routes change', 'ChurnCpuMsPerSecond'], ['memory',
      'IdleMegabytes']]
      .map(([what, name]) => ({ what: `${what} with many routes against few`,
        value: own[`many${name}`]! / own[`few${name}`]!, max: 1.3 })
      ),
}
