// Removes stopped tasks first, and then the networks, volumes and images that this leaves unused.
import type { z } from 'zod'
import { hasLabel } from '../base/labels.ts'
import type { Control } from '../daemon/control.ts'
import type { PruneSpec } from '../daemon/network/networks/views.ts'
import type { SystemPruned } from '../daemon/runtime/disk/views.ts'
import { hasEnded } from '../daemon/store/task-phase.ts'
import type { systemPrune } from './schema/schema.ts'

/** The stopped tasks of services stay, because they hold the logs of the task history. */
export async function pruneTasks({ containers, disk, tasks }: Control,
  { labels, labelsNot, untilMs = Infinity }: PruneSpec): Promise<{ ids: string[]; bytes: number }> {
  const stopped = tasks.list().map(({ id }) => tasks.find(id)).filter(task => {
    const has = (label: string): boolean =>
      hasLabel({ ...task.container?.config['Labels'] as object, ...task.labels }, label)
    return task.service === null && hasEnded(task)
      && Date.parse(task.createdAt) < untilMs && labels.every(has) && !labelsNot.some(has)
  })
  const sizes = stopped.length === 0 ? undefined : await disk.layers().catch(() => undefined)
  const ids: string[] = []
  for (const task of stopped) if (await containers.removeIfStopped(task, false)) ids.push(task.id)
  return { ids, bytes: ids.reduce((sum, id) => sum + (sizes?.get(id) ?? 0), 0) }
}

export async function pruneSystem(control: Control,
  { all, volumes: withVolumes, ...filters }: z.output<typeof systemPrune>): Promise<SystemPruned> {
  const tasks = await pruneTasks(control, filters)
  const volumes = withVolumes ? await control.volumes.prune({ ...filters, all: false }) : { names: [], bytes: 0 }
  const images = await control.images.prune(all, filters)
  // Last, because only this step needs the other managers.
  const networks = await control.pruneNetworks({ ...filters, isLocalOnly: control.cluster.view()?.role === 'worker' })
  return { tasks: tasks.ids, networks, volumes: volumes.names, images,
    bytes: tasks.bytes + volumes.bytes + images.octets }
}
