// The volume routes of the Docker Engine API, for the volumes of this node.
import { z } from 'zod'
import { NotFoundError, UsageError } from '../../base/errors.ts'
import { labels } from '../../base/schemas.ts'
import { requestedVolumeOptions } from '../../cluster/services/spec/volume-options.ts'
import type { VolumeView } from '../../daemon/runtime/volumes/views.ts'
import { DRIVER, volumeInspection } from '../cli/volume/text.ts'
import { check } from '../server/http.ts'
import { decode } from './body.ts'
import { booleanFilter, filtered, type FilterTests, hasLabel } from './filters.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'

const createBody = z.object({
  Name: z.string().default(''),
  Driver: z.string().default(''),
  DriverOpts: z.record(z.string(), z.string()).default({}),
  Labels: labels.default({}),
  ClusterVolumeSpec: z.never('cluster volumes are not supported').optional(),
})

const FILTERS: FilterTests<VolumeView> = {
  dangling: ({ tasks }, value) => (tasks.length === 0) === booleanFilter('dangling', value),
  driver: (_, value) => value === DRIVER,
  label: (volume, value) => hasLabel(volume.labels, value),
  name: ({ name }, value) => name.includes(value),
}

function list({ control, query }: Context) {
  return { Volumes: filtered(control.volumes.list(), query, FILTERS).map(volumeInspection), Warnings: [] }
}

async function create({ body, control }: Context) {
  const { Driver, DriverOpts, Labels, Name } = decode(createBody, body)
  if (Driver !== '' && Driver !== DRIVER) {
    throw new UsageError(`volume driver "${Driver}" is not supported; the only driver is "${DRIVER}"`)
  }
  const options = Object.keys(DriverOpts).length === 0 ? undefined : check(requestedVolumeOptions, DriverOpts)
  return volumeInspection(await control.volumes.create({ name: Name || undefined, labels: Labels, options }))
}

async function remove({ control, params, query }: Context): Promise<void> {
  try {
    await control.volumes.remove(params['name']!)
  } catch (error) {
    if (!(error instanceof NotFoundError && isSet(query, 'force'))) throw error
  }
}

export const VOLUME_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/volumes', reads: true, summary: 'List the volumes of this node', handle: list },
  { method: 'GET', path: '/volumes/:name', reads: true, summary: 'Inspect a volume',
    handle: ({ control, params }) => volumeInspection(control.volumes.get(params['name']!)) },
  { method: 'POST', path: '/volumes/create', reads: false, status: 201, summary: 'Create a volume', handle: create },
  { method: 'DELETE', path: '/volumes/:name', reads: false, status: 204, summary: 'Remove a volume', handle: remove },
]
