// What the Docker Engine API asks of registries: the digest of an image, and the credentials of clients.
import type { Socket } from 'node:net'
import { z } from 'zod'
import { ConflictError, NotFoundError, UsageError } from '../../base/errors.ts'
import { FEATURES } from '../../cluster/features/level.ts'
import {
  checkImageName, digestOf, familiarName, fullName, LOCAL_IMAGE, repositoryOf, scopeOf, withTag,
} from '../../cluster/services/spec/image-names.ts'
import type { PinnedImage, ResolvedImage } from '../../daemon/runtime/images/images.ts'
import type { Auths } from '../../daemon/runtime/images/logins.ts'
import { decode } from './body.ts'
import { DockerError } from './errors.ts'
import type { Context, Route } from './route.ts'

const field = z.string().default('')
const authConfig = z.object({ username: field, password: field, auth: field, identitytoken: field, registrytoken: field,
  serveraddress: field })

/** The last image that the docker CLI resolved on each connection. Its next request creates or updates the service. */
const resolvedOn = new WeakMap<Socket, PinnedImage>()

export const DISTRIBUTION_ROUTES: readonly Route[] = [
  // It uses the logins of the cluster and may pull the image, so it does not only read.
  { method: 'GET', path: '/distribution/*name/json', reads: false, slow: true,
    summary: 'Get the digest and platforms of an image from its registry', handle: inspectDistribution },
  { method: 'POST', path: '/auth', reads: false, slow: true, summary: 'Check registry credentials, without storing them',
    handle: checkLogin },
]

async function checkLogin({ body, control }: Context): Promise<object> {
  const { password, serveraddress, username } = decode(authConfig, body)
  if (username === '' || password === '') {
    throw new UsageError('a user name and a password are required; identity tokens are not supported')
  }
  await control.images.checkLogin({ username, password, registry: scopeOf(serveraddress || 'docker.io') })
    .catch((error: unknown) => {
      const isRefused = error instanceof ConflictError && /invalid username\/password/.test(error.message)
      throw error instanceof ConflictError ? new DockerError(isRefused ? 401 : 500, error.message) : error
    })
  return { Status: 'Login Succeeded', IdentityToken: '' }
}

/** The client's credentials for one pull. 'token': they cannot be used. @throws UsageError */
export function authsOf(context: Context, image: string): Auths | 'token' | undefined {
  const login = credentialsOf(context)
  if (login === null || login === 'token') return login ?? undefined
  return { [loginScope(image)]: { auth: Buffer.from(`${login.username}:${login.password}`).toString('base64') } }
}

async function inspectDistribution(context: Context): Promise<object> {
  const { images } = context.control
  const image = context.params['name']!
  checkImageName(image)
  const auths = authsOf(context, image)
  const isCli = cliVersionOf(context) !== undefined
  // Whether to ask for a local image depends on the CLI's next request.
  const isDeferred = isCli && images.isLocal(image)
  const { manifest, ...pinned }: ResolvedImage = isDeferred
    ? { name: withTag(image), reference: withTag(image), fault: LOCAL_IMAGE }
    : await images.resolve(image, auths === 'token' ? undefined : auths)
  if (isCli) resolvedOn.set(context.request.socket, pinned)
  const { fault, name, reference } = pinned
  if (digestOf(reference) !== '' && fault === null) {
    // The CLI would only copy the platforms into Placement.Platforms, which is ignored with a warning.
    const platforms = isCli ? undefined : await manifest?.platforms()
    return { Descriptor: { ...manifest?.descriptor, digest: digestOf(reference) }, Platforms: platforms ?? [] }
  }
  // Without a digest, clients keep the name. After an error, they would add a warning of three lines to the daemon's.
  if (pinned.isStandIn || isDeferred) return { Descriptor: { digest: '' }, Platforms: [] }
  if (!fault) throw new NotFoundError(`image ${name} was not found on its registry; check its name and tag`)
  throw new DockerError(fault.startsWith('pull access denied') ? 403 : 500, `cannot access image ${name}: ${fault}`)
}

/** The major version of the docker CLI; undefined for other clients. */
export function cliVersionOf({ request }: Context): number | undefined {
  const [, major] = /^Docker-Client\/(\d*)/.exec(request.headers['user-agent'] ?? '') ?? []
  return major === undefined ? undefined : Number(major)
}

type Deployment = Readonly<{
  /** Resolve a tag on behalf of the client. */
  needsDigest?: boolean
  /**
   * The service already has this tag. A digest then replaces any node's local image of that name, and one that is already
   * recorded stays if the registry is down.
   */
  isRepeated?: boolean
}>

/**
 * The image to record for a service. As in Docker, it is the client that resolves a tag, and nodes pull one that it has
 * not resolved. Clients append the digest to the name, and tapmesh records the two separately.
 */
export async function serviceImage(context: Context, image: string,
  { isRepeated = false, needsDigest = false }: Deployment = {}): Promise<PinnedImage> {
  checkImageName(image)
  const { images, services } = context.control
  const [tagged, digest] = [image.split('@')[0]!, digestOf(image)]
  const name = tagged === repositoryOf(image) ? withTag(image) : tagged
  const resolved = takeResolved(context, name)
  const pullsTag = services.featureLevel().level >= FEATURES.tagPulls || undefined
  const resolve = async (): Promise<PinnedImage> => {
    const { manifest: _, ...pinned } = await images.resolve(image)
    return { ...pinned, name }
  }
  const orPulled = (pinned: PinnedImage): PinnedImage =>
    digestOf(pinned.reference) === '' ? { ...pinned, name, pullsTag } : { ...pinned, name }
  if (images.isLocal(image)) {
    // The tag may have been pushed since it was loaded, so deploying it again does ask.
    return orPulled(isRepeated ? await resolve() : resolved ?? { name, reference: name, fault: null })
  }
  if (resolved === undefined && await images.needsSearchLogin(image)) return resolve()
  if (digest !== '') {
    const isResolved = resolved?.fault === null && digestOf(resolved.reference) === digest
    return { name, reference: isResolved ? resolved.reference : `${repositoryOf(image)}@${digest}`, fault: null }
  }
  if (resolved !== undefined) return { ...resolved, name }
  if (isRepeated) return orPulled(await resolve())
  return needsDigest || !pullsTag ? resolve() : { name, reference: name, fault: null, pullsTag }
}

/** Whether the docker CLI has just asked for the digest of this local image, and no registry was asked for it. */
export function awaitsDigest({ control, request }: Context, image: string): boolean {
  const resolved = resolvedOn.get(request.socket)
  return resolved?.fault === LOCAL_IMAGE && familiarName(resolved.name) === familiarName(image)
    && control.images.isLocal(image)
}

function takeResolved({ request: { socket } }: Context, name: string): PinnedImage | undefined {
  const resolved = resolvedOn.get(socket)
  resolvedOn.delete(socket)
  return resolved !== undefined && familiarName(resolved.name) === familiarName(name) ? resolved : undefined
}

/**
 * Shares the credentials of `--with-registry-auth` with the nodes that run the image, as `tapmesh login` does. They
 * apply only to its repository, so they replace no login that other images need.
 * @returns warnings
 */
export async function shareCredentials(context: Context, image: string | undefined): Promise<string[]> {
  const login = credentialsOf(context)
  if (login === null) return []
  const ignored = (reason: string): string[] => [`the registry credentials are ignored: ${reason}`]
  if (image === undefined) return ignored('the service has no image')
  if (login === 'token') return ignored('tokens are not supported; run `tapmesh login` with a user name and password')
  checkImageName(image)
  try {
    await context.control.images.login({ ...login, registry: loginScope(image) })
    return []
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error
    return ignored(error.message)
  }
}

const loginScope = (image: string): string => repositoryOf(fullName(image))

/** Null if there are none: clients also send empty ones. @throws UsageError */
function credentialsOf({ request }: Context): { username: string; password: string } | 'token' | null {
  const header = String(request.headers['x-registry-auth'] ?? '')
  if (header === '') return null
  let config: z.output<typeof authConfig>
  try {
    config = decode(authConfig, JSON.parse(Buffer.from(header, 'base64url').toString()))
  } catch {
    throw new UsageError('invalid X-Registry-Auth header: it must be a JSON object in base64url encoding')
  }
  const [, username = config.username, password = config.password] =
    /^([^:]*):(.*)$/s.exec(Buffer.from(config.auth, 'base64').toString()) ?? []
  if (username !== '' && password !== '') return { username, password }
  return config.identitytoken === '' && config.registrytoken === '' ? null : 'token'
}
