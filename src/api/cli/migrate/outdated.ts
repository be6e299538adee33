// Finds the running tasks of a Swarm service that are not what its specification describes, as after a paused update.
import { isDeepStrictEqual } from 'node:util'
import { isRunning, type SwarmService, type SwarmSpec, type SwarmTask } from './engine.ts'

/** Swarm keeps a task whose node meets a new placement. The API shows `Runtime` only for the service. */
const replacingPart = (template: SwarmSpec['TaskTemplate']): object => ({ ...template, Placement: null, Runtime: null })

/** Those that Swarm would replace if its update continued. */
export function outdatedTasks(service: SwarmService, all: readonly SwarmTask[]): SwarmTask[] {
  const wanted = replacingPart(service.Spec.TaskTemplate)
  return all.filter(task => task.ServiceID === service.ID && task.DesiredState === 'running' && isRunning(task))
    .filter(task => !isDeepStrictEqual(replacingPart(task.Spec), wanted) || hasEarlierPorts(service, task))
}

/** The API does not show the ports that a task was created with, so its age decides. */
function hasEarlierPorts({ PreviousSpec, Spec, UpdateStatus }: SwarmService, task: SwarmTask): boolean {
  if (UpdateStatus?.State !== 'paused' || PreviousSpec === undefined) return false
  if (isDeepStrictEqual(PreviousSpec.EndpointSpec, Spec.EndpointSpec)) return false
  return Date.parse(task.CreatedAt) < Date.parse(UpdateStatus.StartedAt ?? '')
}
