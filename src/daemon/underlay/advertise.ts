// --advertise-addr: the tunnels of a node begin where it says that it is to be found. Who names an
// address before the node is in a cluster has them moved there, and it stays so.
import { ConflictError, UsageError } from '../../base/errors.ts'
import { tryIpv4 } from '../../base/text.ts'
import type { Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import type { Core } from '../core.ts'
import type { Tasks } from '../tasks/tasks.ts'
import { findUnderlay, type UnderlayAddress } from './address.ts'

/**
 * A change, called in its turn.
 * @param wanted an address or a device of this machine
 * @returns the way back, a change, too
 * @throws UsageError   this machine has no such address or device
 * @throws ConflictError the configuration file says otherwise
 */
export async function advertise(core: Core, tasks: Tasks, host: Rtnetlink, wanted: string,
): Promise<() => Promise<void>> {
  const before = core.underlay
  const { address, device } = before
  const { advertise: addressBefore, advertiseDevice: deviceBefore } = core.state
  const { underlay } = core.config
  const isConfigured = underlay.address !== undefined || underlay.device !== undefined
  if (isConfigured && (wanted === address || wanted === device)) return async () => {}
  if (isConfigured) {
    throw new ConflictError(`cannot advertise ${wanted}: the configuration file sets the underlay address to `
      + `${address} (${device}); `
      + 'change underlay.device or underlay.address, restart the daemon, and try again', { wanted, address })
  }
  const named = tryIpv4(wanted) >= 0 ? { address: wanted } : { device: wanted }
  const found = await findUnderlay(host, named).catch(() => {
    throw new UsageError(`invalid --advertise-addr ${wanted}: must be an IPv4 address of this host, `
      + 'or an interface that has one; check `ip -br address`', { wanted })
  })
  if (found.address !== address) await moveTunnels(core, tasks, found)
  core.underlayFault = null
  core.state.advertise = found.address
  core.state.advertiseDevice = found.device
  core.saveSurely()
  return async () => {
    core.state.advertise = addressBefore
    core.state.advertiseDevice = deviceBefore
    core.saveSurely()
    if (core.underlay.address !== address) await moveTunnels(core, tasks, before)
  }
}

/**
 * Have the tunnels begin there; a change, called in its turn. What of a task cannot be attached at
 * once is healed as everything else.
 * @throws what keeps the address from being used; nothing has changed then
 */
export async function moveTunnels(core: Core, tasks: Tasks, to: UnderlayAddress): Promise<void> {
  const { address: before } = core.underlay
  await core.tunnel.move(to)
  core.taps.clear() // the workers that are no more have closed them
  core.publish()
  for (const task of core.state.tasks) {
    if (!task.complete || task.endpoints.length === 0) continue
    await tasks.attach(task).catch(error =>
      core.log.warn({ task: task.name, err: error },
        'failed to reattach a task after the underlay address changed; will retry'))
  }
  core.log.info({ underlay: to.address, device: to.device, before },
    'underlay address changed')
}
