// Hosts that send a network's frames here without being members of it: `unknown_vtep`. Totals are not reported, because
// some such drops are normal while a node joins.
import { sleep } from '../../../../base/clock.ts'
import { UNKNOWN_VTEP } from '../../../../path/vtep-numbers.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'strangers'
const WATCH_MS = 3000

export const strangers: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { cluster, config, plane, state } = parts
    const counts = new Map<string, number>()
    let sender = ''
    const stop = plane.tunnel.watches.watch([{ kind: 'dropped' }], records => {
      // Each drop record follows the record of the frame's arrival.
      for (const { hop, reason, vtep } of records) {
        if (hop !== 'dropped') sender = vtep
        else if (reason === 'unknown_vtep') counts.set(sender, (counts.get(sender) ?? 0) + 1)
      }
    })
    try {
      await sleep(parts.clock, WATCH_MS, signal)
      signal.throwIfAborted()
    } finally {
      stop()
    }
    const port = config.underlay.port
    const nodes = new Set(state.link === null ? []
      : [...cluster.nodes().map(({ address }) => address),
        ...[...state.link.records.dataAddresses.values()].flatMap(({ advertised, current }) => [advertised, current])])
    return findingsOf(NAME, parts, [...counts].filter(([address]) => address !== '' && !nodes.has(address))
      .map(([address, count]) => ({
        text: `${address === UNKNOWN_VTEP ? address : `unknown VTEP ${address}`} sends packets to UDP port ${port}: `
          + `${count} dropped in ${WATCH_MS / 1000} s`,
        mend: address === UNKNOWN_VTEP
          ? `tapmesh capture ip6 and udp dst port ${port}   # find the sender; block it, or run \`tapmesh vtep add\``
          : `block UDP port ${port} from that address, or add it as a static VTEP: tapmesh vtep add ${address}`,
      })))
  },
}
