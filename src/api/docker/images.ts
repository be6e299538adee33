// The image routes of the Docker Engine API, for the images of this node.
import { UsageError } from '../../base/errors.ts'
import { repositoryOf, withTag } from '../../cluster/services/spec/image-names.ts'
import { cleanPath } from '../../cluster/services/spec/mounts.ts'
import type { ImagesRemoved, ImageView } from '../../daemon/runtime/images/views.ts'
import { booleanFilter, hasLabel, matches, parseFilters, type FilterTests } from './filters.ts'
import { importImage, sendProgress, targetName } from './image-archives.ts'
import { flagOf, pruneSpecOf } from './prune-filters.ts'
import { isSet } from './query.ts'
import { authsOf } from './registry.ts'
import type { Context, Route } from './route.ts'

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
  label: ({ labels = {} }, value) => hasLabel(labels, value),
  reference: ({ digests, names }, value) => [...names, ...digests].some(name => isReference(name, value)),
}

const secondsOf = ({ createdAt }: { createdAt: string }): number => Math.floor(Date.parse(createdAt) / 1000)

function identityOf({ digests, id, names, octets }: ImageView) {
  return { Id: `sha256:${id}`, RepoTags: names.map(familiarName), RepoDigests: digests.map(familiarName), Size: octets,
    VirtualSize: octets }
}

export function imageSummary(image: ImageView) {
  return { ...identityOf(image), ParentId: '', Created: secondsOf(image), SharedSize: -1, Labels: image.labels ?? {},
    Containers: image.tasks.length }
}

async function list({ control, query }: Context) {
  const filters = parseFilters(query, [...Object.keys(FILTERS), 'before', 'since', 'until'])
  const references = filters.get('reference')
  const { untilMs = Infinity } = pruneSpecOf(filters)
  const times = new Map<string, string>()
  for (const name of [...filters.get('before') ?? [], ...filters.get('since') ?? []]) {
    times.set(name, (await control.images.get(name)).createdAt)
  }
  const tests: FilterTests<ImageView> = { ...FILTERS,
    before: ({ createdAt }, name) => createdAt < times.get(name)!,
    since: ({ createdAt }, name) => createdAt > times.get(name)!,
    until: ({ createdAt }) => Date.parse(createdAt) < untilMs }
  const [all, usage] = await Promise.all([control.images.list(), isSet(query, 'shared-size') ? control.disk.images() : null])
  return all.filter(image => matches(image, filters, tests))
    .sort((a, b) => b.createdAt.localeCompare(a.createdAt))
    .map(image => ({
      ...imageSummary({ ...image,
        names: image.names.filter(name => references?.some(pattern => isReference(name, pattern)) ?? true) }),
      SharedSize: usage?.shared.get(image.id) ?? -1,
    }))
}

async function inspect({ control, params }: Context) {
  const image = await control.images.get(params['name']!)
  const { Architecture, Config, Healthcheck, Os } = await control.images.inspect(image.id)
  // Compose passes a volume on to a recreated container only if its mount point is spelled exactly as here.
  const Volumes = Config?.Volumes && Object.fromEntries(Object.keys(Config.Volumes).map(path => [cleanPath(path), {}]))
  return { ...identityOf(image), Parent: '', Created: image.createdAt, Architecture, Os,
    Config: { ...Config, Volumes, Env: Config?.Env ?? [], Healthcheck: Healthcheck ?? undefined } }
}

/** The response starts when the pull has ended, so that a failure has its status code. */
async function pull(context: Context): Promise<void> {
  const { control, query } = context
  const [from, tag] = [query.get('fromImage'), query.get('tag')]
  if (!from) throw new UsageError('the parameter "fromImage" is required')
  const name = tag ? repositoryOf(from) + (tag.includes(':') ? '@' : ':') + tag : withTag(from)
  const auths = authsOf(context, name)
  const warnings = auths === 'token' ? ['registry tokens are not supported; log in with a user name and password'] : []
  const image = await control.images.pull(name, auths === 'token' ? undefined : auths).catch((error: unknown) => {
    if (error instanceof Error) error.message = [error.message, ...warnings].join('; ')
    throw error
  })
  const digests = image.digests.slice(0, 1).map(digest => `Digest: ${digest.split('@')[1]}`)
  const lines = [...warnings.map(text => `Warning: ${text}`), ...digests, `Status: Image is up to date for ${familiarName(name)}`]
  sendProgress(context, lines.map(status => ({ status })))
}

function create(context: Context): Promise<void> {
  const platform = context.query.get('platform')
  if (platform && !['linux', PLATFORM].includes(platform)) {
    throw new UsageError(`invalid platform ${platform}: this node pulls and imports images only for ${PLATFORM}`)
  }
  return context.query.get('fromSrc') ? importImage(context) : pull(context)
}

function removals({ deleted, untagged }: ImagesRemoved): object[] {
  return [...untagged.map(name => ({ Untagged: familiarName(name) })), ...deleted.map(id => ({ Deleted: `sha256:${id}` }))]
}

async function remove({ control, params, query }: Context): Promise<object[]> {
  return removals(await control.images.remove(params['name']!, isSet(query, 'force')))
}

async function prune({ control, query }: Context): Promise<object> {
  const filters = parseFilters(query, ['dangling', 'label', 'label!', 'until'])
  const removed = await control.images.prune(flagOf(filters, 'dangling') === false, { ...pruneSpecOf(filters), untagged: true })
  return { ImagesDeleted: removals(removed), SpaceReclaimed: removed.octets }
}

function addTag({ control, params, query }: Context): Promise<void> {
  const name = targetName(query)
  if (name === undefined) throw new UsageError('the parameter "repo" is required')
  return control.images.tag(params['name']!, name)
}

async function history({ control, params }: Context): Promise<object[]> {
  return (await control.images.history(params['name']!)).map(step => ({
    Id: step.id === null ? '<missing>' : `sha256:${step.id}`, Created: secondsOf(step), CreatedBy: step.createdBy,
    Tags: step.names.length === 0 ? null : step.names.map(familiarName), Size: step.bytes, Comment: step.comment,
  }))
}

export const IMAGE_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/images/json', reads: true, summary: 'List the images of this node', handle: list },
  { method: 'GET', path: '/images/*name/json', reads: true, summary: 'Inspect an image', handle: inspect },
  { method: 'POST', path: '/images/create', reads: false, slow: true, rawBody: true, summary: 'Pull or import an image',
    handle: create },
  // Build instructions contain environment values and build arguments.
  { method: 'GET', path: '/images/*name/history', reads: false, summary: 'Show the history of an image', handle: history },
  { method: 'POST', path: '/images/*name/tag', reads: false, slow: true, rawBody: true, status: 201, summary: 'Tag an image',
    handle: addTag },
  { method: 'POST', path: '/images/prune', reads: false, slow: true, rawBody: true, summary: 'Remove unused images',
    handle: prune },
  { method: 'DELETE', path: '/images/*name', reads: false, slow: true, summary: 'Remove an image', handle: remove },
]
