// Start, reload and stop of a daemon: puts all rooms together and owns what is open.
import { accessSync, constants, readFileSync } from 'node:fs'
import { systemClock } from '../base/clock.ts'
import { AbsentError, ConfigError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { closeDescriptor } from '../kernel/descriptor.ts'
import { type OnLack, probeSteering, probeTap, probeUringReads, type TapKind } from '../kernel/device/features.ts'
import { makeDirectory } from '../kernel/directory.ts'
import { primeThreadPool } from '../kernel/namespace/netns.ts'
import { type AddressWatch, watchAddresses } from '../kernel/netlink/address-watch.ts'
import { addressedDevices } from '../kernel/netlink/device.ts'
import { openRtnetlink, type Rtnetlink } from '../kernel/netlink/rtnetlink.ts'
import { startMallocTrim } from '../kernel/process/malloc-trim.ts'
import { makeSteering } from '../path/steering.ts'
import { type Config, needsRestart } from './config.ts'
import { makeControl } from './control.ts'
import { Core } from './core.ts'
import type { OnPortDead } from './dataplane/packet-worker.ts'
import { Tunnel, type TunnelSpec } from './dataplane/tunnel.ts'
import { Vteps } from './dataplane/vteps.ts'
import { DnsServers } from './dns/servers.ts'
import { History } from './doctor/history.ts'
import { WayOut } from './egress/way-out.ts'
import { EngineEndpoints } from './engines/endpoints.ts'
import { Exclusive } from './exclusive.ts'
import { Faults } from './faults/faults.ts'
import { Obstacles } from './host/obstacles.ts'
import { HostPorts } from './ingress/host-ports.ts'
import { Ingress } from './ingress/ingress.ts'
import { flowsTo } from './lb/show.ts'
import { Leases } from './leases/leases.ts'
import { Cluster, preloadCluster } from './membership/cluster.ts'
import { Attachments } from './networks/attachments.ts'
import { HostSubnets } from './networks/host-subnets.ts'
import { Networks } from './networks/networks.ts'
import { SharedNetworks } from './networks/shared-networks.ts'
import { Pace } from './pace.ts'
import { Reconciler, recoverTasks } from './reconcile.ts'
import { SecretKeeper } from './secrets/keeper.ts'
import { Secrets } from './secrets/secrets.ts'
import { SharedLogins } from './secrets/shared-logins.ts'
import { ServiceAgent } from './services/agent.ts'
import { makeLogReader } from './services/logs.ts'
import { hasProgram } from './services/programs.ts'
import { Services } from './services/services.ts'
import { loadState } from './storage/state.ts'
import { LogCutter } from './tasks/log-cutter.ts'
import { TaskMounts } from './tasks/mounts.ts'
import { Tasks } from './tasks/tasks.ts'
import { makeClusterRecords } from './trace/cluster-records.ts'
import { makeTraffic } from './traffic/control.ts'
import type { UnderlayAddress } from './underlay/address.ts'
import { advertise } from './underlay/advertise.ts'
import { firstUnderlay, UnderlayFollower } from './underlay/follower.ts'
import { hostAddresses } from './underlay/host-addresses.ts'
import type { Control } from './views.ts'

const MANIFEST = new URL('../../package.json', import.meta.url)

export type Daemon = Readonly<{
  control: Control
  /** For drivers of container engines. */
  engines: EngineEndpoints
  /** Use what of the new configuration can change while running; the rest is logged. */
  reload(config: Config): void
  /** Rejects when the daemon cannot go on. */
  failed: Promise<never>
  /** Settles when all packet workers have answered; rejects when one does not in time. */
  alive(): Promise<void>
  /** What it waits for, in one line; "": nothing. */
  statusText(): string
  /** Tasks and their devices stay as they are; a later daemon takes them up. */
  stop(): Promise<void>
}>

export async function startDaemon(config: Config, log: Log): Promise<Daemon> {
  checkMachine()
  await primeThreadPool()
  const host = openRtnetlink()
  const addressWatch = watchAddresses()
  try {
    return await startWith(config, log, host, addressWatch)
  } catch (error) {
    addressWatch.close()
    host.close()
    throw error
  }
}

async function startWith(config: Config, log: Log, host: Rtnetlink,
  addressWatch: AddressWatch): Promise<Daemon> {
  const state = loadState(config.paths.state, log)
  const { underlay, fault } = await firstUnderlay(host, config.underlay, state, log)
  // ---- above this line nothing on the machine has been changed ----
  makeDirectories(config)
  const onLack: OnLack = (feature, error) => log.info({ feature, err: error },
    'data plane feature not available in this kernel; using a slower fallback')
  const tapKind = probeTapKind(config, onLack)
  const uring = { reads: config.plane.uringReads && probeUringReads(onLack), writes: config.plane.uringWrites }
  const changes = new Exclusive(new Pace(systemClock))
  let reconciler: Reconciler | undefined
  let ingress: Ingress | undefined
  let core: Core | undefined
  const onPortDead: OnPortDead = ({ worker, portId, fd, errno }) => {
    // Of several workers each tells of the same device; it may have been made anew since.
    if (core?.taps.get(portId)?.fds[worker] !== fd) return
    log.warn({ portId, errno }, 'endpoint device disappeared')
    core.taps.delete(portId)
    core.publish() // the workers close it
    reconciler?.soon()
    ingress?.look()
  }
  const [tunnel] = await Promise.all([openTunnel({ config, tapKind, uring, onPortDead }, underlay, log),
    preloadCluster(config.paths.state)])
  if (tunnel.datapath.uringFault !== null) onLack('io_uring', new AbsentError(tunnel.datapath.uringFault))
  core = new Core({ config, log, state, tunnel, tapKind, addressWatch })
  core.underlayFault = fault
  const networks = new Networks(core, host, systemClock)
  const dns = new DnsServers(core, systemClock, log.child({ room: 'dns' }))
  const wayOut = new WayOut(core, host, systemClock)
  const tasks = new Tasks({ core, networks, changes, dns, wayOut, clock: systemClock })
  core.publish()
  const version = readVersion()
  const leases = new Leases(core, networks, changes, systemClock)
  const engines = new EngineEndpoints({ core, networks, tasks, wayOut, changes, addresses: leases.client, host,
    clock: systemClock })
  ingress = new Ingress({ core, host, changes, log })
  const keeper = new SecretKeeper({ core, clock: systemClock, version })
  const secrets = new Secrets({ core, clock: systemClock, keeper })
  tasks.images.logins.cluster = new SharedLogins({ core, keeper, secrets })
  const services = makeServices({ core, ingress, networks, tasks, version })
  const { cluster, agent } = makeCluster({ core, networks, tasks, changes, leases, host, ingress, keeper,
    services, version })
  // A member joins first: with hundreds of tasks it would be taken for dead before they are taken up.
  // Who is none may have tasks of a cluster to let go, which must have been taken up.
  const steps = [() => stoppingOn(cluster.start(), tunnel), () => takeUpAll({ core, tasks, changes, wayOut, engines })]
  for (const step of cluster.isMember ? steps : steps.toReversed()) await step()
  reconciler = new Reconciler(core, tasks, wayOut, engines, changes)
  reconciler.start()
  const cutter = new LogCutter(core)
  cutter.start()
  ingress.start()
  const mounts = new TaskMounts(core)
  mounts.start()
  const obstacles = new Obstacles({ core, host, log, published: () => ingress.published })
  obstacles.start()
  const history = new History(core, cluster, systemClock)
  history.start()
  const follower = new UnderlayFollower({ core, host, tasks, changes, log, onMoved: async () => {
    // Its device went with the workers that had it.
    if (core.host !== null && !core.taps.has(core.host.portId)) ingress?.look()
    await cluster.move()
  } })
  follower.start()
  const stopMallocTrim = startMallocTrim()
  const faults = new Faults({ core, clock: systemClock, log })
  log.info({ underlay: underlay.address, device: underlay.device, port: config.underlay.port },
    'daemon ready')
  const records = makeClusterRecords(core, version)
  const traffic = makeTraffic({ core, clock: systemClock, version })
  const control = makeControl({
    traffic, records,
    core, host, ingress, history, cluster, obstacles, addresses: leases.client, networks, tasks, dns, wayOut, changes, version,
    startedAt: wallNow(), faults,
    vteps: new Vteps(core), services,
    contentsOf: (link, files) => keeper.filled(link, files),
    secrets,
    attachments: new Attachments(core, networks, tasks, wayOut),
  })
  return {
    control,
    engines,
    failed: tunnel.failed,
    alive: () => tunnel.datapath.alive(),
    statusText: () => core.underlayFault === null ? ''
      : `waiting for the underlay address: ${core.underlayFault}`,
    reload: fresh => reload(core, tasks, fresh),
    stop: async () => {
      stopMallocTrim()
      faults.close()
      follower.stop()
      reconciler.stop()
      engines.close()
      await mounts.close()
      await obstacles.stop()
      history.stop()
      cutter.stop()
      agent.stop()
      traffic.close()
      records.own.close()
      tasks.health.close()
      leases.close()
      keeper.close()
      await ingress.stop()
      await cluster.stop()
      await changes.close(() => tunnel.stop())
      await tasks.closeStreams()
      await wayOut.end()
      core.close()
      dns.close()
      if (tapKind.steering >= 0) closeDescriptor(tapKind.steering)
      addressWatch.close()
      host.close()
    },
  }
}

/** New tasks wait until the way out stands, the daemon does not. */
async function takeUpAll({ core, tasks, changes, engines, wayOut }:
Pick<ClusterParts, 'core' | 'tasks' | 'changes'> & { engines: EngineEndpoints; wayOut: WayOut }): Promise<void> {
  await changes.run(() => recoverTasks(core, tasks, engines))
  changes.run(() => wayOut.look())
    .catch(err => core.log.error({ err }, 'failed to set up egress; will retry'))
}

function makeServices({ core, ingress, networks, tasks, version }:
Pick<ClusterParts, 'core' | 'ingress' | 'networks' | 'tasks' | 'version'>): Services {
  return new Services({ core, clock: systemClock, version, readLog: makeLogReader(tasks),
    makeIngress: () => networks.makeIngress(), hostPorts: ingress.ports,
    pinImage: name => tasks.images.pin(name), lacksHealthcheck: name => tasks.images.lacksHealthcheck(name),
    flowsTo: task => flowsTo(core, task) })
}

function wallNow(): string {
  return new Date(systemClock.wallMs()).toISOString()
}

type ClusterParts = Readonly<{
  core: Core
  networks: Networks
  tasks: Tasks
  changes: Exclusive
  leases: Leases
  host: Rtnetlink
  ingress: Ingress
  keeper: SecretKeeper
  services: Services
  version: string
}>

/** The cluster, and who follows its rows. */
function makeCluster({ changes, core, host, ingress, keeper, leases, networks, services, tasks, version }:
ClusterParts): { cluster: Cluster; agent: ServiceAgent } {
  const { log } = core
  const subnets = new HostSubnets(core, host)
  const ports = new HostPorts(core)
  const agent = new ServiceAgent({ core, tasks, changes, clock: systemClock, log,
    contentsOf: (link, files) => keeper.filled(link, files) })
  const cluster = new Cluster({
    core, networks, changes, shared: new SharedNetworks(core, networks), clock: systemClock, log,
    version, followers: [() => leases.follow(), link => agent.follow(link),
      link => subnets.follow(link), link => ports.follow(link),
      () => ingress.follow(), link => keeper.follow(link), link => services.follow(link)],
    onDrain: (link, from, octets) => agent.hear(link, from, octets),
    leavers: [() => agent.leave(), () => ingress.leave()],
    advertise: async wanted => {
      const goBack = await advertise(core, tasks, host, wanted)
      return () => changes.run(goBack)
    },
    addresses: async () => hostAddresses(await addressedDevices(host)),
    readLog: makeLogReader(tasks), readContent: keeper.give, hasProgram,
  })
  return { cluster, agent }
}

/** What this kernel's TAPs have of what is configured. */
function probeTapKind({ plane, underlay }: Config, onLack: OnLack): TapKind {
  const { tcpSegmentation, udpSegmentation, multiQueue, workers } = plane
  const steer = () => probeSteering(makeSteering(workers, underlay.sourcePorts), onLack)
  return {
    offload: probeTap({ tcp: tcpSegmentation, udp: udpSegmentation }, onLack),
    steering: multiQueue ? steer() : -1,
    count: workers,
  }
}

async function openTunnel(spec: TunnelSpec, underlay: UnderlayAddress, log: Log): Promise<Tunnel> {
  const tunnel = await Tunnel.open(spec, underlay)
  const { nice } = tunnel.datapath
  const wanted = spec.config.plane.nice
  if (nice !== wanted) {
    log.warn({ nice, wanted },
      'packet worker priority differs from plane.nice; check for CAP_SYS_NICE')
  }
  return tunnel
}

/** Without its cluster, where it is in one, the daemon does not start. */
async function stoppingOn(starting: Promise<void>, tunnel: Tunnel): Promise<void> {
  try {
    await starting
  } catch (error) {
    await tunnel.stop()
    throw error
  }
}

function reload(core: Core, tasks: Tasks, fresh: Config): void {
  const waiting = needsRestart(core.config, fresh)
  if (waiting.length > 0) {
    core.log.warn({ settings: waiting.join(' ') }, 'changed settings require a daemon restart')
  }
  core.log.level = fresh.log.level
  core.config = { ...core.config, log: { ...core.config.log, level: fresh.log.level }, tasks: fresh.tasks }
  tasks.applyLogLimit()
  core.log.info('configuration reloaded')
}

function makeDirectories({ paths }: Config): void {
  for (const [setting, mode] of [['state', 0o700], ['run', 0o755]] as const) {
    try {
      makeDirectory(paths[setting], mode)
    } catch (error) {
      throw new ConfigError(
        `cannot use paths.${setting} (${paths[setting]}): ${(error as Error).message}`, { path: paths[setting] }, error)
    }
  }
}

function checkMachine(): void {
  if (process.getuid?.() !== 0) {
    throw new AbsentError('the daemon requires root to create namespaces and TAP devices; run it with sudo')
  }
  try {
    accessSync('/dev/net/tun', constants.R_OK | constants.W_OK)
  } catch (error) {
    throw new AbsentError('/dev/net/tun is missing or not accessible; run `modprobe tun` to load the driver', {}, error)
  }
}

function readVersion(): string {
  return (JSON.parse(readFileSync(MANIFEST, 'utf8')) as { version: string }).version
}
