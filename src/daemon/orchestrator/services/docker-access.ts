// Stores the Docker API access of every service that mounts Docker's socket, even the default. As with any option, that
// keeps its tasks off older nodes, which would mount the host's socket.
import { isDeepStrictEqual } from 'node:util'
import { dockerApiOf, refuseDockerApiLabel } from '../../../cluster/services/spec/docker-socket.ts'
import type { ServiceSpec, ServiceTemplate } from '../../../cluster/services/rows.ts'
import { hashedTaskOf, withIdentity } from '../../../cluster/services/service-codec.ts'

/** @throws UsageError */
export function withDockerAccess(task: ServiceTemplate, labels: ServiceSpec['labels'], before: ServiceSpec | undefined,
  needs: Parameters<typeof withIdentity>[2]): ServiceTemplate {
  refuseDockerApiLabel(labels, task.containerLabels)
  // The default is removed together with the mount.
  const isDefault = task.dockerApi === 'read-only' && before?.task.dockerApi !== undefined
  const dockerApi = dockerApiOf(isDefault ? { mounts: task.mounts } : task)
  // Scaling a service of an older release must not replace its tasks.
  const isUntouched = dockerApi === 'read-only' && before !== undefined && before.task.dockerApi === undefined
    && isDeepStrictEqual(hashedTaskOf(withIdentity(task, before.task, needs)), hashedTaskOf(before.task))
  return isUntouched ? task : { ...task, dockerApi }
}
