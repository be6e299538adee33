// Finds the running tasks of a Swarm service that are not what its specification describes, as after a paused update.
import { isDeepStrictEqual } from 'node:util'
import { isRunning, type SwarmService, type SwarmSpec, type SwarmTask } from './engine.ts'

/** Swarm keeps a task whose node meets a new placement. The API shows `Runtime` only for the service. */
const replacingPart = (template: SwarmSpec['TaskTemplate']): object => ({ ...template, Placement: null, Runtime: null })

/** Whether a task with this template is what a service specifies, wherever it is placed. */
export const hasTemplate = (template: SwarmSpec['TaskTemplate'],
  { TaskTemplate }: Pick<SwarmSpec, 'TaskTemplate'>): boolean =>
  isDeepStrictEqual(replacingPart(template), replacingPart(TaskTemplate))

/** Those that Swarm would replace if its update continued. */
export function outdatedTasks(service: SwarmService, all: readonly SwarmTask[]): SwarmTask[] {
  return all.filter(task => task.ServiceID === service.ID && task.DesiredState === 'running' && isRunning(task))
    .filter(task => !hasTemplate(task.Spec, service.Spec) || hasEarlierPorts(service, task))
}

/** The API does not show the ports that a task was created with, so its age decides. */
function hasEarlierPorts({ PreviousSpec, Spec, UpdateStatus }: SwarmService, task: SwarmTask): boolean {
  if (!['paused', 'updating'].includes(UpdateStatus?.State ?? '') || PreviousSpec === undefined) return false
  if (isDeepStrictEqual(PreviousSpec.EndpointSpec, Spec.EndpointSpec)) return false
  return Date.parse(task.CreatedAt) < Date.parse(UpdateStatus?.StartedAt ?? '')
}
