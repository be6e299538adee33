// What `tapmesh daemon` runs: configuration, daemon, server, pid file and signals. The only place
// that may end the process.
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { basename, dirname } from 'node:path'
import { replaceUnsynced } from '../../base/atomic-files.ts'
import { systemClock } from '../../base/clock.ts'
import { watchSyncs } from '../../base/durable-files.ts'
import { ConfigError } from '../../base/errors.ts'
import { componentLog, makeLog, type Log } from '../../base/log.ts'
import { errnoName, storageText } from '../../base/storage-error.ts'
import { DEFAULT_CONFIG_PATH, loadConfig, type Config } from '../../daemon/common/config.ts'
import type { Daemon } from '../../daemon/daemon.ts'
import type { Forwarding } from '../../daemon/network/restart/forwarding.ts'
import type { RestoreResult } from '../../daemon/orchestrator/backup/restore.ts'
import { setCloseOnExec } from '../../kernel/descriptor.ts'
import { makeDirectory } from '../../kernel/directory.ts'
import { exitAtOnce, killSelfAfter } from '../../kernel/process/exit.ts'
import { inheritedDescriptors } from '../../kernel/process/inherited.ts'
import { serveHostSocket } from '../docker/host-socket.ts'
import { taskServer } from '../docker/task-socket.ts'
import { refuseIfAnswered } from '../http/listener.ts'
import { makeMetrics } from '../metrics/metrics.ts'
import { MetricsListener } from './metrics-listener.ts'
import { checkPluginSocket, startPluginServer } from './plugin-server.ts'
import { makeHandlers } from './routes.ts'
import { startServer } from './server.ts'
import { ServiceLife } from './service-life.ts'

/** Longest time from the signal to stop, or from the last disk sync, until the end of the process. */
export const STOP_TIMEOUT_MS = 10_000
/** Less than TimeoutStopSec of the systemd unit. */
export const STOP_MS_MAX = 43_000
/** Added for a planned restart, which also announces itself and starts the standby. */
export const RESTART_EXTRA_MS = 25_000

/** Without these it serves no container engine and no task. */
type Optional = 'engines' | 'serveTaskSockets'
type Served = Omit<Daemon, Optional> & Partial<Pick<Daemon, Optional>>
export type Start = (config: Config, log: Log) => Promise<Served>

/** @returns what to print. @throws ConfigError if the daemon would refuse the file */
export function checkConfig(path: string | undefined): string {
  loadConfig(path)
  return path === undefined && !existsSync(DEFAULT_CONFIG_PATH)
    ? `${DEFAULT_CONFIG_PATH} does not exist, so the defaults apply` : `${path ?? DEFAULT_CONFIG_PATH} is valid`
}

/** Prepares the state directory for an older release. */
export function exportState(configPath: string | undefined): Promise<void> {
  return withoutDaemon(configPath, async ({ paths }, log) => {
    const { StateFile } = await import('../../daemon/store/state-file.ts')
    new StateFile({ directory: paths.state, clock: systemClock, log }).export()
    const { forgetCapabilities } = await import('../../daemon/orchestrator/membership/downgrade.ts')
    forgetCapabilities(paths.state, systemClock.wallMs())
  })
}

export async function resetHost(configPath: string | undefined): Promise<void> {
  await withoutDaemon(configPath, (await import('../../daemon/reset-host.ts')).resetHost)
}

/** A starting daemon has the lock but no socket yet; that of an older release has only the socket. */
async function withoutDaemon(configPath: string | undefined, work: (config: Config, log: Log) => Promise<void>,
): Promise<void> {
  const config = loadConfig(configPath)
  await refuseIfAnswered(config.paths.socket)
  const { lockState } = await import('../../daemon/state-lock.ts')
  const lock = existsSync(config.paths.state) ? lockState(config.paths.state) : null
  try {
    await work(config, await makeLog(config.log, config.node.name))
  } finally {
    lock?.stop()
  }
}

/** @throws if a daemon is running */
export async function restoreNode(configPath: string | undefined, archive: AsyncIterable<Buffer>, force: boolean,
): Promise<RestoreResult> {
  const { node, paths } = loadConfig(configPath)
  const { daemonRunsError, restoreBackup } = await import('../../daemon/orchestrator/backup/restore.ts')
  // The daemon of an older release does not lock the state directory.
  await refuseIfAnswered(paths.socket, async () => daemonRunsError().message)
  return restoreBackup(archive, { stateDirectory: paths.state, nodeName: node.name, force, wallMs: systemClock.wallMs() })
}

/**
 * Run the daemon until SIGTERM, SIGINT, SIGUSR2 (a planned restart) or a fatal error.
 *
 * A plain stop closes the published ports, so a fatal error never leads to one. After an uncaught error the daemon
 * hands over as in a planned restart. If it cannot, or not in time, the process exits at once and leaves the host as it is.
 * @param configPath  undefined: the usual file if it is there
 * @throws what kept it from starting, or the uncaught error; the daemon has stopped then
 */
export async function serve(
  configPath: string | undefined, start: Start = startWith(null), stopTimeoutMs = STOP_TIMEOUT_MS,
  life = new ServiceLife(),
): Promise<void> {
  inheritedDescriptors().forEach(setCloseOnExec)
  const config = loadConfig(configPath)
  const log = await makeLog(config.log, config.node.name)
  life.warn = (facts, message) => log.warn(facts, message)
  const leaveLate = (signal?: unknown): void => {
    const exitIn = (ms: number) => setTimeout(() => {
      log.fatal({ stopTimeoutMs }, 'shutdown timed out, exiting')
      process.exit(1)
    }, ms).unref()
    const timer = exitIn(stopTimeoutMs + (signal === 'SIGUSR2' ? RESTART_EXTRA_MS : 0))
    // Closing the two databases takes four syncs in turn, so a disk that is only slow gets more time.
    watchSyncs(config.paths.state, () => () => timer.refresh())
    exitIn(STOP_MS_MAX)
  }
  // Once the restart time has passed, the remaining steps would be those of a plain stop.
  const end = watchForEnd(log, Math.min(stopTimeoutMs, config.timers.restartSeconds * 1000))
  end.reached.then(leaveLate, () => {}).finally(() => life.stopping())
  const undo: (() => unknown)[] = [end.unwatch]
  try {
    // Asked first: a second daemon must not touch what the first one holds in the kernel.
    await refuseIfAnswered(config.paths.socket)
    const { engine, plugin } = config.docker
    if (plugin !== undefined) await checkPluginSocket(plugin)
    const daemon = await start(config, log)
    undo.push(() => daemon.stop())
    const metrics = new MetricsListener({ metrics: makeMetrics(daemon.control), clock: systemClock,
      log: componentLog(log, 'api') })
    undo.push(() => metrics.close())
    const handlers = { ...makeHandlers(daemon.control),
      status: async () => ({ ...await daemon.control.status(), metrics: metrics.view() }) }
    const server = await startServer({ socketPath: config.paths.socket, handlers, log: componentLog(log, 'api') })
    undo.push(() => server.close())
    const { control, engines } = daemon
    undo.push(await serveHostSocket(config, control, componentLog(log, 'docker')))
    const taskSockets = daemon.serveTaskSockets?.(taskServer(control, componentLog(log, 'docker')))
    undo.push(() => taskSockets?.close())
    if (plugin !== undefined && engines !== undefined) {
      const driver = await startPluginServer({ settings: { engine, plugin }, control, engines, log: componentLog(log, 'docker') })
      undo.push(() => driver.close())
    }
    undo.push(writePidFile(config.paths.pidFile))
    void metrics.use(config.metrics.listen ?? null)
    undo.push(reloadOnHangup(daemon, metrics, configPath, life, log))
    log.info({ socket: config.paths.socket, pid: process.pid }, 'API ready')
    daemon.confirmStart()
    life.ready(daemon)
    undo.push(() => life.close())
    flushCompileCache() // the next start need not load the TypeScript compiler
    await runUntilEnd(daemon, end.reached, log)
  } catch (error) {
    leaveLate()
    throw error
  } finally {
    for (const step of undo.reverse()) await quietly(step, log)
  }
  log.info('daemon stopped')
}

/** Loaded here and not above: a wrong configuration is told before anything of the kernel is. */
export function startWith(forwarding: Forwarding | null): Start {
  return async (config, log) =>
    (await import('../../daemon/daemon.ts')).startDaemon(config, log, systemClock, forwarding)
}

/** Resolves at the first signal to stop, later ones change nothing; rejects at what none caught. */
function watchForEnd(log: Log, handoverMs: number): { reached: Promise<NodeJS.Signals>; unwatch(): void } {
  const { promise: reached, resolve, reject } = Promise.withResolvers<NodeJS.Signals>()
  let isEnding = false
  const onSignal = (signal: NodeJS.Signals) => {
    log.info({ signal }, 'stopping')
    isEnding = true
    resolve(signal)
  }
  const onFault = (error: unknown) => {
    log.fatal({ err: error }, 'unexpected error, stopping')
    // After an exception, Node runs other callbacks before those of promises, and one of them may hang.
    if (!isEnding) limitHandover(handoverMs, log)
    isEnding = true
    reject(error)
  }
  process.on('SIGTERM', onSignal).on('SIGINT', onSignal).on('SIGUSR2', onSignal)
  process.on('uncaughtException', onFault).on('unhandledRejection', onFault)
  // The signals stay watched: one more of them, a moment before the end, must not cut it short.
  const unwatch = () => {
    process.off('uncaughtException', onFault).off('unhandledRejection', onFault)
  }
  return { reached, unwatch }
}

/** Waits for a reason to stop, and prepares the kind of stop that it calls for. @throws an uncaught error */
async function runUntilEnd(daemon: Served, end: Promise<NodeJS.Signals>, log: Log): Promise<void> {
  const failed = daemon.failed.catch((err: unknown) => ({ err }))
  const reason = await Promise.race([failed, end]).catch(async (error: unknown) => {
    if (!daemon.canHandOver()) abort(log, {}, 'no standby can take over, exiting')
    await quietly(() => daemon.prepareRestart(), log)
    throw error
  })
  if (typeof reason === 'object') abort(log, reason, 'daemon failed')
  if (reason === 'SIGUSR2') await daemon.prepareRestart()
}

/** After an uncaught error, any step may wait or loop forever, and the service manager's watchdog is off. */
function limitHandover(timeoutMs: number, log: Log): void {
  setTimeout(() => abort(log, { timeoutMs }, 'handover timed out, exiting'), timeoutMs).unref()
  killSelfAfter(timeoutMs / 1000 + 1)
}

function abort(log: Log, facts: object, message: string): never {
  log.fatal(facts, message)
  exitAtOnce(1)
}

/**
 * Have the daemon use what of a changed configuration it can; a wrong one changes nothing.
 * @returns stops listening for SIGHUP
 */
function reloadOnHangup(
  daemon: Served, metrics: MetricsListener, configPath: string | undefined, life: ServiceLife, log: Log,
): () => void {
  const onHangup = async () => {
    life.tell('RELOADING=1')
    try {
      const config = loadConfig(configPath)
      await daemon.reload(config)
      await metrics.use(config.metrics.listen ?? null)
    } catch (error) {
      log.error({ err: error }, 'configuration reload failed; keeping the current configuration')
    }
    life.tell('READY=1')
  }
  process.on('SIGHUP', onHangup)
  return () => process.off('SIGHUP', onHangup)
}

/** @returns removes the file again, if it is still ours */
function writePidFile(path: string): () => void {
  const text = `${process.pid}\n`
  try {
    makeDirectory(dirname(path), 0o755)
    replaceUnsynced(dirname(path), { name: basename(path), text, mode: 0o644 })
  } catch (error) {
    throw new ConfigError(storageText('cannot write the pid file', path, errnoName(error)), { path },
      error)
  }
  return () => {
    if (readFileSync(path, 'utf8') === text) rmSync(path)
  }
}

/** The steps of stopping do not depend on each other: one that fails keeps none from running. */
async function quietly(step: () => unknown, log: Log): Promise<void> {
  try {
    await step()
  } catch (error) {
    log.error({ err: error }, 'shutdown step failed')
  }
}
