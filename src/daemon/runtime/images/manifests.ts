// Reads the manifests of images in registries, without their layers. podman has no command that reports the digest of
// a tag, so skopeo(1) does this: it shares podman's registry client, and so its mirrors, certificates and logins.
import { createHash } from 'node:crypto'
import { z } from 'zod'
import { AbsentError } from '../../../base/errors.ts'
import { listOrEmpty, readOrEmpty } from '../../../base/read-file.ts'
import { Turns } from '../../../base/turns.ts'
import { digestOf, fullName, hasRegistry, repositoryOf } from '../../../cluster/services/spec/image-names.ts'
import { type Auths, isUnresolved, type Logins } from './logins.ts'
import { type Podman, PodmanError } from './podman.ts'
import type { Manifest, Platform } from './views.ts'

/** Further lookups wait. */
export const LOOKUPS_AT_ONCE = 8
const OCI_INDEX = 'application/vnd.oci.image.index.v1+json'
const OCI_MANIFEST = 'application/vnd.oci.image.manifest.v1+json'
/** A line of skopeo's log, which shares a pipe with the document that it prints. */
const LOG_LINE = /^time="[^"]*" level=\w+ msg=(.*)\n/gm

const platformShape = z.object({ 'architecture': z.string(), 'os': z.string(), 'os.version': z.string().optional(),
  'variant': z.string().optional() })
/** The digest of schema 1 is not the hash of its text. */
const manifestShape = z.object({
  schemaVersion: z.literal(2),
  mediaType: z.string().optional(),
  manifests: z.array(z.object({ platform: platformShape.optional() })).optional(),
})

export class Manifests {
  readonly #podman: Podman
  readonly #logins: Logins
  readonly #turns = new Turns(LOOKUPS_AT_ONCE)

  constructor(podman: Podman, logins: Logins) {
    this.#podman = podman
    this.#logins = logins
  }

  /**
   * The manifest that a pull would get. An unreachable registry is not tried again.
   * @returns null if it takes a pull to find the digest
   * @throws PodmanError with the message that a pull would have
   */
  async find(name: string, auths?: Auths): Promise<Manifest | null> {
    if (hasProxyOfItsOwn()) return null
    let failure: unknown
    for (const source of await this.sourcesOf(name)) {
      try {
        return await this.#read(source, auths)
      } catch (error) {
        if (error instanceof AbsentError) return null
        if (!(error instanceof PodmanError)) throw error
        failure = new PodmanError(`Trying to pull ${source}...\n${error.message}`, ['inspect'])
      }
    }
    throw failure
  }

  /**
   * The full names that a pull would try, in order. This makes no connection.
   * @throws PodmanError if podman refuses the name
   */
  async sourcesOf(name: string): Promise<string[]> {
    if (hasRegistry(name)) return [fullName(name)]
    // skopeo knows no aliases or search registries, and podman has no command that applies them. But a pull prints
    // each name before it tries it, and without a directory of certificates, each attempt fails before it connects.
    const sources: string[] = []
    const onLine = (line: string): void =>
      void sources.push(.../^Trying to pull (\S+?)\.{3}$/.exec(line)?.slice(1) ?? [])
    try {
      await this.#turns.run(() => this.#podman.run(['pull', '--cert-dir', '/dev/null', '--', name], { onLine }))
    } catch (error) {
      const isExpected = error instanceof PodmanError && (sources.length > 0 || isUnresolved(error))
      if (!isExpected) throw error
    }
    return sources.length > 0 ? sources : [fullName(name)]
  }

  async #read(source: string, auths?: Auths): Promise<Manifest | null> {
    const repository = repositoryOf(source)
    // skopeo refuses a name with both a tag and a digest.
    const text = await this.#inspect(digestOf(source) === '' ? source : `${repository}@${digestOf(source)}`, [], auths)
    const manifest = parse(manifestShape, text)
    // Invalid UTF-8 has been replaced, so the hash would be wrong.
    if (manifest === undefined || text.includes('\ufffd')) return null
    const { manifests, mediaType = manifests === undefined ? OCI_MANIFEST : OCI_INDEX } = manifest
    const digest = `sha256:${createHash('sha256').update(text).digest('hex')}`
    const platforms = async (): Promise<Platform[]> => {
      if (manifests !== undefined) return manifests.flatMap(({ platform }) => platform ?? [])
      // As in Docker, a configuration that cannot be read is no error.
      const config = await this.#inspect(`${repository}@${digest}`, ['--config'], auths).catch(() => '')
      const platform = parse(platformShape, config)
      return platform === undefined ? [] : [platform]
    }
    return { repository, descriptor: { mediaType, digest, size: Buffer.byteLength(text) }, platforms }
  }

  #inspect(reference: string, options: readonly string[], auths?: Auths): Promise<string> {
    return this.#logins.withLogin(reference, auths, async (authWords, input) => {
      const words = ['inspect', '--raw', ...options, ...authWords, `docker://${reference}`]
      try {
        return (await this.#turns.run(() => this.#podman.skopeo(words, input))).replaceAll(LOG_LINE, '')
      } catch (error) {
        throw error instanceof PodmanError ? new PodmanError(`Error: ${causeIn(error.message)}`, words) : error
      }
    })
  }
}

/** The last message in skopeo's log, on one line. */
function causeIn(output: string): string {
  const quoted = [...`${output}\n`.matchAll(LOG_LINE)].at(-1)?.[1] ?? ''
  return (parse(z.string(), quoted) ?? output).replace(/^Error parsing image name "[^"]*": /, '')
    .replaceAll('\n', ' ').trim()
}

function parse<T>(shape: z.ZodType<T>, json: string): T | undefined {
  try {
    return shape.parse(JSON.parse(json))
  } catch {
    return undefined
  }
}

/** Whether containers.conf(5), which skopeo does not read, may give podman a proxy. */
function hasProxyOfItsOwn(): boolean {
  return ['/usr/share', '/etc', `${process.env['HOME'] ?? '/root'}/.config`]
    .map(directory => `${directory}/containers/containers.conf`)
    .flatMap(file => [file, ...listOrEmpty(`${file}.d`).map(name => `${file}.d/${name}`)])
    .some(file => /^[^#\n]*_proxy=/im.test(readOrEmpty(file)))
}
