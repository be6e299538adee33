// The views of images, and the operations on them.
import { z } from 'zod'
import type { Pinned } from '../../../cluster/services/spec/requests.ts'
import { count, labels, time } from '../../common/view-parts.ts'
import type { PruneSpec } from '../../network/networks/views.ts'
import type { ImageFacts } from './image-config.ts'

export type Platform = Readonly<{ architecture: string; os: string; variant?: string | undefined }>

/** What a registry has for a tag or digest. */
export type Manifest = Readonly<{
  /** With the registry that has the image. */
  repository: string
  /** Of the index if the image has one, so that nodes of all platforms can use it. */
  descriptor: Readonly<{ mediaType: string; digest: string; size: number }>
  /** Without an index, this takes another request. */
  platforms(): Promise<Platform[]>
}>

export const pullShape = z.strictObject({
  name: z.string(),
  layers: count.describe('Number of layers whose download has started'),
  since: time,
}).meta({ id: 'Pull' })
/** An image that this node is pulling. */
export interface PullView extends z.output<typeof pullShape> {}

export const imageShape = z.strictObject({
  id: z.string().describe('Image ID (64 hex digits)'),
  names: z.array(z.string()).describe('Tags, such as "docker.io/library/nginx:latest"; empty for a dangling image'),
  digests: z.array(z.string()).describe('Repository digests, such as "docker.io/library/nginx@sha256:…"'),
  createdAt: time,
  octets: count.describe('Size in bytes, including layers shared with other images'),
  tasks: z.array(z.string()).describe('Names of the tasks on this node that use the image, including stopped ones'),
  labels: labels.optional(),
  parent: z.string().optional().describe('ID of the image on this node on which this one is built'),
}).meta({ id: 'Image' })
export interface ImageView extends z.output<typeof imageShape> {}

export const imageStepShape = z.strictObject({
  id: z.string().nullable().describe('ID of the image that this step produced, if it is on this node'),
  names: z.array(z.string()).describe('For the last step, the tags of the image'),
  createdAt: time,
  createdBy: z.string().describe('The build instruction'),
  bytes: count.describe('Size of the layer that the step added'),
  comment: z.string(),
}).meta({ id: 'ImageStep' })
export interface ImageStep extends z.output<typeof imageStepShape> {}

/** `changes`: Dockerfile instructions, such as "USER web". */
export type ImageImport = Readonly<{ name?: string | undefined; changes: readonly string[]; message?: string | undefined }>

/** `untagged`: an image that has a digest but no tag is dangling too, as in Docker. */
export type ImagePruneSpec = Partial<PruneSpec> & Readonly<{ untagged?: boolean }>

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

/** All operations on this node's images, which are identified by name, ID or ID prefix. */
export interface ImageControl {
  list(): Promise<ImageView[]>
  get(which: string): Promise<ImageView>
  /** The configuration and platform of the image with this ID. */
  inspect(id: string): Promise<ImageFacts>
  pulls(): PullView[]
  /** @param auths for this pull only */
  pull(name: string, auths?: Record<string, { auth: string }>): Promise<ImageView>
  /** Asks the registry for its digest. @param auths for this call only */
  resolve(name: string, auths?: Record<string, { auth: string }>,
  ): Promise<Pinned & { isStandIn?: true; manifest?: Manifest }>
  /** Whether the tag names no registry, and was set here by a load, an import or tag(). */
  isLocal(name: string): boolean
  /** Whether workers need the registry of this short name, which resolve() finds, to get its login. */
  needsSearchLogin(name: string): Promise<boolean>
  /**
   * Loads an archive from `docker save`.
   * @returns the names of its images
   */
  load(path: string): Promise<string[]>
  /** Short names get no "localhost/", as in Docker. */
  loadStream(archive: AsyncIterable<Buffer>): Promise<string[]>
  /** Creates an image from a tar archive of a root file system. */
  import(archive: AsyncIterable<Buffer>, spec: ImageImport): Promise<ImageView>
  /** An archive in the format of `docker save`. */
  save(which: readonly string[]): AsyncIterable<Buffer>
  tag(which: string, name: string): Promise<void>
  /** Newest first. */
  history(which: string): Promise<ImageStep[]>
  /** @throws ConflictError that names what uses the image */
  remove(which: string, force: boolean): Promise<ImagesRemoved>
  /** Removes the images that no task or service needs; with `all`, also named ones. */
  prune(all: boolean, spec?: ImagePruneSpec): Promise<ImagesRemoved>
  login(login: Login): Promise<void>
  /** Checks the login with the registry, and stores nothing. */
  checkLogin(login: Login): Promise<void>
  logout(registry: string): Promise<void>
  /** Share this manager's login for an image with the nodes that run it. */
  shareLogin(image: string): Promise<SharedLoginView>
}
