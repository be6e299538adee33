// The names of a three-node cluster, and records as its packet workers would write them.
import type { Station } from '../../../path/frames.test-kit.ts'
import { echo, station } from '../../../path/frames.test-kit.ts'
import { datagram, icmpFrame, tcpFrame } from '../../../path/lb/services.test-kit.ts'
import { NameResolver, type NamedService, type NamedTask, type Names } from './names.ts'
import type { TraceRecord } from './order.ts'

export const MYNET = 4097
export const INGRESS = 4096
const VTEPS = { node1: '192.168.56.11', node2: '192.168.56.12', node3: '192.168.56.13' } as const
export type NodeName = keyof typeof VTEPS

const task = (name: string, node: NodeName, address: string, vni = MYNET): NamedTask => ({
  name,
  node,
  address,
  vni,
  id: name.padEnd(64, '0'),
  fullName: name.includes('.') ? `${name}.${'x'.repeat(25)}` : name,
  service: name.includes('.') ? name.split('.')[0]! : null,
})

const service = (name: string, vips: [number, string][], over: Partial<NamedService> = {}): NamedService => ({
  id: name.padEnd(25, '0'),
  name,
  scheduler: 'rr',
  vips: new Map(vips),
  ports: [],
  ...over,
})

export const NAMES: Names = {
  node: 'node1',
  tasks: [
    task('a', 'node1', '10.0.1.2'), task('b', 'node3', '10.0.1.6'),
    task('web.1', 'node1', '10.0.1.3'), task('web.2', 'node2', '10.0.1.4'),
    task('web.1', 'node1', '10.0.0.6', INGRESS), task('web.2', 'node2', '10.0.0.7', INGRESS),
    { ...task('node1', 'node1', '10.0.0.2', INGRESS), id: 'ingress', portId: 9 },
  ],
  services: [
    service('web', [[MYNET, '10.0.1.100'], [INGRESS, '10.0.0.5']],
      { ports: [{ protocol: 'tcp', published: 8080, target: 80 }] }),
    service('db', [[MYNET, '10.0.1.101']]),
  ],
  nodes: new Map(Object.entries(VTEPS)),
  networks: new Map([['ingress', INGRESS], ['mynet', MYNET]]),
  isClusterWide: true,
  subnets: new Map([[INGRESS, '10.0.0.0/24'], [MYNET, '10.0.1.0/24']]),
}
export const RESOLVER = new NameResolver(NAMES)

export const at = (address: string): Station => station(address)
export const ping = (from: string, to: string, type = 8): Uint8Array =>
  icmpFrame(at(from), at(to), echo(type, 1, new Uint8Array(56)))
export const syn = (from: string, to: string, ports: [number, number], flags = 0x02): Uint8Array =>
  tcpFrame(at(from), at(to), ports, flags)
export const udp = (from: string, to: string, ports: [number, number]): Uint8Array => datagram(at(from), at(to), ports)

/** One record. `micros` is relative to an arbitrary start. */
export function seen(micros: number, node: NodeName, hop: TraceRecord['hop'], frame: Uint8Array,
  over: Partial<Omit<TraceRecord, 'vtep'>> & { vtep?: NodeName } = {}): TraceRecord {
  const { vtep, ...rest } = over
  return {
    node,
    worker: 0,
    hop,
    wallMs: 1_700_000_000_000 + micros / 1000,
    traceId: 77,
    isAnswer: false,
    vtep: vtep === undefined ? '' : VTEPS[vtep],
    reason: '',
    lengthOctets: frame.length,
    vni: MYNET,
    generation: 5,
    copies: hop === 'to-task' || hop === 'to-tunnel' ? 1 : 0,
    isNewFlow: false,
    isLearned: false,
    head: frame.subarray(0, 80),
    ...rest,
  }
}

const [A, B, VIP, WEB2] = ['10.0.1.2', '10.0.1.6', '10.0.1.100', '10.0.1.4']
const ANSWER = { isAnswer: true }

/** a on node1 pings b on node3. */
export const PINGED: readonly TraceRecord[] = [
  seen(0, 'node1', 'from-task', ping(A, B)),
  seen(28, 'node1', 'to-tunnel', ping(A, B), { vtep: 'node3' }),
  seen(190, 'node3', 'from-tunnel', ping(A, B), { vtep: 'node1' }),
  seen(273, 'node3', 'to-task', ping(A, B)),
  seen(338, 'node3', 'from-task', ping(B, A, 0), ANSWER),
  seen(352, 'node3', 'to-tunnel', ping(B, A, 0), { ...ANSWER, vtep: 'node1' }),
  seen(498, 'node1', 'from-tunnel', ping(B, A, 0), { ...ANSWER, vtep: 'node3' }),
  seen(559, 'node1', 'to-task', ping(B, A, 0), ANSWER),
]

/** a on node1 connects to the service web, and the balancer picks web.2 on node2. */
export function called(flags = 0x12): TraceRecord[] {
  const isNewFlow = { isNewFlow: true }
  return [
    seen(0, 'node1', 'from-task', syn(A, VIP, [5000, 80])),
    seen(127, 'node1', 'to-tunnel', syn(A, WEB2, [5000, 80]), { ...isNewFlow, vtep: 'node2' }),
    seen(251, 'node2', 'from-tunnel', syn(A, WEB2, [5000, 80]), { vtep: 'node1' }),
    seen(605, 'node2', 'to-task', syn(A, WEB2, [5000, 80])),
    seen(797, 'node2', 'from-task', syn(WEB2, A, [80, 5000], flags), ANSWER),
    seen(859, 'node2', 'to-tunnel', syn(WEB2, A, [80, 5000], flags), { ...ANSWER, vtep: 'node1' }),
    seen(1860, 'node1', 'from-tunnel', syn(WEB2, A, [80, 5000], flags), { ...ANSWER, vtep: 'node2' }),
    seen(1920, 'node1', 'to-task', syn(VIP, A, [80, 5000], flags), ANSWER),
  ]
}

/** A client connects to port 8080 of node1, and the balancer picks web.1 on the same node. */
export const PUBLISHED: readonly TraceRecord[] = (() => {
  const vni = { vni: INGRESS }
  const [client, host, node, web] = ['192.168.56.1', '192.168.56.11', '10.0.0.2', '10.0.0.6']
  return [
    seen(0, 'node1', 'from-task', syn(client, host, [40_000, 8080]), vni),
    seen(142, 'node1', 'to-task', syn(node, web, [40_000, 80]), { ...vni, isNewFlow: true }),
    seen(162, 'node1', 'from-task', syn(web, node, [80, 40_000], 0x12), { ...vni, ...ANSWER }),
    seen(253, 'node1', 'to-task', syn(host, client, [8080, 40_000], 0x12), { ...vni, ...ANSWER }),
  ]
})()

const TRANSLATED_SYN = syn('10.0.0.2', '10.0.0.7', [5000, 80])
/** A request to a published port. node2 records no details, like release 0.3.0. */
export const DETAILED: readonly TraceRecord[] = [
  seen(0, 'node1', 'from-task', syn('192.168.56.1', VTEPS.node1, [5000, 8080]), { vni: INGRESS }),
  seen(1, 'node1', 'to-tunnel', TRANSLATED_SYN, { vni: INGRESS, vtep: 'node2', isNewFlow: true, details: {
    outer: { from: VTEPS.node1, to: VTEPS.node2, fromPort: 50_176, toPort: 4789, isEncrypted: true },
    balancer: { mark: 257, service: 'web',
      choice: { scheduler: 'rr', turn: 1, turns: 2, first: 0, backends: ['10.0.0.6', '10.0.0.7'] } },
  } }),
  seen(2, 'node2', 'from-tunnel', TRANSLATED_SYN, { vni: INGRESS, vtep: 'node1' }),
  seen(3, 'node2', 'to-task', TRANSLATED_SYN, { vni: INGRESS, portId: 1 }),
]
