// --advertise-addr: the tunnels of a node begin where it says that it is to be found. Who names an
// address before the node is in a cluster has them moved there, and it stays so.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { familyOf, isIp } from '../../../base/ip.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import { findUnderlay } from './address.ts'
import { type UnderlayAddress } from '../../../overlay/workers/underlay.ts'

type Parts = Needs<'config' | 'log' | 'state' | 'plane'>

/** Opens the devices of a task that the packet workers do not hold. */
export type Attacher = Readonly<{ attach(task: TaskRecord): Promise<void> }>

export type WantedUnderlay = Readonly<{
  /** An address or interface of this host; null keeps the current address. */
  address: string | null
  /** The second address of a dual-stack node. */
  address6: string | undefined
}>

/**
 * A change, called in its turn.
 * @returns the way back, a change, too
 * @throws UsageError   this machine has no such address or device
 * @throws ConflictError the configuration file says otherwise
 */
export async function advertise(parts: Parts, tasks: Attacher, host: Rtnetlink, wanted: WantedUnderlay,
): Promise<() => Promise<void>> {
  const { config, plane, state } = parts
  const before = plane.underlay
  const stored = { advertise: state.advertise, advertise6: state.advertise6, advertiseDevice: state.advertiseDevice }
  const { address, device, mtu } = await findWanted(parts, host, wanted.address)
  const { address6 } = wanted
  const moveTo = async (to: UnderlayAddress): Promise<void> => {
    if (to.address !== plane.underlay.address || to.address6 !== plane.underlay.address6) await moveTunnels(parts, tasks, to)
  }
  await moveTo({ address, device, mtu, ...address6 !== undefined && { address6 } })
  if (wanted.address !== null) plane.underlayFault = null
  // The stored address also tells the family of a member.
  const isStored = (wanted.address !== null && !isConfigured(config))
    || [address, state.advertise ?? address].some(one => familyOf(one) === 6)
  if (isStored) state.set({ advertise: address, advertiseDevice: device })
  // A setting is not stored, so that removing it has an effect.
  state.set({ advertise6: config.underlay.address6 === undefined ? address6 ?? null : null })
  return async () => {
    state.set(stored)
    await moveTo(before)
  }
}

function isConfigured({ underlay }: Parts['config']): boolean {
  return underlay.address !== undefined || underlay.device !== undefined
}

async function findWanted({ config, plane }: Parts, host: Rtnetlink, wanted: string | null): Promise<UnderlayAddress> {
  const { address, device } = plane.underlay
  if (wanted === null || (isConfigured(config) && (wanted === address || wanted === device))) return plane.underlay
  if (isConfigured(config)) {
    throw new ConflictError(`cannot advertise ${wanted}: the configuration file sets the underlay address to `
      + `${address} (${device}); `
      + 'change underlay.device or underlay.address, restart the daemon, and try again', { wanted, address })
  }
  return findUnderlay(host, isIp(wanted) ? { address: wanted } : { device: wanted }).catch(() => {
    throw new UsageError(`invalid --advertise-addr ${wanted}: must be an address of this host, `
      + 'or an interface that has one; check `ip -br address`', { wanted })
  })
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
  parts.log.info({ underlay: to.address, address6: to.address6, device: to.device, before },
    'underlay address changed')
}
