// Creates, updates and rolls back services for clients of the Docker Engine API.
import { ConflictError, UsageError } from '../../base/errors.ts'
import type { ServiceInput } from '../../cluster/services/spec/requests.ts'
import type { PinnedImage } from '../../daemon/runtime/images/images.ts'
import type { ServiceView } from '../client.ts'
import { DockerError, OUT_OF_SEQUENCE } from './errors.ts'
import { versionIndex } from './query.ts'
import { pinServiceImage, shareCredentials } from './registry.ts'
import type { Context } from './route.ts'
import { mergeService } from './service-merge.ts'
import { parseServiceSpec } from './service-spec.ts'

export async function createService(context: Context): Promise<object> {
  const { services } = context.control
  const { forceUpdate, input, warnings } = parseServiceSpec(context.body)
  const { image, pinned, notes } = await prepareImage(context, input)
  const { pending, service } = await services.create({ ...input, image, force: forceUpdate }, pinned)
  return { ID: service.id, ...warningsOf([...warnings, ...notes, ...pending]) }
}

export async function updateService(context: Context): Promise<object> {
  const { control: { services }, params, query } = context
  const version = versionIndex(query, 'service')
  const rollback = query.get('rollback') || 'none'
  if (!['none', 'previous'].includes(rollback)) {
    throw new UsageError(`invalid rollback option '${rollback}': must be "previous" or "none"`)
  }
  const service = services.get(params['id']!)
  // The merge starts from this version. The daemon checks it again when it writes.
  if (service.version !== version) throw outOfSequence(service, version)
  try {
    return warningsOf(rollback === 'previous' ? (await services.rollback(service.id, version)).pending
      : await replace(context, service))
  } catch (error) {
    throw error instanceof ConflictError && error.message.startsWith(OUT_OF_SEQUENCE) ? outOfSequence(service, version)
      : error
  }
}

/** @returns warnings */
async function replace(context: Context, { id, name, spec, version }: ServiceView): Promise<string[]> {
  const { forceUpdate, input: submitted, warnings } = parseServiceSpec(context.body)
  if ((submitted.name ?? name) !== name) {
    throw new DockerError(501, `renaming services is not supported; create a new service and remove "${name}"`)
  }
  // The counter also grows when tapmesh replaces the tasks for other reasons, so a client's own count may be behind.
  if (forceUpdate > 0 && forceUpdate < spec.task.force) {
    warnings.push(`TaskTemplate.ForceUpdate is ignored: to replace the tasks, it must be above ${spec.task.force}`)
  }
  const { input, pinned: kept } = mergeService(spec, submitted)
  const { image, pinned, notes } = await prepareImage(context, input, kept)
  const { pending } = await context.control.services
    .replace(id, { ...input, image, force: forceUpdate }, version, pinned, true)
  return [...warnings, ...notes, ...pending]
}

async function prepareImage(context: Context, { image }: ServiceInput, kept?: PinnedImage) {
  const notes = await shareCredentials(context, image)
  const pinned = image === undefined ? undefined : kept ?? await pinServiceImage(context, image)
  return { image: pinned?.name, pinned, notes }
}

/** docker-py retries only if the message ends with Docker's words. */
function outOfSequence({ name }: ServiceView, version: number): DockerError {
  return new DockerError(500, `service "${name}" is not at version ${version}; inspect it again and retry: ${OUT_OF_SEQUENCE}`)
}

function warningsOf(warnings: readonly string[]): object {
  return { Warnings: warnings.length === 0 ? null : warnings }
}
