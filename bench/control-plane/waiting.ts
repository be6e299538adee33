// The CPU time to create a service while few or many slots wait for a node. Two clusters of one node each are
// sampled at the same time, so that the machine's load affects both alike.
import { setTimeout as pause } from 'node:timers/promises'
import { Lab } from '../../native-tests/harness/lab.ts'
import type { Client } from '../../src/api/client.ts'
import { NotFoundError } from '../../src/base/errors.ts'
import { waitUntil } from '../common/hosts.ts'
import { median } from '../common/statistics.ts'
import { cpuMs } from './daemon-costs.ts'
import type { Figures, Measurement } from './measurement.ts'

const FEW = 20
const MANY = 2000
const WARM_UP_SERVICES = 100
const BATCH_SERVICES = 50
const SAMPLES = { pending: 7, running: 3 }
/** Creations in one sample: of services that cannot be placed, and of services whose task starts. */
const CREATIONS = { pending: 9, running: 3 }
/** A daemon is idle when it uses less than IDLE_LOAD of a CPU during this time. */
const IDLE_WINDOW_MS = 100
const IDLE_LOAD = 0.1
const STEP_MAX_MS = 600_000
const RATIO_MAX = 1.5

type Request = Parameters<Client['createService']>[0] & { name: string }
type Kind = keyof typeof CREATIONS

const BASE = { command: ['sleep', '9999'], networks: [{ network: 'large' }] }
const HOST_PORT = { ports: [{ mode: 'host' as const, published: 8080, target: 80 }] }
/** Why a slot waits. No two services have the same constraint or reservation. */
const OBSTACLES = [
  (n: number) => ({ constraints: [`node.labels.absent==${n}`] }),
  (n: number) => ({ resources: { reserveMemoryOctets: 2 ** 42 + n * 2 ** 20 } }),
  () => HOST_PORT,
]

const waitingServices = (prefix: string, length: number, replicas = 1): Request[] =>
  Array.from({ length },
    (_, n) => ({ ...BASE, ...OBSTACLES[n % OBSTACLES.length]!(n), name: `${prefix}-${n}`, replicas }))

/** Each of them changes what is left on the node. */
const runningServices = (prefix: string, length: number): Request[] =>
  Array.from({ length }, (_, n) => ({ ...BASE, name: `${prefix}-${n}`, resources: { reserveMemoryOctets: 2 ** 23 } }))

class Cluster {
  readonly #client: Client
  readonly #cpuMs: () => number
  #samples = 0

  constructor(lab: Lab, node: string) {
    this.#client = lab.client(node)
    this.#cpuMs = () => cpuMs(lab, [node])
  }

  async start(advertise: string, warmUp: number): Promise<void> {
    await this.#client.initCluster({ advertise })
    await this.#client.createNetwork({ name: 'large', subnet: '10.200.0.0/18' })
    await this.#client.createService({ ...BASE, ...HOST_PORT, name: 'port-holder' })
    await this.fill(waitingServices('few', FEW))
    await this.warmUp(waitingServices('warm-up', warmUp))
    await this.sample('running')
  }

  async warmUp(requests: readonly Request[]): Promise<void> {
    for (const request of requests) {
      await this.#client.createService(request)
      await this.#client.serviceTasks(request.name)
      await this.#client.removeService(request.name)
    }
  }

  async fill(requests: readonly Request[]): Promise<void> {
    for (let n = 0; n < requests.length; n += BATCH_SERVICES) {
      const batch = requests.slice(n, n + BATCH_SERVICES)
      await this.#client.createServices(batch).catch(async (error: unknown) => {
        // 0.1.0 has no batches.
        if (!(error instanceof NotFoundError)) throw error
        for (const request of batch) await this.#client.createService(request)
      })
    }
  }

  async remove(requests: readonly Request[]): Promise<void> {
    for (const { name } of requests) await this.#client.removeService(name)
  }

  /** The CPU time of one creation. Like the CLI, the client lists the tasks afterwards. */
  async sample(kind: Kind): Promise<number> {
    this.#samples += 1
    const requests = (kind === 'pending' ? waitingServices : runningServices)(`new-${this.#samples}`, CREATIONS[kind])
    await this.#untilIdle()
    const beforeMs = this.#cpuMs()
    for (const request of requests) await this.#client.createService(request)
    await this.#untilIdle()
    for (const { name } of requests) {
      const hasState = async (): Promise<boolean> => (await this.#client.serviceTasks(name))[0]?.state === kind
      await waitUntil(hasState, STEP_MAX_MS, `${name} is ${kind}`)
    }
    const usedMs = this.#cpuMs() - beforeMs
    await this.remove(requests)
    return usedMs / requests.length
  }

  #untilIdle(): Promise<void> {
    const isIdle = async (): Promise<boolean> => {
      const beforeMs = this.#cpuMs()
      await pause(IDLE_WINDOW_MS)
      return this.#cpuMs() - beforeMs < IDLE_LOAD * IDLE_WINDOW_MS
    }
    return waitUntil(isIdle, STEP_MAX_MS, 'an idle daemon')
  }
}

async function compare(few: Cluster, many: Cluster, others: 'Replicas' | 'Services'): Promise<Figures> {
  const figures: Record<string, number> = {}
  for (const kind of ['pending', 'running'] as const) {
    const samples: [number, number][] = []
    while (samples.length < SAMPLES[kind]) samples.push(await Promise.all([few.sample(kind), many.sample(kind)]))
    const fewMs = figures[`${kind}Few${others}CpuMs`] = median(samples.map(([ms]) => ms))
    const manyMs = figures[`${kind}Many${others}CpuMs`] = median(samples.map(([, ms]) => ms))
    figures[`${kind}${others}Ratio`] = manyMs / fewMs
  }
  return figures
}

async function measure(lab: Lab, slots: number, warmUp: number): Promise<Figures> {
  const [few, many] = [new Cluster(lab, 'node1'), new Cluster(lab, 'node2')]
  await Promise.all([few.start('192.168.56.11', warmUp), many.start('192.168.56.12', warmUp)])
  // A service has at most 1,024 replicas, so there is one for each obstacle. They stay to the end, because their
  // addresses would be freed during later samples.
  const wide = waitingServices('wide', OBSTACLES.length, Math.ceil(slots / OBSTACLES.length))
  await many.fill(wide)
  const amongReplicas = await compare(few, many, 'Replicas')
  // Filling one daemon optimizes its code further, so the other one serves more requests meanwhile. These have no
  // ports, which would fill its ingress subnet.
  const more = waitingServices('more', 5 * warmUp).filter(({ ports }) => ports === undefined)
  await Promise.all([few.warmUp(more), many.fill(waitingServices('many', slots))])
  // The first requests after the batches pay for their garbage, and for code that was optimized for them.
  await Promise.all([few, many].map(cluster => cluster.warmUp(more.slice(0, warmUp / 2))))
  return { ...amongReplicas, ...await compare(few, many, 'Services') }
}

export const waiting: Measurement = {
  name: 'waiting',
  about: `CPU time to create a service while ${MANY} services or replicas wait for a node, against ${FEW}`,
  async run(tree, scaled) {
    const lab = new Lab({ nodes: 2, peers: 'none', timers: false, tree })
    try {
      await lab.up()
      return await measure(lab, scaled(MANY - FEW), scaled(WARM_UP_SERVICES))
    } finally {
      await lab.down()
    }
  },
  targets: own => Object.keys(CREATIONS).flatMap(kind => ['Services', 'Replicas'].map(others => ({
    what: `CPU time for a new ${kind} service among ${MANY} waiting ${others.toLowerCase()}, relative to ${FEW}`,
    value: own[`${kind}${others}Ratio`]!,
    max: RATIO_MAX,
  }))),
}
