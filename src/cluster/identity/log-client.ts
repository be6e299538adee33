// What managers ask other members for while somebody looks at the output of a service: pieces of
// the output of its tasks. Both ends show certificates.
import type { Clock } from '../../base/clock.ts'
import { formatMeshAddress, type MeshAddress } from '../mesh/address.ts'
import type { Identity } from './identity.ts'
import { refusalError } from './join-answers.ts'
import type { LogPart } from './join-authority.ts'
import { dial, type Line } from './join-dial.ts'
import { JoinError } from './join-error.ts'
import { JOIN_PROTOCOL } from './join-messages.ts'

export type MemberCall = Readonly<{
  identity: Identity
  /** Whom to call, and who must answer there. */
  target: MeshAddress
  nodeId: string
  version: string
  clock: Clock
  /** Of one answer. */
  answerOctetsMax?: number
  signal?: AbortSignal
}>

/** @throws JoinError also when the node does not have the task any more */
export type AskLog = (container: string, from: number | null, tail: number | null) =>
  Promise<LogPart>

/**
 * Call a member, and ask for as many pieces as `talk` wants. The connection ends with `talk`, and
 * after CONNECTION_TIMEOUT_MS.
 * @throws JoinError why the member cannot be asked; whatever `talk` throws
 */
export function askLogs<T>(call: MemberCall, talk: (ask: AskLog) => Promise<T>): Promise<T> {
  return callMember(call, line => talk(async (container, from, tail) => {
    const answer = await line.ask({ type: 'log', protocol: JOIN_PROTOCOL, version: call.version, container, from, tail,
      ...line.hello.hasStoredLogs === true ? { asStored: true } : {} })
    if (answer.type === 'refused') throw refusalError(answer)
    if (answer.type !== 'log') throw line.unclear()
    const { octets, next, isOver, stored } = answer
    return { octets: Buffer.from(octets, 'base64'), next, isOver, stored }
  }))
}

/** @throws JoinError it cannot be called, or another node answers there; whatever `talk` throws */
export function callMember<T>({ identity, target, nodeId, clock, answerOctetsMax, signal }: MemberCall,
  talk: (line: Line) => Promise<T>): Promise<T> {
  const authorityDigest = identity.authority.digest
  return dial({ target, authorityDigest, own: identity, clock, answerOctetsMax, signal }, line => {
    if (line.peer.nodeId === nodeId) return talk(line)
    throw new JoinError('no-answer', `${formatMeshAddress(target)} now belongs to node ${line.peer.nodeName}`)
  })
}
