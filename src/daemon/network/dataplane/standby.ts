// The standby: a process that forwards between a daemon that stops for a planned restart and the next daemon.
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { type Clock, systemClock } from '../../../base/clock.ts'
import { processStart } from '../../../kernel/process/processes.ts'
import { Holder, poll } from './holder.ts'
import { readOffer, withdrawOffer, writeOffer } from './offer.ts'
import { readSnapshot, snapshotPath } from './snapshot.ts'

/** For the standby to start and take over. */
export const STANDBY_START_MS = 20_000
/** How often the standby checks that its directory still exists. */
const CHECK_MS = 1000
const MESSAGE_LENGTH_MAX = 2000

/**
 * Starts the standby and waits until it forwards. It is the program that is installed now, which may be a newer
 * version, so its command line must not change.
 * @param untilMs the wall-clock time at which it exits
 * @returns its pid
 * @throws why it did not take over; it has been killed then
 */
export async function handOver(holder: Holder, directory: string, untilMs: number, clock: Clock): Promise<number> {
  if (!existsSync(snapshotPath(directory))) throw new Error('there is no snapshot of the forwarding tables')
  holder.offer('daemon', untilMs, () => void holder.stop())
  // The service manager talks to the daemon only.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(NOTIFY|WATCHDOG)_/.test(name)))
  const child = spawn(process.execPath, [...process.execArgv, process.argv[1]!, '_standby', directory],
    { cwd: '/', env, detached: true, stdio: ['ignore', 'ignore', 'pipe'] })
  let message = ''
  let failure: Error | null = null
  child.stderr?.on('data', (text: Buffer) => { message = (message + text.toString()).slice(0, MESSAGE_LENGTH_MAX) })
  child.on('error', error => { failure ??= error }).on('close', (code, signal) => {
    failure ??= new Error(`the standby exited (${signal ?? code}): ${message.trim()}`)
  })
  try {
    // If this daemon is killed now, the next one must find the standby.
    const { pid = 0 } = child
    if (pid > 0) writeOffer(directory, 'standby', { pid, start: processStart(pid) ?? '', untilMs })
    const result = await poll(clock, STANDBY_START_MS, () =>
      failure ?? (readOffer(directory, 'standby')?.descriptors === undefined ? null : pid))
    if (typeof result === 'number') return result
    throw result ?? new Error(`the standby did not take over within ${STANDBY_START_MS / 1000} seconds`)
  } catch (error) {
    child.kill('SIGKILL')
    withdrawOffer(directory, 'standby')
    throw error
  } finally {
    child.stderr?.destroy()
    child.unref()
  }
}

/** Forwards until the next daemon takes over, the restart time has passed, or it is told to stop. */
export async function runStandby(directory: string, clock: Clock = systemClock): Promise<void> {
  const snapshot = readSnapshot(directory)
  const { untilMs } = readOffer(directory, 'daemon') ?? {}
  if (snapshot === null || untilMs === undefined) throw new Error(`no daemon is restarting in ${directory}`)
  const { promise: ended, resolve } = Promise.withResolvers<void>()
  const end = (): void => resolve()
  process.on('SIGTERM', end).on('SIGINT', end)
  const { configPath, settings, stateDirectory } = snapshot.origin
  const holder = await Holder.resume({ ...settings, configPath, stateDirectory, directory, clock, onWarning() {} },
    snapshot, 'daemon')
  const cancels = [clock.after(untilMs - clock.wallMs(), end),
    clock.every(CHECK_MS, () => { if (!existsSync(snapshotPath(directory))) end() })]
  try {
    holder.offer('standby', untilMs, end)
    await Promise.race([ended, holder.tunnel.failed])
  } finally {
    for (const cancel of cancels) cancel()
    await holder.stop()
  }
}
