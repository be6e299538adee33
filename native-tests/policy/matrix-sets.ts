// The services and the policy sets of the reachability matrix. What each set allows is written out by hand.
import type { PolicyCreate, ServiceCreate } from '../../src/api/client.ts'
import { STACK_LABEL } from '../../src/cluster/services/spec/stack-label.ts'

export const APP = { name: 'app', subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }
export const BACK = { name: 'back', subnet: '10.0.3.0/24' }

const SHOP = { [STACK_LABEL]: 'shop' }
const on = (node: string): string[] => [`node.hostname==${node}`]

/** All are in APP. "api" has a task on node1 and one on node2, so it is local to some peers and remote to others. */
export const SERVICES: Readonly<Record<string, Partial<ServiceCreate>>> = {
  proxy: { constraints: on('node1') },
  web: { constraints: on('node2'), labels: { ...SHOP, tier: 'front' } },
  api: { constraints: ['node.hostname!=node3'], labels: SHOP, replicas: 2, networks: [{ network: BACK.name }] },
  db: { constraints: on('node3'), labels: { ...SHOP, tier: 'data' } },
  cache: { constraints: on('node1'), containerLabels: { tier: 'data' } },
  batch: { constraints: on('node3'), containerLabels: { tier: 'front' }, networks: [{ network: BACK.name }] },
}

export type Kind = 'tcp/80' | 'tcp/5432' | 'udp/5000' | 'icmp'

/** `from` and `to` are services. "ingress" is any client of a published port, and "node" the host that it asks. */
export type Flow = Readonly<{ from: string; to: string; kind: Kind; family: 4 | 6 }>

export type PolicySet = Readonly<{ name: string; policies: PolicyCreate[]; allows(flow: Flow): boolean }>

const tcp = (first: number, last = first) => ({ protocol: 'tcp', first, last }) as const
const udp = (first: number, last = first) => ({ protocol: 'udp', first, last }) as const
const ICMP = { protocol: 'icmp' } as const
const among = (name: string, names: string): boolean => names.split(' ').includes(name)

export const NO_POLICY: PolicySet = { name: 'no policy', policies: [], allows: () => true }

export const ALL_DENIED: PolicySet = {
  name: 'all ingress denied',
  policies: [{ name: 'all', targets: [{}], ingress: [] }],
  allows: ({ to }) => to === 'node',
}

export const THREE_TIERS: PolicySet = {
  name: 'three tiers, with everything else denied',
  policies: [
    { name: 'closed', targets: [{ network: 'app' }], ingress: [] },
    { name: 'proxy', targets: [{ service: 'proxy' }], ingress: [{ peers: [{ network: 'ingress' }], ports: [tcp(80)] }] },
    { name: 'web', targets: [{ service: 'web' }], ingress: [{ peers: [{ service: 'proxy' }], ports: [tcp(80)] }] },
    { name: 'api', targets: [{ service: 'api' }], ingress: [{ peers: [{ service: 'web' }], ports: [tcp(80), ICMP] }] },
    { name: 'data', targets: [{ labels: ['tier=data'] }],
      ingress: [{ peers: [{ service: 'api' }], ports: [tcp(5432), udp(5000)] }],
      egress: [] },
  ],
  allows: ({ from, kind, to }) => to === 'node' ? !among(from, 'db cache') : among(`${from}>${to}:${kind}`,
    'ingress>proxy:tcp/80 proxy>web:tcp/80 web>api:tcp/80 web>api:icmp '
    + 'api>db:tcp/5432 api>db:udp/5000 api>cache:tcp/5432 api>cache:udp/5000'),
}

/** @param batch the IPv4 address of the task of "batch" in APP */
export const policySets = (batch: string): PolicySet[] => [
  NO_POLICY,
  {
    name: 'one service and one port',
    policies: [{ name: 'db', targets: [{ service: 'db' }], ingress: [{ peers: [{ service: 'api' }], ports: [tcp(5432)] }] }],
    allows: ({ from, kind, to }) => to !== 'db' || (from === 'api' && kind === 'tcp/5432'),
  },
  ALL_DENIED,
  {
    name: 'an isolated stack, and a second policy that adds a permission',
    policies: [
      { name: 'shop', targets: [{ stack: 'shop' }], ingress: [{ peers: [{ stack: 'shop' }], ports: [] }] },
      { name: 'web', targets: [{ service: 'web' }], ingress: [{ peers: [{ service: 'proxy' }], ports: [tcp(80)] }] },
    ],
    allows: ({ from, kind, to }) => !among(to, 'web api db') || among(from, 'web api db')
      || (from === 'proxy' && to === 'web' && kind === 'tcp/80'),
  },
  {
    name: 'labels of services and of tasks, port ranges and ICMP',
    policies: [{ name: 'data', targets: [{ labels: ['tier=data'] }], ingress: [
      { peers: [{ labels: ['tier=front'] }], ports: [tcp(5000, 6000)] },
      { peers: [{ stack: 'shop', labels: ['tier'] }], ports: [udp(4000, 5000)] },
      { peers: [], ports: [ICMP] },
    ] }],
    allows: ({ from, kind, to }) => !among(to, 'db cache') || kind === 'icmp'
      || (kind === 'tcp/5432' && among(from, 'web batch')) || (kind === 'udp/5000' && among(from, 'web db')),
  },
  {
    name: 'networks as targets and as peers',
    policies: [
      { name: 'back', targets: [{ network: 'back' }], ingress: [{ peers: [{ network: 'ingress' }], ports: [udp(5000)] }] },
      { name: 'db', targets: [{ service: 'db' }], ingress: [{ peers: [{ network: 'back' }], ports: [] }] },
      { name: 'web', targets: [{ service: 'web' }], ingress: [{ peers: [{ network: 'app' }], ports: [] }] },
    ],
    allows: ({ from, kind, to }) => among(to, 'api batch') ? from === 'ingress' && kind === 'udp/5000'
      : to === 'db' ? among(from, 'api batch') : to !== 'web' || from !== 'ingress',
  },
  {
    name: 'CIDRs of both families, with an exception',
    policies: [
      { name: 'v4', targets: [{ service: 'db' }, { service: 'web' }],
        ingress: [{ peers: [{ cidr: APP.subnet, except: [`${batch}/32`] }], ports: [] }] },
      { name: 'v6', targets: [{ service: 'cache' }], ingress: [{ peers: [{ cidr: APP.subnet6 }], ports: [] }] },
    ],
    allows: ({ family, from, to }) => among(to, 'db web') ? family === 4 && !among(from, 'batch ingress')
      : to !== 'cache' || (family === 6 && from !== 'ingress'),
  },
  {
    name: 'egress rules',
    policies: [
      { name: 'web', targets: [{ service: 'web' }], egress: [{ peers: [{ service: 'api' }], ports: [tcp(80), ICMP] }] },
      { name: 'batch', targets: [{ service: 'batch' }], egress: [] },
      { name: 'api', targets: [{ service: 'api' }], egress: [{ peers: [{ cidr: '192.168.56.0/24' }], ports: [] }] },
    ],
    allows: ({ family, from, kind, to }) => from === 'web' ? to === 'api' && among(kind, 'tcp/80 icmp')
      : from === 'api' ? to === 'node' && family === 4 : from !== 'batch',
  },
  {
    name: 'egress and ingress must both allow',
    policies: [
      { name: 'out', targets: [{ stack: 'shop' }], egress: [{ peers: [{ labels: ['tier=data'] }], ports: [] }] },
      { name: 'in', targets: [{ labels: ['tier=data'] }],
        ingress: [{ peers: [{ service: 'api' }, { service: 'proxy' }], ports: [udp(5000), tcp(5432)] }] },
    ],
    allows: ({ from, kind, to }) => among(to, 'db cache') ? among(from, 'api proxy') && among(kind, 'udp/5000 tcp/5432')
      : !among(from, 'web api db'),
  },
  {
    name: 'audit policies neither deny nor allow',
    policies: [
      { name: 'audit', audit: true, targets: [{}], ingress: [{ peers: [{ service: 'batch' }], ports: [] }], egress: [] },
      { name: 'cache', targets: [{ service: 'cache' }], ingress: [{ peers: [{ service: 'web' }], ports: [] }] },
    ],
    allows: ({ from, to }) => to !== 'cache' || from === 'web',
  },
  THREE_TIERS,
]
