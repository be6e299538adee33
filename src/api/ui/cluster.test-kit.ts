// A stub daemon for a simulated cluster of any size. It serves the web UI's requests on a socket, and its traffic
// counters grow with time.
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { NetworkServiceView, NodeView, PeerView, ServiceView, TraceLineView, TraceView, TrafficView } from '../client.ts'

export type MadeUp = {
  nodes: number
  tasksOfNode: number
  services: number
  role?: 'manager' | 'worker'
}

const AT = '2026-01-02T03:04:05.000Z'
const id = (n: number): string => String(n).padStart(25, '0')
const address = (n: number): string => `10.8.${n >> 8}.${n & 255}`
const nodeName = (n: number): string => `node${n + 1}`

export type Cluster = {
  socketPath: string
  /** The requested paths, in order. */
  asked: string[]
  /** node1's drop counters since it started. */
  drops: Record<string, number>
  services: ServiceView[]
  /** Traffic requests get no response at all. */
  isTrafficSilent: boolean
  /** The response to POST /v1/trace. */
  trace: TraceLineView[]
  logs: object[]
  /** The tasks of every service. */
  tasks: object[]
  /** The text of doctor's only finding. */
  finding: string
  close(): void
}

export async function serveMadeUp({ nodes, role = 'manager', services, tasksOfNode }: MadeUp,
): Promise<Cluster> {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-ui-'))
  const cluster: Cluster = {
    socketPath: join(folder, 'socket'), asked: [], drops: { no_vtep: 3 }, isTrafficSilent: false, trace: [TRACED],
    services: Array.from({ length: services }, (_, n) => service(n, Math.round(nodes * tasksOfNode / services))),
    logs: [], tasks: [], finding: 'UDP port 4789 is blocked',
    close: () => {
      server.closeAllConnections()
      server.close()
      rmSync(folder, { recursive: true, force: true })
    },
  }
  const answers: Readonly<Record<string, () => unknown>> = {
    '/v1/status': () => ({
      node: 'node1', version: '0.1.0', pid: 1, vteps: [], drops: cluster.drops,
      underlay: { address: address(0) }, counters: { 'octets.underlay_in': performance.now(), 'octets.underlay_out': 0 },
      cluster: { name: 'made-up', role },
    }),
    '/v1/nodes': () => Array.from({ length: nodes }, (_, n) => node(n)),
    '/v1/peers': () => Array.from({ length: nodes }, (_, n): Partial<PeerView> =>
      ({ name: nodeName(n), state: 'alive', tables: 'equal' })),
    '/v1/networks': () => [{ id: id(1), name: 'mynet', driver: 'overlay', vni: 4097, mtu: 1450, subnet: '10.0.0.0/8', ingress: false }],
    '/v1/services': () => cluster.services,
    // As from a release without severities.
    '/v1/doctor': () => ({ nodes: ['node1'], notes: [], checks: [{ name: 'made-up', about: '', notTested: [],
      findings: [{ check: 'made-up', node: 'node1', text: cluster.finding, mend: 'nft list ruleset' }] }] }),
    '/v1/networks/mynet/services': () => contents(nodes, tasksOfNode, cluster.services),
    '/v1/traffic': () => traffic(nodes, cluster.drops),
  }
  const server = createServer((request, response) => {
    const path = request.url!.split('?')[0]!
    cluster.asked.push(`${request.method} ${request.url}`)
    const refuse = (status: number, code: string): void => {
      response.writeHead(status).end(JSON.stringify({ error: { code, message: `${path} is refused`, facts: {} } }))
    }
    if (path === '/v1/cluster/watch') return void response.writeHead(200).flushHeaders()
    if (path === '/v1/trace') {
      if (request.method !== 'POST') return refuse(405, 'TM_USAGE')
      for (const line of cluster.trace) response.write(`${JSON.stringify(line)}\n`)
      return void response.end()
    }
    if (/^\/v1\/services\/[^/]+\/tasks$/.test(path)) return void response.end(JSON.stringify(cluster.tasks))
    if (path === '/v1/traffic' && cluster.isTrafficSilent) return
    if (path.endsWith('/logs')) return void response.end(cluster.logs.map(line => `${JSON.stringify(line)}\n`).join(''))
    if (path === '/v1/ping') return void response.end('{}')
    if (/^\/v1\/services\/[^/]+\/update$/.test(path)) return void response.end(JSON.stringify({ pending: [] }))
    const answer = Object.hasOwn(answers, path) ? answers[path] : undefined
    if (answer === undefined) return refuse(404, 'TM_NOT_FOUND')
    response.end(JSON.stringify(answer()))
  })
  await new Promise<void>(resolve => server.listen(cluster.socketPath, resolve))
  return cluster
}

function node(n: number): Partial<NodeView> {
  return { id: id(n), name: nodeName(n), self: n === 0, role: n < 3 ? 'manager' : 'worker',
    status: n === 76 ? 'Down' : 'Ready', availability: 'Active', version: '0.1.0', address: address(n) }
}

function service(n: number, count: number): ServiceView {
  return { id: id(n), name: `service${n + 1}`, networks: [{ id: id(1), name: 'mynet' }],
    vips: [{ network: id(1), address: `10.9.0.${n}/8` }], running: Math.max(0, count - (n === 3 ? 6 : 0)), wanted: count, completed: 0,
    createdAt: AT, updatedAt: AT, update: null,
    spec: { labels: {}, mode: 'replicated', task: { constraints: [] },
      ports: n === 0 ? [{ published: 8080, target: 80, protocol: 'tcp' }] : [] },
  } as unknown as ServiceView
}

function contents(nodes: number, tasksOfNode: number, services: readonly ServiceView[]): NetworkServiceView[] {
  const found = new Map(services.map(({ name }) =>
    [name, { name, vip: null, ports: [], tasks: [] as NetworkServiceView['tasks'] }]))
  for (let n = 0; n < nodes * tasksOfNode; n++) {
    const { name } = services[n % services.length]!
    const host = n % nodes
    found.get(name)!.tasks.push({ name: `${name}.${Math.floor(n / services.length) + 1}.${id(n)}`, endpoint: '',
      address: `10.${10 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}`, host: address(host) })
  }
  return [...found.values()]
}

/** Each node sends to some others, evenly, so that a test sees the same rates at any time. */
function traffic(nodes: number, drops: Record<string, number>): TrafficView {
  const seconds = performance.now() / 1000
  const peers = Math.min(5, nodes - 1)
  return { notes: [], nodes: Array.from({ length: nodes }, (_, n) => ({
    node: nodeName(n), monotonicMs: seconds * 1000, generation: 1, tasks: [],
    drops: n === 0 ? drops : n === 41 ? { vip_no_backend: Math.floor(seconds) * 3 } : {},
    links: Array.from({ length: peers }, (__, i) => {
      const peer = nodeName((n + 1 + i * 7 % (nodes - 1)) % nodes)
      const octets = seconds * 1e5 * ((n * 31 + i * 17) % 97) ** 2 / 40
      return { network: 'mynet', peer, inFrames: 1, inOctets: octets / 2, outFrames: 1, outOctets: octets }
    }),
  })) }
}

const step = (micros: number, node: string, what: TraceView['steps'][number]['what'], text: string, more: object = {}) =>
  ({ micros, node, what, text, isAnswer: false, reason: null, from: '10.10.0.0:40000', to: '10.9.0.1:80', vtep: null,
    vni: 4097, octets: 74, generation: 1, copies: 0, fromMac: '', toMac: '', isNewFlow: false, isLearned: false, ...more })

/** A connection to a service on another node, and its reply. */
export const TRACED: TraceView = {
  verdict: 'answered', title: 'tcp service1.1 → service2:80, network mynet', outcome: 'answered', protocol: 'tcp',
  from: 'service1.1', to: 'service2:80', fromAddress: '10.10.0.0:40000', toAddress: '10.9.0.1:80', network: 'mynet',
  micros: 1920, startedAt: AT, lookAt: null,
  clocks: [{ node: 'node1', boundMicros: null }, { node: 'node2', boundMicros: 79 }],
  steps: [
    step(0, 'node1', 'from-task', 'service1.1 sends to service service2:80'),
    step(127, 'node1', 'to-tunnel', 'new connection, its turn: service2.1 (10.10.0.1:80), through the tunnel to node2',
      { to: '10.10.0.1:80', vtep: '10.8.0.1', isNewFlow: true }),
    step(251, 'node2', 'from-tunnel', 'arrives from node1', { to: '10.10.0.1:80', vtep: '10.8.0.0' }),
    step(605, 'node2', 'to-task', 'into service2.1', { to: '10.10.0.1:80' }),
    step(797, 'node2', 'from-task', 'service2.1 answers', { isAnswer: true, from: '10.10.0.1:80', to: '10.10.0.0:40000' }),
    step(859, 'node2', 'to-tunnel', 'through the tunnel to node1',
      { isAnswer: true, from: '10.10.0.1:80', to: '10.10.0.0:40000', vtep: '10.8.0.0' }),
    step(1860, 'node1', 'from-tunnel', 'arrives from node2',
      { isAnswer: true, from: '10.10.0.1:80', to: '10.10.0.0:40000', vtep: '10.8.0.1' }),
    step(1920, 'node1', 'to-task', 'into service1.1', { isAnswer: true, from: '10.9.0.1:80', to: '10.10.0.0:40000' }),
  ],
}
