// Why a running daemon is not connected to its cluster, as far as a call over mutual TLS shows it.
import { validityFault } from '../../../../cluster/identity/certificates.ts'
import { formatMeshAddress, shellWordOf, type Target } from '../../../../cluster/mesh/address.ts'
import { RpcError } from '../../../../cluster/rpc/error.ts'
import type { DoctorParts, Problem } from '../check.ts'

/** `removal`: how to remove the node. */
type DownNode = Readonly<{ id: string; name: string; removal: string; target: Target }>
/** `isStranger`: what responds there is not that node. */
type Exclusion = Problem & Readonly<{ isStranger?: true }>

/** Another host that runs with this node's identity or name. */
export async function duplicateProblems({ cluster: { reconnection } }: DoctorParts): Promise<Problem[]> {
  const { nameHolder } = reconnection
  const clone = await reconnection.findClone()
  if (clone !== null) {
    return [{
      text: `the host at ${clone.host} has this node's identity, as after cloning a disk; `
        + `${nameHolder === null ? 'that' : 'this'} host stays out of the cluster`,
      mend: 'on the copy, while both daemons are running, run: tapmesh leave --force\n'
        + 'then give the copy another host name or node.name, and join it with a token',
    }]
  }
  return nameHolder === null ? [] : [{
    text: `the node at ${nameHolder.host} is using this node's name, so this node stays out of the cluster`,
    mend: 'stop the daemon on one of the two hosts; to keep both, one must leave and join under another name',
  }]
}

/**
 * Null if the two nodes accept each other and have the same keys, or if the other node cannot compare them; "stalled" if
 * it does not respond.
 */
export async function exclusionProblem({ clock, cluster: { reconnection }, config }: DoctorParts,
  { id, name, removal, target }: DownNode, signal: AbortSignal): Promise<Exclusion | 'stalled' | null> {
  const self = config.node.name
  const stranger = (owner: string): Exclusion => ({
    isStranger: true,
    text: `the node is down, and ${formatMeshAddress(target)} now belongs to ${owner}`,
    mend: `if its address has changed, run: tapmesh join NEW_ADDRESS\n${removal}`,
  })
  const reconnect = (node: string): string =>
    `if this lasts, start a manager, allow TCP port ${target.port} from ${node} `
    + `to it, and run on ${node}: tapmesh join MANAGER_ADDRESS`
  try {
    const { keys, peer } = await reconnection.compare(target, signal)
    if (peer.nodeId !== id) return stranger(`node ${peer.nodeName}`)
    if (validityFault(peer, clock.wallMs()) === 'expired-certificate') {
      return { text: 'the daemon is running, but its certificate has expired; a manager renews it',
        mend: reconnect(name) }
    }
    if (keys === 'equal' || keys === 'unknown') return null
    const outdated = keys === 'older' ? name : self
    return { text: `the daemon is running, but ${outdated} has outdated gossip keys; it fetches them from a manager`,
      mend: (keys === 'newer' ? reconnection.refusal : null) ?? reconnect(outdated) }
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
    switch (error.reason) {
      case 'wrong-cluster':
        return stranger('another cluster')
      case 'removed-member':
        return { text: `the daemon is running, and reports that ${self} was removed from the cluster`,
          mend: `if \`tapmesh node ls\` on a manager confirms that, run on ${self}: tapmesh leave --force\n`
            + `then run: tapmesh join --token TOKEN ${shellWordOf(target)}` }
      case 'expired-certificate':
        return { text: `the daemon is running, but rejects the certificate of ${self}`, mend: reconnect(self) }
      case 'clock':
      case 'other-protocol':
        return { text: `the daemon is running, but ${error.message.split('; ')[0]}`,
          mend: error.message.replace(/^.*?; /, '') }
      default:
        if (error.facts['hasTimedOut'] === true && error.facts['isAccepted'] === true) return 'stalled'
        return { text: `the node is down: TCP port ${target.port} accepts connections, but no daemon responds`,
          mend: `systemctl status tapmesh   # on ${name}; also check its load, and the MTU of the path` }
    }
  }
}
