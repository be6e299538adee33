// Manifests and configurations of images as the registry sent them. podman stores them but has no command that
// prints them without asking the registry, and `image inspect` leaves out what is needed here.
import { createHash } from 'node:crypto'
import { readFile, stat } from 'node:fs/promises'
import { z } from 'zod'

/** containers/image accepts no larger manifest or configuration. */
export const DOCUMENT_BYTES_MAX = 4 << 20

type Stored = Readonly<{ content: unknown; writtenAtMs: number }>

/** An OCI index need not state its media type, but only indexes and manifest lists have this field. */
const manifestList = z.object({ manifests: z.array(z.unknown()) })

/** The configuration of an image; undefined if the store does not have it. @param store podman's --root */
export async function storedConfig(store: string, id: string): Promise<unknown> {
  return (await read(store, id, '', `sha256:${id}`))?.content
}

/**
 * The digest that a pull resolved to: that of the list if the image has several platforms, so that every node can use
 * it. An image also keeps the manifests of earlier pulls, which may be outdated or of another registry.
 * @param sinceMs when the pull started, in milliseconds since 1970
 * @returns undefined if the store has none of `digests`
 */
export async function pulledDigest(store: string, id: string, digests: readonly string[], sinceMs: number,
): Promise<string | undefined> {
  const found = await Promise.all(digests.map(async digest => {
    const stored = await read(store, id, 'manifest-', digest)
    return stored === null ? [] : [{ ...stored, digest }]
  }))
  const all = found.flat().sort((a, b) => b.writtenAtMs - a.writtenAtMs)
  const fresh = all.filter(({ writtenAtMs }) => writtenAtMs >= sinceMs)
  const candidates = fresh.length > 0 ? fresh : all
  return (candidates.find(({ content }) => manifestList.safeParse(content).success) ?? candidates[0])?.digest
}

/** The file name is that of makeBigDataBaseName() in containers/storage; the digest verifies the content. */
async function read(store: string, id: string, prefix: string, digest: string): Promise<Stored | null> {
  const path = `${store}/overlay-images/${id}/=${Buffer.from(prefix + digest).toString('base64')}`
  try {
    const { mtimeMs, size } = await stat(path)
    if (size > DOCUMENT_BYTES_MAX) return null
    const bytes = await readFile(path)
    if (`sha256:${createHash('sha256').update(bytes).digest('hex')}` !== digest) return null
    return { content: JSON.parse(bytes.toString()), writtenAtMs: mtimeMs }
  } catch {
    return null
  }
}
