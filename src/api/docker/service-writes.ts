// Creates, updates and rolls back services for clients of the Docker Engine API.
import { ConflictError, UsageError } from '../../base/errors.ts'
import { findNamed } from '../../base/ids.ts'
import { FEATURES } from '../../cluster/features/level.ts'
import { BRIDGE_NETWORK_ID, isBridgeNetwork } from '../../cluster/networks/bridge-network.ts'
import { HOST_NETWORK_ID, isHostNetwork } from '../../cluster/networks/host-network.ts'
import type { ServiceSpec } from '../../cluster/services/rows.ts'
import { encodeService } from '../../cluster/services/service-codec.ts'
import { shownSpec } from '../../cluster/services/shown-spec.ts'
import { parseConstraint, storedConstraint } from '../../cluster/services/spec/constraints.ts'
import { DOCKER_API_LABEL, isDockerSocketMount } from '../../cluster/services/spec/docker-socket.ts'
import { digestOf, familiarName, repositoryOf, withTag } from '../../cluster/services/spec/image-names.ts'
import type { ServiceInput } from '../../cluster/services/spec/requests.ts'
import { firstVersion } from '../../cluster/services/versions.ts'
import { LARGE_VALUE_OCTETS_MAX, VALUE_OCTETS_MAX } from '../../cluster/tables/rows.ts'
import type { PinnedImage } from '../../daemon/runtime/images/images.ts'
import type { ServiceView, ShownSpec } from '../client.ts'
import { CONTAINER } from '../options/option.ts'
import { type JsonObject, setAt, valueAt } from '../values/paths.ts'
import { DockerError, OUT_OF_SEQUENCE } from './errors.ts'
import { FORCE_UPDATE, isReturned, storedForceUpdate } from './force-update.ts'
import { versionIndex } from './query.ts'
import { awaitsDigest, cliVersionOf, serviceImage, shareCredentials } from './registry.ts'
import type { Context } from './route.ts'
import { mergeService } from './service-merge.ts'
import { parseServiceSpec, type SubmittedSpec } from './service-spec.ts'
import { canonicalSpec, submittedSpec } from './service-view.ts'
import { differences } from './submitted.ts'
import { atLevel, newerOptionsIn } from '../../cluster/legacy/ignored-options.ts'

/** Enough for the counters, times and policy stamps that a row has besides its specification. */
const HISTORY_BYTES = 512
/** From this version on, `docker service update --image TAG` does not resolve the tag. */
const CLI_WITHOUT_DIGESTS = 29

export async function createService(context: Context): Promise<object> {
  const spec = parseServiceSpec(context.body)
  const { input, pinned, warnings } = await prepare(context, spec, image => serviceImage(context, image))
  const { pending, service } = await context.control.services.create(input, pinned).catch(error => {
    // To Docker's clients, 409 means that the name is in use.
    throw error instanceof ConflictError && 'port' in error.facts ? new UsageError(error.message) : error
  })
  return { ID: service.id, ...warningsOf([...warnings, ...socketNotice(spec.input), ...pending]) }
}

export async function updateService(context: Context): Promise<object> {
  const { control: { services }, params, query } = context
  const version = versionIndex(query, 'service')
  const rollback = query.get('rollback') || 'none'
  if (!['none', 'previous'].includes(rollback)) {
    throw new UsageError(`invalid rollback option '${rollback}': must be "previous" or "none"`)
  }
  const known = services.get(params['id']!)
  const service = known.version < version ? await services.latest(known.name) : known
  // From here on it is found by its name, which has precedence over an ID.
  // The merge starts from this version. The daemon checks it again when it writes.
  if (service.version !== version) throw outOfSequence(service, version)
  try {
    return warningsOf(await (rollback === 'previous' ? rollBack : replace)(context, service))
  } catch (error) {
    const isStale = error instanceof ConflictError && error.message.startsWith(OUT_OF_SEQUENCE)
    throw isStale ? outOfSequence(service, version) : error
  }
}

/** Returns to the PreviousSpec that the client was shown. @returns warnings */
async function rollBack({ control: { services } }: Context, { name, version }: ServiceView): Promise<string[]> {
  const { current, previous } = services.specsOf(name)
  if (previous !== current) return (await services.rollback(name, version)).pending
  return [`the last update of service "${name}" changed nothing, so there is nothing to roll back; to undo the last `
    + `change, run \`tapmesh service rollback ${name}\``]
}

/** @returns warnings */
async function replace(context: Context, { name, spec: current, version }: ServiceView): Promise<string[]> {
  const { control: { services }, body, request } = context
  const userAgent = request.headers['user-agent'] ?? ''
  const spec = parseServiceSpec(body)
  if ((spec.input.name ?? name) !== name) {
    throw new DockerError(501, `renaming services is not supported; create a new service and remove "${name}"`)
  }
  if (spec.input.mode !== current.mode) {
    throw new DockerError(501, `service mode change is not allowed; remove "${name}" and create it again`)
  }
  const stored = services.specsOf(name).current
  const shown = submittedSpec(stored)
  const shownCount = BigInt(valueAt(shown, FORCE_UPDATE) as number | string)
  const forceUpdate = isReturned(spec.forceUpdate, shownCount, userAgent) ? shownCount : spec.forceUpdate
  const isForced = forceUpdate !== 0n && forceUpdate !== shownCount
  const [image, shownImage] = [spec.input.image!, valueAt(shown, `${CONTAINER}.Image`) as string]
  const isTag = !image.includes('@')
  // As in Swarm, the new tasks get the newest image of a tag.
  const pullsAgain = (isForced || awaitsDigest(context, image)) && isTag && current.image !== undefined
  const keepsImage = !pullsAgain && familiarName(image) === familiarName(shownImage)
  // Such a CLI must still be shown a digest: its next `--image TAG` would otherwise change nothing.
  const needsDigest = isTag && shownImage.includes('@') && (cliVersionOf(context) ?? 0) >= CLI_WITHOUT_DIGESTS
  if (isTag && shownImage.includes('@') && cliVersionOf(context) !== undefined) {
    delete (valueAt(spec.json, CONTAINER) as JsonObject)['Image']
  }
  const imageOf = async (wanted: string): Promise<PinnedImage> => {
    const { image: reference, imageName, pullsTag } = stored.task
    if (reference === undefined) return serviceImage(context, wanted)
    if (keepsImage) return { name: withTag(imageName!), reference, fault: null, pullsTag }
    // An older docker CLI sends such a tag for `--no-resolve-image`, or after its own query has failed.
    const removesDigest = !pullsAgain && !needsDigest && cliVersionOf(context) !== undefined
    const isRepeated = !removesDigest && familiarName(wanted) === familiarName(imageName!)
    const next = await serviceImage(context, wanted, { isRepeated, needsDigest })
    // The stored reference may also have the registry of a short name, and another spelling would replace the tasks.
    const hasSameDigest = digestOf(reference) !== '' && digestOf(next.reference) === digestOf(reference)
    return hasSameDigest && hasSameRepository(wanted, imageName!) ? { ...next, reference } : next
  }
  const merged = mergeService(current, spec.input, keepsImage)
  const { input, pinned, warnings } = await prepare(context, { ...spec, forceUpdate, input: merged }, imageOf)
  const force = current.task.force + Number(isForced)
  const { pending } = await services.replace(name, { ...input, force }, version, pinned, true)
  return [...warnings, ...socketNotice(spec.input, current), ...pending]
}

function hasSameRepository(a: string, b: string): boolean {
  return repositoryOf(familiarName(a)) === repositoryOf(familiarName(b))
}

async function prepare(context: Context, { forceUpdate, input, json, warnings }: SubmittedSpec,
  imageOf: (image: string) => Promise<PinnedImage>) {
  // The daemon would return 404, which Docker's clients take for a missing image or service.
  for (const constraint of input.constraints) parseConstraint(storedConstraint(constraint))
  const notes = await shareCredentials(context, input.image)
  const pinned = input.image === undefined ? undefined : await imageOf(input.image)
  setAt(json, FORCE_UPDATE, storedForceUpdate(forceUpdate))
  omitUnsetWindow(json, context)
  const describe = (planned: ServiceSpec) => {
    resolveNetworks(json, context.control.networks())
    return differences(json, canonicalSpec(shownSpec(planned)), spareBytes(context, planned))
  }
  const { request, warnings: ignored } = atLevel(context.control.services.featureLevel().level, input)
  // If they came back, the client's next update, such as a scale, would apply them and replace the tasks.
  if (newerOptionsIn(request).length < newerOptionsIn(input).length) {
    for (const name of ['Devices', 'Hosts']) delete (valueAt(json, CONTAINER) as JsonObject)[name]
  }
  return { input: { ...request, image: pinned?.name, describe }, pinned, warnings: [...warnings, ...ignored, ...notes] }
}

/** OpenTofu, which has Go's default user agent, sends 0 for no window, and plans a change if it gets that back. */
function omitUnsetWindow(json: JsonObject, { request }: Context): void {
  const policy = valueAt(json, 'TaskTemplate.RestartPolicy') as JsonObject | undefined
  if (policy?.['Window'] === 0 && request.headers['user-agent']?.startsWith('Go-http-client/')) delete policy['Window']
}

/** What the row of a service can hold besides `planned`. No service is refused because of its spelling. */
function spareBytes({ control }: Context, planned: ServiceSpec): number {
  const max = control.services.featureLevel().level >= FEATURES.largeRows ? LARGE_VALUE_OCTETS_MAX : VALUE_OCTETS_MAX
  return max - HISTORY_BYTES - encodeService(firstVersion(planned, 0)).length
}

/** Docker shows the IDs of networks, also if the client specified their names. */
function resolveNetworks(json: JsonObject, networks: readonly { id: string; name: string }[]): void {
  for (const one of (valueAt(json, 'TaskTemplate.Networks') ?? []) as { Target: string }[]) {
    if (isBridgeNetwork(one.Target, networks)) one.Target = BRIDGE_NETWORK_ID
    else
      one.Target = isHostNetwork(one.Target, networks) ? HOST_NETWORK_ID : findNamed('network', networks, one.Target).id
  }
}

/** For a service that gets the Docker socket, and would have full access in Docker. */
function socketNotice({ dockerApi, mounts }: ServiceInput, before?: ShownSpec): string[] {
  const isNew = mounts?.some(isDockerSocketMount) === true && before?.mounts?.some(isDockerSocketMount) !== true
  if (!isNew || dockerApi !== undefined) return []
  return [`the Docker socket is read-only; for full access, add the service label ${DOCKER_API_LABEL}=full, which `
    + 'belongs in deploy.labels in a stack file']
}

/** docker-py retries only if the message ends with Docker's words. */
function outOfSequence({ name }: ServiceView, version: number): DockerError {
  const message = `service "${name}" is not at version ${version}; inspect it again and retry: ${OUT_OF_SEQUENCE}`
  return new DockerError(500, message)
}

function warningsOf(warnings: readonly string[]): object {
  return { Warnings: warnings.length === 0 ? null : warnings }
}
