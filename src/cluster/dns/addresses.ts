// The addresses that a DNS response gives for the name in its question.
import dnsPacket, { type Answer } from 'dns-packet'
import { IpAddress } from '../../base/ip.ts'
import { canonicalName, fqdnProblem } from '../policy/fqdn.ts'
import { HEADER_OCTETS, RCODES } from './message.ts'
import { lasting } from './upstream.ts'

export const CNAME_CHAIN_MAX = 16
export const RESPONSE_ADDRESSES_MAX = 256

export type Resolved = Readonly<{ name: string; address: IpAddress; ttlSeconds: number }>

/** Only those at the end of the CNAME chain of the question, which must be a host name. It never throws. */
export function addressesIn(response: Buffer): Resolved[] {
  const name = questionName(response)
  if (name === null || (response[3]! & 0xf) !== RCODES.NOERROR) return []
  const byOwner = Map.groupBy(answersOf(response), record => canonicalName(record.name))
  let owner = name
  for (let links = 0; links <= CNAME_CHAIN_MAX; links++) {
    const records = byOwner.get(owner) ?? []
    const [target] = records.flatMap(record => record.type === 'CNAME' ? record.data : [])
    if (target === undefined) {
      return records.flatMap(record => {
        if (record.type !== 'A' && record.type !== 'AAAA') return []
        const address = IpAddress.tryParse(record.data)
        return address === null ? [] : { name, address, ttlSeconds: lasting(record.ttl ?? 0) }
      }).slice(0, RESPONSE_ADDRESSES_MAX)
    }
    owner = canonicalName(target)
  }
  return []
}

/** From the bytes, because a decoded label that contains a dot looks like two. */
function questionName(message: Buffer): string | null {
  const labels: string[] = []
  for (let at = HEADER_OCTETS; (message[at] ?? 0) > 0; at += 1 + message[at]!) {
    labels.push(message.toString('latin1', at + 1, at + 1 + message[at]!))
  }
  const name = canonicalName(labels.join('.'))
  return labels.some(label => /[.*]/.test(label)) || fqdnProblem(name) !== null ? null : name
}

function answersOf(response: Buffer): Answer[] {
  try {
    return dnsPacket.decode(response).answers?.filter(record => 'class' in record && record.class === 'IN') ?? []
  } catch {
    return []
  }
}
