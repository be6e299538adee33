// What the daemon shows of images, and what it can be asked to do with them.
import { z } from 'zod'
import type { Pinned } from '../../../cluster/services/spec/requests.ts'
import { count, time } from '../../common/view-parts.ts'
import type { ImageFacts } from './image-config.ts'

export const pullShape = z.strictObject({
  name: z.string(),
  layers: count.describe('Number of layers whose download has started'),
  since: time,
}).meta({ id: 'Pull' })
/** An image that is on its way to this node. */
export interface PullView extends z.output<typeof pullShape> {}

export const imageShape = z.strictObject({
  id: z.string().describe('Image ID (64 hex digits)'),
  names: z.array(z.string()).describe('Tags, such as "docker.io/library/nginx:latest"; empty for a dangling image'),
  digests: z.array(z.string()).describe('Repository digests, such as "docker.io/library/nginx@sha256:…"'),
  createdAt: time,
  octets: count.describe('Size in bytes, including layers shared with other images'),
  tasks: z.array(z.string()).describe('Names of the tasks on this node that use the image, including stopped ones'),
}).meta({ id: 'Image' })
export interface ImageView extends z.output<typeof imageShape> {}

export const removedShape = z.strictObject({
  untagged: z.array(z.string()).describe('Tags that were removed'),
  deleted: z.array(z.string()).describe('IDs of the deleted images'),
  octets: count.describe('Disk space reclaimed, in bytes'),
}).meta({ id: 'ImagesRemoved' })
export interface ImagesRemoved extends z.output<typeof removedShape> {}

export const sharedLoginShape = z.strictObject({
  registry: z.string().nullable()
    .describe('The registry whose login was shared; null if this manager has no login for the image'),
}).meta({ id: 'SharedLogin' })
export interface SharedLoginView extends z.output<typeof sharedLoginShape> {}

/** `local`: a manager does not share it with the cluster. */
export type Login = { registry: string; username: string; password: string; local?: boolean | undefined }

/** Everything that can be asked about the images of this node. They go by name, id, or id prefix. */
export interface ImageControl {
  list(): Promise<ImageView[]>
  get(which: string): Promise<ImageView>
  /** The configuration and platform of the image with this ID. */
  inspect(id: string): Promise<ImageFacts>
  pulls(): PullView[]
  /** @param auths for this pull only */
  pull(name: string, auths?: Record<string, { auth: string }>): Promise<ImageView>
  /** Pulls it to learn its digest. @param auths for this pull only */
  pin(name: string, auths?: Record<string, { auth: string }>): Promise<Pinned>
  /** Take in an archive of `docker save`. @returns names */
  load(path: string): Promise<string[]>
  /** @throws ConflictError that names who uses it */
  remove(which: string, force: boolean): Promise<ImagesRemoved>
  /** Those that no task has; `all`: also those with a name. */
  prune(all: boolean): Promise<ImagesRemoved>
  login(login: Login): Promise<void>
  /** Asks the registry, and keeps nothing. */
  checkLogin(login: Login): Promise<void>
  logout(registry: string): Promise<void>
  /** Share this manager's login for an image with the nodes that run it. */
  shareLogin(image: string): Promise<SharedLoginView>
}
