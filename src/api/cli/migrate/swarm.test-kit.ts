// A small Swarm in memory, with an engine for each node, beside real tapmesh daemons on the fake kernel. The operations of
// the nodes run in this process.
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { dirname } from 'node:path'
import { Readable } from 'node:stream'
import type { ExecutionContext } from 'ava'
import { NotFoundError, TapmeshError } from '../../../base/errors.ts'
import type { Client } from '../../client.ts'
import { addWorker, startTestDaemon, type TestDaemon } from '../../server/daemon.test-kit.ts'
import { type Engine, type EngineContainer, type EngineVolume, isRunning, type SwarmContent, type SwarmNetwork,
  type SwarmService, type SwarmSpec, type SwarmTask } from './engine.ts'
import type { Nodes } from './jobs.ts'
import { OPERATIONS } from './node/agent.ts'
import { SERVICE_ID_LABEL } from './node/host.ts'
import { makeRelay } from './node/secrets.ts'
import { runMigration, type RunOptions } from './run.ts'
import { FakeScheduler } from './scheduler.test-kit.ts'

const IMAGE_ID = 'sha256:1'

type ServiceOptions = Readonly<{
  /** The node of each slot; none: a global service. */
  on?: readonly string[]
  container?: Partial<SwarmSpec['TaskTemplate']['ContainerSpec']> & Record<string, unknown>
  network?: string
  stack?: string
  constraints?: string[]
  restart?: string
}>

export const volume = (Source: string) => ({ Mounts: [{ Type: 'volume', Source, Target: '/data' }] })

export const withImage = (spec: SwarmSpec, Image: string): SwarmSpec => ({ ...spec,
  TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Image } } })

const volumesOf = ({ Slot, Spec }: SwarmTask): string[] =>
  (Spec.ContainerSpec?.Mounts ?? [])
    .flatMap(({ Source, Type }) => (Type === 'volume' ? Source!.replace('{{.Task.Slot}}', String(Slot)) : []))

export class FakeSwarm extends FakeScheduler {
  readonly networks: SwarmNetwork[] = []
  readonly secrets: SwarmContent[] = []
  readonly configs: SwarmContent[] = []
  /** By the ID of a node. */
  readonly volumes = new Map<string, EngineVolume[]>()
  /** Containers that belong to no task. */
  readonly strays = new Map<string, EngineContainer[]>()
  /** By the name of an image: its ID, if that is no longer the one that containers have. */
  readonly imageIds = new Map<string, string>()
  readonly cluster: { DataPathPort: number; DefaultAddrPool?: string[] } = { DataPathPort: 1 }
  readonly directory: string
  readonly #contents = new Map<string, string>()

  constructor(directory: string, hosts: readonly string[], seed: number) {
    super(hosts, seed)
    this.directory = directory
    mkdirSync(directory, { recursive: true })
  }

  addVolume(host: string, Name: string, value: string, more: Partial<EngineVolume> = {}): void {
    const Mountpoint = `${this.directory}/${host}/${Name}/_data`
    mkdirSync(Mountpoint, { recursive: true })
    writeFileSync(`${Mountpoint}/value`, value)
    this.volumes.set(`swarm-${host}`, [...this.volumes.get(`swarm-${host}`) ?? [], { Name, Driver: 'local', Mountpoint,
      ...more }])
  }

  addSecret(Name: string, content: string) {
    this.secrets.push({ ID: `id-${Name}`, Spec: { Name } })
    this.#contents.set(`id-${Name}`, content)
    return { Secrets: [{ SecretID: `id-${Name}`, SecretName: Name, File: { Name, UID: '0', GID: '0', Mode: 0o444 } }] }
  }

  addService(Name: string, { constraints = [], container, network, on, restart, stack }: ServiceOptions): SwarmService {
    if (network !== undefined && !this.networks.some(one => one.Name === network)) {
      this.networks.push({ Id: `id-${network}`, Name: network, Driver: 'overlay', Scope: 'swarm',
        IPAM: { Config: [{ Subnet: `10.7.${this.networks.length}.0/24` }] } })
    }
    const service: SwarmService = { ID: `id-${Name}`, Version: { Index: 1 }, Spec: {
      Name,
      Labels: stack === undefined ? {} : { 'com.docker.stack.namespace': stack },
      Mode: on === undefined ? { Global: {} } : { Replicated: { Replicas: on.length } },
      EndpointSpec: { Ports: [] },
      TaskTemplate: { ContainerSpec: { Image: 'local/app:1', ...container }, Placement: { Constraints: constraints },
        Networks: network === undefined ? [] : [{ Target: `id-${network}` }],
        RestartPolicy: { Condition: restart ?? 'any' } },
    } }
    this.services.push(service)
    for (const [n, host] of (on ?? this.nodes.map(node => node.Description.Hostname)).entries()) {
      this.start(service, `swarm-${host}`, on && n + 1)
    }
    return service
  }

  removeService(service: SwarmService): void {
    this.services.splice(this.services.indexOf(service), 1)
    this.tasks = this.tasks.filter(({ ServiceID }) => ServiceID !== service.ID)
  }

  /** The options of a mount apply only to a new volume. */
  protected provide(task: SwarmTask, isScheduled: boolean): void {
    const { ID: pid, NodeID, Spec } = task
    for (const Name of isScheduled ? volumesOf(task) : []) {
      if (this.volumes.get(NodeID!)?.some(one => one.Name === Name)) continue
      const [, options = 'null'] = /"Options":(\{.*?\})/.exec(JSON.stringify(Spec)) ?? []
      this.addVolume(NodeID!.replace('swarm-', ''), Name, `${Name} of task ${pid}`, { Options: JSON.parse(options) })
    }
    for (const { SecretID, SecretName } of Spec.ContainerSpec?.Secrets ?? []) {
      const path = `${this.directory}/proc/${pid}/root/run/secrets/${SecretName}`
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, this.#contents.get(SecretID!)!)
      const fd = openSync(path, 'r')
      const [, mount] = /mnt_id:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))!
      closeSync(fd)
      writeFileSync(`${this.directory}/proc/${pid}/mountinfo`,
        `${mount} 1 0:1 /${SecretID} /run/secrets/${SecretName} ro\n`)
    }
  }

  engineOf(host: string): Engine {
    return {
      socketPath: `${this.directory}/docker.sock`,
      json: async <T>(path: string, body?: object) =>
        structuredClone(await this.#respond(`swarm-${host}`, path, body)) as T,
      stream: async path => Readable.from([Buffer.from(`docker.io/${/^\/images\/(.*)\/get$/.exec(path)![1]}`)]),
    }
  }

  async #respond(node: string, target: string, body?: object): Promise<unknown> {
    const { pathname, searchParams } = new URL(target, 'http://docker')
    const [, kind, id, action] = pathname.split('/')
    const service = this.services.find(({ ID }) => ID === id)
    if (kind === 'info')
      return { LoggingDriver: 'journald', Swarm: { NodeID: node, ControlAvailable: true, Cluster: this.cluster } }
    if (kind === 'images') {
      const name = pathname.slice('/images/'.length, -'/json'.length)
      if (this.imageHolders.get(name)?.includes(node) === false) throw new NotFoundError(target)
      return { Id: this.imageIds.get(name) ?? IMAGE_ID, Size: 1000 }
    }
    if (kind === 'distribution') throw new NotFoundError(target)
    if (kind === 'containers') return id === 'json' ? this.#containersOf(node) : { State: { Pid: Number(id) } }
    if (kind === 'volumes')
      return id ? this.volumes.get(node)!.find(({ Name }) => Name === id) : { Volumes: this.volumes.get(node) }
    if (kind === 'tasks') return this.#listTasks(JSON.parse(searchParams.get('filters') ?? '{}').service)
    if (id === undefined) return this[kind as 'nodes' | 'services' | 'networks' | 'secrets' | 'configs']
    if (kind === 'nodes') {
      const found = this.nodes.find(({ ID }) => ID === id)!
      return body === undefined ? found : this.setAvailability(found, (body as typeof found.Spec).Availability)
    }
    if (service === undefined) throw new NotFoundError(target)
    if (action === undefined) return service
    if (Number(searchParams.get('version')) !== service.Version.Index)
      throw new TapmeshError('TM_DOCKER', 'update out of sequence')
    return this.update(service, structuredClone(body) as SwarmSpec)
  }

  /** A withdrawn task runs until a client has seen it, so one that does not wait finds it running. */
  #listTasks(services: string[] | undefined): SwarmTask[] {
    const listed = this.tasks.filter(({ ServiceID }) => services?.includes(ServiceID) ?? true)
    if (services !== undefined)
      this.tasks = this.tasks.filter(task => !listed.includes(task) || task.DesiredState !== 'remove')
    return listed
  }

  #containersOf(node: string): EngineContainer[] {
    const ofTasks = this.tasks.filter(task => task.NodeID === node && isRunning(task)).map(task => ({
      Id: task.ID,
      Names: [`/${task.ServiceID}`],
      ImageID: IMAGE_ID,
      State: 'running',
      Labels: { [SERVICE_ID_LABEL]: task.ServiceID },
      Mounts: volumesOf(task).map(Name => ({ Type: 'volume', Name })),
    }))
    return [...ofTasks, ...this.strays.get(node) ?? []]
  }
}

/** Wraps each call of the command to a daemon or an engine. */
export type Intercept = <T>(what: string, call: () => Promise<T>) => Promise<T>

/** node1 is the manager, and the others are workers. */
export async function startBoth(t: ExecutionContext, hosts = ['node1', 'node2'], seed = 1) {
  const node1 = await startTestDaemon(t)
  await node1.client.initCluster({})
  const daemons: Record<string, TestDaemon> = { node1 }
  for (const host of hosts.slice(1)) daemons[host] = await addWorker(t, node1, host)
  const swarm = new FakeSwarm(`${node1.folder}/swarm`, hosts, seed)
  const migrate = async (options: Partial<RunOptions> = {}, intercept: Intercept = (_, call) => call()) => {
    const lines: string[] = []
    const report = (line: string): void => void lines.push(line)
    const clientOf = (host: string): Client => new Proxy(daemons[host]!.client, {
      get: (client, name: 'status') => (...args: []) =>
        intercept(
          `${host} ${(args[0] as { dryRun?: boolean } | undefined)?.dryRun ? 'check' : name} ${
            (args[0] as { name?: string } | undefined)?.name ?? args[0]
          }`,
          () => client[name](...args),
        ),
    })
    const engineOf = (host: string): Engine => {
      const { json, socketPath, stream } = swarm.engineOf(host)
      return { socketPath, stream,
        json: (path, body) => intercept(`${host} ${body ? 'updateSwarm' : 'get'} ${path}`, () => json(path, body)) }
    }
    const nodes: Nodes = {
      async run(operation, requests) {
        const failed = new AbortController()
        const results = await Promise.all([...requests].map(async ([node, request]) => {
          const client = clientOf(node.name)
          // As the removal of its job does, a failure on one node ends the wait of the others.
          const clusterVolumes = (
            all?: boolean,
          ) => (failed.signal.aborted ? Promise.reject(failed.signal.reason) : client.clusterVolumes(all))
          const host = { engine: engineOf(node.name), scratch: daemons[node.name]!.folder,
            proc: `${swarm.directory}/proc`,
            client: new Proxy(client, {
              get: (_, name) => (name === 'clusterVolumes' ? clusterVolumes : client[name as 'status']),
            }), progress: report }
          return [node,
            await (await OPERATIONS[operation]())(host, request as never).catch(error => failed.abort(error))] as const
        }))
        failed.signal.throwIfAborted()
        return new Map(results) as never
      },
      async withRelay(names, use) {
        const server = makeRelay(clientOf('node1'), names).listen(0, '127.0.0.1')
        await once(server, 'listening')
        await use({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }, '').finally(() => server.close())
      },
    }
    const error = await runMigration({ client: clientOf('node1'), engine: engineOf('node1'), nodes, report,
      lastingMs: 0 },
      { names: [], copyVolumes: [], onAdvice: () => {}, ignoreFirewall: false, rollback: false, dryRun: false,
        confirm: async () => {}, ...options })
      .then(() => '', ({ message }: Error) => message)
    return { output: lines.join('\n'), error }
  }
  /** The file "value" of a tapmesh volume. */
  const valueIn = async (host: string, name: string): Promise<string> =>
    readFileSync(`${(await daemons[host]!.client.volume(name)).mountpoint}/value`, 'utf8')
  /** The nodes of a tapmesh service, by slot. */
  const placesOf = async (name: string): Promise<(string | undefined)[]> =>
    (await node1.client.serviceTasks(name)).filter(({ desired }) => desired === 'running').map(({ node }) => node?.name)
  return { client: node1.client, daemons, swarm, migrate, placesOf, valueIn }
}
