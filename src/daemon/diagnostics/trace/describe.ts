// Builds the view of one traced packet from its records: the verdict, each hop and the next step. Address translation
// is inferred by comparing the headers at consecutive hops.
import { isIPv6 } from 'node:net'
import { microsText } from '../../../base/text.ts'
import { type LabeledNode, localityOf, nearestKeyOf, nearestValueOf } from '../../../cluster/services/spec/nearest.ts'
import type { NextStep } from '../counters/drops.ts'
import { dropReason, senderErrorOf } from './drop-reasons.ts'
import { describeHop } from './hop.ts'
import { SCHEDULER_NAMES } from './labels.ts'
import type { NameResolver, NamedService } from './names.ts'
import { nextStepFields } from './next-step.ts'
import { inOrder, type Step, type TraceRecord } from './order.ts'
import { type Packet, packetOf } from './packet.ts'
import { checkText, inspectCommand } from './policy.ts'
import type { TraceView, TraceStepView } from './views.ts'

/** Context that the records do not contain. */
export type DescribeParts = Readonly<{
  resolver: NameResolver
  /** The nodes that were traced. On any other node, a packet may have arrived without a record. */
  watched: ReadonlySet<string>
  clocks?: readonly TraceView['clocks'][number][]
  /** The packet was simulated, so it has no timestamps and no reply. */
  isSimulated?: boolean
}>

const PROTOCOL_TCP = 'tcp'
const PROTOCOL_UDP = 'udp'

/** What all steps of one trace have in common. */
type Context = Readonly<{
  parts: DescribeParts
  first: Packet
  vni: number
  /** The service whose VIP or published port the packet was sent to. */
  service: NamedService | undefined
  isPublished: boolean
}>

/** @param records at least one */
export function describeTrace(records: readonly TraceRecord[], parts: DescribeParts): TraceView {
  const { resolver } = parts
  const steps = inOrder(records, vtep => resolver.node(vtep))
    .map((record): Step => ({ record, packet: packetOf(record.head, record.lengthOctets) }))
  const context = contextOf(steps[0]!, parts)
  const views = withMissing(describeSteps(steps, context), steps, context)
  const timed = views.flatMap(({ micros }) => micros === null ? [] : [micros])
  const micros = parts.isSimulated === true ? null : timed.at(-1) ?? 0
  const { first, vni } = context
  const ends = { from: fromName(context), to: toName(context), network: resolver.network(vni) ?? `VNI ${vni}` }
  const end = outcomeOf(steps, context)
  const isTimed = micros !== null && (end.verdict === 'answered' || end.verdict === 'refused')
  const protocol = first.kind === 'ping' ? 'ping' : first.protocol
  const about = `${protocol} ${ends.from} → ${ends.to}, network ${ends.network}`
  const nodes = new Set(views.map(({ node }) => node))
  return {
    verdict: end.verdict,
    title: `${about}: ${end.outcome}${isTimed ? ` in ${microsText(micros!)}` : ''}`,
    about,
    outcome: end.outcome,
    protocol: first.protocol,
    ...ends,
    fromAddress: withPort(first.from, first.fromPort),
    toAddress: withPort(first.to, first.toPort),
    micros,
    startedAt: parts.isSimulated === true ? null : new Date(steps[0]!.record.wallMs).toISOString(),
    steps: views,
    clocks: (parts.clocks ?? []).filter(({ node }) => nodes.has(node)),
    ...nextStepFields(end.nextStep, resolver.names.node),
  }
}

function contextOf({ packet, record }: Step, parts: DescribeParts): Context {
  const { resolver } = parts
  const virtual = resolver.service(record.vni, packet.to)
  const isToHost = virtual === undefined && resolver.task(record.vni, packet.to) === undefined
    && !packet.isMulticast && packet.toPort > 0 && record.hop !== 'from-tunnel'
  const published = isToHost ? resolver.published(packet.protocol, packet.to, packet.toPort) : undefined
  return { parts, first: packet, vni: record.vni, service: virtual ?? published, isPublished: published !== undefined }
}

function describeSteps(steps: readonly Step[], context: Context): TraceStepView[] {
  const startMs = steps[0]!.record.wallMs
  let micros = 0
  return steps.map((step, n) => {
    const { packet, record } = step
    // A clock error of a few microseconds must not make a packet arrive before it was sent.
    micros = Math.max(micros, Math.round((record.wallMs - startMs) * 1000))
    return {
      micros: context.parts.isSimulated === true ? null : micros,
      node: record.node,
      what: record.hop,
      isAnswer: record.isAnswer,
      text: textOf(step, steps[n - 1], steps.slice(0, n).find(({ record: { hop } }) => hop === 'dropped'),
        context) + (record.checks ?? []).map(check => `; ${checkText(check)}`).join(''),
      reason: record.reason === '' ? null : record.reason,
      from: withPort(packet.from, packet.fromPort),
      to: withPort(packet.to, packet.toPort),
      fromMac: packet.fromMac,
      toMac: packet.toMac,
      vtep: record.vtep === '' ? null : record.vtep,
      vni: record.vni,
      octets: record.lengthOctets,
      generation: record.generation,
      copies: record.copies,
      isNewFlow: record.isNewFlow,
      isLearned: record.isLearned,
      ...record.checks && { checks: record.checks },
      ...describeHop(step, steps.slice(0, n), context.parts.resolver, context.parts.isSimulated === true),
    }
  })
}

/** @param drop an earlier drop; the steps after it are the error that is returned to the sender */
function textOf(step: Step, before: Step | undefined, drop: Step | undefined,
  context: Context): string {
  const { packet, record } = step
  const { resolver } = context.parts
  const nameOf = (address: string): string => resolver.nameOf(record.vni, address)
  if (drop !== undefined) {
    return record.hop === 'dropped' ? dropText(record)
      : `${nameOf(drop.packet.from)} is notified: ${senderErrorOf(record.reason)}`
  }
  switch (record.hop) {
    case 'from-task':
      return record.isAnswer ? replyText(packet, nameOf) : sendText(packet, context)
    case 'from-tunnel':
      return `arrives from ${resolver.node(record.vtep) ?? record.vtep}`
    case 'dropped':
      return dropText(record)
    case 'answered':
      return `${record.node} replies on behalf of ${nameOf(context.first.to)}`
    default:
      return forwardText(step, before, context)
  }
}

function dropText({ reason }: TraceRecord): string {
  return `DROPPED: ${dropReason(reason).text} (${reason})`
}

function replyText({ from, fromPort, kind, protocol }: Packet, nameOf: (address: string) => string): string {
  if (kind !== 'rst' || protocol !== PROTOCOL_TCP) return `${nameOf(from)} replies`
  return `${nameOf(from)} refuses the connection: no listener on port ${fromPort} of ${from}`
}

function sendText(packet: Packet, context: Context): string {
  const { isPublished, parts: { resolver }, service, vni } = context
  if (packet.kind === 'request') {
    const request = packet.protocol === 'arp' ? 'an ARP request' : 'a neighbor solicitation'
    return `${resolver.nameOf(vni, packet.from)} sends ${request} for ${packet.to}`
  }
  if (isPublished) {
    const floating = resolver.names.floating?.has(packet.to) === true ? ` of the floating address ${packet.to}` : ''
    return `${packet.from} sends to port ${packet.toPort}${floating}, published by service ${service!.name}`
  }
  const to = packet.to === '' ? packet.toMac : resolver.nameOf(vni, packet.to)
  return `${resolver.nameOf(vni, packet.from) || packet.fromMac} sends to `
    + `${service === undefined ? '' : 'service '}${withPort(to, packet.toPort)}`
}

/** A hop to a task, the host or the tunnel, including any address translation. */
function forwardText({ packet, record }: Step, before: Step | undefined, context: Context): string {
  const { isPublished, parts: { resolver }, service } = context
  const previous = before?.packet ?? packet
  const isChanged = packet.to !== previous.to || packet.toPort !== previous.toPort
  const phrases: string[] = []
  if (isIPv6(packet.to) !== isIPv6(previous.to)) phrases.push(`translated to ${isIPv6(packet.to) ? 'IPv6' : 'IPv4'}`)
  if (isChanged && !record.isAnswer) {
    const target = `${resolver.nameOf(record.vni, packet.to)} (${withPort(packet.to, packet.toPort)})`
    const flow = packet.protocol === PROTOCOL_UDP ? 'flow' : 'connection'
    const scheduler = record.details?.balancer?.choice?.scheduler ?? service?.scheduler ?? 'rr'
    const choice = SCHEDULER_NAMES[scheduler] + nearestText({ packet, record }, context)
    phrases.push(record.isNewFlow ? `new ${flow}, ${choice}: ${target}` : `existing ${flow}: ${target}`)
  }
  if (packet.fromPort !== previous.fromPort && !record.isAnswer) {
    phrases.push(`source port changed to ${packet.fromPort} to avoid a conflict`)
  }
  const isToClient = record.isAnswer && isPublished && record.hop === 'to-task'
  if (isToClient) phrases.push(`source rewritten to ${withPort(packet.from, packet.fromPort)}`)
  if (record.hop === 'to-task') {
    phrases.push(isToClient ? 'back to the client'
      : record.copies > 1 ? `flooded to ${record.copies} tasks${packet.isMulticast ? '' : ': unknown destination MAC'}`
      : `delivered to ${packet.isMulticast ? 'a task' : resolver.nameOf(record.vni, packet.to)}`)
  } else if (record.vtep === '') {
    phrases.push(`through the tunnel to ${record.copies === 1 ? 'the other node' : `${record.copies} nodes`}`
      + `${packet.isMulticast ? '' : ': unknown destination MAC'}`)
  } else {
    phrases.push(`${record.isLearned ? 'learned FDB entry, ' : ''}through the tunnel to `
      + (resolver.node(record.vtep) ?? record.vtep))
  }
  return phrases.join(', ')
}

/** Among which tasks the scheduler chose, if the service prefers the nearest. The chosen task implies it. */
function nearestText({ packet, record }: Step, { parts: { resolver }, service }: Context): string {
  const [nearest, task] = [service?.nearest, resolver.task(record.vni, packet.to)]
  if (nearest === undefined || task === undefined) return ''
  const labeled = (name: string): LabeledNode => ({ id: name, labels: resolver.names.labels?.get(name) ?? {} })
  const client = labeled(record.node)
  const locality = localityOf(nearest, client, labeled(task.node))
  if (locality === 'node') return ' on this node'
  const [key, value] = [nearestKeyOf(nearest), nearestValueOf(nearest, client)]
  if (locality === 'label') return ` in ${key}=${value} (no task available on this node)`
  const rest = key === undefined ? '' : value === '' ? `, which has no label ${key}` : ` or in ${key}=${value}`
  return ` over all nodes (no task available on this node${rest})`
}

/** Set if the last hop went to a traced node that recorded no arrival. */
function lostAt(steps: readonly Step[], { parts: { resolver, isSimulated, watched } }: Context): { from: string;
  to: string; isAnswer: boolean } | undefined {
  const last = steps.at(-1)!.record
  if (last.hop !== 'to-tunnel' || last.vtep === '' || isSimulated === true) return undefined
  const to = resolver.node(last.vtep)
  return to !== undefined && watched.has(to) ? { from: last.node, to, isAnswer: last.isAnswer } : undefined
}

function withMissing(views: TraceStepView[], steps: readonly Step[], context: Context): TraceStepView[] {
  const lost = lostAt(steps, context)
  if (lost === undefined) return views
  const { balancer: _balancer, checks: _checks, fdb: _fdb, ...last } = views.at(-1)!
  return [...views, { ...last, micros: null, node: lost.to, what: 'missing', vtep: null, copies: 0, isNewFlow: false,
    isLearned: false, headers: [], text: `NEVER ARRIVED from ${lost.from}` }]
}

type Outcome = Pick<TraceView, 'verdict' | 'outcome'> & Readonly<{ nextStep: NextStep | null }>

/** The verdict, and the next step after a failure. */
function outcomeOf(steps: readonly Step[], context: Context): Outcome {
  const { first, parts: { resolver, isSimulated }, service, vni } = context
  const drop = steps.find(({ record }) => record.hop === 'dropped')
  if (drop !== undefined) {
    const { checks: [denial] = [], reason, isAnswer } = drop.record
    if (denial !== undefined) {
      const { direction, isReply, policy } = denial
      const selected = (direction === 'ingress') === isReply ? drop.packet.from : drop.packet.to
      return { verdict: 'dropped',
        nextStep: inspectCommand(policy, resolver.restricting(drop.record.vni, selected, direction)),
        outcome: `${isAnswer ? 'reply ' : ''}denied by policy ${policy}` }
    }
    const facts = { node: drop.record.node, sender: resolver.command('inspect', vni, first.from),
      service: service?.name ?? null, network: resolver.network(vni) ?? null }
    return { verdict: 'dropped', nextStep: dropReason(reason).nextStep(facts),
      outcome: isAnswer ? 'reply dropped' : 'dropped' }
  }
  const { packet, record: last } = steps.at(-1)!
  const reply = steps.find(({ record }) => record.isAnswer && record.hop === 'from-task')
  if (last.hop === 'answered' || (last.isAnswer && last.hop === 'to-task')) {
    const isRefused = packet.protocol === PROTOCOL_TCP && packet.kind === 'rst'
    return isRefused
      ? { verdict: 'refused', outcome: 'refused',
        nextStep: resolver.command('exec', vni, targetOf(steps, context), 'ss', '-ltn') }
      : { verdict: 'answered', nextStep: null, outcome: isSimulated === true ? 'would get a reply' : 'answered' }
  }
  const lost = lostAt(steps, context)
  if (lost !== undefined) {
    return { verdict: 'lost', nextStep: { words: ['tapmesh', 'doctor'] },
      outcome: `${lost.isAnswer ? 'reply ' : ''}lost between ${lost.from} and ${lost.to}` }
  }
  if (last.hop === 'to-task' && reply === undefined) {
    const task = resolver.nameOf(last.vni, packet.to)
    if (isSimulated === true) return { verdict: 'delivered', outcome: `would reach ${task}`, nextStep: null }
    const expectsReply = first.protocol === PROTOCOL_TCP || first.kind === 'ping'
    return { verdict: 'delivered', outcome: `reached ${task}, no reply seen`,
      nextStep: expectsReply ? resolver.command('inspect', last.vni, packet.to) : null }
  }
  const nextNode = last.hop === 'to-tunnel' ? resolver.node(last.vtep) ?? last.vtep : ''
  const outcome = nextNode === '' ? isSimulated === true ? 'would be flooded'
    : `not traced beyond ${last.node}`
    : isSimulated === true ? `would be forwarded to ${nextNode}, which this node cannot query`
    : `forwarded to ${nextNode}, which is not being traced`
  return { verdict: 'left', nextStep: null, outcome }
}

/** The destination address after load balancing. */
function targetOf(steps: readonly Step[], { first }: Context): string {
  return steps.find(({ record }) => !record.isAnswer && record.hop === 'to-task')?.packet.to ?? first.to
}

function fromName({ first, isPublished, parts: { resolver }, vni }: Context): string {
  if (isPublished) return resolver.node(first.from) ?? 'client'
  return resolver.nameOf(vni, first.from) || first.fromMac
}

function toName({ first, isPublished, parts: { resolver }, vni }: Context): string {
  const name = isPublished ? resolver.node(first.to) ?? first.to : resolver.nameOf(vni, first.to)
  return withPort(name || first.toMac, first.toPort)
}

function withPort(name: string, port: number): string {
  return port === 0 ? name : `${isIPv6(name) ? `[${name}]` : name}:${port}`
}
