// The option `onNodeLoss`. With "wait", a slot never has two processes: see tasks/permits.ts.
import { UsageError } from '../../../base/errors.ts'
import type { ServiceSpec } from '../rows.ts'
import { NODE_LOSS_ACTIONS } from './modes.ts'
import type { ServiceOptions } from './task-options.ts'

/** Docker's formats have no field for the option, so this service label stands for it. */
export const NODE_LOSS_LABEL = 'tapmesh.on-node-loss'

type Labels = Readonly<Record<string, string>>
type Task = Pick<ServiceOptions, 'onNodeLoss'>

/** Whether nodes must agree before a task starts. The slots of a global service never move, so they need not. */
export function isExclusive(service: Readonly<{ spec: ServiceSpec }> | undefined): boolean {
  return service?.spec.task.onNodeLoss === 'wait' && service.spec.mode === 'replicated'
}

/** @throws UsageError */
export function checkNodeLoss({ labels, name, rollback, task, update }: Omit<ServiceSpec, 'ports'>): void {
  if ([labels, task.containerLabels].some(one => one?.[NODE_LOSS_LABEL] !== undefined)) {
    throw new UsageError(`label ${NODE_LOSS_LABEL} applies only as a service label from a stack file (deploy.labels) `
      + 'or a Docker client; move it there, or specify --on-node-loss')
  }
  const kind = update.order === 'start-first' ? 'update' : rollback.order === 'start-first' ? 'rollback' : null
  if (task.onNodeLoss !== 'wait' || kind === null) return
  throw new UsageError(`service "${name}" cannot combine --on-node-loss wait with the ${kind} order start-first, which `
    + `runs two tasks in a slot; specify --${kind}-order stop-first`, { name })
}

/**
 * Turns the label of a service from a stack file or a Docker client into the option.
 * @throws UsageError
 */
export function splitNodeLossLabel(all: Labels): Task & { labels: Record<string, string> } {
  const { [NODE_LOSS_LABEL]: value, ...labels } = all
  const onNodeLoss = NODE_LOSS_ACTIONS.find(action => action === value)
  if (onNodeLoss === value) return { labels, onNodeLoss }
  throw new UsageError(`label ${NODE_LOSS_LABEL} is ${JSON.stringify(value)}; specify "wait" or "replace"`)
}

/** The inverse of splitNodeLossLabel(). The default has no label. */
export function withNodeLossLabel(labels: Labels, { onNodeLoss }: Task): Labels {
  return onNodeLoss === 'wait' ? { ...labels, [NODE_LOSS_LABEL]: onNodeLoss } : labels
}
