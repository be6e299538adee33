// The layers and manifests of all images, from the index files of containers/storage. `podman images` reports neither
// shared layers, nor the digests of an image whose tag has moved on.
import { readFile } from 'node:fs/promises'
import { z } from 'zod'
import { errnoName } from '../../../base/storage-error.ts'
import type { ImageView } from './views.ts'

const imageRow = z.object({ 'id': z.string(), 'layer': z.string().optional(),
  'big-data-names': z.array(z.string()).nullish() })
const layerRow = z.object({ 'id': z.string(), 'parent': z.string().optional(), 'diff-size': z.number().default(0) })
type Layer = z.output<typeof layerRow>
type Sized = Pick<ImageView, 'id' | 'octets'>

export interface StoreIndex {
  hasManifest(id: string, digest: string): boolean
  /** The size of these images together. */
  bytesOf(images: readonly Sized[]): number
  /** By ID: the bytes that each has in common with others of these images. */
  sharedBytes(images: readonly Sized[]): Map<string, number>
}

/** @param store podman's --root */
export async function readStoreIndex(store: string): Promise<StoreIndex> {
  const rows = await readRows(`${store}/overlay-images/images.json`, imageRow)
  const layers = await readRows(`${store}/overlay-layers/layers.json`, layerRow)
  const layersOf = ({ id }: Sized): Layer[] => {
    const chain = new Set<Layer>()
    let layer = layers.get(rows.get(id)?.layer ?? '')
    for (; layer !== undefined && !chain.has(layer); layer = layers.get(layer.parent ?? '')) chain.add(layer)
    return [...chain]
  }
  const sum = (some: Iterable<Layer>): number =>
    [...some].reduce((total, layer) => total + Math.max(0, layer['diff-size']), 0)
  return {
    hasManifest: (id, digest) => rows.get(id)?.['big-data-names']?.includes(`manifest-${digest}`) === true,
    bytesOf(images) {
      const all = images.flatMap(layersOf)
      return images.reduce((total, { octets }) => total + octets, 0) - sum(all) + sum(new Set(all))
    },
    sharedBytes(images) {
      const uses = Map.groupBy(images.flatMap(layersOf), layer => layer)
      return new Map(images.map(image => [image.id, sum(layersOf(image).filter(layer => uses.get(layer)!.length > 1))]))
    },
  }
}

async function readRows<Row extends { id: string }>(path: string, row: z.ZodType<Row>): Promise<Map<string, Row>> {
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    if (errnoName(error) === 'ENOENT') return ''
    throw error
  })
  return new Map(z.array(row).nullable().parse(JSON.parse(text || '[]'))?.map(one => [one.id, one]))
}
