// Refuses task options that this node, or this kind of task, cannot apply.
import { UsageError } from '../../../base/errors.ts'
import { dockerApiOf, refuseDockerApiLabel } from '../../../cluster/services/spec/docker-socket.ts'
import { checkHostNetwork } from '../../../cluster/networks/host-network.ts'
import { checkLogging } from '../../../cluster/services/spec/log-options.ts'
import { refusePermittedLabel } from '../../../cluster/networks/permitted.ts'
import { checkCapabilities } from './capabilities.ts'
import { checkDockerSocket } from './docker-socket.ts'
import { initProgram } from './init.ts'
import { checkSysctls } from './sysctls.ts'
import type { TaskSpec } from './views.ts'

/** @throws UsageError or AbsentError */
export function checkOptions(spec: TaskSpec): void {
  const isContainer = spec.runtime === 'crun'
  if (spec.netns !== undefined && [spec.hosts, spec.dnsSearch, spec.dnsOptions].some(list => list?.length)) {
    throw new UsageError(`--host, --dns-search and --dns-option do not reach the processes in ${spec.netns}; `
      + 'configure them where that namespace was created')
  }
  if (spec.hostNetwork === true) checkHostNetwork(spec)
  const template = spec.contents?.find(({ isTemplate }) => isTemplate === true)
  if (template !== undefined) {
    throw new UsageError(`${template.kind} "${template.name}" is a template, which is rendered only for the tasks of a `
      + 'service; use `tapmesh service create`')
  }
  if (spec.init === true) initProgram()
  if (spec.service == null) refuseDockerApiLabel(spec.labels, spec.containerLabels)
  if (spec.service == null) refusePermittedLabel(spec.labels, spec.containerLabels)
  checkDockerSocket({ dockerApi: dockerApiOf(spec) })
  checkLogging(spec)
  checkCapabilities(spec)
  checkSysctls(spec, isContainer)
}
