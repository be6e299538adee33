// What `node promote`, `node demote` and `node update --role` share.
import type { Command } from 'commander'
import type { NodeView, UpdatedNodeView } from '../../client.ts'
import { reportingEndOfVoting } from '../cluster/voting.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { forEachName } from '../output.ts'
import { TWO_MANAGERS } from '../../../cluster/agreement/advice.ts'

/** Changes the role of each node, in the words of Docker. */
export async function changeRoles(command: Command, names: string[], role: NodeView['role']): Promise<void> {
  const client = clientOf(command)
  await forEachName(names, async name => {
    const before = await client.node(name)
    if (before.role === role && before.pendingRole === undefined) return `Node ${name} is already a ${role}.`
    reportUpdate(await reportingEndOfVoting(client, () => client.updateNode(before.id, { role })))
    return role === 'manager' ? `Node ${name} promoted to a manager in the cluster.`
      : `Manager ${name} demoted in the cluster.`
  })
  const managers = (await client.nodes()).filter(node => (node.pendingRole ?? node.role) === 'manager')
  if (managers.length === 2) complain(TWO_MANAGERS)
}

export function reportUpdate({ name, pendingRole, status, warnings = [] }: UpdatedNodeView): void {
  for (const warning of warnings) complain(warning)
  if (pendingRole === undefined) return
  complain(status === 'Ready'
    ? `node ${name} has not become a ${pendingRole} yet and keeps trying; check the log of its daemon`
    : `node ${name} is ${status.toLowerCase()}, and becomes a ${pendingRole} when it returns`)
}
