// The image routes of the Docker Engine API, for the images of this node.
import { UsageError } from '../../base/errors.ts'
import { repositoryOf, withTag } from '../../cluster/services/spec/image-names.ts'
import type { ImageView } from '../../daemon/runtime/images/views.ts'
import { DockerError } from './errors.ts'
import { booleanFilter, matches, parseFilters, type FilterTests } from './filters.ts'
import { isSet } from './query.ts'
import { authsOf } from './registry.ts'
import type { Context, Route } from './route.ts'
import { hiddenEnv } from '../options/container.ts'

const PLATFORM = `linux/${process.arch === 'x64' ? 'amd64' : process.arch}`

/** Docker omits its own registry: "docker.io/library/nginx:latest" is "nginx:latest". */
const familiarName = (name: string): string => name.replace(/^docker\.io\/(?:library\/(?=[^/]+$))?/, '')

/** @param pattern "*" stands for any characters except "/" */
function matchesGlob(name: string, pattern: string): boolean {
  const [names, patterns] = [name.split('/'), pattern.split('/')]
  return names.length === patterns.length && names.every((text, n) => {
    const [first = '', ...parts] = patterns[n]!.split('*')
    const last = parts.pop()
    if (last === undefined) return text === first
    const end = parts.reduce((at, part) => text.includes(part, at) ? text.indexOf(part, at) + part.length : Infinity,
      first.length)
    return text.startsWith(first) && text.endsWith(last) && end <= text.length - last.length
  })
}

const isReference = (name: string, pattern: string): boolean =>
  [name, familiarName(name)].some(one => matchesGlob(one, pattern) || matchesGlob(repositoryOf(one), pattern))

const FILTERS: FilterTests<ImageView> = {
  dangling: ({ names }, value) => (names.length === 0) === booleanFilter('dangling', value),
  reference: ({ digests, names }, value) => [...names, ...digests].some(name => isReference(name, value)),
}

function identityOf({ digests, id, names, octets }: ImageView) {
  return { Id: `sha256:${id}`, RepoTags: names.map(familiarName), RepoDigests: digests.map(familiarName), Size: octets,
    VirtualSize: octets }
}

async function list({ control, query }: Context) {
  const filters = parseFilters(query, Object.keys(FILTERS))
  const references = filters.get('reference')
  return (await control.images.list()).filter(image => matches(image, filters, FILTERS))
    .sort((a, b) => b.createdAt.localeCompare(a.createdAt))
    .map(image => ({
      ...identityOf({ ...image,
        names: image.names.filter(name => references?.some(pattern => isReference(name, pattern)) ?? true) }),
      ParentId: '', Created: Math.floor(Date.parse(image.createdAt) / 1000), SharedSize: -1, Containers: image.tasks.length,
    }))
}

async function inspect({ access, control, params }: Context) {
  const image = await control.images.get(params['name']!)
  const { Architecture, Config, Healthcheck, Os } = await control.images.inspect(image.id)
  const env = Config?.Env ?? []
  return { ...identityOf(image), Parent: '', Created: image.createdAt, Architecture, Os,
    Config: { ...Config, Env: access === 'full' ? env : hiddenEnv(env), Healthcheck: Healthcheck ?? undefined } }
}

/** The response begins when the pull has ended, so that a failure has its status code. */
async function pull(context: Context): Promise<void> {
  const { control, query, stream } = context
  if (query.get('fromSrc')) throw new DockerError(501, 'tapmesh does not import images; use `tapmesh image load`')
  const [from, tag, platform] = [query.get('fromImage'), query.get('tag'), query.get('platform')]
  if (!from) throw new UsageError('the parameter "fromImage" is required')
  if (platform && !['linux', PLATFORM].includes(platform)) {
    throw new UsageError(`cannot pull an image for platform ${platform}: this node pulls only for ${PLATFORM}`)
  }
  const name = tag ? repositoryOf(from) + (tag.includes(':') ? '@' : ':') + tag : withTag(from)
  const auths = authsOf(context, name)
  const warnings = auths === 'token' ? ['registry tokens are not supported; log in with a user name and password'] : []
  const image = await control.images.pull(name, auths === 'token' ? undefined : auths).catch((error: unknown) => {
    if (error instanceof Error) error.message = [error.message, ...warnings].join('; ')
    throw error
  })
  const digests = image.digests.slice(0, 1).map(digest => `Digest: ${digest.split('@')[1]}`)
  const lines = [...warnings.map(text => `Warning: ${text}`), ...digests, `Status: Image is up to date for ${familiarName(name)}`]
  stream('application/json').write(lines.map(status => `${JSON.stringify({ status })}\r\n`).join(''))
}

async function remove({ control, params, query }: Context) {
  const { deleted, untagged } = await control.images.remove(params['name']!, isSet(query, 'force'))
  return [...untagged.map(name => ({ Untagged: familiarName(name) })), ...deleted.map(id => ({ Deleted: `sha256:${id}` }))]
}

export const IMAGE_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/images/json', reads: true, summary: 'List the images of this node', handle: list },
  { method: 'GET', path: '/images/*name/json', reads: true, summary: 'Inspect an image', handle: inspect },
  { method: 'POST', path: '/images/create', reads: false, slow: true, rawBody: true, summary: 'Pull an image', handle: pull },
  { method: 'DELETE', path: '/images/*name', reads: false, slow: true, summary: 'Remove an image', handle: remove },
]
