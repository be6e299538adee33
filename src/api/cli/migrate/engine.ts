// A client of a Docker engine's socket, and the parts of its objects that a migration reads.
import type { IncomingMessage } from 'node:http'
import { ApiError, NotFoundError, TapmeshError } from '../../../base/errors.ts'
import { readAtMost } from '../../../base/read-stream.ts'
import { ANSWER_OCTETS_MAX } from '../../http-client.ts'
import { request } from '../../node-http.ts'

export const ENGINE_SOCKET_PATH = '/run/docker.sock'
/** An engine is silent for minutes while it prepares the archive of a large image. */
const IDLE_MS_MAX = 600_000
const UPDATE_ATTEMPTS_MAX = 5
const DEFAULT_GRACE_NS = 10e9

export type Labels = Record<string, string>
export type SwarmPort = { Protocol: 'tcp' | 'udp'; TargetPort: number; PublishedPort?: number; PublishMode?: string }
export type SwarmMount = { Type: string; Source?: string; Target: string; ReadOnly?: boolean }

/** It has more fields, which are passed on unchanged. */
export type SwarmSpec = {
  Name: string
  Labels?: Labels
  Mode: { Replicated?: { Replicas: number }; Global?: object }
  Networks?: { Target: string }[]
  EndpointSpec?: { Mode?: string; Ports?: SwarmPort[] } | undefined
  UpdateConfig?: { Parallelism?: number; Order?: string; FailureAction?: string }
  TaskTemplate: {
    ContainerSpec?: {
      Image: string
      StopGracePeriod?: number
      Mounts?: SwarmMount[]
      Secrets?: { SecretID?: string; SecretName: string }[]
      Configs?: { ConfigID?: string; ConfigName: string }[]
    }
    Networks?: { Target: string }[]
    Placement?: { Constraints?: string[]; Platforms?: object[] }
    RestartPolicy?: { Condition?: string; MaxAttempts?: number }
    ForceUpdate?: number
  }
}

export type SwarmService = {
  ID: string
  Version: { Index: number }
  Spec: SwarmSpec
  PreviousSpec?: SwarmSpec
  Endpoint?: { Spec?: SwarmSpec['EndpointSpec']; Ports?: SwarmPort[] }
  UpdateStatus?: { State?: string; StartedAt?: string }
}

export type SwarmTask = {
  ID: string
  ServiceID: string
  NodeID?: string
  Slot?: number
  CreatedAt: string
  UpdatedAt?: string
  DesiredState: string
  Spec: SwarmSpec['TaskTemplate']
  Status: { State: string; Err?: string; ContainerStatus?: { ContainerID?: string } }
}

export type SwarmNode = {
  ID: string
  Version: { Index: number }
  Spec: { Labels?: Labels; Role: string; Availability: string }
  Description: { Hostname: string; Platform?: { Architecture: string; OS: string }; Engine?: { Labels?: Labels } }
  Status: { State: string; Addr?: string }
}

export type SwarmNetwork = {
  Id: string
  Name: string
  Driver: string
  Scope: string
  Ingress?: boolean
  Internal?: boolean
  Attachable?: boolean
  EnableIPv6?: boolean
  Labels?: Labels | null
  Options?: Labels | null
  IPAM?: { Driver?: string; Config?: { Subnet?: string; Gateway?: string }[] | null }
}

/** A secret or config. Only a config has `Data`. */
export type SwarmContent = {
  ID: string
  Spec: { Name: string; Labels?: Labels; Data?: string; Templating?: { Name?: string }; Driver?: { Name?: string } }
}

export type EngineVolume = {
  Name: string
  Driver: string
  Mountpoint: string
  Labels?: Labels | null
  Options?: Labels | null
}

export type EngineContainer = {
  Id: string
  Names: string[]
  ImageID?: string
  State: string
  Labels?: Labels | null
  Mounts?: { Type: string; Name?: string }[] | null
  NetworkSettings?: { Networks?: Record<string, unknown> | null }
}

export type Engine = Readonly<{
  socketPath: string
  /** Sends a POST request if there is a body. @throws NotFoundError, ApiError or TapmeshError */
  json: <T>(path: string, body?: object) => Promise<T>
  stream: (path: string) => Promise<AsyncIterable<Buffer>>
}>

/** Paths have no API version, so a specification that is read and written back loses no field. */
export function makeEngine(socketPath: string): Engine {
  const send = async (path: string, body?: object): Promise<IncomingMessage> => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const headers = { 'host': 'docker', 'content-type': 'application/json' }
      const sent = request({ socketPath, path, headers, agent: false, method: body === undefined ? 'GET' : 'POST' })
      sent.setTimeout(IDLE_MS_MAX, () => sent.destroy(new Error(`no response within ${IDLE_MS_MAX / 1000} s`)))
      sent.on('response', resolve).on('error', ({ message }) => {
        reject(new ApiError(`cannot reach the Docker engine at ${socketPath}: ${message}; start Docker, run as root, `
          + 'or specify --docker-socket', { socketPath }))
      })
      sent.end(body && JSON.stringify(body))
    })
    if (response.statusCode! < 300) return response
    const { message } = await bodyOf(response, socketPath) as { message?: string }
    const text = `the Docker engine refused ${path.split('?')[0]}: ${message}`
    throw response.statusCode === 404 ? new NotFoundError(text) : new TapmeshError('TM_DOCKER', text)
  }
  return {
    socketPath,
    json: async <T>(path: string, body?: object) => await bodyOf(await send(path, body), socketPath) as T,
    stream: path => send(path),
  }
}

async function bodyOf(response: IncomingMessage, socketPath: string): Promise<unknown> {
  const invalid = (): ApiError => new ApiError(`unexpected response from ${socketPath}: not a Docker engine`)
  const text = (await readAtMost(response, ANSWER_OCTETS_MAX, invalid)).toString()
  try {
    return JSON.parse(text || '{}')
  } catch {
    throw invalid()
  }
}

export const tasksOf = (engine: Engine, services: readonly string[]): Promise<SwarmTask[]> =>
  engine.json(`/tasks?filters=${encodeURIComponent(JSON.stringify({ service: services }))}`)

/** `change` gets the latest version, and returns its specification or null. Swarm writes versions too, so it may repeat. */
export async function updateObject<T extends SwarmNode | SwarmService>(engine: Engine, path: string,
  change: (object: T) => T['Spec'] | null | Promise<T['Spec'] | null>): Promise<void> {
  for (let attempt = 1;; attempt++) {
    const object = await engine.json<T>(path)
    const spec = await change(object)
    try {
      if (spec !== null) await engine.json(`${path}/update?version=${object.Version.Index}`, spec)
      return
    } catch (error) {
      if (attempt === UPDATE_ATTEMPTS_MAX || !String(error).includes('update out of sequence')) throw error
    }
  }
}

const ENDED_STATES = ['complete', 'shutdown', 'failed', 'rejected', 'remove']

/** The task of a node that was lost is "orphaned", and may still run. One that is withdrawn while it waits stays "pending". */
export const hasEnded = (task: SwarmTask): boolean =>
  ENDED_STATES.includes(task.Status.State) || (['new', 'pending'].includes(task.Status.State) && !isWanted(task))
export const isRunning = ({ Status }: SwarmTask): boolean => Status.State === 'running'
export const isWanted = ({ DesiredState }: SwarmTask): boolean => ['running', 'ready'].includes(DesiredState)
export const isJob = ({ Spec: { Mode } }: SwarmService): boolean => (Mode.Replicated ?? Mode.Global) === undefined

export const graceMsOf = ({ TaskTemplate }: SwarmSpec): number =>
  (TaskTemplate.ContainerSpec?.StopGracePeriod ?? DEFAULT_GRACE_NS) / 1e6

export const networksOf = ({ Networks, TaskTemplate }: SwarmSpec): { Target: string }[] =>
  TaskTemplate.Networks ?? Networks ?? []

export const namedVolumesOf = ({ TaskTemplate }: SwarmSpec): string[] =>
  (TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap((
    { Source, Type },
  ) => (Type === 'volume' && Source ? [Source] : []))

const hasWritableBind = ({ TaskTemplate }: SwarmSpec): boolean =>
  (TaskTemplate.ContainerSpec?.Mounts ?? [])
    .some(({ ReadOnly, Source = '', Type }) => Type === 'bind' && ReadOnly !== true && !Source.endsWith('.sock'))

/** Whether it matters on which node a task of this service runs. */
export const hasLocalData = (spec: SwarmSpec): boolean => namedVolumesOf(spec).length > 0 || hasWritableBind(spec)
