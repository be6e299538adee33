// Gossip that is blocked in one direction, or that arrives from another address or port than the advertised one.
import { until } from '../../../../base/until.ts'
import { hostOf } from '../../../../cluster/mesh/address.ts'
import type { PeerView } from '../../../orchestrator/membership/views.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'
import { type Responsiveness, responsivenessOf, watchOwnLag } from '../responsiveness.ts'

const NAME = 'gossip'
/** A busy machine can be silent for a moment. */
const LASTING_MS = 3000
const LOOK_MS = 300

export const gossip: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { cluster, config, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    const doubted = doubtsOf(cluster.peers())
    const isSelfLate = watchOwnLag(parts)
    const calls = Promise.all(cluster.peers().flatMap(({ id, name }) =>
      id === null || (doubted.get(name) ?? 'translated') === 'translated' ? []
        : responsivenessOf(parts, id, signal, () => doubted.has(name)).then(found => [name, found] as const)
    ))
    const watch = until(parts.clock, () => {
      const now = doubtsOf(cluster.peers())
      for (const [name, reason] of doubted) if (now.get(name) !== reason) doubted.delete(name)
      return doubted.size === 0
    }, { pollMs: LOOK_MS, timeoutMs: LASTING_MS, signal })
    const responses = new Map((await Promise.all([calls, watch]))[0])
    signal.throwIfAborted()
    for (const { name, status } of cluster.nodes()) if (status === 'Restarting') doubted.delete(name)
    const self = config.node.name
    const peers = new Map(cluster.peers().map(peer => [peer.name, peer]))
    return findingsOf(NAME, parts, [...doubted].flatMap(([peer, reason]) => {
      if (reason === 'translated') return sourceProblem(peers.get(peer), self) ?? []
      if (isSelfLate() || !isLostOnPath(reason, responses.get(peer))) return []
      const [from, to] = reason === 'silent' ? [peer, self] : [self, peer]
      const port = config.mesh.port
      // Both ends produce the same finding, so that it is reported once.
      return { node: `${from} → ${to}`, text: `gossip to UDP port ${port} does not arrive`,
        mend: `allow UDP port ${port} from ${from} on ${to}` }
    }))
  },
}

/** The check of the nodes reports a daemon that is stalled or has exited. One that complains has not exited. */
export function isLostOnPath(reason: string, response: Responsiveness | undefined): boolean {
  return response === 'prompt' || response === 'unreachable' || (response === 'refused' && reason === 'deaf')
}

function doubtsOf(peers: readonly PeerView[]): Map<string, string> {
  return new Map(peers.flatMap((peer): [string, string][] => {
    const { doubtful, name, reason, state } = peer
    if (sourceProblem(peer, '') !== null) return [[name, 'translated']]
    return doubtful && state === 'alive' && (reason === 'silent' || reason === 'deaf') ? [[name, reason]] : []
  }))
}

type Peer = Pick<PeerView, 'name' | 'state' | 'mesh' | 'mesh6' | 'localMesh' | 'source'>

export function sourceProblem(peer: Peer | undefined, self: string): Problem | null {
  if (peer?.source === undefined || peer.state === 'left') return null
  const { localMesh, mesh6, name, source } = peer
  const mesh = source.startsWith('[') ? mesh6 ?? peer.mesh : peer.mesh
  if (source === mesh || source === localMesh) return null
  const [host, port, sourceHost] = [hostOf(mesh), mesh.split(':').at(-1), hostOf(source)]
  const node = `${name} → ${self}`
  const text = `gossip arrives from ${source} instead of the advertised ${mesh}`
  // The setting applies only to IPv4.
  const readdress = source.startsWith('[') ? `leave the cluster on ${name} and join with --advertise-addr ${sourceHost}`
    : `set mesh.advertiseAddress to ${sourceHost} in tapmesh.yaml on ${name}, and restart its daemon`
  return sourceHost === host ? {
    node, text: `${text}: NAT between the nodes changes ports`,
    mend: `use 1:1 NAT, or map port ${port} to itself in both directions, then flush the NAT's connection tracking`,
  } : {
    node, text: `${text}: NAT translates it to another address`,
    mend: `make the NAT translate ${name} to ${host} only, then flush its connection tracking\n`
      + `if ${sourceHost} is the right address, ${readdress}`,
  }
}
