// Before a machine joins, it has the manager call it back, because a member that the others cannot reach would be
// isolated.
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { formatHostPort } from '../../base/ip.ts'
import { formatMeshAddress, type MeshAddress, type Target } from '../mesh/address.ts'
import type { NatAddress } from '../mesh/local-paths.ts'
import type { Response } from '../rpc/calls.ts'
import type { Line } from '../rpc/dial.ts'
import { refusalError, RpcError } from '../rpc/error.ts'
import { isRefused } from '../rpc/protocol.ts'
import { isReached, ReachListener } from './reach.ts'

const WORD_OCTETS = 16
/** Checks for the manager's datagrams on the VXLAN port. A deadline would also pass while this node is stalled. */
const TUNNEL_LOOKS = 50
const TUNNEL_LOOK_MS = 20

/** This node, as it advertises itself, and the manager that it calls. */
type Newcomer = Readonly<{ address: string; port: number; target: Target }>

export type ReachOptions = Readonly<{
  /** The address that gossip binds; default: the advertised one. */
  localAddress?: string
  /** The data path; default: the addresses of gossip. */
  data?: Readonly<{ advertised: string; local: string }>
  /** UDP port of the tunnels. */
  tunnelPort: number
  /** Whether a datagram has arrived on that port yet. */
  isTunnelHeard: () => boolean
  /** Advice for a blocked path. */
  hint: string
  /** Explains a failure to bind this machine's address. */
  explain: (error: NodeJS.ErrnoException) => Error
}>

/** `behindNat` lists the manager if it is behind NAT. */
export type ReachResult = Readonly<{ behindNat: readonly NatAddress[]; notices: readonly string[] }>
export const NOTHING_FOUND: ReachResult = { behindNat: [], notices: [] }

/** The response, and what this node knows itself. */
type Findings = Response<'reach'> & Readonly<{
  peer: string
  address: string
  localAddress: string
  port: number
  isHeard: boolean
  /** The source addresses of the manager's datagrams. */
  sources: readonly MeshAddress[]
}>

/**
 * Resolves when the manager on `line` has reached this machine at its address, or is too old to support the request.
 * @throws RpcError that names the blocked path; the system's error if the address cannot be bound
 */
export async function beReached({ address, port, target }: Newcomer, reach: ReachOptions, secret: string,
  line: Line): Promise<ReachResult> {
  const { localAddress = address, data = { advertised: address, local: localAddress }, tunnelPort } = reach
  const word = randomBytes(WORD_OCTETS).toString('hex')
  const listener = await ReachListener.open({ host: localAddress, port }, word)
    .catch(error => Promise.reject(reach.explain(error)))
  try {
    const knowsNat = line.hello.knowsNat === true
    if (knowsNat && localAddress !== address) await listener.sendFirst(target)
    const answer = await line.exchange('reach', { secret, address, port, tunnelPort, word, ...knowsNat && {
      localAddress, dataAddress: data.advertised, localDataAddress: data.local, sparePort: listener.sparePort } })
    if (isRefused(answer) && answer.reason === 'bad-request') return NOTHING_FOUND
    if (isRefused(answer)) throw refusalError(answer)
    const { isLocal, manager, witness } = answer
    const peer = line.peer.nodeName
    const fault = gossipFault({ ...answer, peer, address, localAddress, port, isHeard: listener.isHeard,
      sources: [...listener.sources.values()] }, reach.hint)
    if (fault !== null) throw new RpcError('not-reached', fault, { address })
    // An older manager tests the VXLAN port at the gossip address.
    if ((knowsNat || data.advertised === address) && !await untilHeard(reach)) {
      const host = isLocal === true && data.local === localAddress ? localAddress : data.advertised
      throw new RpcError('not-reached',
        `${peer} cannot reach ${formatHostPort(host, tunnelPort)}/udp, the VXLAN port; ${reach.hint}`, { address })
    }
    return {
      behindNat: manager === undefined ? [] : [manager],
      notices: isReached(answer) || witness !== undefined ? [] : [`${peer} reaches this node only at ${localAddress}, `
        + `and no node outside that network could test ${address}; check that address`],
    }
  } finally {
    await listener.close()
  }
}

async function untilHeard({ isTunnelHeard }: ReachOptions): Promise<boolean> {
  for (let looks = 0; looks < TUNNEL_LOOKS && !isTunnelHeard(); looks++) await sleep(TUNNEL_LOOK_MS)
  return isTunnelHeard()
}

/** Why gossip would not work, and the fix; null if it would. */
function gossipFault(findings: Findings, hint: string): string | null {
  const { address, datagramSource, isLocal, localAddress, manager, peer, port, source, witness } = findings
  // A router need not hairpin, so a manager behind the same one cannot test the advertised address itself.
  if (isLocal === true && (isReached(findings) || manager !== undefined)) {
    return witness?.isReached === false ? `${witness.name} cannot reach ${address}:${port}; ${hint}` : null
  }
  const changed = datagramSource?.host === address && datagramSource.port !== port
  if (changed) return portFault('this node', datagramSource, port)
  const closed = closedPort(findings)
  if (closed !== null) {
    if (source === undefined || source === address || (source === localAddress && isLocal !== true)) {
      return `${closed}; ${hint}`
    }
    return `${closed}; it sees this node at ${source}, so try --advertise-addr ${source}, or ${hint}`
  }
  if (datagramSource !== undefined && datagramSource.host !== address) {
    return `this node's datagrams reach ${peer} from ${datagramSource.host}, not from the advertised address `
      + `${address}; translate ${localAddress} to ${address} in both directions (1:1 NAT)`
  }
  const moved = findings.sources.find(from => from.host === manager?.advertised.host
    && from.port !== manager.advertised.port)
  return moved === undefined ? null : portFault(peer, moved, manager!.advertised.port)
}

function portFault(node: string, source: MeshAddress, port: number): string {
  return `NAT changes ports: datagrams from port ${port} of ${node} arrive from ${formatMeshAddress(source)}; `
    + `give ${node} a 1:1 NAT mapping that keeps ports, then flush the router's connection tracking`
}

function closedPort({ address, datagram, isHeard, peer, port, stream }: Findings): string | null {
  const at = formatHostPort(address, port)
  if (stream === 'taken') return `${peer} reaches a different host at ${at}`
  if (!datagram && isHeard) {
    return `${peer} can reach ${at}/udp, but this node's replies do not reach ${peer}`
  }
  const why = stream === 'refused' ? ' (refused)' : ''
  if (!datagram && stream !== 'reached') return `${peer} cannot reach ${at} over UDP or TCP${why}`
  if (!datagram) return `${peer} cannot reach ${at}/udp, although TCP works`
  return stream === 'reached' ? null : `${peer} cannot reach ${at}/tcp${why}, although UDP works`
}
