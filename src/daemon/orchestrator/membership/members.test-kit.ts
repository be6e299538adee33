// Gossip members that match the nodes of records.test-kit.ts, and a log that tests can read.
import type { Log } from '../../../base/log.ts'
import type { GossipMember } from '../../../overlay/gossip.ts'

export function memberOf(id: string, fields: Partial<GossipMember> = {}): GossipMember {
  return { id, name: `node${id.slice(1)}`, epoch: 1, address: { host: `192.0.2.${id.slice(1)}`, port: 7946 },
    state: 'alive', reason: '', heardMs: 0, roundTripMs: null, ...fields }
}

/** `logged` has the messages above the level "debug". */
export function listingLog(): { log: Log; logged: string[] } {
  const logged: string[] = []
  const add = (...words: unknown[]): void => void logged.push(String(words.at(-1)))
  const log = { debug() {}, info: add, warn: add, error: add, child: () => log } as unknown as Log
  return { log, logged }
}
