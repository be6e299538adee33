// What people ask of the images of this node.
import { z } from 'zod'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { hasRegistry } from '../../../cluster/secrets/registry-logins.ts'
import { checkImageName, withTag } from '../../../cluster/services/spec/image-names.ts'
import { noSuchImage } from './failure.ts'
import { guardOf, type Images } from './images.ts'
import { PodmanError } from './podman.ts'
import { SharedQueries } from './shared-queries.ts'
import type { ImageControl, ImagesRemoved, ImageView } from './views.ts'

/** Of `podman images`. */
const listed = z.array(z.object({
  Id: z.string(),
  Names: z.array(z.string()).nullish(),
  RepoDigests: z.array(z.string()).nullish(),
  Created: z.number(),
  Size: z.number(),
}))
const DIGITS = /^(?:sha256:)?[0-9a-f]{4,64}$/

export function makeImageControl(images: Images): ImageControl {
  const { podman } = images
  // Clients with read-only access can repeat these at will. Tasks, pulls and removals do not wait for the inspections.
  const listings = new SharedQueries(async () =>
    listed.parse(await podman.ask(['images', '--format', 'json', '--no-trunc'])))
  const inspections = new SharedQueries(name => images.inspect(name))
  const list = async (): Promise<ImageView[]> => {
    if (!podman.hasStore) return []
    const rows = await listings.get()
    // podman prints an image once for each of its tags.
    return [...new Map(rows.map(row => [row.Id, row])).values()].map(({ Created, Id, Names, RepoDigests, Size }) => ({
      id: Id.replace('sha256:', ''), names: (Names ?? []).filter(name => !name.includes('@')), digests: RepoDigests ?? [],
      createdAt: new Date(Created * 1000).toISOString(), octets: Size, tasks: images.usersOf(Id.replace('sha256:', '')),
    }))
  }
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
  const remove = async (image: ImageView, names: readonly string[]): Promise<ImagesRemoved> => {
    const isWhole = names.length >= image.names.length
    await images.removing(async () => {
      if (isWhole) await removeGuard(images, image.id)
      // Its guard has gone, and no task has it: only its further names could stand in the way.
      await podman.run(['rmi', ...isWhole ? ['--force', '--', image.id] : ['--', ...names]])
    })
    return { untagged: [...names], deleted: isWhole ? [image.id] : [], octets: isWhole ? image.octets : 0 }
  }
  return {
    list,
    get: which => find(which, name => inspections.get(name)),
    inspect: id => inspections.get(id),
    pulls: () => images.pulls(),
    pin: (name, auths) => images.pin(name, auths),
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
      const output = await podman.run(['load', '-q', '-i', path])
      return [...output.matchAll(/^Loaded image(?:\(s\))?: (.+)$/gm)].flatMap(([, names = '']) => names.split(','))
    },
    remove: async (which, force) => {
      const image = await find(which)
      const isId = DIGITS.test(which) && image.id.startsWith(which.replace('sha256:', ''))
      const names = isId ? image.names : image.names.filter(name => name.endsWith(withTag(which)))
      const isWhole = names.length >= image.names.length
      if (isWhole && images.isUsed(image.id)) {
        throw new ConflictError(`image ${which} is in use by ${image.tasks.map(name => `"${name}"`).join(', ')
          || 'a starting task'}; remove the tasks that use it first, including stopped ones`, { image: which })
      }
      if (isId && names.length > 1 && !force) {
        throw new ConflictError(`image ${which} has ${names.length} tags; remove each tag, or specify --force`)
      }
      return remove(image, names)
    },
    prune: async all => {
      const gone: ImagesRemoved = { untagged: [], deleted: [], octets: 0 }
      for (const image of await list()) {
        if (images.isUsed(image.id) || (!all && image.names.length + image.digests.length > 0)) continue
        const { deleted, octets, untagged } = await remove(image, image.names)
        gone.untagged.push(...untagged)
        gone.deleted.push(...deleted)
        gone.octets += octets
      }
      return gone
    },
    login: login => images.logins.logIn(login),
    checkLogin: login => images.logins.check(login),
    logout: registry => images.logins.logOut(registry),
    shareLogin: async image => {
      checkImageName(image)
      // Only a pull tells which registry a short name belongs to.
      const reference = hasRegistry(image) ? image : (await images.pin(image)).reference
      return { registry: await images.logins.shareFor(reference) }
    },
  }
}

function noIdUnlessLimit(error: unknown): string {
  if (error instanceof LimitError) throw error
  return ''
}

async function removeGuard({ podman }: Images, id: string): Promise<void> {
  await podman.run(['rm', '--force', '--ignore', guardOf(id)])
}
