// What members ask managers for when a task is to have a secret or config, and managers one another
// when they lack one. Both ends show certificates.
import type { ContentKind } from '../secrets/limits.ts'
import { refusalError } from './join-answers.ts'
import { JoinError } from './join-error.ts'
import { CONTENT_ANSWER_OCTETS_MAX, JOIN_PROTOCOL } from './join-messages.ts'
import { callManagers, type MemberCall } from './member-client.ts'

/**
 * The content of a secret or config, from the first manager that has it.
 * @param isRight false: the next manager is asked, too, because this one has another content
 * @throws JoinError no manager gives it, and why not
 */
export function fetchContent(call: MemberCall, kind: ContentKind, name: string,
  isRight: (content: Uint8Array) => boolean = () => true): Promise<Uint8Array> {
  return callManagers({ ...call, answerOctetsMax: CONTENT_ANSWER_OCTETS_MAX }, async line => {
    const { nodeName } = line.peer
    const answer = await line.ask(
      { type: 'content', protocol: JOIN_PROTOCOL, version: call.version, kind, name })
    if (answer.type === 'refused') throw refusalError(answer, nodeName)
    if (answer.type !== 'content') throw line.unclear()
    const content = Buffer.from(answer.octets, 'base64')
    if (isRight(content)) return content
    throw new JoinError('no-content', `${nodeName} returned different content for ${kind} ${name}`)
  })
}
