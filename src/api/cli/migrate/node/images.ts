// Gives this node the images of the services, before any of them stops.
import { createWriteStream } from 'node:fs'
import { rm } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { ConflictError, messageOf } from '../../../../base/errors.ts'
import type { Host } from './host.ts'

export type ImagesRequest = Readonly<{
  /** From this node's engine. */
  copy: readonly string[]
  pull: readonly string[]
}>

export async function fetchImages({ client, engine, progress, scratch }: Host,
  { copy, pull }: ImagesRequest): Promise<void> {
  // podman seeks in an archive, so it must be a file.
  const path = `${scratch}/image.tar`
  for (const name of copy) {
    progress(`Copying image ${name}`)
    try {
      await pipeline(await engine.stream(`/images/${name}/get`), createWriteStream(path, { mode: 0o600 }))
      await client.loadImages(path)
    } catch (error) {
      throw new ConflictError(`cannot copy image ${name}: ${messageOf(error)}`)
    } finally {
      await rm(path, { force: true })
    }
  }
  const digests = (await client.images()).flatMap(image => image.digests)
  for (const name of pull.filter(one => !digests.includes(one))) {
    progress(`Pulling image ${name}`)
    await client.pullImage(name).catch((error: unknown) => {
      throw new ConflictError(`${messageOf(error)}; for a private registry, run \`tapmesh login\` on this node`)
    })
  }
}
