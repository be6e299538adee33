// The routes of the Docker Engine API for services.
import type { ServiceView } from '../client.ts'
import { filtered, type FilterTests, hasSwarmLabel } from './filters.ts'
import { keepDigits } from './force-update.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'
import { dockerLabels } from '../options/service.ts'
import { dockerService } from './service-view.ts'
import { createService, updateService } from './service-writes.ts'

const FILTERS: FilterTests<ServiceView> = {
  id: ({ id }, value) => id.startsWith(value),
  label: ({ spec }, value) => hasSwarmLabel(dockerLabels(spec), value),
  mode: ({ spec }, value) => spec.mode === value,
  name: ({ name }, value) => name.startsWith(value),
  runtime: (_, value) => value === 'container',
}

function view({ control, query }: Context, service: ServiceView): object {
  return dockerService(service, control.services.specsOf(service.name),
    { insertDefaults: isSet(query, 'insertDefaults'), status: isSet(query, 'status') })
}

export const SERVICE_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/services', reads: true, summary: 'List services', manager: 'list services',
    handle: context => filtered(context.control.services.list(), context.query, FILTERS)
      .map(service => view(context, service)) },
  { method: 'GET', path: '/services/:id', reads: true, summary: 'Inspect a service', manager: 'inspect services',
    handle: context => view(context, context.control.services.get(context.params['id']!)) },
  { method: 'POST', path: '/services/create', reads: false, summary: 'Create a service', manager: 'create services',
    status: 201, slow: true, reviver: keepDigits, handle: createService },
  { method: 'POST', path: '/services/:id/update', reads: false, summary: 'Update or roll back a service',
    manager: 'update services', conflict: 400, slow: true, reviver: keepDigits, handle: updateService },
  { method: 'DELETE', path: '/services/:id', reads: false, summary: 'Remove a service', manager: 'remove services',
    handle: async ({ control, params }) => void await control.services.remove(params['id']!) },
]
