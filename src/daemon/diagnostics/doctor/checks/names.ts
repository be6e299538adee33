// The host's name servers that do not respond, if tasks have failed to resolve external names.
import { randomInt } from 'node:crypto'
import { settlesWithin } from '../../../../base/promises.ts'
import { CLASS_IN, type Query, TYPE_NS, writeQuery } from '../../../../cluster/dns/message.ts'
import { DNS_PORT } from '../../../network/dns/sockets.ts'
import { askByUdp } from '../../../network/dns/upstream.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'names'
const FIX = 'list a working name server in /etc/resolv.conf'
const ANSWER_MS = 2000
const DATAGRAM_OCTETS = 1232
/** A query for the root's NS records, which every working resolver can serve. */
const QUESTION: Query = {
  id: 0, name: '', type: TYPE_NS, class: CLASS_IN, question: Buffer.from([0, 0, TYPE_NS, 0, CLASS_IN]),
  edns: null, isRecursionDesired: true, isAuthenticWanted: false, isCheckingDisabled: false,
}

export const names: Check = {
  ...described(NAME),
  run: async parts => {
    const { counters, dns: { upstreams } } = parts.status
    // If no query has failed, no name server is needed: an isolated network may have none.
    if ((counters['dns.servfail'] ?? 0) === 0) return []
    if (upstreams.length === 0) {
      return findingsOf(NAME, parts, [{ text: '/etc/resolv.conf lists no usable name server', mend: FIX }])
    }
    const silent = await Promise.all(upstreams.map(async address => await answers(address) ? [] : [address]))
    return findingsOf(NAME, parts, silentServers(silent.flat(), upstreams.length))
  },
}

export function silentServers(silent: readonly string[], serverCount: number): Problem[] {
  return silent.map(address => silent.length < serverCount
    ? { text: `name server ${address} does not respond: external lookups may be slow`, mend: FIX, severity: 'warning' }
    : { text: `name server ${address} does not respond: tasks cannot resolve external names`, mend: FIX })
}

async function answers(address: string): Promise<boolean> {
  const id = randomInt(2 ** 16)
  const asked = askByUdp({ address, port: DNS_PORT }, { id, question: QUESTION.question,
    octets: writeQuery(QUESTION, id, DATAGRAM_OCTETS), onStrange: () => {} })
  const heard = asked.reply.then(() => true, () => false)
  try {
    return await settlesWithin(heard, ANSWER_MS) && await heard
  } finally {
    asked.cancel()
  }
}
