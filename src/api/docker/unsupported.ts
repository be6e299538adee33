// Builds and plugins, which tapmesh does not have. Their lists are empty, and other requests name the alternative.
import { finished } from 'node:stream/promises'
import { NotFoundError } from '../../base/errors.ts'
import { BUILD_GUIDE } from '../values/build-hint.ts'
import { LOCAL_DRIVER_HINT } from './views/volume.ts'
import { DockerError } from './errors.ts'
import type { Context, Route } from './route.ts'

const PLUGINS = `it has no plugins; for volumes, ${LOCAL_DRIVER_HINT}`

/** The start of the name of the container in which buildx runs BuildKit. */
const BUILDKIT_PREFIX = 'buildx_buildkit_'

function howToBuild(query: URLSearchParams): string {
  const name = query.get('t') || 'NAME'
  return `it builds no images. Run \`podman build --format docker -t ${name} DIRECTORY\`, then `
    + `\`podman save ${name} | docker load\`; see ${BUILD_GUIDE}`
}

/**
 * buildx discards the errors of /grpc and /session, and falls back to a privileged container. It inspects that container
 * first, so an error here reaches the user before BuildKit's image is pulled in vain.
 */
export function refusingBuildx(route: Route): Route {
  if (route.path !== '/containers/:id/json') return route
  const handle = async (context: Context): Promise<unknown> => {
    try {
      return await route.handle(context)
    } catch (error) {
      if (!(error instanceof NotFoundError) || !context.params['id']!.startsWith(BUILDKIT_PREFIX)) throw error
      throw new DockerError(501, `tapmesh cannot run BuildKit; ${howToBuild(context.query)}`)
    }
  }
  return { ...route, handle }
}

function refusal(method: Route['method'], path: string, action: string,
  alternative: string | ((query: URLSearchParams) => string)): Route {
  const handle = async ({ query, request, signal }: Context): Promise<never> => {
    // A client that is still sending its build context would report a broken pipe instead of the response.
    if (path === '/build') await finished(request.resume(), { signal })
    const hint = typeof alternative === 'string' ? alternative : alternative(query)
    throw new DockerError(501, `tapmesh does not implement ${method} ${path.replace('*name', 'NAME')}; ${hint}`)
  }
  return { method, path, reads: false, rawBody: true, summary: `Refuse to ${action}`, handle }
}

export const UNSUPPORTED_ROUTES: readonly Route[] = [
  // `docker system prune` fails without it.
  { method: 'POST', path: '/build/prune', reads: false, rawBody: true, summary: 'Report that there is no build cache',
    handle: () => ({ CachesDeleted: [], SpaceReclaimed: 0 }) },
  { method: 'GET', path: '/plugins', reads: true, summary: 'Report that there are no plugins', handle: () => [] },
  refusal('POST', '/build', 'build an image', howToBuild),
  refusal('POST', '/session', 'start a BuildKit session', howToBuild),
  refusal('POST', '/commit', 'commit a container', 'run `docker export CONTAINER | docker import - NAME`'),
  refusal('POST', '/images/*name/push', 'push an image',
    'run `docker save NAME | podman load`, then `podman push NAME`'),
  refusal('GET', '/plugins/privileges', 'look up a plugin', PLUGINS),
  refusal('POST', '/plugins/pull', 'install a plugin', PLUGINS),
]
