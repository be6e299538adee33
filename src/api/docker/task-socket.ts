// The Docker Engine API for a task that mounts /var/run/docker.sock.
import type { Log } from '../../base/log.ts'
import type { Control } from '../../daemon/control.ts'
import type { ServeDocker } from '../../daemon/runtime/tasks/docker-listeners.ts'
import { serveDockerApi } from './server.ts'

/** Each task has its own server, so it can exhaust only its own connection limit. */
export function taskServer(control: Control, log: Log): ServeDocker {
  return ({ access, fd, onRefused, task }) =>
    serveDockerApi({ socketPath: '/var/run/docker.sock', fd, access, onRefused, control, log: log.child({ task }) })
}
