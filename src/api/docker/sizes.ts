// `docker system df`, and the sizes of `docker ps --size`.
import { UsageError } from '../../base/errors.ts'
import type { Control } from '../../daemon/control.ts'
import { volumeInspection } from './views/volume.ts'
import { containerSummary } from './container-views.ts'
import { imageSummary } from './images.ts'
import type { Context, Route } from './route.ts'

/** @param containers summaries, which have the ID of the image in `ImageID`, or inspections */
export async function withSizes<T extends { Id: string; Image: string; ImageID?: string }>({ disk, images }: Control,
  containers: readonly T[]): Promise<(T & { SizeRw: number; SizeRootFs: number })[]> {
  if (containers.length === 0) return []
  const [layers, all] = await Promise.all([disk.layers(containers.length === 1 ? containers[0]!.Id : undefined),
    images.list()])
  const imageBytes = new Map(all.map(({ id, octets }) => [`sha256:${id}`, octets]))
  return containers.map(container => {
    const SizeRw = layers.get(container.Id) ?? 0
    return { ...container, SizeRw, SizeRootFs: SizeRw + (imageBytes.get(container.ImageID ?? container.Image) ?? 0) }
  })
}

/** Clients call an object without references reclaimable, so a service that needs one counts as a reference. */
const USAGES: Readonly<Record<string, (control: Control) => Promise<object>>> = {
  'image': async ({ disk, images }) => {
    const [all, { bytes, items, shared }] = await Promise.all([images.list(), disk.images()])
    const active = new Set(items.filter(({ isActive }) => isActive).map(({ id }) => id))
    return { LayersSize: bytes,
      Images: all.map(image => ({ ...imageSummary(image), SharedSize: shared.get(image.id) ?? 0,
        Containers: image.tasks.length || Number(active.has(image.id)) })
      ) }
  },
  'container': async control => {
    const { tasks } = control
    const networks = control.networkNames()
    const all = tasks.list().reverse()
      .map(view => containerSummary({ view, networks, record: tasks.find(view.id) }, Date.now()))
    return { Containers: await withSizes(control, all) }
  },
  'volume': async ({ disk, volumes }) => {
    const sizes = await disk.volumes()
    return {
      Volumes: volumes.list().map(volume => ({ ...volumeInspection(volume),
        UsageData: { Size: sizes.get(volume.name) ?? -1,
          RefCount: volume.tasks.length || (volume.services?.length ?? 0) } })
      ),
    }
  },
  'build-cache': async () => ({ BuildCache: [] }),
}

async function diskUsage({ control, query }: Context): Promise<object> {
  const known = Object.keys(USAGES)
  const types = query.has('type') ? [...new Set(query.getAll('type'))] : known
  const unknown = types.find(type => !known.includes(type))
  if (unknown !== undefined)
    throw new UsageError(`unknown object type "${unknown}"; specify one of ${known.join(', ')}`)
  return Object.assign({ LayersSize: 0, Images: null, Containers: null, Volumes: null, BuildCache: null },
    ...await Promise.all(types.map(type => USAGES[type]!(control))))
}

export const SIZE_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/system/df', reads: true, slow: true, summary: 'Show the disk usage of this node',
    handle: diskUsage },
]
