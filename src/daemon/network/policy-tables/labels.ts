// The labels of a local task that selectors see, and those of them that are published to other nodes.
import { POD_NAME_LABEL, POD_NAMESPACE_LABEL, POD_UID_LABEL } from '../../../cluster/policy/pods.ts'
import { SWARM_LABEL_PREFIX } from '../../../cluster/policy/select.ts'
import type { TaskRecord } from '../../store/state.ts'

type Labels = TaskRecord['labels']

/** Half of an endpoint row. */
export const ANNOUNCED_LABELS_BYTES_MAX = 2048
/** Other nodes find a pod by these, so they come first. */
const POD_LABELS = [POD_NAME_LABEL, POD_NAMESPACE_LABEL, POD_UID_LABEL]

/** Without the labels that name the node, the service and the task itself. */
export function ownLabels({ labels, service }: Pick<TaskRecord, 'labels' | 'service'>): Labels {
  return service === null ? labels
    : Object.fromEntries(Object.entries(labels).filter(([key]) => !key.startsWith(SWARM_LABEL_PREFIX)))
}

/** The labels for a task's endpoint rows; undefined if it has none. If they do not all fit, the longest are omitted. */
export function announcedLabels(task: Pick<TaskRecord, 'labels' | 'service'>): Labels | undefined {
  let room = ANNOUNCED_LABELS_BYTES_MAX
  const entries = Object.entries(ownLabels(task))
    .map(entry => ({ entry, rank: POD_LABELS.includes(entry[0]) ? 0 : 1, bytes: Buffer.byteLength(JSON.stringify(entry)) }))
    .sort((a, b) => a.rank - b.rank || a.bytes - b.bytes).filter(({ bytes }) => (room -= bytes) >= 0)
  return entries.length === 0 ? undefined : Object.fromEntries(entries.map(({ entry }) => entry))
}
