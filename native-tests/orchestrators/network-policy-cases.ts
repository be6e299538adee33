// The pods of the NetworkPolicy matrix, and the connections that each set of policies must allow between them.
import type { PodPlan, Port, ServingPod } from './prober.ts'

export const PORTS: Port[] = [
  ...[80, 81, 83].map(port => ({ protocol: 'TCP', port } as const)),
  { protocol: 'UDP', port: 80 },
  ...[80, 81].map(port => ({ protocol: 'SCTP', port } as const)),
]

const plan = (namespace: string, name: string, node: string, main?: number, labels = {}): PodPlan => ({
  namespace,
  name,
  node,
  labels: { app: name, ...labels },
  containerPorts: main === undefined ? [] : [{ name: 'main', containerPort: main }],
})

/** red/web and red/log share a node, and their port "main" has different numbers. */
export const PLANS = [
  plan('red', 'web', 'node1', 80, { tier: 'front' }),
  plan('red', 'log', 'node1', 83),
  plan('red', 'db', 'node2', 81, { tier: 'back' }),
  plan('blue', 'web', 'node2', 80, { tier: 'front' }),
  plan('blue', 'db', 'node1'),
]
const MAIN: Record<string, string> = { 'red/web': '80/TCP', 'red/log': '83/TCP', 'red/db': '81/TCP',
  'blue/web': '80/TCP' }

/** @param from NAMESPACE/NAME @param port such as "80/TCP" */
export type Allows = (from: string, to: string, port: string, family: 4 | 6) => boolean

/** The policies are in the namespace "red". "blue" has the label team=b. */
type Case = Readonly<{ policies: object[]; allows: Allows }>

export const isRed = (key: string): boolean => key.startsWith('red/')
export const app = (name: string) => ({ podSelector: { matchLabels: { app: name } } })
export const block = (cidr: string, ...except: string[]) => ({ ipBlock: { cidr, except } })
export const ingress = (...rules: object[]) => ({ policyTypes: ['Ingress'], ingress: rules })
export const egress = (...rules: object[]) => ({ policyTypes: ['Egress'], egress: rules })
const where = (key: string, operator: string, ...values: string[]) => ({
  matchExpressions: [{ key, operator, values }],
})
const TEAM_B = { namespaceSelector: { matchLabels: { team: 'b' } } }

export function casesFor(pods: Readonly<Record<string, ServingPod>>): Record<string, Case> {
  const [web4, db6] = [`${pods['blue/web']!.addresses[0]}/32`, `${pods['blue/db']!.addresses[1]}/128`]
  const blocks = [block('10.244.0.0/16', web4), block('fd00:244::/64', db6)]
  const isInBlocks = (key: string, family: number): boolean => key !== (family === 4 ? 'blue/web' : 'blue/db')
  return {
    'no policy': { policies: [], allows: () => true },
    'deny ingress': { policies: [ingress()], allows: (_, to) => !isRed(to) },
    'deny egress': { policies: [egress()], allows: from => !isRed(from) },
    'a pod selector stays in its namespace': {
      policies: [ingress({ from: [app('web')] })],
      allows: (from, to) => !isRed(to) || from === 'red/web',
    },
    'namespace and pod': {
      policies: [ingress({ from: [{ ...TEAM_B, ...app('db') }] })],
      allows: (from, to) => !isRed(to) || from === 'blue/db',
    },
    'namespace or pod': {
      policies: [{ ...app('web'), ...egress({ to: [TEAM_B, app('db')] }) }],
      allows: (from, to) => from !== 'red/web' || to !== 'red/log',
    },
    'Exists and NotIn': {
      policies: [{ podSelector: where('tier', 'Exists'),
        ...ingress({ from: [{ namespaceSelector: {}, podSelector: where('tier', 'NotIn', 'front') }] }) }],
      allows: (from, to) => !['red/web', 'red/db'].includes(to) || !from.endsWith('/web'),
    },
    'DoesNotExist and In': {
      policies: [
        egress({
          to: [{ namespaceSelector: where('team', 'DoesNotExist'), podSelector: where('app', 'In', 'db', 'log') }],
        }),
      ],
      allows: (from, to) => !isRed(from) || ['red/db', 'red/log'].includes(to),
    },
    'endPort, and a whole protocol': {
      policies: [ingress({ ports: [{ port: 81, endPort: 83 }, { protocol: 'UDP' }] })],
      allows: (_, to, port) => !isRed(to) || ['81/TCP', '83/TCP', '80/UDP'].includes(port),
    },
    'SCTP': {
      policies: [ingress({ ports: [{ protocol: 'SCTP', port: 81 }] }), egress({ ports: [{ protocol: 'SCTP' }] })],
      allows: (from, to, port) => isRed(to) ? port === '81/SCTP' : !isRed(from) || port.endsWith('SCTP'),
    },
    'a named ingress port': {
      policies: [ingress({ ports: [{ port: 'main' }] })],
      allows: (_, to, port) => !isRed(to) || port === MAIN[to],
    },
    'a named egress port': {
      policies: [egress({ ports: [{ port: 'main' }] })],
      allows: (from, to, port) => !isRed(from) || port === MAIN[to],
    },
    'an ingress ipBlock with except': {
      policies: [ingress({ from: blocks })],
      allows: (from, to, _, family) => !isRed(to) || isInBlocks(from, family),
    },
    'an egress ipBlock with except': {
      policies: [egress({ to: blocks })],
      allows: (from, to, _, family) => !isRed(from) || isInBlocks(to, family),
    },
    'policies add up, and both ends must agree': {
      policies: [ingress({ from: [app('web')] }), ingress({ from: [TEAM_B] }), egress({ ports: [{ port: 80 }] })],
      allows: (from, to, port) =>
        (!isRed(to) || from === 'red/web' || !isRed(from)) && (!isRed(from) || port === '80/TCP'),
    },
  }
}
