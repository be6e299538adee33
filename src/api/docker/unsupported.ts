// Builds and plugins, which tapmesh does not have. Their lists are empty, and other requests name the alternative.
import { finished } from 'node:stream/promises'
import { LOCAL_DRIVER_HINT } from './views/volume.ts'
import { DockerError } from './errors.ts'
import type { Context, Route } from './route.ts'

const BUILD = 'build the image with podman, Buildah or Docker, then push it to a registry or run `docker load`'
const PLUGINS = `it has no plugins; for volumes, ${LOCAL_DRIVER_HINT}`

function refusal(method: Route['method'], path: string, action: string, alternative: string): Route {
  const handle = async ({ request, signal }: Context): Promise<never> => {
    // A client that is still sending its build context would report a broken pipe instead of the response.
    if (path === '/build') await finished(request.resume(), { signal })
    throw new DockerError(501, `tapmesh does not implement ${method} ${path.replace('*name', 'NAME')}; ${alternative}`)
  }
  return { method, path, reads: false, rawBody: true, summary: `Refuse to ${action}`, handle }
}

export const UNSUPPORTED_ROUTES: readonly Route[] = [
  // `docker system prune` fails without it.
  { method: 'POST', path: '/build/prune', reads: false, rawBody: true, summary: 'Report that there is no build cache',
    handle: () => ({ CachesDeleted: [], SpaceReclaimed: 0 }) },
  { method: 'GET', path: '/plugins', reads: true, summary: 'Report that there are no plugins', handle: () => [] },
  refusal('POST', '/build', 'build an image', BUILD),
  refusal('POST', '/session', 'start a BuildKit session', BUILD),
  refusal('POST', '/commit', 'commit a container', 'run `docker export CONTAINER | docker import - NAME`'),
  refusal('POST', '/images/*name/push', 'push an image',
    'run `docker save NAME | podman load`, then `podman push NAME`'),
  refusal('GET', '/plugins/privileges', 'look up a plugin', PLUGINS),
  refusal('POST', '/plugins/pull', 'install a plugin', PLUGINS),
]
