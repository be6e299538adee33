// docs/reference/docker-api.md, from the route table of the Docker Engine API.
import { ROUTES } from '../../src/api/docker/routes.ts'
import { API_VERSION, API_VERSION_MIN } from '../../src/api/docker/versions.ts'
import { code, page, sentence, table } from './markdown.ts'

export function dockerApiPage(): string {
  return page('Docker Engine API', 'src/api/docker/routes.ts', [
    `The daemon serves these routes in API versions ${API_VERSION_MIN} to ${API_VERSION}. The host's socket\n`
      + '([`dockerApi.socket`](settings.md#dockerapi)) has full access. A task that mounts `/var/run/docker.sock` has\n'
      + 'read-only access unless it has `--docker-api full`.',
    table(['Route', 'Access', 'Node', 'Description'], ROUTES.map(route => [
      code(`${route.method} ${route.path.replaceAll(/[:*](\w+)/g, '{$1}')}`), route.reads ? 'read-only' : 'full',
      route.manager === undefined ? 'any' : 'manager', sentence(route.summary),
    ])),
    '## Errors',
    table(['Status', 'Cause'], [
      ['400', 'Malformed JSON or filters, an unsupported field or filter, or an unsupported API version.'],
      ['403', 'The route requires full access.'],
      ['413', 'The body exceeds its [limit](limits.md).'],
      ['500', 'With "update out of sequence": the version index is stale.'],
      ['501', 'The route is refused or not listed above, or buildx inspects its missing BuildKit container.'],
      ['503', 'The route requires a manager.'],
    ]),
  ])
}
