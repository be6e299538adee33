// Shows the packet workers which TCP connections a running task has when a policy first selects it.
import type { Log } from '../../../base/log.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { tcpSockets } from '../../../kernel/socket/tcp-listeners.ts'
import type { TaskSockets } from '../../../path/policy/sockets.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { Datapath } from '../../../overlay/workers/datapath.ts'
import type { TaskRecord } from '../../store/state.ts'
import { ingressTranslations } from '../networks/plugs.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import { type NodePolicies, taskNumber } from './policies.ts'

/** Of one task. */
export const OPEN_CONNECTIONS_MAX = 16_384
const UNKNOWN =
  'cannot list all connections of a selected task; those between two ports from 32768 up may be interrupted'

type Parts = Readonly<{ log: Log; state: NodeState; policies: NodePolicies; tunnel: Readonly<{ datapath: Datapath }> }>

/** `selected` changes before the tables do, so the workers have the hints when they first check a packet. */
export function watchOpenConnections({ log, policies, state, tunnel }: Parts): void {
  policies.selected.watch((id, _, before) => {
    const task = state.tasks.get(id)
    if (before !== undefined || task?.complete !== true || task.handedOver !== undefined) return
    if (!task.endpoints.some(({ portId }) => state.taps.has(portId))) return
    try {
      const sockets = withNetns(netnsOf(task), () => tcpSockets(OPEN_CONNECTIONS_MAX))
      if (sockets !== null) tunnel.datapath.addPolicyHints(taskNumber(id), asInDataPlane(state, task, sockets))
      if (sockets === null || sockets.connections.length === OPEN_CONNECTIONS_MAX)
        log.warn({ task: task.name }, UNKNOWN)
    } catch (err) {
      log.warn({ err, task: task.name }, UNKNOWN)
    }
  })
}

/** Undoes the NAT of published ports in the task. An IPv6 socket has an IPv4 address in its last bytes. */
function asInDataPlane(state: NodeState, task: TaskRecord, sockets: TaskSockets): TaskSockets {
  const translations = ingressTranslations(state, task).map(({ from, to }) =>
    [octetsOfIp(from), octetsOfIp(to)] as const
  )
  return { ...sockets, connections: sockets.connections.map(one => {
    const [from] = translations.find(([, to]) => one.address.subarray(-to.length).equals(to)) ?? []
    return from === undefined ? one : { ...one, address: Buffer.concat([one.address.subarray(0, -from.length), from]) }
  }) }
}
