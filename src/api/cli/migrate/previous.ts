// The specification to which `docker service rollback` returns after a service has come back to Swarm: see restore.ts.
import { isDeepStrictEqual } from 'node:util'
import { networksOf, type SwarmSpec } from './engine.ts'
import type { Member } from './member.ts'
import { hasTemplate } from './outdated.ts'
import { hasAutomaticPorts, originalSpec, withRecord } from './record.ts'
import type { Swarm } from './swarm.ts'

export const startsFirst = ({ UpdateConfig }: SwarmSpec): boolean => UpdateConfig?.Order === 'start-first'

/** @returns the current specification if there was no other, or it cannot return; and a note on any difference */
export function previousFor(member: Member, swarm: Swarm): { spec: SwarmSpec; note?: string } {
  const { previous, record } = member
  const final = originalSpec(member.spec, record)
  if (previous === undefined) return { spec: final }
  const replicas = final.Mode.Replicated?.Replicas ?? 0
  // Other replicas would remove tasks, and other ports could lose a number that Swarm has chosen.
  const spec = { ...withRecord(previous, null), Mode: final.Mode,
    ...hasAutomaticPorts(record) && { EndpointSpec: final.EndpointSpec } }
  const portsOf = ({ EndpointSpec }: SwarmSpec): unknown => [EndpointSpec?.Mode ?? 'vip', EndpointSpec?.Ports ?? []]
  const placementOf = ({ TaskTemplate: { Placement } }: SwarmSpec): unknown => ({ Constraints: [], ...Placement })
  const kept = [
    ...isDeepStrictEqual(previous.Mode, final.Mode) ? [] : ['the current replicas'],
    ...isDeepStrictEqual(portsOf(spec), portsOf(previous)) ? [] : ['the current ports'],
  ]
  const isAlike = hasTemplate(spec.TaskTemplate, final)
  if (!isAlike || !isDeepStrictEqual([portsOf(spec), placementOf(spec)], [portsOf(final), placementOf(final)])) {
    const obstacle = obstacleOf(spec, final, swarm)
      ?? (replicas > 1 && record.idle?.length ? 'a slot that has no task could take the node of another' : null)
    if (obstacle !== null)
      return { spec: final, note: `its previous specification does not return, because ${obstacle}` }
    if (isAlike) {
      // Only then is it certain whether Swarm replaces a task.
      spec.TaskTemplate = { ...spec.TaskTemplate, ForceUpdate: (spec.TaskTemplate.ForceUpdate ?? 0) + 1 }
      kept.push('a forced update')
    }
    if (replicas > 1 && (spec.UpdateConfig?.Parallelism ?? 1) !== 1) {
      spec.UpdateConfig = { ...spec.UpdateConfig, Parallelism: 1 }
      kept.push('an update parallelism of 1')
    }
    if (replicas > 0 && startsFirst(final) && !startsFirst(spec)) {
      spec.UpdateConfig = { Parallelism: 1, ...spec.UpdateConfig, Order: 'start-first' }
      kept.push('the current update order')
    }
  } else {
    // To Swarm, a part that is empty differs from one that is absent.
    Object.assign(spec, { TaskTemplate: final.TaskTemplate, EndpointSpec: final.EndpointSpec })
  }
  return { spec, ...kept.length > 0 && { note: `its previous specification returns with ${kept.join(' and ')}` } }
}

function obstacleOf(previous: SwarmSpec, final: SwarmSpec, { configs, networks, secrets }: Swarm): string | null {
  const { Configs = [], Secrets = [] } = previous.TaskTemplate.ContainerSpec ?? {}
  const isWhole = Configs.every(({ ConfigID }) => configs.some(({ ID }) => ID === ConfigID))
    && Secrets.every(({ SecretID }) => secrets.some(({ ID }) => ID === SecretID))
    && networksOf(previous).every(({ Target }) => networks.some(({ Id }) => Id === Target))
  if (!isWhole) return 'one of its configs, secrets or networks was removed'
  const replicas = final.Mode.Replicated?.Replicas ?? 0
  const addressesOf = (spec: SwarmSpec): unknown => [networksOf(spec).map(({ Target }) => Target).sort(),
    spec.EndpointSpec?.Mode ?? 'vip',
    spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode !== 'host') === true]
  const hasTasks = replicas > (startsFirst(final) ? 0 : 1)
  if (hasTasks && !isDeepStrictEqual(addressesOf(previous), addressesOf(final))) {
    return 'it has other networks, and Swarm would change the VIPs of the running tasks'
  }
  const condition = final.TaskTemplate.RestartPolicy?.Condition ?? 'any'
  // Swarm watches the tasks that an update starts, and not those that it keeps.
  const isWatched = final.Mode.Global ? condition === 'none' : replicas > 0 && !startsFirst(final)
  if (isWatched && final.UpdateConfig?.FailureAction === 'rollback') {
    return 'Swarm would deploy it if a task failed at its start'
  }
  return condition !== 'any' && hasTasks ? 'a task that may complete would start twice'
    : null
}
