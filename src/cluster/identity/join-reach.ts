// Before a machine joins it lets the manager call back: a node that the others cannot reach would be a
// member that is alone.
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { refusalError } from './join-answers.ts'
import type { Line } from './join-dial.ts'
import { JoinError } from './join-error.ts'
import { JOIN_PROTOCOL } from './join-messages.ts'
import { ReachListener, type Reached } from './reach.ts'

const WORD_OCTETS = 16
/** What the manager has sent to the tunnels is counted there within this time. */
const TUNNEL_WAIT_MS = 1000
const TUNNEL_LOOK_MS = 20

/** This node, as it says who it is. */
type Newcomer = Readonly<{ address: string; port: number; version: string }>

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
 * @throws JoinError which way is shut; what the system says when the address cannot be had
 */
export async function beReached(newcomer: Newcomer, reach: ReachOptions, secret: string,
  line: Line): Promise<void> {
  const { address, port, version } = newcomer
  const { tunnelPort } = reach
  const word = randomBytes(WORD_OCTETS).toString('hex')
  const listener = await ReachListener.open({ host: address, port }, word)
    .catch(error => Promise.reject(reach.explain(error)))
  try {
    const answer = await line.ask({ type: 'reach', protocol: JOIN_PROTOCOL, version, secret, address,
      port, tunnelPort, word })
    if (answer.type === 'refused' && answer.reason === 'bad-request') return
    if (answer.type === 'refused') throw refusalError(answer)
    if (answer.type !== 'reach') throw line.unclear()
    const isTunnelHeard = !answer.datagram || await untilHeard(reach)
    const fault = faultOf(answer, listener.isHeard, isTunnelHeard, newcomer, reach,
      line.peer.nodeName)
    if (fault !== null) throw new JoinError('not-reached', `${fault}; ${reach.hint}`, { address })
  } finally {
    await listener.close()
  }
}

async function untilHeard({ isTunnelHeard }: ReachOptions): Promise<boolean> {
  const endMs = performance.now() + TUNNEL_WAIT_MS
  while (!isTunnelHeard() && performance.now() < endMs) await sleep(TUNNEL_LOOK_MS)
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
