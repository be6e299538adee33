// The routes of the Docker Engine API for services.
import type { ServiceView } from '../client.ts'
import { filtered, type FilterTests, hasLabel } from './filters.ts'
import { isSet } from './query.ts'
import type { Route } from './route.ts'
import { dockerLabels, dockerService } from './service-view.ts'
import { createService, updateService } from './service-writes.ts'

const FILTERS: FilterTests<ServiceView> = {
  id: ({ id }, value) => id.startsWith(value),
  label: ({ spec }, value) => hasLabel(dockerLabels(spec), value),
  mode: ({ spec }, value) => spec.mode === value,
  name: ({ name }, value) => name.startsWith(value),
  runtime: (_, value) => value === 'container',
}

export const SERVICE_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/services', reads: true, summary: 'List services', manager: 'list services',
    handle: ({ access, control, query }) => filtered(control.services.list(), query, FILTERS)
      .map(service => dockerService(service, { access, status: isSet(query, 'status') })) },
  { method: 'GET', path: '/services/:id', reads: true, summary: 'Inspect a service', manager: 'inspect services',
    handle: ({ access, control, params, query }) =>
      dockerService(control.services.get(params['id']!), { access, insertDefaults: isSet(query, 'insertDefaults') }) },
  { method: 'POST', path: '/services/create', reads: false, summary: 'Create a service', manager: 'create services',
    status: 201, slow: true, handle: createService },
  { method: 'POST', path: '/services/:id/update', reads: false, summary: 'Update or roll back a service',
    manager: 'update services', slow: true, handle: updateService },
  { method: 'DELETE', path: '/services/:id', reads: false, summary: 'Remove a service', manager: 'remove services',
    handle: async ({ control, params }) => void await control.services.remove(params['id']!) },
]
