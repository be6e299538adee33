// The volume routes of the Docker Engine API, for the volumes of this node.
import { z } from 'zod'
import { NotFoundError, UsageError } from '../../base/errors.ts'
import { HIDDEN_PASSWORD } from '../../base/redact.ts'
import { labels } from '../../base/schemas.ts'
import { requestedVolumeOptions } from '../../cluster/services/spec/volume-options.ts'
import type { VolumeView } from '../../daemon/runtime/volumes/views.ts'
import { DRIVER, isDangling, LOCAL_DRIVER_HINT, volumeInspection } from './views/volume.ts'
import { check } from '../http/http.ts'
import { decode } from './body.ts'
import { booleanFilter, filtered, type FilterTests, hasLabel, parseFilters } from './filters.ts'
import { nameFilter } from './name-pattern.ts'
import { flagOf, pruneSpecOf } from './prune-filters.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'

const createBody = z.object({
  Name: z.string().default(''),
  Driver: z.string().default(''),
  DriverOpts: z.record(z.string(), z.string()).default({}),
  /** The name of DriverOpts in an inspection. Without them, the volume would be an empty local directory. */
  Options: z.record(z.string(), z.string()).default({}),
  Labels: labels.default({}),
  ClusterVolumeSpec: z.never('cluster volumes are not supported').optional(),
})

const FILTERS: FilterTests<VolumeView> = {
  dangling: (volume, value) => isDangling(volume) === booleanFilter('dangling', value),
  driver: (_, value) => value === DRIVER,
  label: (volume, value) => hasLabel(volume.labels, value),
}

function list({ control, query }: Context) {
  const volumes = filtered(control.volumes.list(), query, { ...FILTERS, name: nameFilter() })
  return { Volumes: volumes.map(volumeInspection), Warnings: [] }
}

async function prune({ apiMinor, control, query }: Context): Promise<object> {
  const filters = parseFilters(query, ['all', 'label', 'label!'])
  // Before API 1.42, a prune includes named volumes, and the client's prompt states that.
  const { bytes, names } = await control.volumes.prune({ ...pruneSpecOf(filters), all: flagOf(filters, 'all') ?? apiMinor < 42 })
  return { VolumesDeleted: names, SpaceReclaimed: bytes }
}

async function create({ body, control }: Context) {
  const { Driver, DriverOpts, Labels, Name, Options } = decode(createBody, body)
  const given = { ...Options, ...DriverOpts }
  if (Driver !== '' && Driver !== DRIVER) {
    throw new UsageError(`volume driver "${Driver}" is not supported; ${LOCAL_DRIVER_HINT}`)
  }
  if (given['o']?.includes(`=${HIDDEN_PASSWORD}`) === true) {
    throw new UsageError(`the options of volume "${Name}" come from an inspection, which hides passwords; `
      + 'specify the password')
  }
  const options = Object.keys(given).length === 0 ? undefined : check(requestedVolumeOptions, given)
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
  { method: 'POST', path: '/volumes/prune', reads: false, slow: true, rawBody: true, summary: 'Remove unused volumes',
    handle: prune },
  { method: 'DELETE', path: '/volumes/:name', reads: false, status: 204, summary: 'Remove a volume', handle: remove },
]
