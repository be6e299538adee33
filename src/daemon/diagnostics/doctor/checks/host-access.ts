// Networks that this host should reach and cannot.
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'host-access'
/** The CNI plugin sets it on the tasks that it creates. */
const CNI_LABEL = 'tapmesh.cni'

export const hostAccess: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, parts.status.networks.flatMap(({ exposure, id, name }): Problem[] => {
    const mend = `tapmesh network expose ${exposure?.route === true ? '--route ' : ''}${name}`
    if (exposure !== undefined) {
      return exposure.error === null ? []
        : [{ text: `host access to network ${name} does not work: ${exposure.error}`, mend, severity: 'error' }]
    }
    const hasPods = [...parts.state.endpointsIn(id).values()].some(({ task }) => CNI_LABEL in task.labels)
    return !hasPods ? [] : [{ mend, text: `network ${name} has CNI containers, but this host cannot reach them: `
      + 'probes, Kubernetes Services and mapped ports fail' }]
  })),
}
