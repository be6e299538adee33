// docs/reference/routes.md, from the operations that also describe docs/openapi.json.
import { OPERATIONS } from '../../src/api/openapi/operations.ts'
import { code, page, sentence, table } from './markdown.ts'

export function routesPage(): string {
  return page('API routes', 'src/api/openapi/operations.ts', [
    '[API](api.md) describes how to call these routes, and [openapi.json](../openapi.json) has their parameters and\n'
      + 'schemas. "Client" is the method of the JavaScript client.',
    ...Object.entries(OPERATIONS).flatMap(([group, operations]) => [
      `## ${group}`,
      table(['Route', 'Client', 'Description'], Object.entries(operations).map(([route, operation]) => [
        code(route.replaceAll(/:(\w+)/g, '{$1}')), code(operation.id),
        `${sentence(operation.summary)} ${operation.description ?? ''}`.trim(),
      ])),
    ]),
  ])
}
