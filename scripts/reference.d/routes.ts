// docs/reference/routes.md, from the route table.
import { tagOf, TAGS } from '../../src/api/openapi/document.ts'
import { type Route, ROUTES } from '../../src/api/routes.ts'
import { code, page, sentence, table } from './markdown.ts'

export function routesPage(): string {
  const routesOf = (tag: string) => Object.entries<Route>(ROUTES).filter(([, route]) => tagOf(route) === tag)
  return page('API routes', 'src/api/routes.ts', [
    '[API](api.md) describes how to call these routes, and [openapi.json](../openapi.json) has their parameters and\n'
      + 'schemas. "Client" is the method of the JavaScript client.',
    ...Object.keys(TAGS).flatMap(tag => [
      `## ${tag}`,
      table(['Route', 'Client', 'Description'], routesOf(tag).map(([id, route]) => [
        code(`${route.method} ${route.path.replaceAll(/:(\w+)/g, '{$1}')}`), code(id),
        `${sentence(route.summary)} ${route.description ?? ''}`.trim(),
      ])),
    ]),
  ])
}
