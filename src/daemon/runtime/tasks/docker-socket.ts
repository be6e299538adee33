// The file that a task gets when it mounts Docker's socket. Each task has a listening socket of its own, in a directory
// that only root can enter.
import { basename, dirname } from 'node:path'
import { AbsentError } from '../../../base/errors.ts'
import {
  DOCKER_API_LABEL, DOCKER_SOCKET_PATHS, fullAccessWarning, type FullAccessWarning, isDockerSocketMount,
} from '../../../cluster/services/spec/docker-socket.ts'
import type { TaskMount } from '../../../cluster/services/spec/mounts.ts'
import type { TaskOptions } from '../../../cluster/services/spec/task-options.ts'
import { canCopyListeners, openUnixListener } from '../../../kernel/socket/unix-listener.ts'
import type { Config } from '../../common/config.ts'
import type { TaskRecord } from '../../store/task-record.ts'
import { HOST_ROOT, isBelow, withoutLinks } from './rootfs.ts'

export const DOCKER_SOCKET_NAME = 'docker.sock'
/** Any user of the task may connect. */
const SOCKET_MODE = 0o666

export type DockerAccess = 'read-only' | 'full'
type Task = Pick<TaskOptions, 'dockerApi'>

/** null: the task has no socket of tapmesh. That includes tasks that an older release started. */
export function dockerAccessOf({ dockerApi }: Task): DockerAccess | null {
  return dockerApi === undefined || dockerApi === 'host' ? null : dockerApi
}

/** @param directory of the task */
export function dockerSocketOf(task: Task, directory: string): string | null {
  return dockerAccessOf(task) === null ? null : `${directory}/${DOCKER_SOCKET_NAME}`
}

/** @returns a listening descriptor for the task's shim, which the caller closes; undefined: the task needs none */
export function openDockerSocket(task: Task, directory: string): number | undefined {
  const path = dockerSocketOf(task, directory)
  return path === null ? undefined : openUnixListener(path, SOCKET_MODE)
}

/** @throws AbsentError */
export function checkDockerSocket(task: Task): void {
  if (dockerAccessOf(task) === null || canCopyListeners()) return
  throw new AbsentError('cannot mount /var/run/docker.sock: this node does not allow pidfd_getfd(2); '
    + 'run the task on a node with Linux 5.6 or later, on which kernel.yama.ptrace_scope is below 3')
}

/** If a Docker engine on this host would listen at `path`: that path, without links in its directory. */
export function engineSocketAt(path: string): string | null {
  if (basename(path) !== DOCKER_SOCKET_NAME) return null
  const directory = withoutLinks(HOST_ROOT, dirname(path))
  return DOCKER_SOCKET_PATHS.some(one => withoutLinks(HOST_ROOT, dirname(one)) === directory)
    ? `${directory}/${DOCKER_SOCKET_NAME}` : null
}

/** How to grant a task full access. */
export function writeAdvice({ container, service }: Pick<TaskRecord, 'container' | 'service'>): string {
  if (container !== undefined) return `recreate the container with the label ${DOCKER_API_LABEL}=full`
  return service === null ? 'run the task again with --docker-api full'
    : `give the service the option --docker-api full or the label ${DOCKER_API_LABEL}=full`
}

/**
 * The bind mounts that bypass the access level, because they contain the node's own socket, by whichever path. A
 * directory further up, such as "/" for a monitoring agent, counts only if the task is also meant to be read-only.
 */
export function fullAccessWarnings({ dockerApi, paths }: Pick<Config, 'dockerApi' | 'paths'>,
  task: Task & Readonly<{ mounts?: readonly TaskMount[] | undefined }>): FullAccessWarning[] {
  if (task.dockerApi === 'full') return []
  const resolved = (path: string): string => withoutLinks(HOST_ROOT, path) ?? path
  const socket = resolved(dockerApi.socket ?? `${paths.run}/${DOCKER_SOCKET_NAME}`)
  return (task.mounts ?? []).flatMap(mount => {
    const { source = '', type } = mount
    if (type !== 'bind' || (dockerAccessOf(task) !== null && isDockerSocketMount(mount))) return []
    const path = resolved(source)
    const isExposed = path === socket || path === resolved(paths.run)
      || (task.dockerApi === 'read-only' && isBelow(socket, path))
    return isExposed && dockerApi.enabled ? fullAccessWarning(source) : []
  })
}
