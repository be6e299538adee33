// Mounts that work, but not as they do in Docker.
import { DOCKER_SOCKET_PATHS, DOCKER_VOLUMES, fullAccessWarning, isOwnSocketMount } from './docker-socket.ts'
import { cleanPath, type TaskMount } from './mounts.ts'

const DOCKER_ROOT = '/var/lib/docker'

export function mountWarnings(mounts: readonly Partial<TaskMount>[] = []): string[] {
  const hasSocket = mounts.some(({ source, type }) => type === 'bind' && DOCKER_SOCKET_PATHS.includes(source ?? ''))
  return mounts.flatMap(({ createSource, driverOptions, source, type }) => {
    const path = cleanPath((type === 'bind' ? source : driverOptions?.device) ?? '/')
    if (isOwnSocketMount({ source, type }) || (type === 'bind' && /^(?:\/var)?\/run\/tapmesh$/.test(path))) {
      const { advice, problem } = fullAccessWarning(path)
      return [`${problem}; ${advice}`]
    }
    if (!hasSocket && (path === '/var/run' || path === '/run')) {
      return [`mount of ${path}: it does not contain the Docker API of tapmesh; for that, mount /var/run/docker.sock`]
    }
    if (hasSocket && type === 'bind' && path === DOCKER_VOLUMES) {
      return [`mount of ${path}: it has the volumes of tapmesh only on nodes without that directory; on hosts that also `
        + 'have Docker, change the source to /var/lib/tapmesh/volumes']
    }
    return path !== DOCKER_ROOT && !path.startsWith(`${DOCKER_ROOT}/`) ? []
      : [`mount of ${path}: tapmesh keeps no containers, logs or volumes in ${DOCKER_ROOT}`
        + `${createSource ? '' : ', and the task is rejected on a node without that path'}; remove the mount`]
  })
}
