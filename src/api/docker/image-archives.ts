// `docker load`, `save` and `import`.
import { UsageError } from '../../base/errors.ts'
import { familiarName, repositoryOf } from '../../cluster/services/spec/image-names.ts'
import { sendStream, withUpload } from '../http/streams.ts'
import { DockerError } from './errors.ts'
import type { Context, Route } from './route.ts'

export function sendProgress({ stream }: Context, messages: readonly object[]): void {
  stream('application/json').write(messages.map(message => `${JSON.stringify(message)}\r\n`).join(''))
}

/** The name in the parameters `repo` and `tag`. */
export function targetName(query: URLSearchParams): string | undefined {
  const [repo, tag] = [query.get('repo'), query.get('tag')]
  if (!repo) return undefined
  return tag && !repo.includes('@') ? `${repositoryOf(repo)}:${tag}` : repo
}

export async function importImage(context: Context): Promise<void> {
  const { control, query } = context
  if (query.get('fromSrc') !== '-') {
    throw new DockerError(501, 'tapmesh does not import images from a URL; run `curl URL | docker import - NAME`')
  }
  const spec = { name: targetName(query), changes: query.getAll('changes'), message: query.get('message') ?? undefined }
  const { id } = await withUpload(context, archive => control.images.import(archive, spec))
  sendProgress(context, [{ status: `sha256:${id}` }])
}

async function load(context: Context): Promise<void> {
  try {
    const names = await withUpload(context, archive => context.control.images.loadStream(archive))
    sendProgress(context,
      names.map(name => ({
        stream: name.startsWith('sha256:') ? `Loaded image ID: ${name}\n` : `Loaded image: ${familiarName(name)}\n`,
      })))
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    // Docker reports an invalid archive in the stream, and its libraries have an exception for that.
    sendProgress(context, [{ errorDetail: { message: error.message }, error: error.message }])
  }
}

function save(context: Context): Promise<void> {
  const { control, params: { name }, query } = context
  return sendStream(control.images.save(name === undefined ? query.getAll('names') : [name]), context,
    'application/x-tar')
}

export const IMAGE_ARCHIVE_ROUTES: readonly Route[] = [
  { method: 'POST', path: '/images/load', reads: false, rawBody: true, summary: 'Load images from an archive',
    handle: load },
  // The files of an image may hold credentials.
  { method: 'GET', path: '/images/get', reads: false, summary: 'Save images as an archive', handle: save },
  { method: 'GET', path: '/images/*name/get', reads: false, summary: 'Save an image as an archive', handle: save },
]
