// The API operations on this node's images.
import { z } from 'zod'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { checkImageName, familiarName, hasRegistry, repositoryOf, withTag } from '../../../cluster/services/spec/image-names.ts'
import { noSuchImage } from './failure.ts'
import type { Images } from './images.ts'
import {
  checkNewTag, explain, explainFullDisk, importImage, loadAsDocker, loadImages, tagAmong, tagImage,
} from './local-images.ts'
import { PodmanError } from './podman.ts'
import { pruneImages, removeImage } from './removal.ts'
import { SharedQueries } from './shared-queries.ts'
import type { ImageControl, ImageView } from './views.ts'

/** The output of `podman history`. */
const steps = z.array(z.object({
  id: z.string(),
  created: z.string().nullish(),
  CreatedBy: z.string().default(''),
  size: z.number().default(0),
  comment: z.string().default(''),
}))
const DIGITS = /^(?:sha256:)?[0-9a-f]{4,64}$/

/** @param release gets the names of the tasks that use an image, before it is removed */
export function makeImageControl(images: Images, release?: (tasks: string[]) => Promise<void>): ImageControl {
  const { archives, changes, podman } = images
  // Clients with read-only access can repeat these at will. Tasks, pulls and removals do not wait for the inspections.
  const inspections = new SharedQueries(name => images.inspect(name))
  const list = (): Promise<ImageView[]> => images.list()
  const find = async (which: string, inspect = (name: string) => images.inspect(name)): Promise<ImageView> => {
    const all = await list()
    const named = DIGITS.test(which) ? all.filter(({ id }) => id.startsWith(which.replace('sha256:', ''))) : []
    if (named.length === 1) return named[0]!
    checkImageName(which)
    const id = podman.hasStore ? await inspect(withTag(which)).then(({ Id }) => Id, noIdUnlessLimit) : ''
    const found = all.find(image => image.id === id)
    if (found === undefined) throw new NotFoundError(`No such image: ${withTag(which)}`, { image: which })
    return found
  }
  /** As in Docker, a repository selects all of its tags, and an ID or digest none. */
  const toSave = async (which: string): Promise<{ id: string; name: string }[]> => {
    const tagged = withTag(which) === which ? [] : (await list()).flatMap(({ id, names }) => names
      .filter(name => repositoryOf(familiarName(name)) === repositoryOf(familiarName(which))).map(name => ({ id, name })))
    if (tagged.length > 0) return tagged
    const { id, names } = await find(which)
    return [{ id, name: tagAmong(names, which) ?? id }]
  }
  return {
    list,
    get: which => find(which, name => inspections.get(name)),
    inspect: id => inspections.get(id),
    pulls: () => images.pulls(),
    resolve: (name, auths) => images.resolve(name, auths),
    isLocal: name => images.localTags.has(name),
    needsSearchLogin: name => images.needsSearchLogin(name),
    pull: async (said, auths) => {
      checkImageName(said)
      const name = withTag(said)
      try {
        return await find(await images.pull(name, auths))
      } catch (error) {
        throw error instanceof PodmanError ? noSuchImage(name, error.message) : error
      }
    },
    load: async path => {
      if (!path.startsWith('/')) throw new UsageError(`invalid archive path "${path}": must be absolute`)
      return changes.run(() => loadImages(images, path))
    },
    loadStream: archive => archives.receive(archive, path =>
      changes.run(() => loadAsDocker(images, path)).catch(explain('cannot load the archive'))),
    import: async (archive, spec) => {
      if (spec.name !== undefined) checkNewTag(spec.name)
      if ([...spec.changes, spec.message].join().includes('\0')) {
        throw new UsageError('cannot import the archive: a change or the message contains a NUL character; remove it')
      }
      return archives.receive(archive, path => changes.run(async () => find(await importImage(images, path, spec))))
    },
    save: wanted => archives.send(path => changes.run(async () => {
      if (wanted.length === 0) throw new UsageError('no image to save; specify at least one')
      const ids = new Map<string, string>()
      for (const which of new Set(wanted)) for (const { id, name } of await toSave(which)) ids.set(name, id)
      await podman.run(['save', '-q', '--multi-image-archive', '-o', path, '--', ...ids.keys()], { isLong: true })
        .catch(explainFullDisk(images, 'save'))
      for (const id of new Set(ids.values())) images.onEvent('save', `sha256:${id}`)
    })),
    tag: (which, name) => changes.run(async () => {
      checkNewTag(name)
      await tagImage(images, (await find(which)).id, name)
    }),
    history: async which => {
      const image = await find(which)
      const output = await podman.run(['history', '--format', 'json', '--no-trunc', image.id])
      // An image need not have a history, and podman then prints "null".
      const rows = steps.parse(JSON.parse(/^\[[^]*/m.exec(output)?.[0] ?? '[]'))
      return rows.map(({ comment, created, CreatedBy, id, size }, n) => ({
        id: n === 0 ? image.id : DIGITS.test(id) && id !== image.id ? id : null, names: n === 0 ? image.names : [],
        createdAt: new Date(created ?? image.createdAt).toISOString(), createdBy: CreatedBy, bytes: Math.max(0, size),
        comment,
      }))
    },
    remove: (which, force) => changes.run(async () => {
      const image = await find(which)
      const tag = tagAmong(image.names, which)
      const names = tag === undefined ? image.names : [tag]
      const isWhole = names.length >= image.names.length
      if (isWhole && (names.length <= 1 || force)) await release?.(image.tasks)
      if (isWhole && images.isUsed(image.id)) {
        throw new ConflictError(`image ${which} is in use by ${image.tasks.map(name => `"${name}"`).join(', ')
          || 'a starting task'}; remove the tasks that use it first, including stopped ones`, { image: which })
      }
      if (names.length > 1 && !force) {
        throw new ConflictError(`image ${which} has ${names.length} tags; remove each tag, or specify --force`)
      }
      return removeImage(images, image, names)
    }),
    prune: (all, spec) => pruneImages(images, all, spec),
    login: login => images.logins.logIn(login),
    checkLogin: login => images.logins.check(login),
    logout: registry => images.logins.logOut(registry),
    shareLogin: async image => {
      checkImageName(image)
      // A short name belongs to the first search registry that has it.
      const reference = hasRegistry(image) ? image : (await images.resolve(image)).reference
      return { registry: await images.logins.shareFor(reference) }
    },
  }
}

function noIdUnlessLimit(error: unknown): string {
  if (error instanceof LimitError) throw error
  return ''
}
