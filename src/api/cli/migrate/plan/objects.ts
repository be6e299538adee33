// Plans the configs and secrets that services need before they start.
import type { Client, ContentCreate, NodeView } from '../../../client.ts'
import { isRunning, type Labels, type SwarmContent } from '../engine.ts'
import type { Member } from '../member.ts'
import type { HeldSecret } from '../node/secrets.ts'
import { STACK_LABEL, type Swarm } from '../swarm.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'

export type Scope = Readonly<{
  swarm: Swarm
  members: readonly Member[]
  hosts: readonly PairedHost[]
  /** The whole Swarm moves, including what no service uses. */
  isAll: boolean
}>

export function isInScope({ isAll, members }: Scope, labels: Labels | null | undefined): boolean {
  const stack = labels?.[STACK_LABEL]
  return isAll || (stack !== undefined && members.some(({ spec }) => spec.Labels?.[STACK_LABEL] === stack))
}

export async function planConfigs(scope: Scope, client: Client,
  { problems, steps }: Findings): Promise<ContentCreate[]> {
  const used = scope.members.flatMap(({ spec }) => spec.TaskTemplate.ContainerSpec?.Configs ?? []).map(one =>
    one.ConfigName
  )
  const existing = await client.configs()
  const configs: ContentCreate[] = []
  for (const { Spec: { Data: data = '', Labels: labels, Name: name, Templating } } of scope.swarm.configs) {
    if (!used.includes(name) && !isInScope(scope, labels)) continue
    if (!existing.some(one => one.name === name)) {
      steps.push(`copy config ${name}`)
      configs.push({ name, labels, data, templateDriver: Templating?.Name ? 'golang' : undefined })
    } else if (used.includes(name) && (await client.config(name)).data !== data) {
      problems.push(`config ${name}: tapmesh already has one with other content; run \`tapmesh config rm ${name}\``)
    }
  }
  return configs
}

/** A secret that tapmesh has already is read too, so that the daemon compares the two before anything changes. */
export function planSecrets(scope: Scope, existing: readonly string[],
  findings: Findings): Map<NodeView, HeldSecret[]> {
  const { notes, problems, steps } = findings
  const used = scope.members.flatMap(({ spec }) => spec.TaskTemplate.ContainerSpec?.Secrets ?? []).map(one =>
    one.SecretName
  )
  const held = new Map<NodeView, HeldSecret[]>()
  for (const secret of scope.swarm.secrets) {
    const { Driver, Labels: labels = {}, Name: name, Templating } = secret.Spec
    if (!used.includes(name) && !isInScope(scope, labels)) continue
    // A task has the output of the template or the driver, which may differ between tasks.
    const isDerived = Boolean(Templating?.Name || Driver?.Name)
    const holder = isDerived ? undefined : holderOf(secret, scope)
    if (holder !== undefined) {
      if (!existing.includes(name)) steps.push(`copy secret ${name}`)
      held.set(holder.node, [...held.get(holder.node) ?? [], { id: secret.ID, name, labels, container: holder.container,
        isPresent: existing.includes(name) }])
    } else if (!existing.includes(name)) {
      const option = Templating?.Name ? '--template-driver golang ' : ''
      ;(used.includes(name) ? problems : notes).push(`secret ${name}: ${
        isDerived ? 'it has a template or a driver'
          : 'no running task holds it'
      }, so it cannot be read; create it from its source with \`tapmesh secret create ${option}${name} FILE\``)
    }
  }
  return held
}

/** A manager is preferred, because it needs no relay. */
function holderOf({ ID }: SwarmContent, { hosts, swarm }: Scope): { node: NodeView; container: string } | undefined {
  const holders = swarm.tasks
    .filter(task =>
      isRunning(task) && task.DesiredState === 'running'
      && task.Spec.ContainerSpec?.Secrets?.some(one => one.SecretID === ID)
    )
    .flatMap(({ NodeID, Status }) =>
      hosts.filter(host => host.swarm.ID === NodeID).map(({ node }) => ({ node,
        container: Status.ContainerStatus!.ContainerID! })
      )
    )
  return holders.find(({ node }) => node.role === 'manager') ?? holders[0]
}
