// The handler of each route in api/routes.ts. Nothing is decided here.
import { execPlaceOf } from '../../daemon/runtime/tasks/exec-place.ts'
import { readTaskLog } from '../../daemon/runtime/tasks/log.ts'
import type { Control } from '../../daemon/control.ts'
import { makeMetrics } from '../metrics/metrics.ts'
import { METRICS_TYPE } from '../metrics/text.ts'
import { type RouteId, ROUTES } from '../routes.ts'
import { roleName, vtepRemove } from '../schema/schema.ts'
import { attach } from './attach.ts'
import { isJournal } from '../../cluster/services/migration-journal.ts'
import { checkServices } from './check-services.ts'
import { check, send } from '../http/http.ts'
import type { Handlers } from './router.ts'
import { createServices } from './service-batch.ts'
import { sendStream } from '../http/streams.ts'
import { pruneSystem } from '../system-prune.ts'
import { sendTaskLog } from './task-log.ts'

/** Those that may change something return only when that is on disk. */
export function makeHandlers(control: Control): Handlers {
  const handlers = Object.entries(plainHandlers(control)).map(([id, handler]) => {
    const route = ROUTES[id as RouteId]
    return [id, route.method === 'GET' || 'lines' in route ? handler
      : (...args: unknown[]) => control.durably(() => Reflect.apply(handler, undefined, args))]
  })
  return Object.fromEntries(handlers) as Handlers
}

function plainHandlers(control: Control): Handlers {
  const { applied, cluster, dns, doctor, faults, images, lb, secrets, services, tasks, trace, volumes } = control
  const metrics = makeMetrics(control)
  const createContent = (kind: 'secret' | 'config'): Handlers['createSecret'] => ({ data, ...input }) =>
    secrets.create(kind, { ...input, content: Buffer.from(data, 'base64'),
      replace: kind === 'config' && isJournal(input.name, data) })
  return {
    status: () => control.status(),
    ping: (spec, { signal }) => control.ping.echo(spec, signal),
    traffic: ({ node }) => control.traffic.read(node),
    stats: () => control.stats.list(),
    connections: query => control.connections.read(query),
    clusterFlows: query => control.flows.read(query),
    packets: (spec, { signal }) => control.packets.watch(spec, signal),
    metrics: async ({ response }) => send(response, 200, METRICS_TYPE, await metrics()),
    doctor: ({ signal }) => doctor.diagnose(signal),
    cleanUp: () => doctor.clean(),
    report: async ({ response, signal }) =>
      send(response, 200, 'application/octet-stream', await doctor.report(signal)),
    trace: ({ dropped, ...spec }, { signal }) => trace.follow({ ...spec, isDropped: dropped }, signal),
    whatIf: ({ network, packet }) => trace.whatIf(packet, network),

    faults: () => faults.list(),
    addFault: spec => applied(faults.add(spec)),
    removeFaults: () => applied(faults.removeAll()),
    removeFault: id => applied(faults.remove(id)),

    networks: () => control.networks(),
    createNetwork: body => {
      const { driver: _, encrypted, ...spec } = body
      return applied(control.createNetwork({ ...spec, ...encrypted === true && { encrypted } }))
    },
    exposeNetwork: (which, { pods, route }) => applied(control.exposeNetwork(which, route, pods)),
    hideNetwork: which => applied(control.hideNetwork(which)),
    pruneNetworks: spec => control.pruneNetworks(spec),
    network: which => control.network(which),
    removeNetwork: which => applied(control.removeNetwork(which)),
    networkServices: which => control.networkServices(which),
    connectTask: (which, spec) => applied(control.connectTask(which, spec)),
    disconnectTask: (which, { task }) => applied(control.disconnectTask(which, task)),
    hostPlan: () => control.hostPlan(),
    vteps: () => control.vteps(),
    addVtep: spec => applied(control.addVtep(spec)),
    removeVtep: (address, query) => applied(control.removeVtep(check(vtepRemove, { ...query, address }))),
    learned: () => control.learned(),
    fdbEntries: () => control.fdbEntries(),
    vtepEntries: () => control.vtepEntries(),

    tasks: () => tasks.list(),
    runTask: ({ secrets, configs, ...spec }) => applied(control.runTask(spec, { secrets, configs })),
    task: which => tasks.view(which),
    removeTask: (which, { force, volumes }) => applied(tasks.remove(which, force, volumes)),
    stopTask: (which, { graceMs }) => tasks.stop(which, graceMs),
    killTask: (which, { signal }) => tasks.signal(which, signal),
    execPlace: (which, { user }) => execPlaceOf(tasks.find(which), user),
    attachTask: (which, exchange) => attach(client => tasks.streams.attach(tasks.find(which), client), exchange),
    waitTask: (which, { signal }) => control.waitTask(which, signal),
    taskLog: (which, options, exchange) => sendTaskLog(control, readTaskLog, which, options, exchange),

    cluster: () => cluster.view(),
    initCluster: spec => cluster.init(spec),
    updateCluster: change => cluster.updateSettings({ ...change, rotateTokens: [] }),
    joinCluster: spec => cluster.join(spec),
    leaveCluster: ({ force }) => cluster.leave(force),
    joinToken: role => cluster.token(check(roleName, { role }).role),
    rotateJoinToken: role => cluster.rotateToken(check(roleName, { role }).role),
    backup: async exchange => sendStream(await control.backup(), exchange),
    rotateKeys: () => cluster.rotateKeys(),
    featureLevel: () => services.featureLevel(),
    setFeatureLevel: ({ max }) => services.setMaxLevel(max),
    nodes: () => cluster.nodes(),
    node: which => cluster.node(which),
    removeNode: (which, { force }) => cluster.removeNode(which, force),
    clusterVolumes: ({ all }) => cluster.volumes(all),
    nodeTasks: which => cluster.nodeTasks(which),
    updateNode: (which, change) => cluster.updateNode(which, change),
    pingNode: (which, { count }, { signal }) => cluster.ping(which, count, signal),
    peers: async ({ look }) => {
      if (look) await cluster.lookAtTunnels()
      return cluster.peers()
    },
    tables: () => applied(cluster.tables()),
    table: name => cluster.table(name),
    watchCluster: ({ signal }) => cluster.watch(signal),

    services: () => services.list(),
    createService: ({ pinned, ...input }) => services.create(input, pinned),
    createServices: body => createServices(services, body),
    checkServices: body => checkServices(services, body),
    service: which => services.get(which),
    removeService: (which, { version }) => services.remove(which, version),
    serviceTasks: which => services.tasks(which),
    updateService: (which, { version, ...change }) => services.update(which, change, version),
    replaceService: (which, { pinned, version, ...input }) => services.replace(which, input, version, pinned),
    rollBackService: (which, { version }) => services.rollback(which, version),
    rebalanceService: which => services.rebalance(which),
    serviceLogs: (which, spec, { signal }) => services.logs(which, spec, signal),

    floatingAddresses: () => control.floating.list(),
    createFloatingAddress: ({ address, ...wanted }) => control.floating.create(address, wanted),
    floatingAddress: which => control.floating.get(which),
    updateFloatingAddress: (which, change) => control.floating.update(which, change),
    removeFloatingAddress: (which, { force }) => control.floating.remove(which, force),

    policies: () => control.policies.list(),
    createPolicy: spec => control.policies.create(spec),
    policy: which => control.policies.get(which),
    replacePolicy: (which, { version, ...spec }) => control.policies.replace(which, spec, version),
    removePolicy: (which, { version }) => control.policies.remove(which, version),
    updateKubernetes: update => control.kubernetes.update(update),

    secrets: () => secrets.list('secret'),
    createSecret: createContent('secret'),
    secret: which => secrets.get('secret', which),
    removeSecret: which => secrets.remove('secret', which),
    configs: () => secrets.list('config'),
    createConfig: createContent('config'),
    config: which => secrets.config(which),
    removeConfig: which => secrets.remove('config', which),

    balanced: () => applied(lb.services()),
    lbRules: () => applied(lb.rules()),
    flows: ({ limit, service }) => lb.flows(service, limit),
    dnsNames: ({ task }) => dns.names(task),
    dnsWhy: spec => dns.why(spec),

    volumes: () => volumes.list(),
    createVolume: spec => volumes.create(spec),
    pruneVolumes: async spec => (await volumes.prune(spec)).names,
    volume: name => volumes.get(name),
    removeVolume: name => volumes.remove(name),
    exportVolume: (name, { force }, exchange) => sendStream(volumes.export(name, force, exchange.signal), exchange),
    importVolume: (name, archive, { signal }) => volumes.import(name, archive, signal),

    images: () => images.list(),
    pulls: () => images.pulls(),
    pullImage: ({ name }) => images.pull(name),
    loadImages: ({ path }) => images.load(path),
    removeImage: ({ force, name }) => images.remove(name, force),
    pruneImages: ({ all, ...filters }) => images.prune(all, filters),
    saveImages: ({ names }, exchange) => sendStream(images.save(names.split(',')), exchange),
    importImage: ({ changes, ...spec }, archive) =>
      images.import(archive, { ...spec, changes: changes ? changes.split('\n') : [] }),
    tagImage: ({ name, tag }) => images.tag(name, tag),
    imageHistory: ({ name }) => images.history(name),
    pruneSystem: spec => applied(pruneSystem(control, spec)),
    diskUsage: () => control.disk.usage(),
    logIn: login => images.login(login),
    shareLogin: ({ image }) => images.shareLogin(image),
    logOut: ({ registry }) => images.logout(registry),
  }
}
