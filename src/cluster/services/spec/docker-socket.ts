// A bind mount of Docker's socket gives a task tapmesh's Docker API. These are the rules for its access level.
import { posix } from 'node:path'
import { UsageError } from '../../../base/errors.ts'
import { DOCKER_API_LEVELS } from './modes.ts'
import type { TaskMount } from './mounts.ts'
import type { TaskOptions } from './task-options.ts'

export const DOCKER_SOCKET_PATHS: readonly string[] = ['/var/run/docker.sock', '/run/docker.sock']
/** Agents such as Portainer's mount it beside the socket, to browse the volumes that the API lists. */
export const DOCKER_VOLUMES = '/var/lib/docker/volumes'
/** Docker's formats have no field for the `dockerApi` option, so this service label stands for it. */
export const DOCKER_API_LABEL = 'tapmesh.docker-api'

type Level = TaskOptions['dockerApi']
type Labels = Readonly<Record<string, string>>
type Task = Readonly<{ dockerApi?: Level; mounts?: readonly TaskMount[] | undefined }>

export function isDockerSocketMount({ source = '', type }: TaskMount): boolean {
  return type === 'bind' && DOCKER_SOCKET_PATHS.includes(posix.resolve('/', source))
}

/** Whether it mounts the socket on which a node serves the host, at its default path. */
export function isOwnSocketMount({ source = '', type }: Partial<TaskMount>): boolean {
  return type === 'bind' && /^(?:\/var)?\/run\/tapmesh\/docker\.sock$/.test(posix.resolve('/', source))
}

/**
 * A level applies to a mount of the node's own socket too: it becomes a mount of Docker's. Without a level, that mount
 * keeps the full access that it had in earlier releases.
 */
export function withSocketLevel<T extends Task>(task: T): T {
  const { dockerApi, mounts = [] } = task
  const applies = dockerApi !== undefined && dockerApi !== 'host' && !mounts.some(isDockerSocketMount)
  return !applies || !mounts.some(isOwnSocketMount) ? task
    : { ...task, mounts: mounts.map(one => isOwnSocketMount(one) ? { ...one, source: DOCKER_SOCKET_PATHS[0] } : one) }
}

export type FullAccessWarning = Readonly<{ problem: string; advice: string }>

export function fullAccessWarning(source: string): FullAccessWarning {
  return { problem: `the mount of ${source} gives full access to the Docker API of tapmesh, even if it is read-only`,
    advice: `mount only /var/run/docker.sock, which is read-only without the label ${DOCKER_API_LABEL}=full` }
}

/**
 * The level that applies to a task; undefined if it does not mount the socket.
 * @throws UsageError a level is set, but the socket is not mounted
 */
export function dockerApiOf({ dockerApi, mounts = [] }: Task): Level {
  if (mounts.some(isDockerSocketMount)) return dockerApi ?? 'read-only'
  if (dockerApi === undefined) return undefined
  throw new UsageError(`Docker API access is "${dockerApi}", but /var/run/docker.sock is not mounted; add a bind mount `
    + `of it, or ${dockerApi === 'read-only' ? 'omit --docker-api' : 'reset the access to "read-only"'}. `
    + 'The level cannot restrict a link to a socket, or a directory that contains one')
}

/** @throws UsageError the label is used where it does not set the option */
export function refuseDockerApiLabel(...labels: (Labels | undefined)[]): void {
  if (!labels.some(one => one?.[DOCKER_API_LABEL] !== undefined)) return
  throw new UsageError(`label ${DOCKER_API_LABEL} applies only as a service label from a stack file (deploy.labels) or `
    + 'a Docker client; move it there, or specify --docker-api')
}

/**
 * Turns the label of a service from a stack file or a Docker client into the option.
 * @throws UsageError
 */
export function splitDockerApiLabel(all: Labels): { labels: Record<string, string>; dockerApi: Level } {
  const { [DOCKER_API_LABEL]: value, ...labels } = all
  const dockerApi = DOCKER_API_LEVELS.find(level => level === value)
  if (dockerApi === value) return { labels, dockerApi }
  throw new UsageError(`label ${DOCKER_API_LABEL} is ${JSON.stringify(value)}; specify "read-only", "full" or "host"`)
}

/** The inverse of splitDockerApiLabel(). The default has no label. */
export function withDockerApiLabel(labels: Labels, { dockerApi = 'read-only' }: Task): Labels {
  const { [DOCKER_API_LABEL]: _, ...others } = labels
  return dockerApi === 'read-only' ? others : { ...others, [DOCKER_API_LABEL]: dockerApi }
}
