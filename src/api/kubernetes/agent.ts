// The main process of the DaemonSet's pod: runs the daemon, joins the cluster and installs the CNI plugin.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Clock, sleep } from '../../base/clock.ts'
import { adaptAdvice } from '../../base/daemonset.ts'
import { ConflictError, messageOf } from '../../base/errors.ts'
import { exec } from '../../base/exec.ts'
import type { Log } from '../../base/log.ts'
import { removeTree } from '../../kernel/process/remove-tree.ts'
import { type Client, makeClient } from '../client.ts'
import { connectKubernetes } from './api.ts'
import { chooseGossipPort } from './gossip-port.ts'
import { isTransient, KubernetesError } from './http-client.ts'
import { Managers } from './managers.ts'
import { Membership, POD_NETWORK } from './membership.ts'
import { type AgentOptions, withGossipPort } from './options.ts'
import { installPlugins, removePlugins } from './plugins.ts'
import { Probes } from './probes.ts'
import { PolicyFeed } from './policy/feed.ts'
import { makeGet } from './policy/requests.ts'
import { copyProgram } from './program.ts'
import { Backoff } from './retries.ts'
import { takeTurns } from './turns.ts'

/** The manifest mounts these three from the host, at the same paths. */
const RUN = '/run/tapmesh'
const STATE = '/var/lib/tapmesh'
const CACHE = '/var/cache/tapmesh'
const SOCKET = `${RUN}/tapmesh.sock`
const CONFIG = `${RUN}/kubernetes.yaml`
const PLUGINS = { source: '/usr/lib/tapmesh-cni', copies: `${STATE}/cni`, bin: '/opt/cni/bin' }

const START_POLL_MS = 100
const RETRY_MS_MIN = 250
const RETRY_MS_MAX = 10_000
const RECONCILE_MS = 30_000
const MANAGERS_MS = 15_000
const COMMAND_TIMEOUT_MS = 120_000

type Parts = Readonly<{ options: AgentOptions; clock: Clock; log: Log; client: Client; probes: Probes }>

/** Returns after `stop` aborts. @throws if the daemon cannot start */
export async function runAgent(options: AgentOptions, clock: Clock, log: Log, stop: AbortSignal): Promise<void> {
  const parts = { options, clock, log, client: makeClient({ socketPath: SOCKET }), probes: new Probes() }
  const ending = new AbortController()
  void parts.probes.beat(clock, ending.signal)
  await takeTurns(RUN, clock, stop, async signal => {
    if (await responds(parts.client)) {
      throw new ConflictError('another tapmesh daemon is running on this node; run `systemctl disable --now tapmesh` '
        + 'there, or use `tapmesh cni install` instead of the DaemonSet')
    }
    chmodSync(STATE, 0o700)
    await writeConfig(parts, signal)
    if (options.uninstall) return uninstall(parts, signal)
    // SIGUSR2 makes the other nodes wait for this one, and keeps the forwarding state for the next daemon.
    while (!signal.aborted) {
      await withDaemon(parts, signal, 'SIGUSR2', running => Promise.all([maintain(parts, running), manage(parts, running)]))
    }
    if (!stop.aborted) log.info('daemon handed over to a newer pod')
  }).finally(() => ending.abort())
}

async function writeConfig({ clock, log, options }: Parts, signal: AbortSignal): Promise<void> {
  // Uninstalling needs no API server.
  const kubernetes = options.uninstall ? { read: async () => ({ record: null, version: '' }) }
    : connectKubernetes(options.server, { clock, signal })
  const backoff = new Backoff({ clock, signal })
  while (!signal.aborted) {
    try {
      const port = await chooseGossipPort(STATE, options.gossipPort, kubernetes)
      return writeFileSync(CONFIG, withGossipPort(options.configText, port))
    } catch (error) {
      if (!signal.aborted) log.warn({ reason: messageOf(error) }, 'node setup failed; will retry')
      await backoff.wait(error)
    }
  }
}

/** Starts a daemon, runs `work` while it responds, and stops it. */
async function withDaemon({ client, clock, log, probes }: Parts, signal: AbortSignal, stopSignal: NodeJS.Signals,
  work: (running: AbortSignal) => Promise<unknown>): Promise<void> {
  if (signal.aborted) return
  const daemon = spawn(process.execPath, [...ownArguments(), 'daemon', '--config', CONFIG],
    { stdio: ['ignore', 'inherit', 'inherit'] })
  const ending = new AbortController()
  const exited = once(daemon, 'exit').finally(() => ending.abort())
  const running = AbortSignal.any([signal, ending.signal])
  running.addEventListener('abort', () => daemon.kill(stopSignal))
  probes.daemonResponds = () => responds(client)
  let hasStarted = false
  try {
    while (!running.aborted && !(hasStarted = await responds(client))) await sleep(clock, START_POLL_MS, running)
    if (hasStarted) await work(running)
  } finally {
    const hasFailed = ending.signal.aborted && !signal.aborted
    ending.abort()
    const [code, killedBy] = await exited as [number | null, string | null]
    probes.daemonResponds = null
    if (hasFailed) {
      probes.setReady(false)
      log.error({ code, signal: killedBy }, 'daemon exited')
    }
  }
  if (!hasStarted && !signal.aborted) throw new ConflictError('the daemon failed to start; see its messages above')
}

async function maintain({ client, clock, log, options, probes }: Parts, signal: AbortSignal): Promise<void> {
  const kubernetes = connectKubernetes(options.server, { clock, signal })
  const backoff = new Backoff({ clock, signal })
  const feed = new PolicyFeed({ client, clock, log, signal, get: makeGet(options.server), node: options.kubernetesName })
  const membership = new Membership({ client, clock, kubernetes, log }, options)
  /** The node's ID, which changes when it joins again. */
  let installedFor: string | undefined
  let retryMs = RETRY_MS_MIN
  let reported = ''
  while (!signal.aborted) {
    try {
      if (await membership.reconcile() && !signal.aborted) {
        const nodeId = (await client.cluster())?.nodeId
        if (installedFor !== nodeId) {
          await feed.check() // no pod may start before the policies are known
          await install(options, log)
          installedFor = nodeId
        }
        probes.setReady(true)
        await kubernetes.clearNetworkUnavailable(options.kubernetesName)
        reported = ''
        retryMs = RETRY_MS_MIN
        await sleep(clock, RECONCILE_MS, signal)
        continue
      }
    } catch (error) {
      if (signal.aborted) return
      // The pod network does not depend on the API server.
      if (!(error instanceof KubernetesError)) {
        installedFor = undefined
        probes.setReady(false)
      }
      if (messageOf(error) !== reported) log.warn({ reason: setupFailure(error) }, 'node setup failed; will retry')
      reported = messageOf(error)
      if (isTransient(error)) {
        await backoff.wait(error)
        continue
      }
    }
    await sleep(clock, retryMs, signal)
    retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)
  }
}

/** The pod subnet is the cluster CIDR, so the agent's user cannot simply choose another. */
export function setupFailure(error: unknown): string {
  return adaptAdvice(messageOf(error)).replace(
    /(otherwise )?(?:remove that, or )?(?:choose another|recreate the network with another --subnet)$/,
    (_, otherwise?: string) => `${otherwise ?? 'if a previous pod network left it, reboot this node; otherwise '}`
      + 'renumber what overlaps, or install with another cluster CIDR and TAPMESH_SUBNET')
}

/** Its failures do not affect this node's pods, nor therefore its readiness. */
async function manage(parts: Parts, signal: AbortSignal): Promise<void> {
  const { clock, log, options } = parts
  const managers = new Managers({ ...parts, kubernetes: connectKubernetes(options.server, { clock, signal }) }, options)
  const backoff = new Backoff({ clock, signal })
  let reported = ''
  let isDone = true
  for (;;) {
    // Also before the first pass: a daemon that has just started does not know yet which nodes are up.
    await sleep(clock, isDone ? MANAGERS_MS : RETRY_MS_MIN, signal)
    if (signal.aborted) return
    try {
      isDone = await managers.reconcile()
      reported = ''
    } catch (error) {
      isDone = true
      const reason = messageOf(error)
      if (reason !== reported && !signal.aborted) log.warn({ reason }, 'failed to update the managers; will retry')
      reported = reason
      if (isTransient(error)) await backoff.wait(error)
    }
  }
}

async function install({ subnet }: AgentOptions, log: Log): Promise<void> {
  const copy = await copyProgram(fileURLToPath(new URL('../../../', import.meta.url)), `${STATE}/program`)
  await installPlugins(PLUGINS)
  await tapmesh(log, 'cni', 'install', '--network', POD_NETWORK, '--subnet', subnet,
    '--plugin', `${copy}/bin/tapmesh-plugin`)
}

/** Then waits, because a DaemonSet restarts a container that exits. */
async function uninstall(parts: Parts, signal: AbortSignal): Promise<void> {
  const { client, log } = parts
  await withDaemon(parts, signal, 'SIGTERM', async () => {
    await tapmesh(log, 'cni', 'uninstall', '--force')
    removePlugins(PLUGINS)
    if (await client.cluster() !== null) await client.leaveCluster(true)
  })
  if (signal.aborted) return
  const reset = await exec([process.execPath, ...ownArguments(), 'daemon', '--config', CONFIG, '--reset-host'],
    COMMAND_TIMEOUT_MS)
  if (reset.code !== 0) log.warn({ reason: reset.stderr.trim() }, 'failed to restore the host; reboot it to finish')
  for (const directory of [STATE, CACHE, RUN]) {
    const names = readdirSync(directory).filter(name => !name.endsWith('agent.lock'))
    await Promise.all(names.map(name => removeTree(join(directory, name))))
  }
  log.info('tapmesh is uninstalled from this node')
  parts.probes.setReady(true)
  while (!signal.aborted) await sleep(parts.clock, RECONCILE_MS, signal)
}

async function tapmesh(log: Log, ...words: string[]): Promise<void> {
  const { code, stderr, stdout } =
    await exec([process.execPath, ...ownArguments(), '--socket', SOCKET, ...words], COMMAND_TIMEOUT_MS)
  if (code !== 0) throw new ConflictError(stderr.trim())
  log[stderr === '' ? 'info' : 'warn']({ output: (stdout + stderr).trim() }, 'CNI configuration updated')
}

const ownArguments = (): string[] => [...process.execArgv, process.argv[1]!]

const responds = (client: Client): Promise<boolean> => client.cluster().then(() => true, () => false)
