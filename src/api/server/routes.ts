// The routes of the API: what is asked, checked by schema.ts, and which ability of the daemon
// answers it. One line a route; nothing is decided here.
import type { IncomingMessage, ServerResponse } from 'node:http'
import findMyWay from 'find-my-way'
import { NotFoundError } from '../../base/errors.ts'
import type { DnsControl } from '../../daemon/dns/views.ts'
import type { DoctorControl } from '../../daemon/doctor/views.ts'
import type { FaultControl } from '../../daemon/faults/views.ts'
import type { ImageControl } from '../../daemon/images/views.ts'
import type { LbControl } from '../../daemon/lb/views.ts'
import type { ClusterControl } from '../../daemon/membership/views.ts'
import type { PacketControl } from '../../daemon/packets/views.ts'
import type { SecretControl } from '../../daemon/secrets/views.ts'
import type { ServiceControl } from '../../daemon/services/views.ts'
import { readTaskLog } from '../../daemon/tasks/log.ts'
import type { TraceControl } from '../../daemon/trace/views.ts'
import type { Control } from '../../daemon/views.ts'
import type { VolumeControl } from '../../daemon/volumes/views.ts'
import { makeMetrics } from '../metrics/metrics.ts'
import { METRICS_TYPE } from '../metrics/text.ts'
import { faultAdd } from '../schema/fault.ts'
import {
  clusterInit, clusterJoin, clusterLeave, contentCreate, dnsNames, dnsWhy, echoTo, imageLoad, imagePrune, imagePull, imageRemove,
  lbFlows, networkConnect, networkCreate, networkDisconnect, networkPrune, nodePing, nodeRemove, nodeUpdate, nothing, packetsWatch, peersAsked,
  registryLogin, registryLogout, registryShare, roleName, taskExec, taskKill,
  taskLogs, taskRemove, taskRun, taskStop, trafficOf, volumeCreate, volumePrune, vtepAdd, vtepOfNetwork, vtepRemove,
} from '../schema/schema.ts'
import {
  serviceCreate, serviceLogs, serviceRemove, serviceReplace, servicesCheck, serviceUpdate, serviceVersion,
} from '../schema/service.ts'
import { traceFollow, traceWhatIf } from '../schema/trace.ts'
import { attach } from './attach.ts'
import { checkServices } from './check-services.ts'
import {
  answer, check, type Handler, disableTimeout, MethodError, METHODS, type On, plain, sendLines, withBody,
  withQuery,
} from './http.ts'
import { sendTaskLog } from './task-log.ts'

/** Longest network, task or VTEP in a path: ids have 64 digits. */
export const PARAM_LENGTH_MAX = 128

export type Routes = {
  /** @throws what the daemon throws, UsageError, NotFoundError: nothing has been answered then */
  handle(request: IncomingMessage, response: ServerResponse, signal: AbortSignal): Promise<void>
}
export function makeRoutes(control: Control): Routes {
  const router = findMyWay({ maxParamLength: PARAM_LENGTH_MAX })
  addRoutes((method, path, handler) => {
    // The router is only asked to find; the handler is then called with the whole exchange.
    router.on(method, path, () => {}, handler)
  }, control)
  return { handle: (request, response, signal) => dispatch(router, request, response, signal) }
}

/** All routes of the API. */
export function addRoutes(on: On, control: Control): void {
  on('GET', '/v1/status', plain(() => control.status()))
  addTraffic(on, control)
  addFaults(on, control.faults)
  addPackets(on, control.packets)
  addMetrics(on, makeMetrics(control))
  addDoctor(on, control.doctor)
  addTrace(on, control.trace)
  addNetworks(on, control)
  addTables(on, control)
  addTasks(on, control)
  addTaskStreams(on, control)
  addCluster(on, control.cluster)
  addServices(on, control.services)
  addContents(on, control.secrets)
  addLb(on, control.lb)
  addDns(on, control.dns)
  addVolumes(on, control.volumes)
  addImages(on, control.images)
}

async function dispatch(
  router: findMyWay.Instance<findMyWay.HTTPVersion.V1>,
  request: IncomingMessage, response: ServerResponse, signal: AbortSignal,
): Promise<void> {
  const method = (request.method ?? 'GET') as typeof METHODS[number]
  const url = request.url ?? '/'
  const found = router.find(method, url)
  if (found === null) {
    const path = url.split('?')[0]
    const others = METHODS.filter(other => other !== method && router.find(other, url) !== null)
    if (others.length === 0) throw new NotFoundError(`no such API route: ${method} ${path}`)
    response.setHeader('allow', others.join(', '))
    throw new MethodError(`method ${method} not allowed; ${path} supports ${others.join(' and ')}`)
  }
  const { searchParams: query } = found
  const params = found.params as Record<string, string>
  await (found.store as Handler).run({ request, response, params, query, signal })
}

function addTraffic(on: On, { ping, traffic }: Pick<Control, 'ping' | 'traffic'>): void {
  on('GET', '/v1/ping', withQuery(echoTo, async (spec, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await ping.echo(spec, exchange.signal))
  }))
  on('GET', '/v1/traffic', withQuery(trafficOf, async ({ node }, { response }) => {
    answer(response, 200, await traffic.read(node))
  }))
}

function addPackets(on: On, packets: PacketControl): void {
  on('POST', '/v1/packets', withBody(packetsWatch, (spec, exchange) =>
    sendLines(exchange, packets.watch(spec, exchange.signal))))
}

function addMetrics(on: On, metrics: () => Promise<string>): void {
  on('GET', '/v1/metrics', withQuery(nothing, async (_, { response }) => {
    const text = await metrics()
    response.writeHead(200, { 'content-type': METRICS_TYPE, 'content-length': Buffer.byteLength(text) }).end(text)
  }))
}

function addDoctor(on: On, doctor: DoctorControl): void {
  on('GET', '/v1/doctor', withQuery(nothing, async (_, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await doctor.diagnose(exchange.signal))
  }))
  on('POST', '/v1/doctor/clean', withBody(nothing, async (_, { response }) => {
    answer(response, 200, await doctor.clean())
  }))
  on('GET', '/v1/report', withQuery(nothing, async (_, exchange) => {
    disableTimeout(exchange)
    const octets = await doctor.report(exchange.signal)
    exchange.response.writeHead(200, { 'content-type': 'application/octet-stream', 'content-length': octets.length }).end(octets)
  }))
}

function addTrace(on: On, trace: TraceControl): void {
  on('POST', '/v1/trace', withBody(traceFollow, async ({ dropped, ...spec }, exchange) =>
    sendLines(exchange, trace.follow({ ...spec, isDropped: dropped }, exchange.signal))))
  on('POST', '/v1/trace/what-if', withBody(traceWhatIf, async ({ network, packet }, { response }) => {
    answer(response, 200, await trace.whatIf(packet, network))
  }))
}

function addNetworks(on: On, control: Control): void {
  on('GET', '/v1/networks', plain(() => control.networks()))
  on('POST', '/v1/networks', withBody(networkCreate, async (body, { response }) => {
    const { name, subnet, gateway, vni, mtu, labels, attachable, internal, encrypted } = body
    answer(response, 201, await control.createNetwork(
      { name, subnet, gateway, vni, mtu, labels, attachable, internal, ...encrypted === true && { encrypted } }))
  }))
  on('POST', '/v1/networks/prune', withBody(networkPrune, async (spec, { response }) => {
    answer(response, 200, await control.pruneNetworks(spec))
  }))
  on('GET', '/v1/networks/:network', plain(({ network }) => control.network(network)))
  on('DELETE', '/v1/networks/:network', plain(({ network }) => control.removeNetwork(network), 204))
  on('GET', '/v1/networks/:network/services',
    plain(({ network }) => control.networkServices(network)))
  on('POST', '/v1/networks/:network/connect', withBody(networkConnect, async (spec, exchange) => {
    const view = await control.connectTask(exchange.params.network ?? '', spec)
    answer(exchange.response, 200, view)
  }))
  on('POST', '/v1/networks/:network/disconnect',
    withBody(networkDisconnect, async ({ task }, exchange) => {
      const view = await control.disconnectTask(exchange.params.network ?? '', task)
      answer(exchange.response, 200, view)
    }))
}

function addTables(on: On, control: Control): void {
  on('GET', '/v1/vteps', plain(() => control.vteps()))
  on('POST', '/v1/vteps', withBody(vtepAdd, async (spec, { response }) => {
    answer(response, 201, await control.addVtep(spec))
  }))
  on('DELETE', '/v1/vteps/:address', withQuery(vtepOfNetwork, async (query, exchange) => {
    await control.removeVtep(check(vtepRemove, { ...query, address: exchange.params.address }))
    answer(exchange.response, 204)
  }))
  on('GET', '/v1/fdb', plain(() => control.learned()))
}

function addTasks(on: On, control: Control): void {
  on('GET', '/v1/tasks', plain(() => control.tasks()))
  on('POST', '/v1/tasks', withBody(taskRun, async ({ secrets, configs, ...spec }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 201, await control.runTask(spec, { secrets, configs }))
  }))
  on('GET', '/v1/tasks/:task', plain(({ task }) => control.task(task)))
  on('DELETE', '/v1/tasks/:task', withQuery(taskRemove, async ({ force, volumes }, exchange) => {
    await control.removeTask(exchange.params.task ?? '', force, volumes)
    answer(exchange.response, 204)
  }))
  on('POST', '/v1/tasks/:task/stop', withBody(taskStop, async ({ graceMs }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await control.stopTask(exchange.params.task ?? '', graceMs))
  }))
  on('POST', '/v1/tasks/:task/kill', withBody(taskKill, async ({ signal }, exchange) => {
    await control.killTask(exchange.params.task ?? '', signal)
    answer(exchange.response, 204)
  }))
}

function addTaskStreams(on: On, control: Control): void {
  on('GET', '/v1/tasks/:task/exec', withQuery(taskExec, async ({ user }, { params, response }) => {
    answer(response, 200, control.execPlace(params['task'] ?? '', user))
  }))
  on('POST', '/v1/tasks/:task/attach', withQuery(nothing, (_, exchange) => attach(control, exchange)))
  on('GET', '/v1/tasks/:task/wait', withQuery(nothing, async (_, exchange) => {
    disableTimeout(exchange)
    const view = await control.waitTask(exchange.params.task ?? '', exchange.signal)
    answer(exchange.response, 200, view)
  }))
  on('GET', '/v1/tasks/:task/logs', withQuery(taskLogs, (options, exchange) =>
    sendTaskLog(control, readTaskLog, options, exchange)))
}

function addCluster(on: On, cluster: ClusterControl): void {
  addLife(on, cluster)
  addSecrets(on, cluster)
  addNodes(on, cluster)
  addInsight(on, cluster)
}

function addLife(on: On, cluster: ClusterControl): void {
  on('GET', '/v1/cluster', plain(() => cluster.view()))
  on('POST', '/v1/cluster/init', withBody(clusterInit, async (spec, { response }) => {
    answer(response, 201, await cluster.init(spec))
  }))
  on('POST', '/v1/cluster/join', withBody(clusterJoin, async (spec, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 201, await cluster.join(spec))
  }))
  on('POST', '/v1/cluster/leave', withBody(clusterLeave, async ({ force }, { response }) => {
    await cluster.leave(force)
    answer(response, 204)
  }))
}

function addSecrets(on: On, cluster: ClusterControl): void {
  on('GET', '/v1/cluster/tokens/:role', plain(params =>
    cluster.token(check(roleName, params).role)))
  on('POST', '/v1/cluster/tokens/:role/rotate', withBody(nothing, async (_, exchange) => {
    const { role } = check(roleName, exchange.params)
    answer(exchange.response, 200, await cluster.rotateToken(role))
  }))
  on('POST', '/v1/cluster/keys/rotate', withBody(nothing, async (_, { response }) => {
    answer(response, 200, await cluster.rotateKeys())
  }))
}

function addNodes(on: On, cluster: ClusterControl): void {
  on('GET', '/v1/nodes', plain(() => cluster.nodes()))
  on('GET', '/v1/nodes/:node', plain(({ node }) => cluster.node(node ?? '')))
  on('DELETE', '/v1/nodes/:node', withQuery(nodeRemove, async ({ force }, exchange) => {
    await cluster.removeNode(exchange.params.node ?? '', force)
    answer(exchange.response, 204)
  }))
  on('GET', '/v1/nodes/:node/tasks', plain(({ node }) => cluster.nodeTasks(node ?? '')))
  on('POST', '/v1/nodes/:node/update', withBody(nodeUpdate, async (change, exchange) => {
    answer(exchange.response, 200, await cluster.updateNode(exchange.params.node ?? '', change))
  }))
  on('GET', '/v1/nodes/:node/ping', withQuery(nodePing, async ({ count }, exchange) => {
    disableTimeout(exchange)
    const view = await cluster.ping(exchange.params.node ?? '', count, exchange.signal)
    answer(exchange.response, 200, view)
  }))
}

function addInsight(on: On, cluster: ClusterControl): void {
  on('GET', '/v1/peers', withQuery(peersAsked, async ({ look }, { response }) => {
    if (look) await cluster.lookAtTunnels()
    answer(response, 200, cluster.peers())
  }))
  on('GET', '/v1/cluster/tables', plain(() => cluster.tables()))
  on('GET', '/v1/cluster/tables/:table', plain(({ table }) => cluster.table(table ?? '')))
  on('GET', '/v1/cluster/watch', withQuery(nothing, (_, exchange) =>
    sendLines(exchange, cluster.watch(exchange.signal))))
}

function addServices(on: On, services: ServiceControl): void {
  on('GET', '/v1/services', plain(() => services.list()))
  on('POST', '/v1/services', withBody(serviceCreate, async (input, exchange) => {
    disableTimeout(exchange) // an image may be pulled
    answer(exchange.response, 201, await services.create(input))
  }))
  on('POST', '/v1/services/check', withBody(servicesCheck, async (body, { response }) => {
    answer(response, 200, { problems: await checkServices(services, body) })
  }))
  on('GET', '/v1/services/:service', plain(({ service }) => services.get(service ?? '')))
  on('DELETE', '/v1/services/:service', withQuery(serviceRemove, async ({ version }, { params, response }) => {
    answer(response, 200, await services.remove(params.service ?? '', version))
  }))
  on('GET', '/v1/services/:service/tasks', plain(({ service }) => services.tasks(service ?? '')))
  on('POST', '/v1/services/:service/update', withBody(serviceUpdate, async ({ version, ...change }, exchange) => {
    disableTimeout(exchange)
    const which = exchange.params.service ?? ''
    answer(exchange.response, 200, await services.update(which, change, version))
  }))
  on('POST', '/v1/services/:service/replace', withBody(serviceReplace, async ({ version, ...input }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await services.replace(exchange.params.service ?? '', input, version))
  }))
  on('POST', '/v1/services/:service/rollback', withBody(serviceVersion, async ({ version }, exchange) => {
    answer(exchange.response, 200, await services.rollback(exchange.params.service ?? '', version))
  }))
  on('POST', '/v1/services/:service/rebalance', withBody(nothing, async (_, { params, response }) => {
    answer(response, 200, services.rebalance(params.service ?? ''))
  }))
  on('GET', '/v1/services/:service/logs', withQuery(serviceLogs, (spec, exchange) => {
    const { service = '' } = exchange.params
    return sendLines(exchange, services.logs(service, spec, exchange.signal))
  }))
}

function addContents(on: On, secrets: SecretControl): void {
  const create = (kind: 'secret' | 'config') =>
    withBody(contentCreate, async ({ data, keep, labels, name }, { response }) => {
      const content = Buffer.from(data, 'base64')
      answer(response, 201, await secrets.create(kind, { name, labels, content, keep }))
    })
  on('GET', '/v1/secrets', plain(() => secrets.list('secret')))
  on('POST', '/v1/secrets', create('secret'))
  on('GET', '/v1/secrets/:secret', plain(({ secret }) => secrets.get('secret', secret ?? '')))
  on('DELETE', '/v1/secrets/:secret', plain(({ secret }) => secrets.remove('secret', secret ?? ''), 204))
  on('GET', '/v1/configs', plain(() => secrets.list('config')))
  on('POST', '/v1/configs', create('config'))
  on('GET', '/v1/configs/:config', plain(({ config }) => secrets.config(config ?? '')))
  on('DELETE', '/v1/configs/:config', plain(({ config }) => secrets.remove('config', config ?? ''), 204))
}

function addLb(on: On, lb: LbControl): void {
  on('GET', '/v1/lb/services', plain(() => lb.services()))
  on('GET', '/v1/lb/rules', plain(() => lb.rules()))
  on('GET', '/v1/lb/flows', withQuery(lbFlows, async ({ service, limit }, { response }) => {
    answer(response, 200, lb.flows(service, limit))
  }))
}

function addFaults(on: On, faults: FaultControl): void {
  on('GET', '/v1/faults', plain(() => faults.list()))
  on('POST', '/v1/faults', withBody(faultAdd, async (spec, { response }) => {
    answer(response, 201, faults.add(spec))
  }))
  on('DELETE', '/v1/faults', plain(() => faults.removeAll()))
  on('DELETE', '/v1/faults/:fault', plain(({ fault }) => faults.remove(fault ?? ''), 204))
}

function addDns(on: On, dns: DnsControl): void {
  on('GET', '/v1/dns/names', withQuery(dnsNames, async ({ task }, { response }) => {
    answer(response, 200, dns.names(task))
  }))
  on('GET', '/v1/dns/why', withQuery(dnsWhy, async (spec, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await dns.why(spec))
  }))
}

function addVolumes(on: On, volumes: VolumeControl): void {
  on('GET', '/v1/volumes', plain(() => volumes.list()))
  on('POST', '/v1/volumes', withBody(volumeCreate, async (spec, { response }) => {
    answer(response, 201, await volumes.create(spec))
  }))
  on('POST', '/v1/volumes/prune', withBody(volumePrune, async (spec, { response }) => {
    answer(response, 200, await volumes.prune(spec))
  }))
  on('GET', '/v1/volumes/:volume', plain(({ volume }) => volumes.get(volume ?? '')))
  on('DELETE', '/v1/volumes/:volume', plain(({ volume }) => volumes.remove(volume ?? ''), 204))
}

function addImages(on: On, images: ImageControl): void {
  on('GET', '/v1/images', plain(() => images.list()))
  on('GET', '/v1/images/pulls', plain(() => images.pulls()))
  on('POST', '/v1/images/pull', withBody(imagePull, async ({ name }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await images.pull(name))
  }))
  on('POST', '/v1/images/load', withBody(imageLoad, async ({ path }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await images.load(path))
  }))
  on('POST', '/v1/images/remove', withBody(imageRemove, async ({ force, name }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await images.remove(name, force))
  }))
  on('POST', '/v1/images/prune', withBody(imagePrune, async ({ all }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await images.prune(all))
  }))
  on('POST', '/v1/registries/login', withBody(registryLogin, async (login, exchange) => {
    disableTimeout(exchange)
    await images.login(login)
    answer(exchange.response, 204)
  }))
  on('POST', '/v1/registries/share', withBody(registryShare, async ({ image }, exchange) => {
    disableTimeout(exchange)
    answer(exchange.response, 200, await images.shareLogin(image))
  }))
  on('POST', '/v1/registries/logout', withBody(registryLogout, async ({ registry }, { response }) => {
    await images.logout(registry)
    answer(response, 204)
  }))
}
