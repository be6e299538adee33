// Nodes whose tables have differed for a long time, and a daemon that is too busy to keep up with them.
// Small changes travel by UDP, and missed ones by TCP.
import { FUTURE_MAX_MS } from '../../../../cluster/tables/parts.ts'
import { WAITS_FOR } from '../../../store/replica/state.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, MORE_CPU, NAME_IN_USE, OVERLOADED_SHARE, type Problem } from '../check.ts'
import { call } from './nodes.ts'

const NAME = 'tables'
/** While many objects are being created, tables differ briefly all the time. */
const APART_MS = 30_000

export const tables: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { cluster, config, history, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    const { replica } = state.link
    if (!replica.may('claim slots') && cluster.peers().every(peer => peer.state !== 'alive')) {
      if (cluster.view()?.nameHolder !== undefined) return NAME_IN_USE
      return findingsOf(NAME, parts, [{
        text: `${WAITS_FOR[replica.state]}; until then it starts no new service task and allocates no address`,
        mend: 'start or reconnect another node, which then finds this one\n'
          + 'if one is running already, run: tapmesh join ADDRESS\nif all others are gone for good, run: '
          + (state.link.isManager ? 'tapmesh init --force-new-cluster' : 'tapmesh leave --force'),
      }])
    }
    const self = config.node.name
    const lagShare = history.lagShare()
    const { laggingPeers } = state.link
    const overload: Problem[] = lagShare < OVERLOADED_SHARE ? [] : [{ severity: 'warning', mend: MORE_CPU,
      text: `the daemon is overloaded: its work was late ${Math.round(100 * lagShare)}% of the time, `
        + 'so changes and new tasks are delayed' }]
    const differences = await Promise.all(history.apartFor(APART_MS).map(async (peer): Promise<Problem> => {
      // Both ends produce the same finding, so that it is reported once.
      const pair = [self, peer].sort()
      const differs = `cluster state has differed for more than ${APART_MS / 1000} s`
      const { clockAheadMs, localMesh, mesh, usesLocal } = cluster.peers().find(({ name }) => name === peer)!
      if (Math.abs(clockAheadMs ?? 0) > FUTURE_MAX_MS) {
        return { node: pair.join(', '),
          text: `${differs}: the clocks of these nodes differ, and updates from the future are held back`,
          mend: 'synchronize the clocks, for example with NTP; the state then recovers by itself' }
      }
      if (lagShare > 0 || laggingPeers.includes(peer)) {
        return { node: pair.join(', '), text: `${differs}: one of these nodes is overloaded`, mend: MORE_CPU }
      }
      const text = `${differs}: one of these nodes is missing updates`
      if (await call(usesLocal === true ? localMesh! : mesh, signal) !== 'daemon') {
        return { node: pair.join(', '), text, mend: `allow TCP port ${config.mesh.port} between ${pair.join(' and ')}` }
      }
      // A node of an older release does not report that its disk hangs.
      return { node: pair.join(', '), text, mend: `check the disk and the log of ${peer}, and run there: tapmesh doctor\n`
        + 'if they are fine, check the MTU of the path: large packets may be lost' }
    }))
    return findingsOf(NAME, parts, [...overload, ...differences])
  },
}
