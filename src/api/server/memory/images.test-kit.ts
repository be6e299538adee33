// Images of a daemon for tests of the API, in memory only.
import { NotFoundError } from '../../../base/errors.ts'
import { withTag } from '../../../cluster/services/image-names.ts'
import type { ImageControl, ImagesRemoved, ImageView } from '../../../daemon/images/views.ts'

/** @param asked what was asked, in words; of a password its length alone */
export function makeFakeImages(asked: string[]): ImageControl {
  const images: ImageView[] = []
  const find = (which: string): ImageView => {
    const found = images.find(({ id, names }) => names[0]!.endsWith(withTag(which)) || id.startsWith(which))
    if (found === undefined) throw new NotFoundError(`No such image: ${withTag(which)}`)
    return found
  }
  const gone = (all: ImageView[]): ImagesRemoved => ({ untagged: all.flatMap(({ names }) => names),
    deleted: all.map(({ id }) => id), octets: all.reduce((sum, { octets }) => sum + octets, 0) })
  return {
    list: async () => images,
    get: async which => find(which),
    pulls: () => [{ name: 'nginx:latest', layers: 2, since: '2026-01-02T03:04:05.000Z' }],
    pull: async name => {
      asked.push(`pull ${name}`)
      const digest = `sha256:${'7'.repeat(64)}`
      images.push({ id: 'ab'.repeat(32), names: [`docker.io/library/${withTag(name)}`],
        digests: [`docker.io/library/${withTag(name).split(':')[0]}@${digest}`], createdAt: '2026-01-02T03:04:05.000Z',
        octets: 3 << 20, tasks: [] })
      return images.at(-1)!
    },
    load: async path => {
      asked.push(`load ${path}`)
      return ['localhost/app:1']
    },
    remove: async (which, force) => {
      asked.push(`remove image ${which} ${force}`)
      return gone(images.splice(images.indexOf(find(which)), 1))
    },
    prune: async all => {
      asked.push(`prune images ${all}`)
      return gone(images.splice(0))
    },
    login: async ({ password, registry, username }) => {
      asked.push(`login ${registry} ${username} ${password.length}`)
    },
    shareLogin: async image => {
      asked.push(`share login ${image}`)
      return { registry: image.startsWith('a.example/') ? 'a.example' : null }
    },
    logout: async registry => {
      asked.push(`logout ${registry}`)
    },
  }
}
