// Shows the packet workers which TCP connections a running task has when a policy first selects it.
import type { Log } from '../../../base/log.ts'
import { INGRESS_SUBNET6, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { tcpSockets } from '../../../kernel/socket/tcp-listeners.ts'
import type { TaskSockets } from '../../../path/policy/sockets.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { Datapath } from '../../../overlay/workers/datapath.ts'
import type { TaskRecord } from '../../store/state.ts'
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

/** If NAT in the task hides its ingress address, the workers may know any of its connections under that address. */
function asInDataPlane({ networks }: NodeState, { endpoints, wayOut }: TaskRecord, sockets: TaskSockets): TaskSockets {
  const endpoint = endpoints.find(({ network }) => network === wayOut?.ingress)
  const subnet = networks.get(endpoint?.network ?? '')?.subnet
  if (endpoint === undefined || subnet === undefined) return sockets
  const address4 = octetsOfIp(endpoint.address)
  const address6 = octetsOfIp(ipv6Of({ subnet, subnet6: INGRESS_SUBNET6 }, endpoint.address)!)
  const translated = sockets.connections.map(one => {
    const isIpv4 = one.address.length === address4.length || one.address.readUInt32BE() === 0 // or mapped to IPv6
    return { ...one, address: isIpv4 ? Buffer.concat([one.address.subarray(0, -address4.length), address4]) : address6 }
  })
  return { ...sockets, connections: [...sockets.connections, ...translated] }
}
