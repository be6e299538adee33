// The disk space that images, writable layers and volumes take. Nothing is measured until a client asks, and
// concurrent clients share a measurement.
import { repositoryOf } from '../../../cluster/services/spec/image-names.ts'
import type { Needs } from '../../network/parts.ts'
import { hasEnded } from '../../store/task-phase.ts'
import type { Images } from '../images/images.ts'
import { layerOf } from '../images/layers.ts'
import { isNeeded } from '../images/removal.ts'
import { SharedQueries } from '../images/shared-queries.ts'
import { readStoreIndex } from '../images/store-index.ts'
import type { Volumes } from '../volumes/volumes.ts'
import { directorySizes, type Sizes } from './directory-sizes.ts'
import type { DiskUsage, KindUsage } from './views.ts'

export interface DiskControl {
  /** The bytes in the writable layer of one task or of all, by task ID. */
  layers(id?: string): Promise<Sizes>
  /** By name. A volume with driver options stores its data elsewhere, and is left out. */
  volumes(): Promise<Sizes>
  /** `shared`: by image ID, the bytes in layers that other images have too. */
  images(): Promise<KindUsage & { shared: Sizes }>
  usage(): Promise<DiskUsage>
}

export function makeDiskControl({ config, state }: Needs<'config' | 'state'>,
  { images, volumes }: Readonly<{ images: Images; volumes: Volumes }>): DiskControl {
  const layerSizes = new SharedQueries(id =>
    directorySizes(id === '' ? state.tasks.list().map(task => task.id) : [id],
      task => `${layerOf(config.paths.state, task)}/upper`)
  )
  const volumeSizes = new SharedQueries(() => volumes.sizesOf(volumes.list()))
  const imageUsage: DiskControl['images'] = async () => {
    const all = await images.list()
    const index = await readStoreIndex(images.podman.store)
    const references = images.wanted()
    const active = new Set(all.filter(image => isNeeded(images, index, image, references)))
    const bytes = index.bytesOf(all)
    const items = all.map(image => ({ id: image.id, name: image.names[0] ?? repositoryOf(image.digests[0] ?? ''),
      bytes: image.octets, isActive: active.has(image) })
    )
    return { bytes, reclaimableBytes: bytes - index.bytesOf([...active]), items, shared: index.sharedBytes(all) }
  }
  return {
    layers: id => layerSizes.get(id),
    volumes: () => volumeSizes.get(),
    images: imageUsage,
    async usage() {
      const [{ shared: _, ...ofImages }, layers, data] = await Promise.all([imageUsage(), layerSizes.get(),
        volumeSizes.get()])
      return {
        images: ofImages,
        tasks: summed(
          state.tasks.list().map(task => ({ id: task.id, name: task.name, bytes: layers.get(task.id) ?? 0,
            isActive: !hasEnded(task) })
          ),
        ),
        volumes: summed(
          volumes.list().map(({ name, services = [], tasks }) => ({ id: name, name, bytes: data.get(name) ?? 0,
            isActive: tasks.length + services.length > 0 })
          ),
        ),
      }
    },
  }
}

function summed(items: KindUsage['items']): KindUsage {
  const sum = (some: typeof items): number => some.reduce((total, { bytes }) => total + bytes, 0)
  return { bytes: sum(items), reclaimableBytes: sum(items.filter(({ isActive }) => !isActive)), items }
}
