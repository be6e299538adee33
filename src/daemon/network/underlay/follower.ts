// Keeps the tunnels and gossip on the underlay's current address: DHCP may assign another one while the daemon runs, or
// the first one long after it has started. Also follows the MTU of the underlay's interface.
import { AbsentError, ConfigError } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'
import type { Log } from '../../../base/log.ts'
import { LONG_STUCK_MS, type Loop } from '../../../base/loop.ts'
import { isThere } from '../../../base/storage-error.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { Settings } from '../../store/state.ts'
import { watchRows } from '../directory/sources.ts'
import type { Needs } from '../parts.ts'
import { type Advertised, findUnderlay } from './address.ts'
import { NO_UNDERLAY, type UnderlayAddress } from '../../../overlay/workers/underlay.ts'
import { type Attacher, moveTunnels } from './advertise.ts'
import { applyMtus } from './task-mtus.ts'

/** An address change is often two events: the old address is removed, then the new one is added. */
const GATHER_MS = 100

type Parts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'plane' | 'host' | 'changes'> & Readonly<{
  tasks: Attacher
  /** Called after the tunnels have moved, so that everything else that is bound to the address can follow. */
  onMoved: () => Promise<void>
}>

/**
 * The local address of the tunnels when the daemon starts, and the problem with it, if any. Without an address the
 * daemon still starts, so that its tasks run and its API responds.
 * @throws ConfigError if the configuration contradicts itself
 */
export async function firstUnderlay(host: Rtnetlink, config: Parts['config'], state: Settings, log: Log,
): Promise<{ underlay: UnderlayAddress; fault: string | null }> {
  try {
    return { underlay: await findUnderlay(host, config.underlay, advertisedOf(config, state)), fault: null }
  } catch (error) {
    if (!(error instanceof AbsentError)) throw error
    log.warn({ reason: error.message }, 'waiting for the underlay address')
    return { underlay: NO_UNDERLAY, fault: error.message }
  }
}

export class UnderlayFollower {
  readonly #parts: Parts
  #stopListening: () => void = () => {}
  readonly #loop: Loop

  constructor(parts: Parts) {
    this.#parts = parts
    // Address notifications from the kernel can be lost, and a new MTU causes none.
    const everyMs = parts.config.timers.reconcileSeconds * 1000
    this.#loop = parts.loops.add({ what: 'switch to the new underlay address', everyMs }, () => this.#look())
  }

  start(): void {
    this.#stopListening = this.#parts.plane.addressWatch.listen(() => this.#loop.request(GATHER_MS))
    watchRows(this.#parts.state, ({ dataAddresses }) => dataAddresses, (_, after) => {
      if (after !== undefined && familyOf(after.advertised) === 6) this.#loop.request()
    })
    this.#loop.start()
    this.#loop.request()
  }

  stop(): void {
    this.#loop.stop()
    this.#stopListening()
  }

  async #look(): Promise<void> {
    const { changes, onMoved } = this.#parts
    const found = await this.#find()
    if (found !== null && !this.#isFollowed(found)) {
      await changes.runInPass(this.#loop, async () => this.#follow(await this.#find()))
    }
    this.#loop.noteProgress(LONG_STUCK_MS) // it waits for a `leave`, which waits for tasks to stop
    await onMoved()
  }

  /** The local address that the tunnels should use now; null if there is none, and then the fault has the reason. */
  async #find(): Promise<UnderlayAddress | null> {
    const { config, host, log, plane: { underlay }, state } = this.#parts
    const current = underlay === NO_UNDERLAY ? null : underlay
    try {
      const found = await findUnderlay(host, config.underlay, advertisedOf(config, state), current)
      if (found.address === underlay.address) this.#parts.plane.underlayFault = null
      return found
    } catch (error) {
      if (!(error instanceof AbsentError || error instanceof ConfigError)) throw error
      if (this.#parts.plane.underlayFault !== error.message) {
        log.warn({ reason: error.message }, 'waiting for the underlay address')
      }
      this.#parts.plane.underlayFault = error.message
      return null
    }
  }

  #isFollowed(found: UnderlayAddress): boolean {
    const { address, device } = found
    const { config, state } = this.#parts
    const isNamed = config.underlay.address !== undefined || config.underlay.device !== undefined
    const isKept = isNamed || state.advertise === null
      || (state.advertise === address && state.advertiseDevice === device)
    return isKept && !this.#mustMove(found) && !this.#hasOtherInterface(found)
  }

  #hasOtherInterface({ device, mtu }: UnderlayAddress): boolean {
    const { underlay } = this.#parts.plane
    return underlay !== NO_UNDERLAY && (device !== underlay.device || mtu !== underlay.mtu)
  }

  /** A move restarts the packet workers, so a cluster that uses only IPv4 ignores changes of the IPv6 address. */
  #mustMove({ address, address6 }: UnderlayAddress): boolean {
    const { config, plane: { underlay }, state, state: { link, vteps } } = this.#parts
    if (address !== underlay.address) return true
    if (address6 === undefined || address6 === underlay.address6) return false
    return !advertisedOf(config, state).isMember || vteps.list().some(vtep => familyOf(vtep.address) === 6)
      || [...link?.records.dataAddresses.values() ?? []].some(({ advertised }) => familyOf(advertised) === 6)
  }

  /** Runs in the queue of changes, because `init` and `join` move the tunnels too. */
  async #follow(found: UnderlayAddress | null): Promise<void> {
    const { log, plane, state, tasks } = this.#parts
    if (found === null || this.#isFollowed(found)) return
    const hasOtherInterface = this.#hasOtherInterface(found)
    if (this.#mustMove(found)) await moveTunnels(this.#parts, tasks, found)
    plane.underlayFault = null
    if (state.advertise !== null) state.set({ advertise: found.address, advertiseDevice: found.device })
    if (!hasOtherInterface) return
    log.info({ device: found.device, mtu: found.mtu }, 'underlay interface changed')
    plane.tunnel.setInterface(found)
    plane.publisher.publish()
    await applyMtus(this.#parts)
  }
}

function advertisedOf({ paths }: Parts['config'], { advertise, advertise6, advertiseDevice }: Settings): Advertised {
  return { address: advertise, address6: advertise6, device: advertiseDevice, isMember: isThere(`${paths.state}/identity`) }
}
