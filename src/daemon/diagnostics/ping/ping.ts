// Echoes to tasks and services, through the overlay as a task of this node sends them: out of its
// network namespace, by its own device.
import { type Clock, sleep } from '../../../base/clock.ts'
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import { familyOf, parsePrefix, toUint32, tryAddress } from '../../../base/ip.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { type Echo, openEcho } from '../../../kernel/socket/echo.ts'
import type { DnsNameView } from '../../network/dns/views.ts'
import type { Needs } from '../../network/parts.ts'
import { pingLineOf } from '../../orchestrator/membership/ping.ts'
import type { TaskRecord } from '../../store/state.ts'
import { netnsOf } from '../../network/networks/endpoints.ts'
import type { EchoSpec, EchoView } from './views.ts'

/** Of an echo as `ping` sends it: 20 of IP, 8 of ICMP, 56 of data. */
const ECHO_OCTETS = 84
const INTERVAL_MS = 300
/** What has not come back by then is lost. */
const WAIT_MS = 1000

type Parts = Needs<'clock' | 'state' | 'plane'> & Readonly<{
  names: () => DnsNameView[]
  findTask: (which: string) => TaskRecord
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
    return { to: spec.to, ...target, from: task.name, ...pingLineOf(answers.sent, answers.times),
      notes: [...answers.notes, ...notes] }
  } }
}

/** All that `to` may mean. */
function targetsOf({ names, plane, state }: Parts, { from, to }: EchoSpec): Target[] {
  const address = tryAddress(to)
  if (address !== null) {
    const inside = state.networks.list().filter(({ subnet }) => parsePrefix(subnet).contains(address))
    if (inside.length === 0 && from === undefined) {
      throw new NotFoundError(`${to} is outside the overlay networks; specify --from TASK to ping it through egress`,
        { to })
    }
    const vips = new Set(plane.balancing.all.map(({ row }) => row.address))
    return inside.length === 0 ? [{ kind: 'address', address: to, network: null }] : inside.map(({ name }) =>
      ({ kind: vips.has(toUint32(address)) ? 'service' : 'address', address: to, network: name }))
  }
  const found = names().filter(name => isCalled(name, to.toLowerCase())).flatMap(({ addresses, kind, network }) =>
    addresses.map((address): Target => ({ kind: kind === 'task' ? 'task' : 'service', address, network })))
  if (found.length > 0) return found
  throw new NotFoundError(`task or service "${to}" not found; run \`tapmesh dns ls\` to list names`, { to })
}

/** A task of this node that is where the target is. */
function wayTo(parts: Parts, { from, to }: EchoSpec, targets: readonly Target[],
): { target: Target; task: TaskRecord } {
  const { findTask } = parts
  const names = new Map(parts.state.networks.list().map(({ id, name }) => [id, name]))
  const isBeside = (task: TaskRecord, { network }: Target): boolean => network === null
    || task.endpoints.some(endpoint => names.get(endpoint.network) === network)
  const isTarget = ({ endpoints }: TaskRecord): boolean =>
    endpoints.some(({ address }) => targets.some(target => target.address === address))
  // A task that asks itself shows little.
  const living = parts.state.tasks.list().filter(({ complete, handedOver, state }) =>
    complete && handedOver === undefined && state !== 'exited' && state !== 'failed')
    .toSorted((a, b) => Number(isTarget(a)) - Number(isTarget(b)))
  for (const task of from === undefined ? living : [findTask(from)]) {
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
      echo.send(address, ECHO_OCTETS, sent)
    }
    await Promise.race([all.promise, sleep(clock, WAIT_MS)])
  } finally {
    echo.close()
  }
  return { sent, times, notes: [...notes] }
}

/** "web.1" is the task in this slot, whose whole name ends with its id. */
function isCalled({ kind, name }: DnsNameView, to: string): boolean {
  return name === to || (kind === 'task' && /\.\w+$/.test(to) && name.startsWith(`${to}.`))
}
