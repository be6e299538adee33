// What managers ask other members for, to show the whole cluster: traffic, packets, faults of their hosts.
import { refusalError } from './join-answers.ts'
import { JoinError } from './join-error.ts'
import { JOIN_PROTOCOL, OBSERVED_OCTETS_MAX } from './join-messages.ts'
import { callMember, type MemberCall } from './log-client.ts'

/** @throws JoinError also what the member finds wrong with the question */
export type AskObserved = (subject: string, body: unknown) => Promise<unknown>

/**
 * Call a member, and ask as often as `talk` wants. The connection ends with `talk`, and after
 * CONNECTION_TIMEOUT_MS.
 * @throws JoinError why the member cannot be asked; whatever `talk` throws
 */
export function askObserved<T>(call: MemberCall, talk: (ask: AskObserved) => Promise<T>): Promise<T> {
  return callMember({ ...call, answerOctetsMax: OBSERVED_OCTETS_MAX }, line => talk(async (subject, body) => {
    const answer = await line.ask({ type: 'observe', protocol: JOIN_PROTOCOL, version: call.version, subject, body })
    if (answer.type === 'observe') return answer.body
    if (answer.type !== 'refused') throw line.unclear()
    if (answer.reason !== 'bad-request') throw refusalError(answer)
    throw new JoinError('bad-request',
      `${line.peer.nodeName} runs tapmesh ${line.hello.version}, which does not support ${subject} queries`)
  }))
}
