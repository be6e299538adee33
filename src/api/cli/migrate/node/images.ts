// Gives this node the images of the services, before any of them stops.
import { createWriteStream } from 'node:fs'
import { rm } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { ConflictError, messageOf } from '../../../../base/errors.ts'
import { copyTagOf } from '../../../../cluster/services/spec/image-names.ts'
import type { Host } from './host.ts'

/** Images that this node's engine has. One with a digest is pulled if possible, because only that keeps the digest. */
export type ImagesRequest = Readonly<{ images: readonly Readonly<{ name: string; id: string }>[] }>

export async function fetchImages(host: Host, { images }: ImagesRequest): Promise<void> {
  const { client, progress } = host
  for (const { id, name } of images) {
    const tag = copyTagOf(name)
    if (tag === null) {
      await copyImage(host, name, name)
      continue
    }
    progress(`Pulling image ${name}`)
    try {
      await client.pullImage(name)
    } catch (error) {
      progress(`Warning: cannot pull it (${messageOf(error)})`)
      await client.tagImage(await copyImage(host, name, id), tag)
    }
  }
}

/** @param source its name or ID in the engine @returns its name or ID in tapmesh */
async function copyImage({ client, engine, progress, scratch }: Host, name: string, source: string): Promise<string> {
  // podman seeks in an archive, so it must be a file.
  const path = `${scratch}/image.tar`
  progress(`Copying image ${name}`)
  try {
    await pipeline(await engine.stream(`/images/${source}/get`), createWriteStream(path, { mode: 0o600 }))
    return (await client.loadImages(path))[0] ?? source
  } catch (error) {
    throw new ConflictError(`cannot copy image ${name}: ${messageOf(error)}`)
  } finally {
    await rm(path, { force: true })
  }
}
