// Before a machine joins it lets the manager call back: a node that the others cannot reach would be a
// member that is alone.
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Line } from '../rpc/dial.ts'
import { refusalError, RpcError } from '../rpc/error.ts'
import { isRefused } from '../rpc/protocol.ts'
import { ReachListener, type Reached } from './reach.ts'

const WORD_OCTETS = 16
/** Checks for the manager's datagrams on the VXLAN port. A deadline would also pass while this node is stalled. */
const TUNNEL_LOOKS = 50
const TUNNEL_LOOK_MS = 20

/** This node, as it says who it is. */
type Newcomer = Readonly<{ address: string; port: number }>

export type ReachOptions = Readonly<{
  /** UDP port of the tunnels. */
  tunnelPort: number
  /** Whether something has come to that port by now. */
  isTunnelHeard: () => boolean
  /** What to do about a way that is shut. */
  hint: string
  /** Says what it means that the address of this machine cannot be had. */
  explain: (error: NodeJS.ErrnoException) => Error
}>

/**
 * Settles when `line` has reached this machine at its address; also when the other side is older and
 * does not understand the question.
 * @throws RpcError which way is shut; what the system says when the address cannot be had
 */
export async function beReached(newcomer: Newcomer, reach: ReachOptions, secret: string,
  line: Line): Promise<void> {
  const { address, port } = newcomer
  const { tunnelPort } = reach
  const word = randomBytes(WORD_OCTETS).toString('hex')
  const listener = await ReachListener.open({ host: address, port }, word)
    .catch(error => Promise.reject(reach.explain(error)))
  try {
    const answer = await line.exchange('reach', { secret, address, port, tunnelPort, word })
    if (isRefused(answer) && answer.reason === 'bad-request') return
    if (isRefused(answer)) throw refusalError(answer)
    const isTunnelHeard = !answer.datagram || await untilHeard(reach)
    const fault = faultOf(answer, listener.isHeard, isTunnelHeard, newcomer, reach,
      line.peer.nodeName)
    if (fault !== null) throw new RpcError('not-reached', `${fault}; ${reach.hint}`, { address })
  } finally {
    await listener.close()
  }
}

async function untilHeard({ isTunnelHeard }: ReachOptions): Promise<boolean> {
  for (let looks = 0; looks < TUNNEL_LOOKS && !isTunnelHeard(); looks++) await sleep(TUNNEL_LOOK_MS)
  return isTunnelHeard()
}

/** Which way is shut, in words; null: none. */
function faultOf({ datagram, stream }: Reached, isHeard: boolean, isTunnelHeard: boolean,
  { address, port }: Newcomer, { tunnelPort }: ReachOptions, peer: string): string | null {
  const at = `${address}:${port}`
  if (stream === 'taken') return `${peer} reaches a different host at ${at}`
  if (!datagram && isHeard) {
    return `${peer} can reach ${at}/udp, but this node's replies do not reach ${peer}`
  }
  const why = stream === 'refused' ? ' (refused)' : ''
  if (!datagram && stream !== 'reached') return `${peer} cannot reach ${at} over UDP or TCP${why}`
  if (!datagram) return `${peer} cannot reach ${at}/udp, although TCP works`
  if (stream !== 'reached') return `${peer} cannot reach ${at}/tcp${why}, although UDP works`
  if (!isTunnelHeard) {
    return `${peer} cannot reach ${address}:${tunnelPort}/udp, the VXLAN port`
  }
  return null
}
