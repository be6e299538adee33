// User-visible limits: DNS.
import { CNAME_CHAIN_MAX, RESPONSE_ADDRESSES_MAX } from '../../../src/cluster/dns/addresses.ts'
import { DATAGRAM_OCTETS, QUERY_OCTETS_MAX } from '../../../src/cluster/dns/message.ts'
import { SEARCH_MEMORY_MS, SEARCH_NAMES_MAX } from '../../../src/cluster/dns/search-domains.ts'
import { TTL_MAX_SECONDS, TTL_NEGATIVE_MAX_SECONDS } from '../../../src/cluster/dns/upstream.ts'
import { CACHE_ENTRIES_MAX, CACHE_REPLY_OCTETS_MAX } from '../../../src/daemon/network/dns/cache.ts'
import { DENIED_TIMEOUT_MS, FORWARDS_MAX, FORWARD_TIMEOUT_MS } from '../../../src/daemon/network/dns/forwarder.ts'
import { SILENCE_MS, SUSPECT_SILENCE_MS } from '../../../src/daemon/network/dns/patience.ts'
import { UPSTREAMS_MAX } from '../../../src/daemon/network/dns/resolv-conf.ts'
import { DRAIN_MS } from '../../../src/daemon/network/dns/resolver.ts'
import { STREAMS_MAX, STREAM_IDLE_MS } from '../../../src/daemon/network/dns/sockets.ts'
import { QUERIES_PER_SECOND_MAX, TASK_FORWARDS_MAX } from '../../../src/daemon/network/dns/task.ts'
import { RESEND_MS } from '../../../src/daemon/network/dns/upstream.ts'
import { NODE_LOOKUPS_MAX, TASK_LOOKUPS_MAX } from '../../../src/daemon/network/fqdn/lookups.ts'
import { CHANGE_INTERVAL_MS, CHANGES_BURST, CHANGES_PER_SECOND } from '../../../src/daemon/network/fqdn/pacer.ts'
import { bytes, count, duration, type Limit, seconds } from './limit.ts'

export const DNS_LIMITS: readonly Limit[] = [
  ['Queries from a task', `${count(QUERIES_PER_SECOND_MAX)} per second`, 'Dropped; counter `dns.limited`.'],
  ['Size of a query', bytes(QUERY_OCTETS_MAX), 'Ignored, and a TCP connection is closed; counter `dns.ignored`.'],
  ['Size of a UDP response', `${bytes(DATAGRAM_OCTETS)}, or the client's EDNS size`,
    'Truncated (TC flag); counter `dns.truncated`.'],
  ['TCP connections from a task', count(STREAMS_MAX), 'Closed; counter `dns.streams_full`.'],
  ['Idle time of a TCP connection', duration(STREAM_IDLE_MS), 'Closed.'],
  ['Pending queries and TCP connections at a handover in a planned restart', duration(DRAIN_MS), 'Dropped and closed.'],
  ['Pending forwarded queries', `${count(FORWARDS_MAX)}; ${count(TASK_FORWARDS_MAX)} per task`,
    'REFUSED; counters `dns.forwards_full`, `dns.task_forwards_full`.'],
  ['Wait for any upstream server', `${duration(FORWARD_TIMEOUT_MS)}, with a retry every ${duration(RESEND_MS)}; `
    + `${duration(DENIED_TIMEOUT_MS)} if a policy denies every \`--dns\` server`,
    'SERVFAIL; counter `dns.servfail`.'],
  ['Wait for one upstream server', `${duration(SILENCE_MS)}; ${duration(SUSPECT_SILENCE_MS)} if it timed out before`,
    'The next server is also queried; counter `dns.upstream_timeouts`.'],
  ['Upstream servers', count(UPSTREAMS_MAX), 'The others are not used.'],
  ['Cached responses', `${count(CACHE_ENTRIES_MAX)} of up to ${bytes(CACHE_REPLY_OCTETS_MAX)}`,
    'The least recently used is evicted; larger responses are not cached.'],
  ['Cache lifetime', `${seconds(TTL_MAX_SECONDS)}; ${seconds(TTL_NEGATIVE_MAX_SECONDS)} for negative responses`,
    'The query is forwarded again.'],
  ['Cluster names remembered to detect search domain suffixes',
    `${count(SEARCH_NAMES_MAX)}, for ${duration(SEARCH_MEMORY_MS)}`,
    'A name with a search domain appended may be forwarded.'],
  ['Resolved addresses, for `fqdn=` rules and the names of peers',
    `${count(NODE_LOOKUPS_MAX)}; ${count(TASK_LOOKUPS_MAX)} per task`,
    'The task with the most loses first those that no rule needs, and last those with open connections; counter '
    + '`dns.fqdn_evicted`.'],
  ['Responses to a task that add or renew addresses of `fqdn=` rules',
    `${count(CHANGES_PER_SECOND)} per second, after a burst of ${count(CHANGES_BURST)}`,
    `More wait for up to ${duration(CHANGE_INTERVAL_MS)}, so that other programs can read the nftables ruleset.`],
  ['Addresses of one response that `fqdn=` allows',
    `${count(RESPONSE_ADDRESSES_MAX)}, behind up to ${count(CNAME_CHAIN_MAX)} CNAME records`, 'The others are denied.'],
]
