// Pings tasks and services through the overlay as a task of this node would: from its network namespace, through its
// own device.
import { type Clock, sleep } from '../../../base/clock.ts'
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { familyOf, IpAddress, parseIp, parsePrefix, Prefix } from '../../../base/ip.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { ipv4Of, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { type Echo, openEcho } from '../../../kernel/socket/echo.ts'
import type { DnsNameView } from '../../network/dns/views.ts'
import type { Needs } from '../../network/parts.ts'
import { pingLineOf } from '../../orchestrator/membership/ping.ts'
import { networkOwnerOf } from '../../store/network-owner.ts'
import { findAnyTask, findLocalTask, serviceNamed } from '../../store/find-task.ts'
import { ownerOf } from '../../store/records/shapes.ts'
import type { TaskRecord } from '../../store/state.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import { isAttached } from '../../store/task-phase.ts'
import type { EchoSpec, EchoView } from './views.ts'

/** As `ping` sends it: the IP header, 8 bytes of ICMP and 56 of data. */
const ECHO_BYTES = { 4: 84, 6: 104 } as const
const INTERVAL_MS = 300
/** A request without a reply after this time counts as lost. */
const WAIT_MS = 1000

type Parts = Needs<'clock' | 'config' | 'state' | 'plane'> & Readonly<{
  names: () => DnsNameView[]
}>
type Target = Pick<EchoView, 'address' | 'kind' | 'network'>

/** `echo` throws NotFoundError if nothing has the name, and ConflictError if no task of this node is in its network. */
export function makeEcho(parts: Parts) {
  return { echo: async (spec: EchoSpec, signal: AbortSignal): Promise<EchoView> => {
    const targets = targetsOf(parts, spec)
    const { target, task } = wayTo(parts, spec, targets)
    const answers = await echoesFrom(task, target.address, { count: spec.count, clock: parts.clock, signal })
    const notes = target.kind === 'service' && answers.times.length > 0
      ? ['This node replies for a service VIP while the service has a backend; '
        + 'ping a task to test the path to it'] : []
    const node = remoteNodeOf(parts, target)
    return { to: spec.to, ...target, ...node !== undefined && { node }, from: task.name,
      ...pingLineOf(answers.sent, answers.times),
      notes: [...answers.notes, ...notes] }
  } }
}

function remoteNodeOf({ state: { link, networks } }: Parts, target: Target): string | undefined {
  const network = networks.named(target.network ?? '')
  if (link === null || network === undefined) return undefined
  const row = [...link.records.endpoints.values()].find(({ address, network: id }) =>
    id === network.id && [address, ipv6Of(network, address)].includes(target.address))
  return row === undefined || ownerOf(row.key) === link.nodeId ? undefined : link.records.nodes.get(ownerOf(row.key))?.name
}

/** Everything that `to` may refer to. */
function targetsOf(parts: Parts, { from, ipv6, to }: EchoSpec): Target[] {
  const { plane, state } = parts
  const address = familyOf(to) === 6 ? parseIp(to) : IpAddress.tryParse(to)
  if (address !== null) {
    if (ipv6 === true && address.family === 4) throw new UsageError(`${to} is not an IPv6 address`)
    const inside = state.networks.list().filter(({ subnet, subnet6 = '' }) =>
      parsePrefix(subnet).contains(address) || Prefix.tryParse(subnet6)?.contains(address))
    if (inside.length === 0 && from === undefined) {
      throw new NotFoundError(`${to} is outside the overlay networks; specify --from TASK to ping it through egress`,
        { to })
    }
    const vips = new Set(plane.balancing.all.map(({ row }) => row.address))
    if (inside.length === 0) return [{ kind: 'address', address: `${address}`, network: null }]
    return inside.map(network => {
      const ipv4 = address.family === 4 ? to : ipv4Of(network, address)
      return { kind: ipv4 !== null && vips.has(parseIpv4(ipv4)) ? 'service' : 'address', address: `${address}`,
        network: network.name }
    })
  }
  const found = dnsNamesOf(parts, to).flatMap(({ addresses, kind, network }) =>
    addresses.map((address): Target => ({ kind: kind === 'task' ? 'task' : 'service', address, network })))
  if (found.length === 0) {
    const task = findAnyTask(parts, to)
    if (task !== undefined) {
      throw new NotFoundError(`task "${to}" on ${task.node} has no name in an overlay network: it is not running, not `
        + 'healthy or not connected to one; run `tapmesh dns ls` to list names', { to, node: task.node })
    }
    throw new NotFoundError(`task or service "${to}" not found; run \`tapmesh dns ls\` to list names`, { to })
  }
  if (ipv6 !== true) return found
  const networks = new Map(state.networks.list().map(network => [network.name, network]))
  const found6 = found.flatMap(target => {
    const network = networks.get(target.network ?? '')
    const address6 = network === undefined ? null : ipv6Of(network, target.address)
    return address6 === null ? [] : [{ ...target, address: address6 }]
  })
  if (found6.length > 0) return found6
  throw new NotFoundError(`"${to}" has no IPv6 address; connect it to a network created with --ipv6`, { to })
}

/** Finds a task of this node that shares a network with a target. */
function wayTo(parts: Parts, { from, to }: EchoSpec, targets: readonly Target[],
): { target: Target; task: TaskRecord } {
  const names = new Map(parts.state.networks.list().map(({ id, name }) => [id, name]))
  const isBeside = (task: TaskRecord, { network }: Target): boolean => network === null
    || task.endpoints.some(endpoint => names.get(endpoint.network) === network)
  const addresses = new Set<string | null>(targets.map(({ address }) => address))
  const isTarget = ({ endpoints }: TaskRecord): boolean => endpoints.some(({ address, network }) =>
    addresses.has(address) || addresses.has(ipv6Of(parts.state.networks.get(network)!, address)))
  // Prefer another task than the target, because a task that pings itself proves little.
  const living = parts.state.tasks.list()
    .filter(task => isAttached(task) && task.handedOver === undefined && task.networkContainer === undefined)
    .toSorted((a, b) => Number(isTarget(a)) - Number(isTarget(b)))
  for (const task of from === undefined ? living : [networkOwnerOf(parts.state.tasks, findLocalTask(parts, from))]) {
    if (from !== undefined && task.hostNetwork === true) {
      throw new ConflictError(`task "${from}" is on the host network; run ping(8) on its node instead`, { task: from })
    }
    const target = targets.find(one => isBeside(task, one))
    if (target !== undefined) return { target, task }
  }
  const networks = [...new Set(targets.map(({ network }) => network))].join(', ')
  throw new ConflictError(from === undefined
    ? `no task on this node is connected to a network of "${to}" (${networks})`
    : `task "${from}" is not connected to a network of "${to}" (${networks})`,
  { to, network: targets[0]!.network })
}

async function echoesFrom(task: TaskRecord, address: string,
  { clock, count, signal }: Readonly<{ clock: Clock; count: number; signal: AbortSignal }>,
): Promise<{ sent: number; times: number[]; notes: string[] }> {
  const times: number[] = []
  const notes = new Set<string>()
  const all = Promise.withResolvers<void>()
  let heard = 0
  const echo: Echo = withNetns(netnsOf(task), () => openEcho({
    address: familyOf(address) === 4 ? '0.0.0.0' : '::',
    nowMs: () => clock.nowMs(),
    onAnswer: answer => {
      if (answer.type === 'reply') times.push(answer.rttMs)
      else notes.add('from' in answer ? `From ${answer.from}: ${answer.type}`
        : 'reason' in answer ? answer.reason : answer.type)
      heard += 1
      if (heard === count) all.resolve()
    },
    onError: error => notes.add(error.message),
  }))
  let sent = 0
  try {
    for (; sent < count && !signal.aborted; sent++) {
      if (sent > 0) await sleep(clock, INTERVAL_MS)
      echo.send(address, ECHO_BYTES[familyOf(address)], sent)
    }
    await Promise.race([all.promise, sleep(clock, WAIT_MS)])
  } finally {
    echo.close()
  }
  return { sent, times, notes: [...notes] }
}

/** A DNS name wins over the other names and the IDs of tasks and services. */
function dnsNamesOf(parts: Parts, to: string): DnsNameView[] {
  const all = parts.names()
  const word = to.toLowerCase()
  const direct = all.filter(({ kind, name }) =>
    name === word || (kind === 'task' && /\.\w+$/.test(word) && name.startsWith(`${word}.`)))
  if (direct.length > 0) return direct
  const meant = findAnyTask(parts, to)?.fullName ?? serviceNamed(parts, to)
  return all.filter(({ name }) => name === meant?.toLowerCase())
}
