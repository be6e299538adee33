// The standby: a process that forwards and serves DNS queries between a daemon that stops for a planned restart and the
// next daemon.
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { type Clock, sleep, systemClock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { until } from '../../../base/until.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { tryLockDirectory } from '../../../kernel/file-lock.ts'
import { processStart } from '../../../kernel/process/processes.ts'
import { PassedSockets } from '../dns/passed-sockets.ts'
import type { Resolver } from '../dns/resolver.ts'
import { Holder, poll } from './holder.ts'
import { readOffer, withdrawOffer, writeOffer } from './offer.ts'
import { readSnapshot, snapshotPath } from '../../../overlay/workers/snapshot.ts'

/** For the standby to start and take over. */
export const STANDBY_START_MS = 20_000
/** Names a directory that the service manager removes when the service stops, but not when it restarts. */
const UNIT_DIRECTORY_VARIABLE = 'TAPMESH_UNIT_DIRECTORY'
/** How often the standby checks that this directory and the snapshot still exist. */
const CHECK_MS = 1000
/** How often it checks whether the next daemon serves DNS queries. Both do for this long. */
const DISMISSAL_POLL_MS = 10
/** A standby holds the lock for a moment when it checks. */
const RETAIN_WAIT_MS = 100
const MESSAGE_LENGTH_MAX = 2000

/**
 * Starts the standby and waits until it forwards. It is the program that is installed now, which may be a newer
 * version, so its command line must not change.
 * @param untilMs the wall-clock time at which it exits
 * @returns its pid, and why it does not serve DNS queries if that has failed
 * @throws why it did not take over; it has been killed then
 */
export async function handOver(holder: Holder, directory: string, untilMs: number, clock: Clock,
): Promise<{ pid: number; warning: string }> {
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
    if (typeof result === 'number') {
      await sleep(clock, 1) // its output was written before its offer
      return { pid, warning: message.trim() }
    }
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

/**
 * Makes the standby serve DNS queries after it has stopped forwarding, because a daemon needs its tasks and the
 * cluster's rows for that. The signal is a lock on the directory, so it also ends if the daemon is killed.
 * @returns a descriptor, whose closing dismisses the standby; null if another process has the lock
 */
export function retainStandby(directory: string, clock: Clock): Promise<number | null> {
  return poll(clock, RETAIN_WAIT_MS, () => tryLockDirectory(directory))
}

function isRetained(directory: string): boolean {
  try {
    const lock = tryLockDirectory(directory)
    if (lock !== null) closeDescriptor(lock)
    return lock === null
  } catch {
    return false // the directory was removed
  }
}

/** Runs until the next daemon takes over, the restart time has passed, or it gets a stop signal. */
export async function runStandby(directory: string, clock: Clock = systemClock): Promise<void> {
  const snapshot = readSnapshot(directory)
  const { untilMs } = readOffer(directory, 'daemon') ?? {}
  if (snapshot === null || untilMs === undefined) throw new Error(`no daemon is restarting in ${directory}`)
  const { promise: ended, resolve } = Promise.withResolvers<void>()
  const end = (): void => resolve()
  let isTerminated = false
  const terminate = (): void => {
    isTerminated = true
    end()
  }
  process.on('SIGTERM', terminate).on('SIGINT', terminate)
  const { configPath, settings, stateDirectory } = snapshot.origin
  const holder = await Holder.resume({ ...settings, configPath, stateDirectory, directory, clock, onWarning() {} },
    snapshot, 'daemon')
  const needed = [snapshotPath(directory), process.env[UNIT_DIRECTORY_VARIABLE] ?? []].flat()
  const cancels = [clock.after(untilMs - clock.wallMs(), end),
    clock.every(CHECK_MS, () => { if (!needed.every(path => existsSync(path))) end() })]
  const { held } = holder.tunnel
  // The daemon serves queries until it sees the offer.
  const resolver = await startResolver(held, clock)
  try {
    holder.offer('standby', untilMs, end)
    await Promise.race([ended, holder.tunnel.failed])
  } finally {
    for (const cancel of cancels) cancel()
    await holder.stop()
    for (const fd of held.values()) closeDescriptor(fd) // they reserve ports that the next daemon may release
    await until(clock, () => resolver === null || isTerminated || !isRetained(directory),
      { pollMs: DISMISSAL_POLL_MS, timeoutMs: Infinity })
    await resolver?.drain()
  }
}

/** @returns null if there are no names to serve, or after a failure; queries then wait for the next daemon */
async function startResolver(held: Map<string, number>, clock: Clock): Promise<Resolver | null> {
  const passed = new PassedSockets(held)
  if (!passed.hasNames) return null
  try {
    // Not imported above, because the first stage of the daemon loads this file.
    return (await import('../dns/saved-names.ts')).serveSavedNames(passed, clock)
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n`)
    return null
  }
}
