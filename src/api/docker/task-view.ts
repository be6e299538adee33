// The tasks of services as the Docker Engine API shows them.
import { createHash } from 'node:crypto'
import { present } from '../../base/present.ts'
import { ipv6Of } from '../../cluster/networks/dual-stack.ts'
import { ENDED_STATES } from '../../cluster/services/rows.ts'
import type { ListedTask } from '../../daemon/orchestrator/services/task-list.ts'
import type { ShownSpec } from '../client.ts'
import { withoutEmpty } from '../options/codecs.ts'
import { dockerPort } from '../options/ports.ts'
import { INGRESS_ID } from '../options/request.ts'
import { canonicalSpec, isNetworkShown } from './service-view.ts'

const MESSAGES: Partial<Record<string, string>> = {
  pending: 'pending task scheduling', assigned: 'scheduler assigned task to node', running: 'started',
  complete: 'finished', failed: 'started', rejected: 'preparing',
}

/** A slot that waits for a node has no task yet. Clients need an ID for it, which stays the same while it waits. */
export function taskId({ generation, id, service, slot }: ListedTask): string {
  if (id !== '') return id
  const digest = createHash('sha256').update(`pending ${service} ${slot} ${generation}`).digest('hex')
  return BigInt(`0x${digest}`).toString(36).padStart(50, '0').slice(-25)
}

/** Null for the task of a global service, whose slot is the ID of its node. Docker counts a job's slots from 0. */
function slotNumber({ iteration, slot }: ListedTask): number | null {
  return /^\d{1,9}$/.test(slot) ? Number(slot) - (iteration === undefined ? 0 : 1) : null
}

export function nodeId(task: ListedTask): string | null {
  return task.node?.id ?? (slotNumber(task) === null ? task.slot : null)
}

/** Proxies must not send new requests to a task that is draining. */
export function desiredState({ desired, iteration, state }: ListedTask): string {
  if (state === 'draining') return 'shutdown'
  return iteration !== undefined && (desired === 'running' || state === 'complete') ? 'complete' : desired
}

/** Docker's client would wait forever for a job's task that last ran on a node that is down. */
function currentState({ isAway, iteration, state }: ListedTask): string {
  if (isAway && iteration !== undefined && !ENDED_STATES.some(ended => ended === state)) return 'orphaned'
  return state === 'draining' ? 'running' : state
}

export function dockerTasks(tasks: readonly ListedTask[]): object[] {
  const templates = new Map<ShownSpec, unknown>()
  return tasks.map(task => {
    const { attachments, container, createdAt, error, exitCode, pid, ports, spec, stateAt } = task
    if (!templates.has(spec)) templates.set(spec, canonicalSpec(spec)['TaskTemplate'])
    const state = currentState(task)
    return present({
      ID: taskId(task),
      // Tasks have no version. This number also grows with each change of state.
      Version: { Index: Date.parse(stateAt) },
      CreatedAt: createdAt, UpdatedAt: stateAt, Labels: {}, Spec: templates.get(spec),
      ServiceID: task.service, Slot: slotNumber(task), NodeID: nodeId(task),
      Status: present({
        Timestamp: stateAt, State: state, Message: MESSAGES[state] ?? state, Err: error || null,
        ContainerStatus: container === null ? null : { ContainerID: container, PID: pid, ExitCode: exitCode ?? 0 },
        PortStatus: withoutEmpty({ Ports: ports.map(dockerPort) }),
      }),
      DesiredState: desiredState(task),
      JobIteration: task.iteration === undefined ? null : { Index: task.iteration },
      ...withoutEmpty({ NetworksAttachments: attachments.filter(({ network }) => isNetworkShown(network.id, spec))
        .map(dockerAttachment) }),
    })
  })
}

function dockerAttachment({ address, address6, network }: ListedTask['attachments'][number]): object {
  const { attachable, createdAt, gateway, id, internal, labels, name, subnet, subnet6 } = network
  return {
    Network: {
      ID: id, CreatedAt: createdAt, UpdatedAt: createdAt,
      Spec: { Name: name, Labels: labels, DriverConfiguration: { Name: 'overlay' }, Scope: 'swarm',
        ...withoutEmpty({ Attachable: attachable, Ingress: id === INGRESS_ID, Internal: internal,
          IPv6Enabled: subnet6 !== undefined }) },
      DriverState: { Name: 'overlay' },
      IPAMOptions: { Driver: { Name: 'default' }, Configs: [{ Subnet: subnet, Gateway: gateway },
        ...subnet6 === undefined ? [] : [{ Subnet: subnet6, Gateway: ipv6Of(network, gateway) }]] },
    },
    // Proxies such as Traefik use the last address of a network, and many tasks listen on IPv4 only.
    Addresses: [...address6 === undefined ? [] : [address6], address],
  }
}
