// A daemon's part in forwarding across restarts: it resumes from `forwarding/` in the run directory, before the
// control plane is loaded if nothing else forwards, and hands over to a standby in a planned restart.
//
// The first stage of `tapmesh daemon` loads this file, so it imports no configuration parser, logger or store.
import { existsSync, mkdirSync, rmSync, statSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { type Clock, systemClock } from '../../../base/clock.ts'
import { ConflictError, messageOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { tryLock } from '../../../kernel/file-lock.ts'
import type { Config } from '../../common/config.ts'
import type { UnderlayAddress } from '../../../overlay/workers/underlay.ts'
import { Holder, type HolderSpec, poll } from './holder.ts'
import { identityOf, SNAPSHOT_AGE_MS_MAX } from '../../../overlay/workers/journal.ts'
import { readOffer } from './offer.ts'
import { type Origin, readSnapshot, removeSnapshot, type Snapshot, snapshotPath } from '../../../overlay/workers/snapshot.ts'
import { handOver, retainStandby } from './standby.ts'
import { Tunnel, type TunnelSpec } from '../../../overlay/workers/tunnel.ts'
import { type TunnelSettings, withNewSettings } from '../../../overlay/workers/tunnel-settings.ts'

/** How long each stage waits for the previous daemon to exit. */
const EARLY_LOCK_WAIT_MS = 250
const LOCK_WAIT_MS = 5000

type Wanted = Pick<Origin, 'settings' | 'stateDirectory' | 'underlay'>
type Line = readonly [level: 'info' | 'warn', facts: object, message: string]

export class Forwarding {
  readonly #configPath: string | null
  readonly #clock: Clock
  /** The directory whose daemon lock this process holds. A second daemon does not get it, and touches nothing. */
  #locked: Readonly<{ directory: string; lock: number }> | null = null
  #holder: Holder | null = null
  #log: Log | null = null
  /** Until there is a log. */
  readonly #lines: Line[] = []
  /** Until when a standby forwards after stop(), by the wall clock; 0: there is none. */
  #standbyUntilMs = 0
  /** See retainStandby(). */
  #retention: number | null = null
  #isNeededLater = true
  #afterHandOver: (() => Promise<void>) | null = null

  /** @param configPath absolute; null for the default */
  constructor(configPath: string | null, clock: Clock = systemClock) {
    this.#configPath = configPath
    this.#clock = clock
  }

  /** Whether stop() will hand over to a standby. */
  get isRestarting(): boolean {
    return this.#standbyUntilMs > this.#clock.wallMs()
  }

  /** Whether a standby would find tables to forward with. */
  get canHandOver(): boolean {
    return this.#holder !== null && existsSync(snapshotPath(this.#locked!.directory))
  }

  /**
   * Resumes with the saved settings, which open() checks later. It never throws. A standby is left alone, so that it
   * keeps forwarding if the configuration or the state turns out to be invalid.
   * @param runDirectory may be a wrong guess: only a snapshot made with the same configuration file is used
   */
  async resumeEarly(runDirectory: string): Promise<void> {
    const directory = `${runDirectory}/forwarding`
    try {
      if (readOffer(directory, 'standby') !== null) return
      if (readSnapshot(directory)?.origin.configPath !== this.#configPath) return
      if (!await this.#lock(directory, EARLY_LOCK_WAIT_MS)) return
      if (readOffer(directory, 'standby') === null) await this.#resume(directory, null)
    } catch {
      // open() tries again, and reports what is wrong.
    }
  }

  /**
   * Returns the tunnel that forwards: the resumed one if it fits, otherwise a new one.
   * @throws ConflictError if another daemon uses the run directory
   */
  async open({ paths }: Config, settings: TunnelSettings, underlay: UnderlayAddress, log: Log): Promise<Tunnel> {
    const directory = `${paths.run}/forwarding`
    const wanted = { settings, underlay, stateDirectory: paths.state }
    this.#log = log
    for (const line of this.#lines.splice(0)) this.#note(...line)
    if (this.#locked?.directory !== directory) await this.stop()
    const existed = existsSync(directory)
    if (!await this.#lockOrWarn(directory)) return Tunnel.open({ ...this.#specOf(wanted), directory: null }, underlay)
    if (this.#holder === null) await this.#resume(directory, wanted)
    else {
      const reason = mismatchOf(this.#holder.tunnel.resumed!.origin, wanted)
      if (reason !== null) {
        await this.#stopHolder()
        this.#discard(directory, reason)
      }
    }
    try {
      this.#holder ??= await Holder.start({ ...this.#specOf(wanted), directory }, underlay)
    } catch (error) {
      if (!existed) this.discardAtStop()
      throw error
    }
    if (this.#holder.tunnel.underlay.device !== underlay.device) this.#holder.tunnel.setInterface(underlay)
    return this.#holder.tunnel
  }

  /** The daemon has started. Until now, stop() would have given forwarding back to a standby. */
  confirmStart(): void {
    this.#standbyUntilMs = 0
  }

  /** Makes stop() hand over to a standby, which forwards for at most this long from now. */
  planRestart(seconds: number): void {
    this.#standbyUntilMs = this.#clock.wallMs() + seconds * 1000
  }

  /** Lets the standby that this daemon took over from exit. It serves DNS queries until then. */
  dismissStandby(): void {
    if (this.#retention !== null) closeDescriptor(this.#retention)
    this.#retention = null
  }

  /** Makes stop() remove the directory, unless it hands over to a standby. */
  discardAtStop(): void {
    this.#isNeededLater = this.isRestarting
  }

  /** stop() runs it last, when a standby has taken over or has failed to. */
  afterHandOver(run: () => Promise<void>): void {
    this.#afterHandOver = run
  }

  /** It may be called at any stage, and more than once. */
  async stop(): Promise<void> {
    if (this.#holder !== null && this.isRestarting) await this.#handOver(this.#holder, this.#locked!.directory)
    await this.#stopHolder()
    this.dismissStandby()
    if (this.#locked !== null && !this.#isNeededLater) this.#remove(this.#locked.directory)
    if (this.#locked !== null) closeDescriptor(this.#locked.lock)
    this.#locked = null
    const last = this.#afterHandOver
    this.#afterHandOver = null
    await last?.()
  }

  async #handOver(holder: Holder, directory: string): Promise<void> {
    try {
      const { pid, warning } = await handOver(holder, directory, this.#standbyUntilMs, this.#clock)
      this.#note('info', { pid }, 'forwarding handed over to the standby')
      if (warning !== '') this.#note('warn', { warning }, 'the standby reported a problem; DNS queries may wait')
    } catch (error) {
      this.#note('warn', { err: error }, 'failed to start the standby; forwarding stops until the next start')
    }
  }

  #remove(directory: string): void {
    try {
      rmSync(directory, { recursive: true, force: true })
    } catch (error) {
      this.#note('warn', { err: error, directory }, 'failed to remove the forwarding directory')
    }
  }

  async #stopHolder(): Promise<void> {
    await this.#holder?.stop()
    this.#holder = null
  }

  async #lock(directory: string, timeoutMs: number): Promise<boolean> {
    const lock = this.#locked?.lock ?? await poll(this.#clock, timeoutMs, () => tryLock(`${directory}/daemon.lock`))
    if (lock !== null) this.#locked = { directory, lock }
    return lock !== null
  }

  /** @returns false if the directory cannot be used */
  async #lockOrWarn(directory: string): Promise<boolean> {
    try {
      if (!existsSync(directory)) mkdirSync(directory, 0o700)
      if (await this.#lock(directory, LOCK_WAIT_MS)) {
        const lock = tryLock(`${directory}/forwarding.lock`) // the file must exist, too
        if (lock !== null) closeDescriptor(lock)
        return true
      }
    } catch (error) {
      this.#note('warn', { err: error, directory },
        'cannot use the forwarding directory; a restart will interrupt connections')
      return false
    }
    throw new ConflictError(`another daemon is using ${directory}; stop it first`, { directory })
  }

  /** @param wanted null: it is not known yet, and nothing is discarded, because the start may still fail */
  async #resume(directory: string, wanted: Wanted | null): Promise<void> {
    try {
      const snapshot = readSnapshot(directory)
      if (snapshot === null) return
      const standby = readOffer(directory, 'standby')
      const { origin } = snapshot
      const saved = { ...origin, settings: withNewSettings(origin.settings, (wanted ?? origin).settings) }
      const reason = (wanted && mismatchOf(saved, wanted))
        ?? this.#stalenessOf(directory, snapshot, standby !== null)
      if (reason !== null) throw new Error(reason)
      const spec: HolderSpec = { ...this.#specOf(saved), directory }
      if (standby !== null) this.#retention ??= await retainStandby(directory, this.#clock)
      this.#holder = await Holder.resume(spec, snapshot, 'standby')
      this.#standbyUntilMs = standby?.untilMs ?? 0
      this.#note('info', { from: standby === null ? 'snapshot' : 'standby', ports: this.#holder.tunnel.ports.length,
        afterMs: Math.round(process.uptime() * 1000) }, 'forwarding resumed')
    } catch (error) {
      // If the port or the lock is taken, a fresh start would fail, too.
      if (wanted === null || error instanceof ConflictError) throw error
      this.#discard(directory, messageOf(error))
    }
  }

  #stalenessOf(directory: string, { origin }: Snapshot, hasStandby: boolean): string | null {
    if (origin.identity !== identityOf(origin.stateDirectory)) return 'it is from another boot or state database'
    const ageMs = Math.abs(this.#clock.wallMs() - statSync(snapshotPath(directory)).mtimeMs)
    return hasStandby || ageMs <= SNAPSHOT_AGE_MS_MAX ? null
      : `it has not been used for over ${SNAPSHOT_AGE_MS_MAX / 1000} seconds`
  }

  #discard(directory: string, reason: string): void {
    this.dismissStandby()
    removeSnapshot(directory)
    this.#note('info', { reason }, 'saved forwarding state discarded')
  }

  #specOf({ settings, stateDirectory }: Wanted): Omit<TunnelSpec, 'directory'> {
    return { ...settings, stateDirectory, configPath: this.#configPath, clock: this.#clock,
      onWarning: (facts, message) => this.#note('warn', facts, message) }
  }

  #note(...[level, facts, message]: Line): void {
    if (this.#log === null) this.#lines.push([level, facts, message])
    else this.#log[level](facts, message)
  }
}

function mismatchOf(saved: Wanted, wanted: Wanted): string | null {
  if (saved.stateDirectory !== wanted.stateDirectory) return 'paths.state has changed'
  // Another IPv6 address alone is no reason to interrupt IPv4: the sockets are moved later if a peer needs that.
  const address6 = saved.underlay.address6 === undefined ? undefined : wanted.underlay.address6
  // Nor is another device, to which no socket is bound.
  const underlay = { ...saved.underlay, device: wanted.underlay.device, ...address6 !== undefined && { address6 } }
  if (!isDeepStrictEqual(underlay, wanted.underlay)) return 'the underlay address or MTU has changed'
  return isDeepStrictEqual(saved.settings, wanted.settings) ? null : 'data plane settings have changed'
}
