// Names the task or service that a packet worker reports as filling a table.
import { groupOwner } from '../../../path/shares/owner.ts'
import type { Holder } from '../../../path/shares/usage.ts'
import { vtepText } from '../../../path/vtep-numbers.ts'
import type { Needs } from '../../network/parts.ts'
import { taskNumber } from '../../network/policy-tables/policies.ts'
import { staticEntries } from '../status/forwarding.ts'

export function holderName(parts: Needs<'config' | 'state' | 'plane'>, holder: Holder): string {
  const { plane, state } = parts
  if (holder.kind === 'vtep') return `a sender behind VTEP ${vtepText(holder.vtep)}`
  if (holder.kind === 'port') {
    const found = [...state.endpoints.values()].find(({ endpoint }) => endpoint.slot === holder.slot)
    return found === undefined ? 'the host or a removed task' : `task ${found.task.name}`
  }
  if (holder.kind === 'endpoint') {
    const found = staticEntries(parts).find(entry => entry.vni === holder.vni && entry.address === holder.address)
    if (found === undefined) return 'a sender that is not a current task'
    return found.origin === 'local' ? `task ${found.task}` : `task ${found.task} on ${found.node}`
  }
  if (holder.kind === 'service') {
    const found = plane.balancing.all.find(({ row }) => groupOwner(row.mark) === holder.owner)
    return found === undefined ? 'a removed service' : `service ${found.service.name}`
  }
  const found = state.tasks.list().find(({ id }) => groupOwner(taskNumber(id)) === holder.owner)
  return found === undefined ? 'a removed task' : `task ${found.name}`
}
