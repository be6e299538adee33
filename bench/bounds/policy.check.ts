// The same tasks with and without network policy, in alternating rounds. The server has 1,000 ingress rules, of which
// only the last matches. The client has as many egress rules, unless SERVER_ONLY=1.
import type { PolicyRule, TaskSelector } from '../../src/cluster/policy/spec.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { PORT } from '../balancer/connect.ts'
import { median } from '../common/statistics.ts'
import { compare, createServer, LOADS } from './load.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: false, needs: { tools: ['cc', 'ss', 'ping'] } })
const RULES = 1000
/** The daemons collect the garbage of a change up to several seconds later. A median leaves those seconds out. */
const SAMPLES = 5
const PACE = { turns: 7, seconds: 5 }
const RATIOS_MIN = { 'TCP throughput': 0.95, 'new connections': 0.85 }
const EVERY_TASK: TaskSelector = { network: 'dual' }
const SELECTION = process.env['SERVER_ONLY'] === '1' ? 'server' : 'both'
let targets = { direct: '', VIP: '' }
let isEnforced = false

/** Half of the others have the right port and another peer, and half the right peer and another port. */
const rules = Array.from({ length: RULES }, (_, n): PolicyRule => {
  const isLast = n === RULES - 1
  const port = isLast || n % 2 === 0 ? Number(PORT) : 20_000 + n
  const other = n % 4 === 0 ? { service: `service-${n}` } : { cidr: `172.${16 + (n >> 8)}.${n & 255}.0/24` }
  return { peers: [n % 2 === 0 ? other : EVERY_TASK], ports: [{ protocol: 'tcp', first: port, last: port }] }
})

const POLICIES = {
  server: { name: 'bench', targets: [{ service: 'web' }], ingress: rules },
  both: { name: 'bench', targets: [EVERY_TASK], ingress: rules, egress: rules },
}

async function enforce(isWanted: boolean): Promise<void> {
  const client = lab.client('node1')
  if (isWanted) await client.createPolicy(POLICIES[SELECTION])
  else await client.removePolicy('bench')
  isEnforced = isWanted
}

lab.test('a client, and a service on the other node', async () => {
  targets = await createServer(lab)
})

lab.test('the rules are enforced', async t => {
  await enforce(true)
  t.not((await lab.run('node1/client', 'ping', '-c', '1', '-W', '1', targets.direct)).code, 0)
})

for (const way of ['direct', 'VIP'] as const) {
  for (const { measure, name, unit } of LOADS) {
    const under = (isWanted: boolean) => async (seconds: number) => {
      if (isWanted !== isEnforced) await enforce(isWanted)
      const values: number[] = []
      while (values.length < SAMPLES) values.push(await measure(lab, targets[way], seconds / SAMPLES))
      return median(values)
    }
    lab.test(`${name}, ${way}`, t =>
      compare(t, `${name}, ${way}, ${RULES} rules / no policy`, { min: RATIOS_MIN[name], unit, ...PACE }, under(true), under(false)))
  }
}
