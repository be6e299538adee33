// The Docker Engine API for clients on the host.
import { messageOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Config } from '../../daemon/common/config.ts'
import type { Control } from '../../daemon/control.ts'
import { serveDockerApi } from './server.ts'

/** The node works without this socket, so failing to listen does not stop the daemon. @returns closes it */
export async function serveHostSocket({ dockerApi, paths }: Config, control: Control, log: Log): Promise<() => unknown> {
  if (!dockerApi.enabled) return () => {}
  const socketPath = dockerApi.socket ?? `${paths.run}/docker.sock`
  try {
    return (await serveDockerApi({ socketPath, access: 'full', control, log })).close
  } catch (error) {
    log.error({ socket: socketPath, reason: messageOf(error) },
      'cannot serve the Docker API; set dockerApi.socket to another path, or dockerApi.enabled to false')
    return () => {}
  }
}
