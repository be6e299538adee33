// Simulates a packet: each node on its path runs the real packet path on copies of its tables. A manager continues the
// simulation on the next node; a worker reports only its own part.
import { z } from 'zod'
import { NotFoundError, TapmeshError, UsageError } from '../../../base/errors.ts'
import { addressBytes } from '../../../base/ip-bytes.ts'
import { familyOf, IpAddress, isIp, parseIp } from '../../../base/ip.ts'
import { formatIpv4, macOfAddress, parseIpv4, parseMac } from '../../../base/text.ts'
import { neighbours } from '../../../kernel/netlink/neighbour.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import { foldIpv6 } from '../../../path/conntrack/addresses.ts'
import { copyFlows } from '../../../path/conntrack/copy.ts'
import type { LearnedRow } from '../../../path/fdb/rows.ts'
import { PORT_GUARDED, PORT_WORDS } from '../../../path/fib/image.ts'
import { hasPermits } from '../../../path/fib/permits.ts'
import { findNetwork } from '../../../path/fib/tables.ts'
import { flowHash, makeFrame as makeParsed, parseFrame } from '../../../path/frame.ts'
import { makePrivatePeers, wireAddress } from '../../../path/private-peers.ts'
import { workerOf } from '../../../path/steering.ts'
import { HOPS, type PacketRecord, type PolicyCheck } from '../../../path/trace/reader.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import { VXLAN_HEADER_OCTETS, vxlanVni } from '../../../wire/vxlan.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import type { Lookups } from '../../network/fqdn/lookups.ts'
import type { Needs } from '../../network/parts.ts'
import { blockedPort, CLUSTER_PORTS_TABLE } from '../../network/cluster-ports/rules.ts'
import { clusterPortsPlan } from '../../network/cluster-ports/cluster-ports.ts'
import { detailsShape } from './details.ts'
import { dropReason } from './drop-reasons.ts'
import { makeFrame, makeNeighborRequest, type Mac } from './synthetic-frames.ts'
import { isPodName, isPublishedAt, listedAddress, type NameParts, NameResolver, type Names, namesOf,
  nodeAddresses } from './names.ts'
import { nextStepFields } from './next-step.ts'
import type { TraceRecord } from './order.ts'
import { packetOf } from './packet.ts'
import { checkShape, checkText, egressCheck, inspectCommand } from './policy.ts'
import { Simulator, type SimulationResult } from './simulator.ts'
import { describeTrace } from './describe.ts'
import { type PacketSpec, parsePacketSpec } from './packet-spec.ts'
import type { TraceStepView, TraceView } from './views.ts'

type Parts = NameParts & Needs<'handlers'> & Readonly<
  { lookups: Pick<Lookups, 'currentNames' | 'nameOf'> }
>

const SUBJECT = 'what-if'
/** The number of nodes that one simulation may visit. Replies are not simulated. */
const NODES_MAX = 3
const DATAGRAM_BASE64_MAX = 4096
/** The hash seed of the copied tables. It can be fixed, because they receive no real traffic. */
const SEED = 1
const NO_MAC: Mac = [0, 0]
const STATUS = ['tapmesh', 'status']

const ip = z.string().refine(isIp)
/** Released nodes write an IPv4 address as a number. */
const address = z.codec(z.union([z.int().min(0).max(0xffffffff), z.ipv6()]), z.string(), {
  decode: sent => typeof sent === 'number' ? formatIpv4(sent) : sent,
  encode: text => familyOf(text) === 4 ? parseIpv4(text) : text,
})
const port = z.int().min(0).max(65_535)
const requestShape = z.union([
  z.strictObject({
    vni: z.int(),
    isFromHost: z.boolean(),
    /** Requests only the policy check on the sender's egress interface. Older nodes refuse it. */
    isOutside: z.literal(true).optional(),
    packet: z.strictObject({ protocol: z.enum(['icmp', 'tcp', 'udp']), from: address, to: address, fromPort: port,
      toPort: port }).refine(({ from, to }) => familyOf(from) === familyOf(to)),
  }),
  /** A VXLAN datagram, as another node would send it. */
  z.strictObject({ vtep: ip, datagram: z.base64().max(DATAGRAM_BASE64_MAX) }),
])
type SimulationRequest = z.output<typeof requestShape>

const responseShape = z.object({
  records: z.array(z.object({
    worker: z.int(),
    hop: z.enum(HOPS),
    monotonicMs: z.number(),
    traceId: z.int(),
    isAnswer: z.boolean(),
    portId: z.int(),
    vtep: z.string(),
    reason: z.string(),
    lengthOctets: z.int(),
    vni: z.int(),
    generation: z.int(),
    copies: z.int(),
    isNewFlow: z.boolean(),
    isLearned: z.boolean(),
    head: z.base64(),
    checks: z.array(checkShape).max(2).optional(),
    details: detailsShape,
  })).max(1000),
  onward: z.array(z.object({ vtep: ip, datagram: z.base64() })).max(10_000),
  egress: checkShape.optional(),
  /** A rule would allow the connection if the sender resolved this name again. */
  expiredName: z.string().optional(),
})
type SimulationResponse = z.output<typeof responseShape>

/** Also registers the handler for simulation requests from other nodes. */
export function makeWhatIf(parts: Parts): (text: string, network?: string) => Promise<TraceView> {
  const { handlers } = parts
  handlers.observe(SUBJECT, async body => {
    const request = requestShape.safeParse(body)
    if (!request.success) throw new UsageError('this version does not support the what-if request')
    return simulateLocally(parts, request.data)
  })
  return (text, network) => whatIf(parts, text, network)
}

async function whatIf(parts: Parts, text: string, network: string | undefined): Promise<TraceView> {
  const { plane } = parts
  const resolver = new NameResolver(namesOf(parts))
  const spec = parsePacketSpec(text, resolver, network)
  const end = await withoutPacketPath(parts, spec, resolver)
  const { isFromHost, packet, vni } = spec
  if (end !== null) return isPodName(resolver.task(vni, packet.from)?.name ?? '') ? unlessService(end) : end
  const records: TraceRecord[] = []
  let node: string | undefined = spec.node
  let request: SimulationRequest = { isFromHost, packet, vni }
  for (let nodes = 0; node !== undefined && nodes < NODES_MAX; nodes++) {
    const response = await simulateOn(parts, node, request, nodes > 0)
    if (response === null) break
    for (const { head, ...record } of response.records) {
      records.push({ ...record, node, wallMs: records.length, head: Buffer.from(head, 'base64') })
    }
    const [onward, ...others] = response.onward
    if (onward === undefined || others.length > 0) break
    const own = nodeAddresses(resolver.names, node).find(one => familyOf(one) === familyOf(onward.vtep))
    node = resolver.node(onward.vtep)
    request = { vtep: own ?? plane.underlay.address, datagram: onward.datagram }
  }
  return describeTrace(records, { resolver, watched: new Set(), isSimulated: true })
}

/** @param isOptional return null instead of throwing if the node cannot be queried */
async function simulateOn(parts: Parts, name: string, request: SimulationRequest,
  isOptional: boolean): Promise<SimulationResponse | null> {
  const { config, state: { link } } = parts
  if (name === config.node.name || link === null) return simulateLocally(parts, request)
  const id = [...link.records.nodes].find(([, node]) => node.name === name)?.[0]
  if (isOptional && (!link.isManager || id === undefined)) return null
  link.checkManager(`simulate packets that start on another node (${name})`)
  try {
    return responseShape.parse(
      await link.rpc.node(id ?? '', line => line.observe(SUBJECT, requestShape.encode(request))),
    )
  } catch (error) {
    if (isOptional && (error instanceof TapmeshError || error instanceof z.ZodError)) return null
    throw error
  }
}

function containerPortAt({ state }: Parts, { protocol, to, toPort }: PacketSpec['packet']): Readonly<
  { name: string; target: number }
> | undefined {
  return state.tasks.list().flatMap(({ boundPorts = [], name }) => boundPorts.map(port => ({ ...port, name })))
    .find(({ hostIp = '0.0.0.0', ...port }) =>
      port.protocol === protocol && port.published === toPort && familyOf(to) === 4 && ['0.0.0.0', to].includes(hostIp)
    )
}

/** The result for a packet that bypasses the packet path; null for any other packet. */
async function withoutPacketPath(parts: Parts, { isFromHost, isOutside, node, packet, vni }: PacketSpec,
  resolver: NameResolver): Promise<TraceView | null> {
  const { balancing } = parts.plane
  const { protocol, to, toPort } = packet
  const isPublished = resolver.published(protocol, to, toPort) !== undefined
    || balancing.all.some(({ ports }) =>
      ports.some(one => one.protocol === protocol && one.published === toPort && isPublishedAt(one, to))
    )
  if (!isOutside && (!isFromHost || isPublished)) return null
  const frame = makeFrame(packet, NO_MAC, NO_MAC)
  const described = describeTrace([{ node, worker: 0, wallMs: 0, hop: 'from-task', traceId: 0, isAnswer: false,
    vtep: '', reason: '', lengthOctets: frame.length, vni, generation: 0, copies: 0, isNewFlow: false, isLearned: false,
    head: frame }], { resolver, watched: new Set(), isSimulated: true })
  const view = isOutside ? { ...described, steps: described.steps.map(withoutSourceAddress) } : described
  const blocked = isOutside ? blockedPort(clusterPortsPlan(parts), protocol, { address: to, port: toPort }) : null
  if (blocked !== null) return withBlockedPort(view, node, blocked, resolver)
  const response = isOutside ? await simulateOn(parts, node, { isFromHost, isOutside, packet, vni }, true) : undefined
  if (response?.egress !== undefined) {
    return withEgressCheck(view, node, response.egress, resolver.restricting(vni, packet.from, 'egress'),
      response.expiredName,
      resolver)
  }
  const forwarded = isOutside || node !== parts.config.node.name ? undefined : containerPortAt(parts, packet)
  if (forwarded !== undefined) {
    const { name, target } = forwarded
    const outcome =
      `would be forwarded by the kernel of ${node} to port ${target} of container ${name}, unless a policy denies it`
    return { ...view, title: `${view.about}: ${outcome}`, outcome,
      ...nextStepFields({ words: ['tapmesh', 'flows', name], node }, resolver.names.node) }
  }
  const isUnchecked = response === null && (parts.state.link?.records.policies.size ?? 0) > 0
  const outcome = isOutside
    ? `would leave through egress on ${node}, bypassing the tunnel${
      isUnchecked ? ', unless a policy there denies it' : ''
    }`
    : `would be handled by the host ${node}: no service publishes this port${familyOf(to) === 6 ? ' for IPv6' : ''}`
  return { ...view, title: `${view.about}: ${outcome}`, outcome,
    ...nextStepFields({ words: isOutside ? STATUS : ['tapmesh', 'lb', 'rules'], node }, resolver.names.node) }
}

/** A task sends from the address of its egress interface, not from the overlay address that identifies it here. */
function withoutSourceAddress({ headers: [ip, ...inner] = [], ...step }: TraceStepView): TraceStepView {
  return { ...step, headers: [{ ...ip!, fields: ip!.fields.filter(({ name }) => name !== 'source') }, ...inner] }
}

/** kube-proxy translates the addresses of Services before any policy applies, and tapmesh does not know them. */
function unlessService(view: TraceView): TraceView {
  const outcome = `${view.outcome}, unless this is a Kubernetes Service; in that case, specify one of its pods`
  return { ...view, title: `${view.about}: ${outcome}`, outcome }
}

function withBlockedPort(view: TraceView, node: string, port: string, resolver: NameResolver): TraceView {
  const outcome = `dropped on ${node}: the egress of tasks must not reach a ${port} port`
  const [sent] = view.steps as [TraceStepView]
  const table = `${CLUSTER_PORTS_TABLE.family} ${CLUSTER_PORTS_TABLE.name}`
  return { ...view, title: `${view.about}: ${outcome}`, outcome, verdict: 'dropped',
    ...nextStepFields({ words: ['nft', 'list', 'table', ...table.split(' ')], node }, resolver.names.node),
    steps: [sent, { ...sent, what: 'dropped', text: `DROPPED by the nftables table ${table}` }] }
}

function withEgressCheck(view: TraceView, node: string, check: PolicyCheck, policies: readonly string[],
  expiredName: string | undefined, resolver: NameResolver): TraceView {
  const isDenied = check.verdict === 'denied'
  const outcome = isDenied ? `denied by policy ${check.policy}`
    : `would leave through egress on ${node}, bypassing the tunnel`
  const [sent] = view.steps as [TraceStepView]
  const expiry = expiredName === undefined ? ''
    : `; the task's lookup of ${expiredName} has expired, so new connections need another one; if the client caches `
      + 'addresses, raise timers.fqdnGraceSeconds'
  const text = (before: string): string => `${before}; ${checkText(check)}${expiry}`
  const steps: TraceStepView[] = !isDenied ? [{ ...sent, checks: [check], text: text(sent.text) }]
    : [sent, { ...sent, what: 'dropped', reason: 'policy_egress', checks: [check],
      text: text(`DROPPED on the egress interface: ${dropReason('policy_egress').text}`) }]
  return { ...view, title: `${view.about}: ${outcome}`, outcome, steps, verdict: isDenied ? 'dropped' : view.verdict,
    ...nextStepFields(check.verdict === 'allowed' ? { words: STATUS, node } : inspectCommand(check.policy, policies),
      resolver.names.node) }
}

function egressOf(parts: Parts,
  { packet, vni }: Exclude<SimulationRequest, { datagram: string }>
): Pick<SimulationResponse, 'egress' | 'expiredName'> {
  const sender = new NameResolver(namesOf(parts)).task(vni, packet.from)
  const restriction = parts.plane.publisher.policies.selected.get(sender?.id ?? '')?.egress
  const to = IpAddress.tryParse(packet.to)!
  if (restriction == null) return {}
  const egress = egressCheck(restriction, to, packet, parts.lookups.currentNames(sender!.id, String(to)))
  const name = egress.verdict === 'allowed' ? null : parts.lookups.nameOf(sender!.id, String(to))
  return name !== null && egressCheck(restriction, to, packet, [name]).verdict === 'allowed'
    ? { egress, expiredName: name } : { egress }
}

async function simulateLocally(parts: Parts, request: SimulationRequest): Promise<SimulationResponse> {
  if (!('datagram' in request) && request.isOutside) return { records: [], onward: [], ...egressOf(parts, request) }
  const result = 'datagram' in request
    ? await fromTunnel(parts, vtepNumber(request.vtep), Buffer.from(request.datagram, 'base64'))
    : await fromPort(parts, request)
  return {
    records: result.records.map(record => ({ ...onTheWire(parts, record),
      head: Buffer.from(record.head).toString('base64') })
    ),
    onward: result.onward.map(({ datagram, vtep }) => ({ vtep, datagram: Buffer.from(datagram).toString('base64') })),
  }
}

/** The simulator neither encrypts nor uses the private addresses of nodes behind NAT, but a packet worker would. */
function onTheWire({ plane, state }: Parts, record: PacketRecord): PacketRecord {
  const { details, hop, vni } = record
  if (details?.outer === undefined) return record
  const end = hop === 'to-tunnel' ? 'to' : 'from'
  const peer = wireAddress(makePrivatePeers(plane.tunnel.privatePeers), vtepNumber(details.outer[end]) | 0)
  const isEncrypted = state.networks.list().some(one => one.vni === vni && one.encrypted)
  return { ...record, details: { ...details, outer: { ...details.outer, [end]: vtepText(peer), isEncrypted } } }
}

async function fromTunnel(parts: Parts, source: number, datagram: Uint8Array): Promise<SimulationResult> {
  const head = datagram.subarray(VXLAN_HEADER_OCTETS)
  const { from, to } = packetOf(head, head.length)
  const view = new DataView(datagram.buffer, datagram.byteOffset, datagram.length)
  const ends = from === '' ? [] : [from, to].map(end => flowKeyOf(namesOf(parts), vxlanVni(view, 0), end))
  const learned = await parts.plane.datapath.learned()
  return simulatorOf(parts, learned, 0, ends).fromTunnel(source, datagram)
}

async function fromPort(parts: Parts,
  { isFromHost, packet, vni }: Exclude<SimulationRequest, { datagram: string }>): Promise<SimulationResult> {
  const names = namesOf(parts)
  const sender = listedAddress(names, vni, packet.from)
  const ends = [packet.from, packet.to].map(end => flowKeyOf(names, vni, end))
  const networks = new Map(parts.state.networks.list().map(one => [one.id, one.vni]))
  const endpoint = isFromHost ? parts.state.host
    : [...parts.state.tasks.list().flatMap(({ endpoints }) => endpoints), ...parts.state.exposures.list()]
      .find(one => one.address === sender && networks.get(one.network) === vni)
  const tap = endpoint == null ? undefined : parts.state.taps.get(endpoint.portId)
  if (endpoint == null || tap === undefined) {
    throw new NotFoundError(isFromHost ? `${parts.config.node.name} currently has no published ports`
      : `no task on ${parts.config.node.name} has address ${packet.from}`, { address: packet.from })
  }
  const mac = parseMac(endpoint.mac)
  const worker = tap.isMultiQueue ? steeredTo(parts, makeFrame(packet, mac, NO_MAC))
    : endpoint.portId % parts.plane.datapath.workers
  const known = isFromHost ? null : await neighborMac(parts, endpoint.portId, packet.to)
  const learned = await parts.plane.datapath.learned()
  // A host reaches its own pods through their veth pairs, where policies exempt it.
  const exposure = parts.state.exposureAt(endpoint.portId)
  const target4 = listedAddress(names, vni, packet.to)
  const ownPod = exposure && [...parts.state.endpointsIn(exposure.network).values()]
    .find(one => one.task.routed === true && one.endpoint.address === target4)
  const simulator = simulatorOf(parts, learned, worker, ends, ownPod?.endpoint.slot)
  // The kernel routes to the ingress device without ARP, so both MAC addresses are the device's own.
  if (isFromHost) return simulator.fromPort(endpoint.slot, makeFrame(packet, mac, mac))
  const { mac: target, result } = simulator.macOf(endpoint.slot, makeNeighborRequest(mac, packet.from, packet.to))
  if (target !== null) return simulator.fromPort(endpoint.slot, makeFrame(packet, mac, target))
  const isRequestForwarded = result.records.every(({ hop }) => hop !== 'dropped')
  // Only the task that holds a second address knows where it is, so the simulation may have to end with the request.
  if (isRequestForwarded && hasPermits(simulator.tables, findNetwork(simulator.tables, vni))) {
    return known === null ? { ...result, onward: [] } : simulator.fromPort(endpoint.slot, makeFrame(packet, mac, known))
  }
  if (isRequestForwarded) {
    // A task on another node may reply. Its MAC address is derived from its IP address.
    return simulator.fromPort(endpoint.slot, makeFrame(packet, mac, parseMac(macOfAddress(ends[1]!))))
  }
  // The address does not resolve, so the packet is never sent. Report the drop of the neighbor request for it.
  const head = makeFrame(packet, mac, NO_MAC)
  return { onward: [],
    records: result.records.map((record): PacketRecord => ({ ...record, lengthOctets: head.length, head })) }
}

/** The MAC that the task with this port has learned for an address, or null. */
async function neighborMac({ state }: Parts, portId: number, to: string): Promise<Mac | null> {
  const task = state.tasks.list().find(({ endpoints }) => endpoints.some(one => one.portId === portId))
  if (task === undefined) return null
  const all = await withRtnetlink(netnsOf(task), neighbours).catch(() => []) // the task may just have ended
  const mac = all.find(one => one.mac !== null && parseIp(one.address).equals(parseIp(to)))?.mac
  return mac == null ? null : parseMac(mac)
}

/** The 32-bit key that represents an address in a flow. */
function flowKeyOf(names: Names, vni: number, end: string): number {
  const listed = listedAddress(names, vni, end)
  return familyOf(listed) === 4 ? parseIpv4(listed) : foldIpv6(addressBytes(listed), 0) >>> 0
}

/** The worker to which the kernel steers this frame on a multiqueue device. */
function steeredTo({ plane: { datapath, tunnel: { sockets } } }: Parts, bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const frame = makeParsed()
  parseFrame(view, 0, bytes.length, frame)
  return workerOf(flowHash(view, frame), datapath.workers, sockets.ports.length)
}

/**
 * All simulators share their memory, so use the result at once, before any await.
 * @param exemptSlot a port whose policies do not apply to the packet
 */
function simulatorOf(parts: Parts, learned: readonly LearnedRow[], worker: number, ends: readonly number[],
  exemptSlot?: number): Simulator {
  const { plane: { datapath, underlay }, state: { host } } = parts
  const addresses = new Set([...ends, ...host === null ? [] : [parseIpv4(host.address)]].map(one => one | 0))
  const tables = parts.plane.publisher.tablesOf(worker)
  if (exemptSlot !== undefined) tables.words[tables.ports + exemptSlot * PORT_WORDS + PORT_GUARDED] = 0
  return new Simulator({
    tables,
    learned,
    seed: SEED,
    underlay: vtepNumber(underlay.address),
    flows: copyFlows(datapath.flows, SEED, worker, addresses),
    policyNames: parts.plane.tunnel.watches.policyNames,
    detailContext: parts.plane.tunnel.watches.detailContext,
  })
}
