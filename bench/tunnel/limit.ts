// The upper bound for one stream: limit.c, which only copies.
import { compile, programOf } from '../common/compile.ts'
import { moveToEndpoint, onBoth, type Subject, TUNNEL_MTU } from './subjects.ts'

/** Small enough for a GSO packet to fit into one UDP GSO batch. */
const SUPERFRAME_OCTETS_MAX = 65_400

export const limit: Subject = {
  name: 'limit',
  needs: {},
  version: async () => '',
  async raise(hosts) {
    await compile('tunnel/limit')
    const daemons = await onBoth(hosts, (host, other) =>
      host.start([programOf('limit'), host.address, other.address], null, /ready/))
    const ends = await onBoth(hosts, async host => {
      await host.run(['ip', 'link', 'set', 'dev', 'tap0', 'gso_max_size', String(SUPERFRAME_OCTETS_MAX)])
      return moveToEndpoint(host, 'tap0')
    })
    return { mtu: TUNNEL_MTU, ends, daemons }
  },
}
