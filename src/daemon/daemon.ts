// Assembles the daemon's components, and lists the order in which they start.
import { setImmediate } from 'node:timers/promises'
import { type Clock, systemClock } from '../base/clock.ts'
import { componentLog, type Log } from '../base/log.ts'
import { Loops } from '../base/loop.ts'
import { ownManifest } from '../base/version.ts'
import { RpcHandlers } from '../cluster/rpc/handlers.ts'
import type { PlacedFile } from '../cluster/secrets/rows.ts'
import { addressedDevices } from '../kernel/netlink/device.ts'
import { startHeapCompaction } from '../kernel/process/heap-compaction.ts'
import { startMallocTrim } from '../kernel/process/malloc-trim.ts'
import { type Component, Components } from './common/components.ts'
import { type Config, needsRestart } from './common/config.ts'
import { type Control, makeControl } from './control.ts'
import { FloatingAddresses } from './network/floating/addresses.ts'
import { FloatingHolder } from './network/floating/holder.ts'
import { portWarnings } from './network/ingress/warnings.ts'
import type { Forwarding } from './network/restart/forwarding.ts'
import { Drift } from './network/attachment/drift.ts'
import { DataPlane } from './network/dataplane/plane.ts'
import { type Machine, openMachine } from './machine.ts'
import { Vteps } from './network/underlay/vteps.ts'
import { DnsServers } from './network/dns/servers.ts'
import { History } from './diagnostics/doctor/history.ts'
import { ContainerPorts } from './network/egress/container-ports.ts'
import { Containers } from './runtime/containers/containers.ts'
import { ContainerSupervisor } from './runtime/containers/supervisor.ts'
import { Egress } from './network/egress/egress.ts'
import { EngineEndpoints } from './runtime/engines/endpoints.ts'
import { ImageCollector } from './runtime/images/collector.ts'
import { Exclusive } from './common/exclusive.ts'
import { Exposures } from './network/exposure/exposures.ts'
import { isOverlayDevice } from './network/host/names.ts'
import { Faults } from './diagnostics/faults/faults.ts'
import { ClusterPorts } from './network/cluster-ports/cluster-ports.ts'
import { openHostKernel } from './network/host/kernel.ts'
import { HostReconciler } from './network/host/reconciler.ts'
import { openHostRecord } from './network/host/record.ts'
import { routedPods } from './network/routed/feature.ts'
import { Obstacles } from './diagnostics/firewall/obstacles.ts'
import { Flows } from './diagnostics/flows/flows.ts'
import { openLookups } from './network/fqdn/open.ts'
import { HostPorts } from './network/ingress/host-ports.ts'
import { Ingress } from './network/ingress/ingress.ts'
import { MovedConnections } from './network/ingress/moved-connections.ts'
import { GuestWarnings } from './network/policy-tables/guests.ts'
import { KubernetesSync } from './network/kubernetes/sync.ts'
import { flowsTo } from './network/lb/show.ts'
import { AddressClient } from './network/leases/client.ts'
import { Leases } from './network/leases/leases.ts'
import { Connections } from './network/policy/connections.ts'
import { GatewayPolicy } from './network/policy/gateway.ts'
import { Cluster } from './orchestrator/membership/cluster.ts'
import { Attachments } from './runtime/tasks/attachments.ts'
import { HostSubnets } from './network/networks/host-subnets.ts'
import { Networks } from './network/networks/networks.ts'
import { SharedNetworks } from './network/networks/shared-networks.ts'
import { Resumption } from './resumption.ts'
import { Reconciler, recoverTasks } from './reconcile.ts'
import { refuseMissing, SecretKeeper } from './runtime/secrets/keeper.ts'
import { Secrets } from './runtime/secrets/secrets.ts'
import { SharedLogins } from './runtime/secrets/shared-logins.ts'
import { daemonFollowers } from './orchestrator/membership/followers.ts'
import { PerMembership } from './orchestrator/membership/per-membership.ts'
import { ServiceMarker } from './orchestrator/policies/marker.ts'
import { Policies } from './orchestrator/policies/policies.ts'
import { ServiceAgents } from './orchestrator/services/agents.ts'
import { makeLogReader, serveLogs } from './orchestrator/services/logs.ts'
import { serveProgramLookups } from './orchestrator/services/programs.ts'
import { Services } from './orchestrator/services/services.ts'
import { VolumePublisher } from './orchestrator/services/volume-publisher.ts'
import { TaskStats } from './runtime/stats/stats.ts'
import { TaskCgroups } from './runtime/tasks/cgroups.ts'
import { type ServeDocker, serveTaskSockets } from './runtime/tasks/docker-listeners.ts'
import { LogCutter } from './runtime/tasks/log-cutter.ts'
import { TaskMounts } from './runtime/tasks/mounts.ts'
import { openPortsOf } from './runtime/tasks/port-check.ts'
import { Tasks } from './runtime/tasks/tasks.ts'
import { makeClusterRecords } from './diagnostics/trace/cluster-records.ts'
import { makeTraffic } from './diagnostics/traffic/control.ts'
import { advertise } from './network/underlay/advertise.ts'
import { UnderlayFollower } from './network/underlay/follower.ts'
import { hostAddresses } from './network/underlay/host-addresses.ts'
import { TunnelGso } from './network/underlay/tunnel-gso.ts'
import type { ClusterLink } from './store/records/link.ts'

export type Daemon = Readonly<{
  control: Control
  /** For drivers of container engines. */
  engines: EngineEndpoints
  /** Has `serve` answer on the Docker API socket of each running task, until closed. */
  serveTaskSockets(serve: ServeDocker): Readonly<{ close(): Promise<void> }>
  /** Use what of the new configuration can change while running; the rest is logged. */
  reload(config: Config): void
  /** Rejects when the daemon cannot go on. */
  failed: Promise<never>
  /** Settles when all packet workers have answered; rejects when one does not in time. */
  alive(): Promise<void>
  /** What it waits for, in one line; "": nothing. */
  statusText(): string
  /** Call it when the daemon serves. Until then, stop() gives forwarding back to a standby that it came from. */
  confirmStart(): void
  /** Whether a standby could take over forwarding. */
  canHandOver(): boolean
  /** Announces a planned restart, and makes stop() hand forwarding over to a standby. It never rejects. */
  prepareRestart(): Promise<void>
  /** Tasks and their devices stay as they are; a later daemon takes them up. */
  stop(): Promise<void>
}>

/** @param forwarding null: it is neither resumed nor kept */
export async function startDaemon(config: Config, log: Log, clock: Clock = systemClock,
  forwarding: Forwarding | null = null): Promise<Daemon> {
  const components = new Components()
  try {
    const machine = await openMachine(config, log, clock, components, forwarding)
    const { order, ...daemon } = assemble(config, log, clock, machine)
    await components.start(...order)
    const { address, device } = machine.tunnel.underlay
    log.info({ underlay: address, device, port: config.underlay.port }, 'daemon ready')
    return { ...daemon, stop: () => components.stop() }
  } catch (error) {
    await components.stop().catch(err => log.error({ err }, 'failed to clean up after a failed start'))
    throw error
  }
}

/** Creates the components without starting them. They start in `order`, and stop in reverse. */
export function assemble(initial: Config, log: Log, clock: Clock, machine: Machine,
): Omit<Daemon, 'stop'> & { order: Component[] } {
  const { host, modules, state, tunnel } = machine
  const { version } = ownManifest()
  const changes = new Exclusive()
  state.disk.betweenChanges = job => changes.runSurely(job)
  // reload() changes this copy. A member keeps the name under which it joined.
  const config = { ...initial, node: {
    configuredName: initial.node.name,
    get name() {
      return state.link?.nodeName ?? initial.node.name
    },
  } }
  const plane = new DataPlane({ ...machine, config, log, clock })
  const handlers = new RpcHandlers()
  const loops = new Loops({ clock, log, slowness: config.timers.failureDetectionMultiplier })
  /** Each component declares which of these it needs. */
  const base = { config, log, clock, loops, handlers, state, plane, modules }

  // network
  const networks = new Networks(base, host)
  const lookups = openLookups(base)
  const dns = new DnsServers({ state, lookups, directory: plane.publisher.directory, policies: plane.publisher.policies,
    settings: config.dns }, clock, componentLog(log, 'dns'), tunnel.held)
  const connections = new Connections(base)
  const record = openHostRecord(base)
  const reconciler = new HostReconciler({ ...base, record, kernel: openHostKernel(host, modules) })
  /** For the features that configure the host. */
  const onHost = { ...base, host, changes, reconciler }
  const clusterPorts = new ClusterPorts(onHost)
  const gatewayPolicy = new GatewayPolicy({ ...onHost, connections, lookups, publisher: plane.publisher,
    policies: plane.publisher.policies })
  const egress = new Egress({ ...onHost, policy: gatewayPolicy })
  const addresses = new AddressClient({ ...base, networks, changes })
  const exposures = new Exposures({ ...onHost, networks, dns, addresses })
  const ingress = new Ingress({ ...onHost, record, onPublished: ports => egress.notePublished(ports) })
  const moved: MovedConnections = new MovedConnections({ ...base, holderOf: address => holder.holderOf(address) })
  const holder = new FloatingHolder({ ...onHost, ingress,
    onTaken: (address, previous) => void moved.takeOver(address, previous) })
  const floating = new FloatingAddresses({ ...base, holder })
  const obstacles = new Obstacles({ ...base, host, published: () => ingress.published })
  const tunnelGso = new TunnelGso(onHost)
  reconciler.add(clusterPorts, gatewayPolicy, egress, ingress, holder, exposures, routedPods(onHost), tunnelGso)

  // runtime
  const cgroups = new TaskCgroups(log, config.host.taskThreadsPercent)
  const drift = new Drift()
  const tasks = new Tasks({ ...base, networks, changes, dns, drift, egress, reconciler, policy: gatewayPolicy }, cgroups)
  const containerPorts = new ContainerPorts(base)
  const attachments = new Attachments({ ...base, ports: containerPorts }, networks, tasks, egress)
  const containers = new Containers({ ...base, networks, tasks, egress, changes, addresses,
    ports: containerPorts })
  const engines = new EngineEndpoints({ ...base, networks, tasks, egress, changes, addresses, host })
  const keepers = new PerMembership((link, ended) => new SecretKeeper(base, link, ended))
  handlers.register('content', (request, caller) =>
    state.link === null ? refuseMissing(request.kind, request.name) : keepers.of(state.link).give(request, caller))
  const secrets = new Secrets({ ...base, keeperOf: keepers.of })
  tasks.images.logins.cluster = new SharedLogins({ ...base, keeperOf: keepers.of, secrets })
  const mounts = new TaskMounts(base)

  // orchestrator
  const contentsOf = (link: ClusterLink, files: readonly PlacedFile[], service?: string) =>
    keepers.of(link).filled(files, service)
  const services = new Services({ ...base, readLog: makeLogReader(tasks),
    makeIngress: () => networks.makeIngress(), hostPorts: ingress.ports, portWarnings: () => portWarnings(base),
    pinImage: name => tasks.images.pin(name), lacksHealthcheck: name => tasks.images.lacksHealthcheck(name),
    flowsTo: task => flowsTo(base, task) })
  serveLogs(handlers, makeLogReader(tasks))
  serveProgramLookups(handlers)
  const enforced = async (): Promise<void> => {
    await setImmediate() // the followers of the rows run first
    if (plane.publisher.isHeld) await plane.publisher.released
    await plane.publisher.policies.settled()
    await Promise.all([plane.datapath.caughtUp(), gatewayPolicy.apply()])
  }
  const guestWarnings = new GuestWarnings(state, plane.publisher.policies)
  const markers = new PerMembership((link, ended) => new ServiceMarker(base, link, ended))
  const policies = new Policies({ ...base, enforced, guestWarnings, kubernetes: plane.publisher.policies.kubernetes,
    markerOf: markers.of })
  const kubernetes = new KubernetesSync({ ...base, enforced, objects: plane.publisher.policies.kubernetes })
  const agents = new ServiceAgents({ ...base, tasks, contentsOf,
    mayStop: (task, service) => holder.mayStop(task, service),
    openPorts: (id, served) => openPortsOf(state.tasks.get(id), cgroups.pathOf({ id }), dns, served) })
  const cluster = new Cluster({
    ...base, networks, changes, shared: new SharedNetworks(base, networks),
    version,
    followers(link, ended) {
      markers.create(link, ended) // it watches the rows itself
      return daemonFollowers({
        leases: new Leases(base, addresses.create(link, ended), link, ended),
        volumes: new VolumePublisher(base, tasks.volumes.store, link, ended),
        agent: agents.create(link, ended),
        subnets: new HostSubnets(onHost, link, ended),
        ports: new HostPorts(base, link, ended),
        floating: holder.create(link, ended),
        keeper: keepers.create(link, ended),
        ingress, networks: state.networks, published: plane.balancing.published,
      })
    },
    async copyContents(nodeId, isThorough) {
      if (state.link !== null) await keepers.of(state.link).copyFrom(nodeId, isThorough)
    },
    leavers: [() => holder.leave(), () => agents.leave(), () => ingress.leave()],
    advertise: async wanted => {
      const goBack = await advertise(base, tasks, host, wanted)
      return () => changes.run(goBack)
    },
    devices: async () => (await addressedDevices(host)).filter(({ device }) => !isOverlayDevice(device)),
    addresses: async () => hostAddresses(await addressedDevices(host)),
  })

  // diagnostics
  const history = new History(base, cluster)
  const faults = new Faults(base)
  const records = makeClusterRecords(base)
  const traffic = makeTraffic(base)
  const flows = new Flows({ ...base, connections, dns, dnsNameOf: (task, address) => lookups.nameOf(task, address) })
  lookups.isWatched = () => flows.isCollecting

  const recovery = {
    async start() {
      await changes.run(() => exposures.restore())
      await changes.run(() => recoverTasks(base, tasks, engines))
      egress.start()
    },
  }
  const resumption = new Resumption({ ...base, changes, cluster, ingress, dns, forwarding: machine.forwarding })
  const order: Component[] = [
    kubernetes,
    { start: () => plane.publisher.publish() },
    reconciler,
    { stop: () => egress.stop() },
    containerPorts,
    drift,
    { stop: () => tasks.streams.close() },
    { stop: () => changes.close(async () => {}) },
    { stop: () => holder.close() },
    // A member joins first: with hundreds of tasks it would be declared dead before they are adopted.
    // Any other node may have to release tasks of a former cluster, which it must have adopted.
    ...cluster.isMember ? [cluster, recovery] : [recovery, cluster],
    // Once the cluster has stopped, its names would get NXDOMAIN, which clients do not retry.
    { stop() {
      if (!plane.isRestarting) return dns.close()
      dns.passOn()
      machine.forwarding?.afterHandOver(() => dns.drain())
    } },
    // It stops before the cluster, so the table that stays still has the nodes.
    clusterPorts,
    gatewayPolicy,
    ingress,
    exposures,
    { stop: () => tasks.health.close() },
    agents,
    new ContainerSupervisor({ ...base, containers, unit: tasks.unit }),
    policies,
    new LogCutter(base),
    new ImageCollector(base, tasks.images),
    obstacles,
    { start: () => mounts.start(), stop: () => mounts.close() },
    engines,
    new Reconciler({ ...base, tasks, egress, engines, changes, reconciler }),
    tunnelGso,
    new UnderlayFollower({ ...base, host, tasks, changes, onMoved: () => cluster.move() }),
    history,
    records.own,
    traffic,
    connections,
    flows,
    faults,
    { stop: startHeapCompaction() },
    { stop: startMallocTrim() },
    resumption,
    { stop: () => plane.publisher.freeze() },
    floating,
    moved,
    // It stops first, while the published ports still work. After a failed start, the addresses only expire.
    { start() {}, stop: () => holder.stop() },
  ]
  return {
    order,
    control: makeControl({
      cgroups, stats: new TaskStats(base, cgroups),
      ...base, host, changes, resumption, version, startedAt: new Date(clock.wallMs()).toISOString(),
      networks, vteps: new Vteps(base), dns, egress, ingress, reconciler, obstacles, tunnelGso, addresses,
      exposures, tasks, attachments, secrets, contentsOf, cluster, services, policies, history, faults, records, traffic,
      connections, containers, flows, kubernetes, lookups, floating, guestWarnings,
    }),
    engines,
    serveTaskSockets: serve => serveTaskSockets(base, serve),
    failed: tunnel.failed,
    alive: () => tunnel.datapath.alive(),
    statusText: () => plane.underlayFault === null ? '' : `waiting for the underlay address: ${plane.underlayFault}`,
    reload: fresh => {
      reload(config, log, tasks, fresh)
      reconciler.request()
    },
    confirmStart: () => machine.forwarding?.confirmStart(),
    canHandOver: () => machine.forwarding?.canHandOver ?? false,
    async prepareRestart() {
      machine.forwarding?.planRestart(config.timers.restartSeconds)
      await Promise.all([cluster.announceRestart(), holder.prepareRestart()])
    },
  }
}

function reload(config: Config, log: Log, tasks: Tasks, fresh: Config): void {
  const waiting = needsRestart({ ...config, node: { name: config.node.configuredName ?? config.node.name } }, fresh)
  if (waiting.length > 0) {
    log.warn({ settings: waiting.join(' ') }, 'changed settings require a daemon restart')
  }
  log.level = fresh.log.level
  Object.assign(config, { log: { ...config.log, level: fresh.log.level }, tasks: fresh.tasks, images: fresh.images,
    egress: { ...config.egress, mtu: fresh.egress.mtu } })
  tasks.streams.applyLogLimit()
  log.info('configuration reloaded')
}
