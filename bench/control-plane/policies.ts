// What an update of one network policy costs among 10 and among 1,000. Three managers have 500 services, of which 300
// have a task on the first. One policy selects all tasks. Each of the others selects a service and allows another, and
// every tenth also allows an outside network.
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { longestBlockMs } from '../../native-tests/harness/inspector.ts'
import { Lab } from '../../native-tests/harness/lab.ts'
import type { PolicySpec } from '../../src/api/client.ts'
import { Turns } from '../../src/base/turns.ts'
import { waitUntil } from '../common/hosts.ts'
import { cpuMs, procOf } from './daemon-costs.ts'
import type { Figures, Measurement } from './measurement.ts'

const SERVICES = 500
const TASKS = 300
const FEW = 10
const MANY = 1000
const UPDATES = 10
/** The daemons check the host again after an update, and the services a second after the last. */
const GAP_MS = 200
const TAIL_MS = 1200
const START_MAX_MS = 600_000
const TICK_MS = 10
/** The numbers of the policies to update. */
const KINDS = { service: 1, address: 5, all: 0 } as const

function policyOf(n: number, services: number, port = 80): PolicySpec {
  const ports = [{ protocol: 'tcp', first: port, last: port } as const]
  const rules = [{ peers: [{ service: `s${(n + 1 + Math.floor(n / services)) % services}` }], ports }]
  const outside = n % 10 === KINDS.address ? [{ peers: [{ cidr: `198.18.${n >> 2}.0/24` }], ports }] : []
  return { name: `p${n}`, labels: {}, audit: false, targets: [n === KINDS.all ? {} : { service: `s${n % services}` }],
    ingress: rules, egress: [...rules, ...outside] }
}

/** Of the daemons, and of the `nft` commands that they have run. */
function totalCpuMs(lab: Lab): number {
  const ticks = lab.nodes.flatMap(node => readFileSync(`${procOf(lab, node)}/stat`, 'utf8').split(' ').slice(15, 17))
  return cpuMs(lab) + TICK_MS * ticks.reduce((sum, text) => sum + Number(text), 0)
}

async function forEach(from: number, to: number, work: (n: number) => Promise<unknown>): Promise<void> {
  const turns = new Turns(32)
  await Promise.all(Array.from({ length: to - from }, (_, n) => turns.run(() => work(from + n))))
}

async function measure(lab: Lab, scaled: (size: number) => number): Promise<Figures> {
  const [client, services, tasks] = [lab.client('node1'), scaled(SERVICES), scaled(TASKS)]
  const figures: Record<string, number> = {}
  let port = 1000
  const create = (n: number): Promise<unknown> => client.createPolicy(policyOf(n, services))
  const update = async (n: number, count: number): Promise<void> => {
    for (let round = 0; round < count; round++) {
      const { pending } = await client.replacePolicy(`p${n}`, policyOf(n, services, port++))
      if (pending.length > 0) throw new Error(pending.join('; '))
      await pause(GAP_MS)
    }
    await pause(TAIL_MS)
  }
  const measureUpdates = async (among: string): Promise<void> => {
    await update(KINDS.address, UPDATES) // warm-up
    for (const [kind, n] of Object.entries(KINDS)) {
      const beforeMs = totalCpuMs(lab)
      await update(n, UPDATES)
      figures[`${kind}Among${among}Ms`] = (totalCpuMs(lab) - beforeMs) / UPDATES
    }
  }

  await client.createNetwork({ name: 'large', subnet: '10.200.0.0/20' })
  await forEach(0, services,
    n =>
      client.createService({ name: `s${n}`, replicas: n < tasks ? 1 : 0, command: ['sleep', '9999'],
        constraints: ['node.hostname==node1'], networks: [{ network: 'large' }] }))
  await waitUntil(async () => {
    await pause(1000)
    return (await client.services()).filter(({ running }) => running > 0).length === tasks
  }, START_MAX_MS, `${tasks} running tasks`)
  figures['firstPolicyBlockMs'] = await longestBlockMs(lab, 'node1', () => create(KINDS.all).then(() => pause(TAIL_MS)))
  await forEach(1, FEW, create)
  await measureUpdates('Few')
  await forEach(FEW, scaled(MANY), create)
  await measureUpdates('Many')
  // Separately, because the monitor costs CPU time.
  figures['updateBlockMs'] = await longestBlockMs(lab, 'node1', async () => {
    for (const n of Object.values(KINDS)) await update(n, UPDATES / 2)
  })
  return figures
}

export const policies: Measurement = {
  name: 'policies',
  about: 'CPU time to update one policy among 10 and among 1,000, and the longest block of the main thread',
  async run(tree, scaled) {
    const lab = new Lab({ nodes: 3, peers: 'cluster', timers: false, tree })
    try {
      await lab.up()
      return await measure(lab, scaled)
    } finally {
      await lab.down()
    }
  },
  targets: own => [
    ...Object.keys(KINDS).map(kind => ({ what: `CPU to update the "${kind}" policy, among many ÷ among few`,
      value: own[`${kind}AmongManyMs`]! / own[`${kind}AmongFewMs`]!, max: 2 })
    ),
    { what: 'longest block during updates, ms', value: own['updateBlockMs']!, max: 100 },
    { what: 'longest block for the first policy, ms', value: own['firstPolicyBlockMs']!, max: 100 },
  ],
}
