// Single-label names of the LAN, such as "nas". Tasks have ndots:0, with which musl tries no search domain, so the
// resolver searches as the host does: the label with each domain, and then the label alone.
//
// Such a name may as well be a service that does not exist yet. So the bare label goes only to private servers, the wait
// is short, and every failure is NXDOMAIN. Failures are not counted either: a cluster may have no upstream at all.
import type { Clock } from '../../../base/clock.ts'
import { IpAddress, Prefix } from '../../../base/ip.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { Note } from '../../../cluster/dns/answer.ts'
import { type Query, RCODES, TYPE_A, TYPE_AAAA } from '../../../cluster/dns/message.ts'
import { isTruncated, queryFor, recordsOf } from '../../../cluster/dns/short-names.ts'
import { makeDnsCounts } from './counts.ts'
import { Forwarder, type ForwarderParts, type Way } from './forwarder.ts'
import type { NameServer } from './upstream.ts'

/** For the response of one server. */
export const SHORT_NAME_WAIT_MS = 500
/** For all servers together, while they have not responded since they were last late. */
export const SHORT_NAME_SILENT_WAIT_MS = 50
/** MAXDNSRCH of resolv.h. */
export const SHORT_NAME_DOMAINS_MAX = 6

const PRIVATE = ['10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16',
  '::1/128', 'fc00::/7', 'fe80::/10'].map(cidr => Prefix.tryParse(cidr)!)

/** A name to try. `below`: see Forwarder.forward(). */
export type Candidate = Readonly<{ name: string; below: string | null }>
/** The response for the first name that has an address, although perhaps none of the requested family. */
export type Match = Readonly<{ name: string; response: Buffer }>

type Servers = { readonly forwarder: Forwarder; readonly list: ForwarderParts['servers']; isSilent: boolean }

export class ShortNames {
  readonly #clock: Clock
  readonly #all: Servers
  readonly #private: Servers
  readonly #privateServers: () => readonly NameServer[]

  constructor(parts: Omit<ForwarderParts, 'counts'>) {
    const counts = makeDnsCounts()
    const known = new WeakMap<readonly NameServer[], readonly NameServer[]>()
    this.#clock = parts.clock
    this.#privateServers = () => {
      const servers = parts.servers()
      if (!known.has(servers)) known.set(servers, servers.filter(isPrivate))
      return known.get(servers)!
    }
    const options = () => ({ ...parts.options(), silenceMs: SHORT_NAME_WAIT_MS })
    const serversOf = (list: Servers['list']): Servers => ({
      forwarder: new Forwarder({ ...parts, counts, options, servers: list }),
      list,
      isSilent: false,
    })
    this.#all = serversOf(parts.servers)
    this.#private = serversOf(this.#privateServers)
  }

  /** Whether the label alone is sent to any server. */
  get hasPrivateServer(): boolean {
    return this.#privateServers().length > 0
  }

  /** @param searched the label with each search domain. A late response ends the search, because the order matters. */
  async find(query: Query, searched: readonly Candidate[], way: Way, note?: Note): Promise<Match | null> {
    const bare = this.hasPrivateServer ? [{ name: query.name, below: null }] : []
    for (const { below, name } of [...searched, ...bare]) {
      const servers = name === query.name ? this.#private : this.#all
      const ask = (type: number) => this.#ask(servers, queryFor(query, name, type), below, way, note)
      note?.(`trying "${name}"${name === query.name ? ' on the name servers with a private address' : ''}`)
      const response = await ask(query.type)
      if (response === null) return null
      if (rcodeOf(response) !== RCODES.NOERROR) continue
      if (hasAddress(response)) return { name, response }
      // Both families must come from the same name, and musl drops the other's addresses after an NXDOMAIN.
      const other = await ask(query.type === TYPE_A ? TYPE_AAAA : TYPE_A)
      if (other === null || hasAddress(other)) return { name, response }
    }
    return null
  }

  close(): void {
    this.#all.forwarder.close()
    this.#private.forwarder.close()
  }

  /** @returns null if the response is late; it is still cached for the next query */
  async #ask(servers: Servers, query: Query, below: string | null, way: Way, note?: Note): Promise<Buffer | null> {
    const waitMs = servers.isSilent ? SHORT_NAME_SILENT_WAIT_MS : SHORT_NAME_WAIT_MS * servers.list().length
    const asked = servers.forwarder.forward(query, below, way, note).then(response => {
      if (rcodeOf(response) === RCODES.NOERROR || rcodeOf(response) === RCODES.NXDOMAIN) servers.isSilent = false
      return response
    })
    if (await settlesWithin(asked, waitMs, this.#clock)) return asked
    servers.isSilent = true
    note?.(`no response within ${waitMs} ms`)
    return null
  }
}

function isPrivate({ address }: NameServer): boolean {
  const ip = IpAddress.tryParse(address.replace(/%.*/, ''))
  return ip !== null && PRIVATE.some(prefix => prefix.contains(ip))
}

const rcodeOf = (response: Buffer): number => response[3]! & 0xf

/** A truncated response has some, which the client gets over TCP. */
function hasAddress(response: Buffer): boolean {
  return isTruncated(response) || recordsOf(response).some(({ type }) => type !== 'CNAME')
}
