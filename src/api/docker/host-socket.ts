// The Docker Engine API for clients on the host.
import { resolve } from 'node:path'
import { ConflictError, messageOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Config } from '../../daemon/common/config.ts'
import type { Control } from '../../daemon/control.ts'
import { serveDockerApi } from './server.ts'

/** The node works without this socket, so failing to listen does not stop the daemon. @returns closes it */
export async function serveHostSocket(config: Config, control: Control, log: Log): Promise<() => unknown> {
  try {
    if (config.dockerApi.enabled) {
      return (await serveDockerApi({ socketPath: hostSocketPath(config), access: 'full', control, log })).close
    }
  } catch (error) {
    log.error({ reason: messageOf(error) },
      'cannot serve the Docker API; set dockerApi.socket to another path, or dockerApi.enabled to false')
  }
  return () => {}
}

/** @throws ConflictError if the default is the path of a Docker engine, which may only be stopped at the moment */
export function hostSocketPath({ docker, dockerApi, paths }: Config): string {
  if (dockerApi.socket !== undefined) return dockerApi.socket
  const path = resolve(paths.run, 'docker.sock')
  if (![resolve(docker.engine), '/run/docker.sock', '/var/run/docker.sock'].includes(path)) return path
  throw new ConflictError(`the default path ${path} belongs to the Docker engine`)
}
