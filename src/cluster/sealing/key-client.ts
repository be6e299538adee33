// How a worker asks managers for the key of a sealed network. Both ends show certificates.
import { refusalError } from '../identity/join-answers.ts'
import { JoinError } from '../identity/join-error.ts'
import { JOIN_PROTOCOL } from '../identity/join-messages.ts'
import { callManagers, type MemberCall } from '../identity/member-client.ts'
import type { NetworkKey } from './keys.ts'

/**
 * @param take false: the next manager is asked, too, because this one has an older key
 * @throws JoinError no manager gives the newest, and why not
 */
export function fetchNetworkKey(call: MemberCall, network: string, take: (key: NetworkKey) => boolean): Promise<void> {
  return callManagers(call, async line => {
    const { nodeName } = line.peer
    const answer = await line.ask({ type: 'network-key', protocol: JOIN_PROTOCOL, version: call.version, network })
    if (answer.type === 'refused') throw refusalError(answer, nodeName)
    if (answer.type !== 'network-key' || answer.key.network !== network) throw line.unclear()
    if (!take(answer.key)) throw new JoinError('no-manager', `${nodeName} has no newer key yet`)
  })
}
