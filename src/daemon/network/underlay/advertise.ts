// --advertise-addr: the tunnels of a node begin where it says that it is to be found. Who names an
// address before the node is in a cluster has them moved there, and it stays so.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { isAddress } from '../../../base/ip.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import { findUnderlay, type UnderlayAddress } from './address.ts'

type Parts = Needs<'config' | 'log' | 'state' | 'plane'>

/** Opens the devices of a task that the packet workers do not hold. */
export type Attacher = Readonly<{ attach(task: TaskRecord): Promise<void> }>

/**
 * A change, called in its turn.
 * @param wanted an address or a device of this machine
 * @returns the way back, a change, too
 * @throws UsageError   this machine has no such address or device
 * @throws ConflictError the configuration file says otherwise
 */
export async function advertise(parts: Parts, tasks: Attacher, host: Rtnetlink, wanted: string,
): Promise<() => Promise<void>> {
  const before = parts.plane.underlay
  const { address, device } = before
  const { advertise: addressBefore, advertiseDevice: deviceBefore } = parts.state
  const { underlay } = parts.config
  const isConfigured = underlay.address !== undefined || underlay.device !== undefined
  if (isConfigured && (wanted === address || wanted === device)) return async () => {}
  if (isConfigured) {
    throw new ConflictError(`cannot advertise ${wanted}: the configuration file sets the underlay address to `
      + `${address} (${device}); `
      + 'change underlay.device or underlay.address, restart the daemon, and try again', { wanted, address })
  }
  const named = isAddress(wanted) ? { address: wanted } : { device: wanted }
  const found = await findUnderlay(host, named).catch(() => {
    throw new UsageError(`invalid --advertise-addr ${wanted}: must be an IPv4 address of this host, `
      + 'or an interface that has one; check `ip -br address`', { wanted })
  })
  if (found.address !== address) await moveTunnels(parts, tasks, found)
  parts.plane.underlayFault = null
  parts.state.set({ advertise: found.address, advertiseDevice: found.device })
  return async () => {
    parts.state.set({ advertise: addressBefore, advertiseDevice: deviceBefore })
    if (parts.plane.underlay.address !== address) await moveTunnels(parts, tasks, before)
  }
}

/**
 * Have the tunnels begin there; a change, called in its turn. What of a task cannot be attached at
 * once is healed as everything else.
 * @throws what keeps the address from being used; nothing has changed then
 */
export async function moveTunnels(parts: Parts, tasks: Attacher, to: UnderlayAddress): Promise<void> {
  const { address: before } = parts.plane.underlay
  await parts.plane.tunnel.move(to)
  parts.state.taps.clear() // the workers that are no more have closed them
  parts.plane.publisher.publish()
  for (const task of parts.state.tasks.list()) {
    if (!task.complete || task.endpoints.length === 0) continue
    await tasks.attach(task).catch(error =>
      parts.log.warn({ task: task.name, err: error },
        'failed to reattach a task after the underlay address changed; will retry'))
  }
  parts.log.info({ underlay: to.address, device: to.device, before },
    'underlay address changed')
}
