// The option `nearest`: each node sends new connections only to those ready tasks of a service that are nearest to it.
import { UsageError } from '../../../base/errors.ts'
import type { NodeFact } from '../facts.ts'
import type { ServiceSpec } from '../rows.ts'
import { NEAREST_PATTERN, NEAREST_VALUES } from './modes.ts'
import type { ServiceOptions } from './task-options.ts'

/** Docker's formats have no field for the option, so this service label stands for it. */
export const NEAREST_LABEL = 'tapmesh.lb-nearest'

/** Where a task runs, as seen from the node that balances. The nearest comes first. */
export const LOCALITIES = ['node', 'label', 'other', 'doubtful'] as const
export type Locality = typeof LOCALITIES[number]

type Labels = Readonly<Record<string, string>>
type Task = Pick<ServiceOptions, 'nearest'>
export type LabeledNode = Pick<NodeFact, 'id' | 'labels'>

/** The key of the node label that the option names, if any. */
export function nearestKeyOf(nearest: string): string | undefined {
  return /^node\.labels\.(.+)/.exec(nearest)?.[1]
}

/** A node's value of the label that the option names. Empty if it has none. */
export function nearestValueOf(nearest: string, { labels }: Pick<LabeledNode, 'labels'>): string {
  const key = nearestKeyOf(nearest)
  return key !== undefined && Object.hasOwn(labels, key) ? labels[key]! : ''
}

/** Nodes without the label are in no group, not even with each other. */
export function localityOf(nearest: string, client: LabeledNode, server: LabeledNode): Exclude<Locality, 'doubtful'> {
  if (client.id === server.id) return 'node'
  const value = nearestValueOf(nearest, client)
  return value !== '' && value === nearestValueOf(nearest, server) ? 'label' : 'other'
}

/** @throws UsageError */
export function checkNearest({ endpointMode, labels, name, task }: Omit<ServiceSpec, 'ports'>): void {
  if ([labels, task.containerLabels].some(one => one?.[NEAREST_LABEL] !== undefined)) {
    throw new UsageError(`label ${NEAREST_LABEL} applies only as a service label from a stack file (deploy.labels) `
      + 'or a Docker client; move it there, or specify --lb-nearest')
  }
  if (endpointMode === 'vip' || (task.nearest ?? 'none') === 'none') return
  throw new UsageError(`service "${name}" cannot combine --lb-nearest with --endpoint-mode dnsrr, in which the client `
    + 'chooses the task; specify --endpoint-mode vip or --lb-nearest none', { name })
}

/**
 * Turns the label of a service from a stack file or a Docker client into the option.
 * @throws UsageError
 */
export function splitNearestLabel(all: Labels): Task & { labels: Record<string, string> } {
  const { [NEAREST_LABEL]: nearest, ...labels } = all
  if (nearest === undefined || NEAREST_PATTERN.test(nearest)) return { labels, nearest }
  throw new UsageError(`label ${NEAREST_LABEL} is ${JSON.stringify(nearest)}; specify ${NEAREST_VALUES}`)
}

/** The inverse of splitNearestLabel(). */
export function withNearestLabel(labels: Labels, { nearest }: Task): Labels {
  return nearest === undefined ? labels : { ...labels, [NEAREST_LABEL]: nearest }
}
