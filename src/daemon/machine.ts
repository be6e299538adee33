// What the daemon opens on its machine before it can assemble its components.
import { totalmem } from 'node:os'
import type { Clock } from '../base/clock.ts'
import { AbsentError, ConfigError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { isThere } from '../base/storage-error.ts'
import { closeDescriptor } from '../kernel/descriptor.ts'
import {
  checkMachine, type OnLack, probeSteering, probeTap, probeUringReads, type TapKind,
} from '../kernel/device/features.ts'
import { makeDirectory } from '../kernel/directory.ts'
import { raiseHostLimits } from '../kernel/host-limits.ts'
import { primeThreadPool } from '../kernel/namespace/netns.ts'
import { isInUserNamespace } from '../kernel/namespace/user-namespace.ts'
import { type AddressWatch, watchAddresses } from '../kernel/netlink/address-watch.ts'
import { openRtnetlink, type Rtnetlink } from '../kernel/netlink/rtnetlink.ts'
import { makeSteering } from '../path/steering.ts'
import type { Components } from './common/components.ts'
import type { Config } from './common/config.ts'
import { KernelModules } from './common/kernel-modules.ts'
import type { Forwarding } from './network/restart/forwarding.ts'
import { Tunnel } from '../overlay/workers/tunnel.ts'
import { tunnelConfigOf } from '../overlay/workers/tunnel-settings.ts'
import { firstUnderlay } from './network/underlay/follower.ts'
import { preloadCluster } from './orchestrator/membership/cluster.ts'
import { NodeState } from './store/node-state.ts'
import { lockState } from './state-lock.ts'
import { StateFile } from './store/state-file.ts'

export type Machine = Readonly<{
  state: NodeState
  /** A netlink socket in the machine's own namespace. */
  host: Rtnetlink
  addressWatch: AddressWatch
  tapKind: TapKind
  modules: KernelModules
  tunnel: Tunnel
  /** null: forwarding ends with this daemon. */
  forwarding: Forwarding | null
  /** Why the underlay has no address yet; null if it has one. */
  underlayFault: string | null
}>

/** @param components closes what this opens, also after a failure */
export async function openMachine(config: Config, log: Log, clock: Clock, components: Components,
  forwarding: Forwarding | null): Promise<Machine> {
  checkMachine()
  await primeThreadPool()
  const host = openRtnetlink()
  await components.start({ stop: () => host.close() })
  const addressWatch = watchAddresses()
  await components.start({ stop: () => addressWatch.close() })
  const file = new StateFile({ directory: config.paths.state, clock, log })
  await components.start({ stop: () => file.stopInBackground() })
  const state = new NodeState(file.loaded, file, file.unsaved, file.disk)
  const hasState = isThere(config.paths.state)
  if (hasState) await components.start(lockState(config.paths.state))
  const { underlay, fault } = await firstUnderlay(host, config, state, log)
  // ---- above this line nothing on the machine has been changed, except to finish a restore ----
  makeDirectories(config)
  if (!hasState) await components.start(lockState(config.paths.state))
  await components.start({ stop: () => file.disk.lastJob })
  const onLack: OnLack = (feature, error) => log.info({ feature, err: error },
    'data plane feature not available in this kernel; using a slower fallback')
  const tapKind = probeTapKind(config, onLack)
  await components.start({ stop: () => tapKind.steering >= 0 && closeDescriptor(tapKind.steering) })
  const uring = { reads: config.plane.uringReads && probeUringReads(onLack), writes: config.plane.uringWrites }
  const settings = { config: tunnelConfigOf(config), offload: tapKind.offload, uring }
  const opening = forwarding?.open(config, settings, underlay, log) ?? Tunnel.open({ ...settings, clock,
    directory: null, configPath: null, stateDirectory: config.paths.state, onWarning: log.warn.bind(log) }, underlay)
  const modules = new KernelModules(log)
  const [tunnel] = await Promise.all([opening, preloadCluster(config.paths.state), modules.probe()])
  await components.start(forwarding ?? tunnel)
  tunnel.onPortDead = ({ worker, portId, fd, errno }) => {
    // Each worker reports the same device, which may have been created again since.
    if (state.taps.get(portId)?.fds[worker] !== fd) return
    log.warn({ portId, errno }, 'endpoint device disappeared')
    state.taps.delete(portId)
  }
  const { scheduling: { nice, refusal }, uringFault } = tunnel.datapath
  if (nice !== config.plane.nice) {
    log.warn({ nice, wanted: config.plane.nice },
      'packet worker priority differs from plane.nice; check for CAP_SYS_NICE')
  }
  prepareLimits(config, log)
  if (refusal !== null) log.info({ reason: refusal }, 'packet workers are not real-time')
  if (uringFault !== null) onLack('io_uring', new AbsentError(uringFault))
  file.start() // only now is it certain that no other daemon runs
  return { state, host, addressWatch, tapKind, modules, tunnel, forwarding, underlayFault: fault }
}

function prepareLimits({ host }: Config, log: Log): void {
  if (isInUserNamespace()) {
    log.warn('running in a user namespace, where the kernel refuses higher host limits, larger socket buffers, '
      + 'scheduling priority and eBPF, and may refuse published ports; run `tapmesh doctor`')
  } else if (host.raiseLimits) {
    for (const limit of raiseHostLimits(totalmem())) {
      if (limit.error === undefined) log.info(limit, 'raised a kernel limit')
      else log.warn(limit, 'failed to raise a kernel limit; set it in /etc/sysctl.d/')
    }
  }
}

/** What this kernel's TAPs have of what is configured. */
function probeTapKind({ plane, underlay }: Config, onLack: OnLack): TapKind {
  const { tcpSegmentation, udpSegmentation, multiQueue, workers } = plane
  const steer = () => probeSteering(makeSteering(workers, underlay.sourcePorts), onLack)
  return {
    offload: probeTap({ tcp: tcpSegmentation, udp: udpSegmentation }, onLack),
    steering: multiQueue ? steer() : -1,
    count: workers,
    hasBackpressure: plane.queueing,
  }
}

function makeDirectories({ paths }: Config): void {
  for (const [setting, mode] of [['state', 0o700], ['run', 0o755]] as const) {
    try {
      makeDirectory(paths[setting], mode)
    } catch (error) {
      throw new ConfigError(
        `cannot use paths.${setting} (${paths[setting]}): ${(error as Error).message}`, { path: paths[setting] }, error)
    }
  }
}
