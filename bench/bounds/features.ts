// The features whose cost is bounded, and how to switch each one on and off.
import { setTimeout as sleep } from 'node:timers/promises'
import { CLIENT, NETWORK } from '../../native-tests/forwarding/dual-stack-service.ts'
import type { Lab } from '../../native-tests/harness/lab.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { ipv6Of } from '../../src/cluster/networks/dual-stack.ts'
import type { PolicyRule, TaskSelector } from '../../src/cluster/policy/spec.ts'
import { PORT } from '../balancer/connect.ts'
import { BenchError } from '../common/error.ts'
import type { Load, Path, Targets } from './traffic.ts'

export type Feature = Readonly<{
  name: string
  about: string
  paths: readonly Path[]
  /** The bounds on the rate with the feature, divided by the rate without it. */
  ratiosMin: Readonly<Record<Load, number>>
  turns: number
  sampleSeconds: number
  /** Calls `measure` with the feature on, and switches it off again. */
  during: (lab: Lab, targets: Targets, measure: (targets: Targets) => Promise<number[]>) => Promise<number[]>
}>

const RULES = 1000
const EVERY_TASK: TaskSelector = { network: 'dual' }
/** The daemons collect the garbage of a policy change some seconds later. */
const SETTLE_MS = 2000
const POLL_MS = 1000
const LEASE_SECONDS = 2

const ipv6: Feature = {
  name: 'ipv6',
  about: 'IPv6 instead of IPv4',
  paths: ['direct', 'VIP'],
  ratiosMin: { throughput: 0.9, connections: 0.9 },
  turns: 40,
  sampleSeconds: 0.1,
  during: (_, targets, measure) =>
    measure({ ...targets, direct: ipv6Of(NETWORK, targets.direct)!, VIP: ipv6Of(NETWORK, targets.VIP)! }),
}

/** Only the last rule matches. Half of the others have the wrong peer, and half the wrong port. */
const rules = Array.from({ length: RULES }, (_, n): PolicyRule => {
  const port = n === RULES - 1 || n % 2 === 0 ? Number(PORT) : 20_000 + n
  const other = n % 4 === 0 ? { service: `service-${n}` } : { cidr: `172.${16 + (n >> 8)}.${n & 255}.0/24` }
  return { peers: [n % 2 === 0 ? other : EVERY_TASK], ports: [{ protocol: 'tcp', first: port, last: port }] }
})

const policy: Feature = {
  name: 'policy',
  about: `${RULES} ingress and ${RULES} egress rules`,
  paths: ['direct', 'VIP'],
  ratiosMin: { throughput: 0.95, connections: 0.85 },
  turns: 9,
  sampleSeconds: 0.5,
  async during(lab, targets, measure) {
    const pings = async () => (await lab.run(CLIENT, 'ping', '-c1', '-W0.5', targets.direct)).code === 0
    await lab.client('node1').createPolicy({ name: 'bench', targets: [EVERY_TASK], ingress: rules, egress: rules })
    await until('the policy blocks ping', async () => !await pings())
    await sleep(SETTLE_MS)
    const rates = await measure(targets)
    await lab.client('node1').removePolicy('bench')
    await until('ping passes again', pings)
    await sleep(SETTLE_MS)
    return rates
  },
}

const flows: Feature = {
  name: 'flows',
  about: 'a client that polls the flows every second',
  paths: ['direct', 'VIP', 'published', 'egress'],
  ratiosMin: { throughput: 0.95, connections: 0.85 },
  turns: 7,
  // Every sample includes a poll.
  sampleSeconds: POLL_MS / 1000,
  async during(lab, targets, measure) {
    const poll = () => lab.client('node1').clusterFlows({ leaseSeconds: LEASE_SECONDS })
    let isMeasuring = true
    const watch = async (): Promise<void> => {
      let sawTraffic = false
      while (isMeasuring) {
        const [view] = await Promise.all([poll(), sleep(POLL_MS)])
        sawTraffic ||= view.flows.some(({ verdict }) => verdict === 'answered')
      }
      if (!sawTraffic) throw new BenchError('the polled flows did not include the measured traffic')
    }
    await poll()
    const [rates] = await Promise.all([measure(targets).finally(() => (isMeasuring = false)), watch()])
    await sleep(LEASE_SECONDS * 1000)
    return rates
  },
}

export const FEATURES: readonly Feature[] = [ipv6, policy, flows]
