// Mounts that work, but not as they do in Docker.
import { cleanPath, type TaskMount } from './mounts.ts'

const DOCKER_ROOT = '/var/lib/docker'

export function mountWarnings(mounts: readonly Partial<TaskMount>[] = []): string[] {
  return mounts.flatMap(({ createSource, driverOptions, source, type }) => {
    const path = cleanPath((type === 'bind' ? source : driverOptions?.device) ?? '/')
    return path !== DOCKER_ROOT && !path.startsWith(`${DOCKER_ROOT}/`) ? []
      : [`mount of ${path}: tapmesh keeps no containers, logs or volumes in ${DOCKER_ROOT}`
        + `${createSource ? '' : ', and the task is rejected on a node without that path'}; remove the mount`]
  })
}
