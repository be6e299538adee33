// Removes everything that tapmesh has put on the host, while no daemon runs: every feature gets its empty plan.
import { systemClock } from '../base/clock.ts'
import { ConflictError, messageOf, TapmeshError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { Loops } from '../base/loop.ts'
import { MAIN_TABLE } from '../kernel/netlink/route.ts'
import { openRtnetlink } from '../kernel/netlink/rtnetlink.ts'
import type { Config } from './common/config.ts'
import { CLUSTER_PORTS_TABLE } from './network/cluster-ports/rules.ts'
import { EGRESS_TABLES } from './network/egress/rules.ts'
import { EXPOSURE_TABLES } from './network/exposure/rules.ts'
import { openHostKernel } from './network/host/kernel.ts'
import { EXPOSED_BRIDGES_TABLE, isOwnDevice } from './network/host/names.ts'
import type { HostFeature } from './network/host/plan.ts'
import { HostReconciler } from './network/host/reconciler.ts'
import { openHostRecord } from './network/host/record.ts'
import { planIngress } from './network/ingress/plan.ts'
import { POLICY_TABLE } from './network/policy/gateway-rules.ts'
import { readOffer } from './network/restart/offer.ts'
import { planRoutedPods } from './network/routed/feature.ts'
import { NodeState } from './store/node-state.ts'
import { StateFile } from './store/state-file.ts'

const REMOVALS: readonly HostFeature[] = [
  { name: 'published ports', plan: (host, family) => planIngress({ kind: 'none' }, host, family) },
  { name: 'routed pods', plan: (host, family) => planRoutedPods([], host, family) },
  {
    name: 'egress',
    plan: (host, family) => ({
      loops: { destinations: [], table: MAIN_TABLE },
      obsolete: {
        devices: [...host.deviceNames].filter(isOwnDevice),
        rules: host.rules[family].filter(({ table }) => table === EXPOSED_BRIDGES_TABLE),
        tables: [EGRESS_TABLES[family], EXPOSURE_TABLES[family], POLICY_TABLE, CLUSTER_PORTS_TABLE],
      },
    }),
  },
]

/** It leaves state.db as it is, so the next daemon sets everything up again. @throws if something is left */
export async function resetHost(config: Config, log: Log): Promise<void> {
  const standby = readOffer(`${config.paths.run}/forwarding`, 'standby')
  if (standby !== null) {
    throw new ConflictError(`a standby is still forwarding for a planned restart; stop it with \`kill ${standby.pid}\``)
  }
  const file = new StateFile({ directory: config.paths.state, clock: systemClock, log })
  const state = new NodeState(file.loaded, { commit() {}, note() {} }, file.unsaved)
  const record = openHostRecord({ config, log, state })
  const host = openRtnetlink()
  const quiet = { log: log.child({}, { level: 'silent' }), clock: systemClock }
  const reconciler = new HostReconciler({ ...quiet, config, loops: new Loops(quiet), record,
    kernel: openHostKernel(host) })
  try {
    reconciler.add(...REMOVALS)
    await reconciler.stop()
  } finally {
    host.close()
  }
  const [failure] = reconciler.failures
  if (failure !== undefined) {
    throw new TapmeshError('TM_HOST', `cannot remove ${failure.name ?? failure.feature}: ${messageOf(failure.error)}`)
  }
  record.update({ ports: [] })
}
