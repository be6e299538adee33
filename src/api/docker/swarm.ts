// The /swarm routes: inspect, create, join, leave and update the cluster.
import { ConflictError, UsageError } from '../../base/errors.ts'
import type { Control } from '../../daemon/control.ts'
import type { AddressSpec } from '../../daemon/orchestrator/membership/views.ts'
import { NS_PER_MS } from '../options/codecs.ts'
import { decode } from './body.ts'
import { DockerError } from './errors.ts'
import { isSet, versionIndex } from './query.ts'
import type { Context, Route } from './route.ts'
import { checkSpec, initRequest, joinRequest, NO_AUTOLOCK, swarmSpec, unsupported } from './swarm-spec.ts'
import { DEFAULT_POOL } from '../../cluster/networks/subnet-pool.ts'

/** Docker's name for every swarm. Clients send it when they mean none in particular. */
const ANY_NAME = ['', 'default']

/** Docker's ClusterInfo, which has no join tokens. @throws ConflictError in no cluster */
export function swarmView({ cluster }: Control) {
  const settings = cluster.settings()
  return {
    ID: settings.id, Version: { Index: settings.version }, CreatedAt: settings.createdAt, UpdatedAt: settings.updatedAt,
    Spec: {
      Name: settings.name, Labels: settings.labels,
      Orchestration: { TaskHistoryRetentionLimit: settings.taskHistory }, Raft: {}, Dispatcher: {},
      CAConfig: { NodeCertExpiry: settings.certificateLifeMs * NS_PER_MS },
      TaskDefaults: {}, EncryptionConfig: { AutoLockManagers: false },
    },
    TLSInfo: { TrustRoot: settings.authority }, RootRotationInProgress: false,
    DefaultAddrPool: settings.pool.ranges, SubnetSize: settings.pool.subnetSize, DataPathPort: cluster.dataPathPort,
  }
}

function inspect({ control }: Context) {
  const { cluster } = control
  return { ...swarmView(control),
    JoinTokens: { Worker: cluster.token('worker').token, Manager: cluster.token('manager').token } }
}

async function init(context: Context): Promise<string> {
  const { body, control: { cluster } } = context
  const request = decode(initRequest, body)
  const { Availability, DataPathPort, DefaultAddrPool, Spec, SubnetSize } = request
  if (request.AutoLockManagers) throw unsupported('AutoLockManagers', NO_AUTOLOCK)
  if (DataPathPort !== 0 && DataPathPort !== cluster.dataPathPort) {
    throw unsupported('DataPathPort', `this node uses port ${cluster.dataPathPort}; `
      + 'set underlay.port in the configuration file of each node instead')
  }
  checkSpec(Spec)
  const spec = {
    ...addressesOf(request, context), insecure: false, labels: Spec.Labels,
    name: ANY_NAME.includes(Spec.Name) ? undefined : Spec.Name,
    addressPool: DefaultAddrPool.length === 0 ? undefined : DefaultAddrPool, subnetSize: SubnetSize || undefined,
  }
  // The docker CLI sends its default subnet size with every request.
  const subnetSize = SubnetSize === DEFAULT_POOL.subnetSize ? undefined : spec.subnetSize
  const { cluster: { nodeId } } = request.ForceNewCluster
    ? await cluster.init({ ...spec, subnetSize, forceNewCluster: true })
    : await enter(context, () => cluster.init(spec))
  if (Availability === 'pause' || Availability === 'drain') await cluster.updateNode(nodeId, { availability: Availability })
  if (!request.ForceNewCluster) await provideIngress(context)
  return nodeId
}

/** A new swarm has its ingress network. After a failure, the first published port creates it or reports the cause. */
async function provideIngress({ control, log }: Context): Promise<void> {
  await control.provideIngress().catch(error => log.warn({ err: error }, 'failed to create the ingress network'))
}

async function join(context: Context): Promise<void> {
  const request = decode(joinRequest, context.body)
  const { Availability, JoinToken: token, RemoteAddrs: seeds } = request
  if (Availability === 'pause' || Availability === 'drain') {
    throw unsupported('Availability', 'only managers set it; join without it, '
      + `then run \`docker node update --availability ${Availability} NODE\` on a manager`)
  }
  if (context.control.cluster.view() !== null) throw alreadyInSwarm()
  await enter(context, () => context.control.cluster.join({ ...addressesOf(request, context), token, seeds }))
}

/** Runs `init` or `join`. Their responses have no field for warnings, so notices are logged. */
async function enter<T extends { notices?: string[] | undefined }>({ control: { cluster }, log }: Context,
  run: () => Promise<T>): Promise<T> {
  try {
    const result = await run()
    for (const notice of result.notices ?? []) log.warn({ notice }, 'notice for a Docker client')
    return result
  } catch (error) {
    if (!(error instanceof ConflictError) || cluster.view() === null) throw error
    throw alreadyInSwarm()
  }
}

/** Clients match the first sentence. */
function alreadyInSwarm(): DockerError {
  return new DockerError(503, 'This node is already part of a swarm. Run `docker swarm leave` first.')
}

/**
 * The port of ListenAddr is that of Swarm's manager API, which tapmesh does not have: nodes join through the gossip
 * port, and ManagerStatus.Addr reports that. Clients always send one, so it cannot be refused.
 */
function addressesOf(request: Record<'AdvertiseAddr' | 'DataPathAddr' | 'ListenAddr', string>, { log }: Context,
): AddressSpec {
  const [, host, port = '2377'] = /^(.*?)(?::(\d+))?$/s.exec(request.ListenAddr)!
  if (port !== '2377') log.warn({ port }, 'ignoring the port of ListenAddr; gossip uses mesh.port')
  const advertise = request.AdvertiseAddr.replace(/:2377$/, '') || undefined
  // A single-node swarm on loopback must work even if the configuration keeps the tunnels on another address.
  const anywhere = advertise?.startsWith('127.') === true ? advertise : undefined
  return { advertise, listen: ['', '0.0.0.0', '[::]'].includes(host!) ? anywhere : host,
    dataPath: request.DataPathAddr || undefined }
}

async function leave({ control: { cluster }, query }: Context): Promise<void> {
  const force = isSet(query, 'force')
  // `tapmesh leave` stops only the last manager, but Docker's users rely on this guard for every manager.
  if (!force && cluster.view()?.role === 'manager') {
    throw new DockerError(503, 'You are attempting to leave the swarm on a node that is participating as a manager. '
      + 'Demote it first, or use `--force`; if it is the last manager, leaving erases the cluster state.')
  }
  try {
    await cluster.leave(force)
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error
    throw new DockerError(503, cluster.view() === null ? 'This node is not part of a swarm' : error.message)
  }
}

async function update({ body, control: { cluster }, query }: Context): Promise<void> {
  const version = versionIndex(query, 'swarm')
  const spec = decode(swarmSpec, body)
  checkSpec(spec)
  if (isSet(query, 'rotateManagerUnlockKey')) throw unsupported('rotateManagerUnlockKey', NO_AUTOLOCK)
  const { name } = cluster.settings()
  if (![...ANY_NAME, name].includes(spec.Name)) throw new UsageError(`swarm "${name}" cannot be renamed`)
  await cluster.updateSettings({ version, labels: spec.Labels, rotateTokens: [
    ...isSet(query, 'rotateWorkerToken') ? ['worker' as const] : [],
    ...isSet(query, 'rotateManagerToken') ? ['manager' as const] : [],
  ] })
}

function unlock(): never {
  throw new ConflictError('swarm is not locked')
}

export const SWARM_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/swarm', reads: true, summary: 'Inspect the cluster', manager: 'inspect the swarm',
    handle: inspect },
  { method: 'POST', path: '/swarm/init', reads: false, summary: 'Initialize a cluster', slow: true, handle: init },
  { method: 'POST', path: '/swarm/join', reads: false, summary: 'Join a cluster', slow: true, handle: join },
  { method: 'POST', path: '/swarm/leave', reads: false, summary: 'Leave the cluster', slow: true, handle: leave },
  { method: 'POST', path: '/swarm/update', reads: false, summary: 'Change labels or rotate join tokens',
    manager: 'update the swarm', handle: update },
  { method: 'GET', path: '/swarm/unlockkey', reads: false, summary: 'Report that there is no unlock key',
    manager: 'view the unlock key', handle: () => ({ UnlockKey: '' }) },
  { method: 'POST', path: '/swarm/unlock', reads: false, summary: 'Report that the cluster is not locked',
    handle: unlock },
]
