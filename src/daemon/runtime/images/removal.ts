// Removes images, and decides which of them a prune must keep.
import { hasLabel } from '../../../base/labels.ts'
import { digestOf, familiarName } from '../../../cluster/services/spec/image-names.ts'
import { guardOf, type Images } from './images.ts'
import { PodmanError } from './podman.ts'
import { readStoreIndex, type StoreIndex } from './store-index.ts'
import type { ImagePruneSpec, ImagesRemoved, ImageView } from './views.ts'

/** Whether a task has the image, or a reference may mean it. A short name may belong to any registry. */
export function isNeeded(images: Images, index: StoreIndex, { digests, id, names }: ImageView,
  references: readonly string[]): boolean {
  return images.isUsed(id) || references.some(reference => {
    const digest = digestOf(reference)
    if (digest !== '') return index.hasManifest(id, digest) || digests.some(one => digestOf(one) === digest)
    const name = familiarName(reference)
    return names.some(one => `/${one}`.endsWith(`/${name}`)) || id.startsWith(name.replace(/^sha256:|:latest$/, ''))
  })
}

/** Removes these tags, and the image with its last tag. The caller has just checked that no task has it. */
export async function removeImage(images: Images, image: ImageView, names: readonly string[]): Promise<ImagesRemoved> {
  const { podman } = images
  const { id } = image
  const isWhole = names.length >= image.names.length
  images.localTags.forget(...names)
  await images.removing(async () => {
    if (!isWhole) return podman.run(['rmi', '--', ...names])
    await podman.run(['rm', '--force', '--ignore', guardOf(id)])
    // podman would also remove an untagged image on which this one is built, even if a task runs in it.
    await podman.run(['rmi', '--force', '--no-prune', '--', id]).catch(async (error: unknown) => {
      if (!(error instanceof PodmanError) || !error.message.includes('unknown flag')) throw error
      // Older versions lack the option. Without --force, they leave an image alone that has a guard.
      if (image.parent !== undefined) await images.guard(image.parent)
      await podman.run(['untag', id])
      await podman.run(['rmi', '--', id]).catch(async (failure: unknown) => {
        if ((await images.list()).some(one => one.id === id)) throw failure
      })
    })
    return images.pulled.forget(id)
  })
  for (const name of names) images.onEvent('untag', `sha256:${id}`, familiarName(name))
  if (isWhole) images.onEvent('delete', `sha256:${id}`)
  return { untagged: [...names], deleted: isWhole ? [id] : [], octets: isWhole ? image.octets : 0 }
}

/**
 * Removes images that nothing needs, least recently used first.
 * @param isSelected called right before each removal
 * @param onFailure if it returns, the next image is tried
 */
export function removeUnneeded(images: Images, isSelected: (image: ImageView) => boolean,
  onFailure?: (error: unknown, image: ImageView) => void): Promise<ImagesRemoved> {
  return images.changes.run(async () => {
    const all = await images.list()
    const index = await readStoreIndex(images.podman.store)
    const usedAtMs = new Map(all.map(image => [image, images.pulled.usedAtMs(image.id)]))
    const queue = new Set(all.toSorted((a, b) => usedAtMs.get(a)! - usedAtMs.get(b)! || 0))
    const left = new Map(all.map(image => [image.id, image]))
    const removed: ImageView[] = []
    for (const image of queue) {
      queue.delete(image)
      // podman only untags the base of another image, which frees nothing. A base is queued again after that image.
      if (!isSelected(image) || [...left.values()].some(({ parent }) => parent === image.id)) continue
      images.checkPrunable()
      if (isNeeded(images, index, image, images.wanted())) continue
      try {
        await removeImage(images, image, image.names)
      } catch (error) {
        if (onFailure === undefined) throw error
        onFailure(error, image)
        continue
      }
      removed.push(image)
      left.delete(image.id)
      const base = left.get(image.parent ?? '')
      if (base !== undefined) queue.add(base)
    }
    return { untagged: removed.flatMap(({ names }) => names), deleted: removed.map(({ id }) => id),
      octets: index.bytesOf(all) - index.bytesOf([...left.values()]) }
  })
}

export async function pruneImages(images: Images, all: boolean,
  { labels = [], labelsNot = [], untagged = false, untilMs = Infinity }: ImagePruneSpec = {}): Promise<ImagesRemoved> {
  const removed = await removeUnneeded(images,
    ({ createdAt, digests, labels: own = {}, names }) =>
      (all || names.length === 0 && (untagged || digests.length === 0)) && Date.parse(createdAt) < untilMs
      && labels.every(label => hasLabel(own, label)) && !labelsNot.some(label => hasLabel(own, label)))
  images.onPrune(removed.octets)
  return removed
}
