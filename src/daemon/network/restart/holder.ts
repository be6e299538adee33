// Forwarding while holding the lock of the forwarding directory. Only the holder's packet workers write its files.
//
// A successor loads its workers and copies the holder's descriptors. Only then does it send STOP_SIGNAL, on which the
// holder stops its workers and releases the lock. Packets wait in the kernel's queues in between.
import type { Clock } from '../../../base/clock.ts'
import { ConflictError, KernelError } from '../../../base/errors.ts'
import { until } from '../../../base/until.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { closeTap, reopenTap, shareTap, stopSharingTaps, type Tap } from '../../../kernel/device/tap-device.ts'
import { tryLock } from '../../../kernel/file-lock.ts'
import { addBulkSockets, closeUnderlay } from '../../../kernel/io/underlay.ts'
import { primeThreadPool, withNetns } from '../../../kernel/namespace/netns.ts'
import { isProcess, processStart, signalProcess } from '../../../kernel/process/processes.ts'
import { vtepNumbers } from '../../../path/vtep-numbers.ts'
import type { UnderlayAddress } from '../../../overlay/workers/underlay.ts'
import { copyOffered, type Descriptors, type Offer, readOffer, type Role, withdrawOffer, writeOffer } from './offer.ts'
import { PacketThread } from '../../../overlay/workers/packet-worker.ts'
import { removeSnapshot, type SavedPort, type Snapshot } from '../../../overlay/workers/snapshot.ts'
import { openSockets, Tunnel, type TunnelSpec, underlaySpecOf } from '../../../overlay/workers/tunnel.ts'

/** A process that does not expect it ignores it. */
const STOP_SIGNAL = 'SIGURG'
/** A standby that has not stopped by then is killed. */
export const STANDBY_STOP_MS = 2000
const LOCK_WAIT_MS = 10_000
/** The kernel may still be closing the sockets and TAPs of a killed process. */
const BUSY_WAIT_MS = 1000
const POLL_MS = 1

export type HolderSpec = TunnelSpec & Readonly<{ directory: string }>

type Owned = Omit<Descriptors, 'sockets'> & Readonly<{ sockets: Descriptors['sockets'] | null }>

export class Holder {
  readonly tunnel: Tunnel
  readonly #directory: string
  readonly #lock: number
  #withdraw = (): void => {}
  #stopped: Promise<void> | undefined

  private constructor(directory: string, lock: number, tunnel: Tunnel) {
    this.#directory = directory
    this.#lock = lock
    this.tunnel = tunnel
  }

  /** Starts with empty tables. A standby is killed. */
  static async start(spec: HolderSpec, underlay: UnderlayAddress): Promise<Holder> {
    const { clock, directory } = spec
    const standby = readOffer(directory, 'standby')
    if (standby !== null) signalProcess(standby.pid, 'SIGKILL')
    const lock = await takeLock(directory, clock)
    try {
      if (standby !== null) await poll(clock, BUSY_WAIT_MS, () => isProcess(standby.pid, standby.start) ? null : true)
      removeSnapshot(directory)
      const sockets = await whenFree(clock, standby === null ? 0 : BUSY_WAIT_MS, () => openSockets(spec, underlay))
      return new Holder(directory, lock, await Tunnel.open(spec, underlay, sockets))
    } catch (error) {
      closeDescriptor(lock)
      throw error
    }
  }

  /** Resumes from the snapshot. @param from the process to take over from, if it offers that */
  static async resume(spec: HolderSpec, snapshot: Snapshot, from: Role): Promise<Holder> {
    const { clock, config, directory } = spec
    const threads = Array.from({ length: config.plane.workers }, () => new PacketThread())
    let descriptors: Owned | null = null
    let lock: number | undefined
    try {
      if (snapshot.handles !== undefined) vtepNumbers.restore(snapshot.handles)
      await primeThreadPool()
      const offer = readOffer(directory, from)
      if (offer !== null) {
        await Promise.all(threads.map(thread => thread.loaded))
        descriptors = copyOffered(directory, from, offer)
        for (const tap of Object.values(descriptors?.taps ?? {})) shareTap(tap)
        signal(offer, from === 'standby' && offer.descriptors === undefined ? 'SIGKILL' : STOP_SIGNAL)
      }
      if (offer === null && from === 'daemon') throw new Error('the daemon has exited')
      lock = await takeLock(directory, clock, from === 'standby' ? offer : null)
      descriptors ??= await reopen(spec, snapshot)
      const { held, taps } = descriptors
      const sockets = addBulkSockets(underlaySpecOf(spec, snapshot.origin.underlay), descriptors.sockets!)
      const ports = snapshot.ports.flatMap(port => port.slot in taps ? [{ ...port, tap: taps[port.slot]! }] : [])
      descriptors = { held, taps: {}, sockets: null } // the rest is the tunnel's
      const tunnel = await Tunnel.resume(spec, { ...snapshot, ports }, sockets, threads)
      for (const [name, fd] of Object.entries(held)) tunnel.held.set(name, fd)
      return new Holder(directory, lock, tunnel)
    } catch (error) {
      if (descriptors !== null) closeDescriptors(descriptors)
      await Promise.all(threads.map(thread => thread.end()))
      if (lock !== undefined) closeDescriptor(lock)
      throw error
    }
  }

  /**
   * Lets a successor take over. The tables must not change any more.
   * @param onAsked it must call stop()
   * @throws if the offer cannot be written
   */
  offer(role: Role, untilMs: number, onAsked: () => void): void {
    const { held, ports, sockets } = this.tunnel
    process.on(STOP_SIGNAL, onAsked)
    this.#withdraw = () => {
      process.off(STOP_SIGNAL, onAsked)
      withdrawOffer(this.#directory, role)
    }
    writeOffer(this.#directory, role, { pid: process.pid, start: processStart(process.pid)!, untilMs,
      descriptors: { sockets, held: Object.fromEntries(held),
        taps: Object.fromEntries(ports.map(({ slot, tap }) => [slot, tap])) } })
  }

  /** The files stay. */
  stop(): Promise<void> {
    this.#withdraw()
    this.#withdraw = () => {}
    return this.#stopped ??= this.tunnel.stop().then(() => closeDescriptor(this.#lock))
  }
}

/** Calls `attempt` until it returns something, or for `timeoutMs`. */
export function poll<T>(clock: Clock, timeoutMs: number, attempt: () => T | null): Promise<T | null> {
  return until(clock, attempt, { pollMs: POLL_MS, timeoutMs })
}

/** @param standby it has been asked to stop */
async function takeLock(directory: string, clock: Clock, standby: Offer | null = null): Promise<number> {
  const path = `${directory}/forwarding.lock`
  let lock = await poll(clock, standby === null ? 0 : STANDBY_STOP_MS, () => tryLock(path))
  if (lock === null && standby !== null) signal(standby, 'SIGKILL')
  lock ??= await poll(clock, LOCK_WAIT_MS, () => tryLock(path))
  if (lock !== null) return lock
  throw new ConflictError(`${path} is locked by another process; find it with \`lslocks\` and stop it`, { path })
}

function signal({ pid, start }: Offer, name: NodeJS.Signals): void {
  if (isProcess(pid, start)) signalProcess(pid, name)
}

/** The sockets come first: while another daemon has the port, no TAP is touched. */
async function reopen(spec: HolderSpec, { origin, ports }: Snapshot): Promise<Descriptors> {
  const { clock, config } = spec
  const endMs = clock.nowMs() + BUSY_WAIT_MS
  const sockets = await whenFree(clock, BUSY_WAIT_MS, () => openSockets(spec, origin.underlay))
  const taps: Record<number, Tap> = {}
  for (const port of ports) {
    // A device that is missing, as after the exit of its task, is left to the control plane.
    const tap = await whenFree(clock, endMs - clock.nowMs(), () => reopenPort(port, config))
      .catch(() => null)
    if (tap !== null) taps[port.slot] = tap
  }
  return { sockets, taps, held: {} }
}

function reopenPort({ device, isMultiQueue, netns }: SavedPort, { plane }: HolderSpec['config']): Tap | null {
  const open = (): Tap | null => {
    const tap = reopenTap(device, plane.workers, isMultiQueue, netns !== null && plane.queueing !== false)
    if (tap !== null) shareTap(tap)
    return tap
  }
  return netns === null ? open() : withNetns(netns, open)
}

async function whenFree<T>(clock: Clock, timeoutMs: number, open: () => T): Promise<T> {
  const opened = await poll(clock, timeoutMs, () => {
    try {
      return { value: open() }
    } catch (error) {
      if (error instanceof ConflictError || (error instanceof KernelError && error.errnoName === 'EBUSY')) return null
      throw error
    }
  })
  return opened === null ? open() : opened.value
}

function closeDescriptors({ held, sockets, taps }: Owned): void {
  stopSharingTaps()
  if (sockets !== null) closeUnderlay(sockets)
  for (const tap of Object.values(taps)) closeTap(tap)
  for (const fd of Object.values(held)) closeDescriptor(fd)
}
