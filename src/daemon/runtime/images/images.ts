// The images of this node: podman pulls, stores and mounts them, and tasks run on top of them. All of this is
// asynchronous, and happens before a task's start enters the queue of changes.
import { existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { z } from 'zod'
import { type Clock, sleep } from '../../../base/clock.ts'
import { Turns } from '../../../base/turns.ts'
import { isInScope } from '../../../cluster/secrets/registry-logins.ts'
import {
  checkImageName, copyTagOf, digestOf, familiarName, hasRegistry, LOCAL_IMAGE, repositoryOf, withTag,
} from '../../../cluster/services/spec/image-names.ts'
import { STAND_IN_RETRY_MS, standsInFor } from '../../../cluster/services/spec/stand-ins.ts'
import { Exclusive } from '../../common/exclusive.ts'
import type { Needs } from '../../network/parts.ts'
import { checkKnowsServices, serviceImages } from '../disk/service-needs.ts'
import type { TaskSpec } from '../tasks/views.ts'
import { Archives } from './archives.ts'
import { Deployments } from './deployments.ts'
import { ImageError, noSuchImage, pullFailure } from './failure.ts'
import { hasHealthcheck, type ImageFacts, imageFacts, inImage, platformFault, withRawConfig } from './image-config.ts'
import { sweepLayers } from './layers.ts'
import { LocalTags } from './local-tags.ts'
import { type Auths, Logins } from './logins.ts'
import { Manifests } from './manifests.ts'
import { Podman, PodmanError } from './podman.ts'
import { PulledImages } from './pulled.ts'
import { SharedQueries } from './shared-queries.ts'
import { pulledDigest, storedConfig } from './stored-documents.ts'
import type { ImageView, Manifest, PullView } from './views.ts'

type Parts = Needs<'config' | 'log' | 'state'>

/** Further pulls wait. */
export const PULLS_AT_ONCE = 3
/** The attempts for a pull that is interrupted after it has started, and the pause between them. */
export const PULL_TRIES_MAX = 5
const PULL_PAUSE_MS = 3000
/** The resolved tags that wait for a task. One that is forgotten is not set. */
const RESOLVED_TAGS_MAX = 4096

/** How a service refers to an image. */
export type PinnedImage = Readonly<{
  /** As the user wrote it, with its tag. */
  name: string
  reference: string
  /** Why it has no digest; null if it has one. */
  fault: string | null
  isStandIn?: true
  /** No registry was asked, so the nodes pull the tag. */
  pullsTag?: true | undefined
}>

/** `manifest`: unless the image was pulled to find its digest. */
export type ResolvedImage = PinnedImage & Readonly<{ manifest?: Manifest }>

type Unpacked = Readonly<{ facts: ImageFacts; folder: string }>

/** The output of `podman images`. */
const listed = z.array(z.object({
  Id: z.string(),
  ParentId: z.string().nullish(),
  Names: z.array(z.string()).nullish(),
  RepoDigests: z.array(z.string()).nullish(),
  Labels: z.record(z.string(), z.string()).nullish(),
  Created: z.number(),
  Size: z.number(),
}))

export class Images {
  /** With Docker's action, actor and name. */
  onEvent: (action: string, id: string, name?: string) => void = () => {}
  onPrune: (reclaimedBytes: number) => void = () => {}
  /** Also after a failure, whose cause may be a full disk. */
  onPullEnd: () => void = () => {}
  readonly #parts: Parts
  readonly #clock: Clock
  readonly podman: Podman
  readonly logins: Logins
  readonly manifests: Manifests
  readonly pulled: PulledImages
  readonly localTags: LocalTags
  readonly archives: Archives
  /** Tags, loads, saves and removals run one at a time, so that none acts on a listing that another has outdated. */
  readonly changes = new Exclusive()
  readonly #listings = new SharedQueries(async () =>
    listed.parse(await this.podman.ask(['images', '--all', '--format', 'json', '--no-trunc'])))
  readonly #turns = new Turns(PULLS_AT_ONCE)
  readonly #pulls = new Map<string, Readonly<{ view: { layers: number } & PullView; done: Promise<string> }>>()
  /** By reference, for as long as the image is mounted. */
  readonly #unpacked = new Map<string, Promise<Unpacked>>()
  readonly #deployments: Deployments
  /** By tag, with its registry: what resolve() has last found without a pull, until a task runs that image. */
  readonly #resolved = new Map<string, Readonly<{ name: string; reference: string }>>()
  /** By the ID of a substitute image: when to try again to pull the real one. */
  readonly #retryAtMs = new Map<string, number>()
  /** The images of tasks that are about to start. */
  readonly #awaited: string[] = []
  /** Settles when all removals that have started are over. Each removal replaces it. */
  #removals: Promise<unknown> = Promise.resolve()

  constructor(parts: Parts, clock: Clock) {
    this.#clock = clock
    this.#parts = parts
    const { run, state } = parts.config.paths
    this.podman = new Podman(state, run, clock)
    this.logins = new Logins(this.podman)
    this.manifests = new Manifests(this.podman, this.logins)
    this.pulled = new PulledImages(state)
    this.localTags = new LocalTags(state, error => parts.log.warn({ err: error }, 'failed to record local image tags'))
    this.#deployments = new Deployments(state, err => parts.log.warn({ err }, 'failed to record the pull of a service'))
    this.archives = new Archives(state)
    this.archives.sweep().catch(error => parts.log.warn({ err: error }, 'failed to delete temporary image archives'))
    parts.state.tasks.watch((_, after, before) => {
      if (after === undefined && before?.image) this.pulled.touch(before.image.id, clock.wallMs())
    })
    sweepLayers(state, new Set(parts.state.tasks.list().map(({ id }) => id)))
      .catch(error => parts.log.warn({ err: error }, 'failed to delete layers of removed tasks'))
  }

  async list(): Promise<ImageView[]> {
    if (!this.podman.hasStore) return []
    // podman prints an image once for each of its tags.
    const rows = new Map((await this.#listings.get()).map(row => [row.Id.replace('sha256:', ''), row]))
    return [...rows].map(([id, { Created, Labels, Names, ParentId, RepoDigests, Size }]) => ({
      id, names: (Names ?? []).filter(name => !name.includes('@')), digests: RepoDigests ?? [],
      createdAt: new Date(Created * 1000).toISOString(), octets: Size, tasks: this.usersOf(id),
      ...Labels && { labels: Labels }, ...ParentId && { parent: ParentId },
    }))
  }

  /** The references of services, of their previous specs, and of running pulls. */
  wanted(): string[] {
    const references = [...serviceImages(this.#parts)]
    return [...references, ...references.flatMap(one => copyTagOf(one) ?? []), ...this.#pulls.keys()]
  }

  /** @throws ConflictError if wanted() may be incomplete */
  checkPrunable(): void {
    checkKnowsServices(this.#parts, 'images')
  }

  /** The pulls in progress. */
  pulls(): PullView[] {
    return [...this.#pulls.values()].map(({ view }) => ({ ...view }))
  }

  /** The names of the tasks that use the image, including exited ones. */
  usersOf(id: string): string[] {
    return this.#parts.state.tasks.list().filter(({ image }) => image?.id === id).map(({ name }) => name)
  }

  /** Whether a task uses the image, or is about to. */
  isUsed(id: string): boolean {
    return this.#awaited.includes(id) || this.usersOf(id).length > 0
  }

  /**
   * Runs the change that starts a task, once its image is present and mounted. It may take as long as a pull.
   * @throws ImageError in Docker's wording
   */
  async withImage<T>(spec: TaskSpec, change: (ready: TaskSpec) => Promise<T>): Promise<T> {
    const { image, pullsFor } = spec
    if (image === undefined) return change(spec)
    const reference = pullsFor === undefined
      ? image
      : await this.#deployments.once(pullsFor, () => this.#pullNewest(image))
    const removals = this.#removals
    await removals
    const unpacking = this.#unpack(reference, spec.imageName ?? withTag(image))
    const [result] = await Promise.allSettled([unpacking])
    if (removals !== this.#removals) return this.withImage(spec, change) // that removal did not see it as used
    if (result.status === 'rejected') throw result.reason
    const { facts, folder } = result.value
    this.#awaited.push(facts.Id)
    try {
      await this.#setResolvedTags(reference, facts.Id)
      return await change(inImage(spec, facts, folder))
    } finally {
      this.#awaited.splice(this.#awaited.indexOf(facts.Id), 1)
    }
  }

  /**
   * Pulls the newest image of a name and gives its digest, so that all nodes run the same one.
   * @throws AbsentError without podman; UsageError for an invalid name
   */
  pin(said: string): Promise<PinnedImage> {
    return this.#pinWith(said, name => this.#pullForDigest(name))
  }

  /**
   * As pin(), but without a pull if skopeo can read the manifest.
   * @param auths for this call only, instead of the shared logins
   */
  resolve(said: string, auths?: Auths): Promise<ResolvedImage> {
    return this.#pinWith(said, async name => {
      const manifest = await this.manifests.find(name, auths)
      if (manifest === null) return this.#pullForDigest(name, auths)
      const digest = digestOf(name) || manifest.descriptor.digest
      const reference = `${manifest.repository}@${digest}`
      if (digestOf(name) === '') {
        const tag = manifest.repository + name.slice(name.lastIndexOf(':'))
        this.#resolved.delete(tag)
        this.#resolved.set(tag, { name, reference })
        if (this.#resolved.size > RESOLVED_TAGS_MAX) this.#resolved.delete(this.#resolved.keys().next().value!)
      }
      return { name, reference, fault: null, manifest }
    })
  }

  /**
   * Whether a shared login is for a search registry of this short name. A worker gets a login only for the image that a
   * service names, which without a registry counts as Docker Hub's.
   */
  async needsSearchLogin(name: string): Promise<boolean> {
    const scopes = this.logins.sharedElsewhere()
    if (hasRegistry(name) || scopes.length === 0) return false
    // A node's pull reports why podman refuses the name.
    const sources = await this.manifests.sourcesOf(withTag(name)).catch(() => [])
    return sources.some(source => scopes.some(scope => isInScope(source, scope)))
  }

  async #pullForDigest(name: string, auths?: Auths): Promise<PinnedImage> {
    const pulling = this.pull(name, auths)
    const sinceMs = Date.parse(this.#pulls.get(name)!.view.since)
    const pulled = await pulling
    const { Id, RepoDigests } = await this.inspect(pulled)
    const repository = repositoryOf(pulled)
    const digests = (RepoDigests ?? []).filter(one => repositoryOf(one) === repository).map(digestOf)
    const digest = digestOf(name) || await pulledDigest(this.podman.store, Id, digests, sinceMs)
    return { name, reference: digest === undefined ? pulled : `${repository}@${digest}`, fault: null }
  }

  async #pinWith(said: string, askRegistry: (name: string) => Promise<ResolvedImage>): Promise<ResolvedImage> {
    checkImageName(said)
    const name = withTag(said)
    if (this.#isInNoRegistry(name) && await this.inspect(name).then(() => true, () => false)) {
      return { name, reference: name, fault: LOCAL_IMAGE }
    }
    try {
      return await askRegistry(name)
    } catch (error) {
      if (!(error instanceof PodmanError)) throw error
      const local = await this.inspect(name).catch(() => undefined)
      if (local === undefined || !standsInFor(local, name)) {
        return { name, reference: name, fault: pullFailure(name, error.message, local !== undefined) }
      }
      this.#keepStandIn(local, name, error)
      return { name, reference: name, fault: pullFailure(name, error.message), isStandIn: true }
    }
  }

  /**
   * Queries the registry, and downloads what is missing. Concurrent pulls of one image are shared.
   * @returns its name with the registry
   * @throws PodmanError
   */
  pull(name: string, auths?: Auths): Promise<string> {
    const known = this.#pulls.get(name)
    if (known !== undefined) return known.done
    const view = { name, layers: 0, since: new Date(this.#clock.wallMs()).toISOString() }
    const done = this.#turns.run(async () => {
      await this.#removals
      let source: string | undefined
      let id: string | undefined
      const { log } = this.#parts
      log.info({ image: name }, 'pulling image')
      const onLine = (line: string): void => {
        const [, tried] = /^Trying to pull (\S+?)\.{3}$/.exec(line) ?? []
        if (tried !== undefined) source = tried
        if (/^[0-9a-f]{64}$/.test(line)) id = line
        if (line.startsWith('Copying blob')) view.layers += 1
      }
      for (let tries = 1; ; tries += 1) {
        try {
          await this.logins.pull(name, onLine, auths)
          break
        } catch (error) {
          // If layers had started to arrive, the registry was reachable and may be again soon. Complete layers are
          // kept.
          if (view.layers === 0 || tries === PULL_TRIES_MAX || !isBrokenOff(error)) throw error
          log.warn({ image: name, reason: pullFailure(name, error.message) }, 'image pull interrupted; retrying')
          await sleep(this.#clock, PULL_PAUSE_MS)
        }
      }
      log.info({ image: name }, 'image pulled')
      this.forgetTags()
      this.localTags.forget(name, source ?? name)
      this.#resolved.delete(source ?? name)
      try {
        if (id !== undefined && source !== undefined) this.pulled.add(id, source, this.#clock.wallMs())
      } catch (error) {
        log.warn({ err: error, image: name }, 'failed to record a pull; the image will not be removed automatically')
      }
      this.onEvent('pull', familiarName(name), repositoryOf(familiarName(name)))
      return source ?? name
    }).finally(() => {
      this.#pulls.delete(name)
      this.onPullEnd()
    })
    this.#pulls.set(name, { view, done })
    return done
  }

  /** @throws PodmanError if the image is not on this node */
  async inspect(name: string): Promise<ImageFacts> {
    const [found] = await this.podman.ask(['image', 'inspect', '--', name]) as unknown[]
    const facts = imageFacts.parse(found)
    return withRawConfig(facts, await storedConfig(this.podman.store, facts.Id))
  }

  /** As inspect(), for a name from a user. @throws ImageError or UsageError */
  async local(name: string): Promise<ImageFacts> {
    checkImageName(name)
    return this.#preferReal(name).catch(error => {
      throw error instanceof PodmanError ? noSuchImage(name, /not known/.test(error.message) ? '' : error.message) : error
    })
  }

  /** Whether the image is on this node and has no health check. */
  lacksHealthcheck(name: string): Promise<boolean> {
    return this.inspect(name).then(facts => !hasHealthcheck(facts), () => false)
  }

  /** Call when a tag may refer to another image than before. */
  forgetTags(): void {
    for (const reference of this.#unpacked.keys()) {
      if (digestOf(reference) === '') this.#unpacked.delete(reference)
    }
  }

  /** Runs a removal that isUsed() has just allowed. No task takes an image until it is over. */
  removing(work: () => Promise<unknown>): Promise<unknown> {
    const done = work().finally(() => this.#unpacked.clear())
    this.#removals = Promise.allSettled([this.#removals, done]).then(() => {})
    return done
  }

  /**
   * As in Swarm, the node's own copy serves if the pull fails.
   * @returns the name with its registry if it was pulled, because a short name may also match another local image
   */
  async #pullNewest(name: string): Promise<string> {
    checkImageName(name)
    if (this.localTags.has(name) || this.#isInNoRegistry(name)) return name
    // A pull that has started may have read the tag before it moved.
    await this.#pulls.get(name)?.done.catch(() => {})
    try {
      return await this.pull(name)
    } catch (error) {
      if (!(error instanceof PodmanError)) throw error
      const local = await this.inspect(name).catch(() => undefined)
      if (local === undefined) throw noSuchImage(name, error.message)
      const reason = pullFailure(name, error.message, true)
      if (standsInFor(local, name)) this.#keepStandIn(local, name, error)
      else this.#parts.log.warn({ image: name, reason }, 'image pull failed; using the local image')
      return name
    }
  }

  /**
   * A pull by digest sets no tag. Without one, `run` and a deployment during an outage of the registry would find no
   * image, or an older one.
   */
  async #setResolvedTags(reference: string, id: string): Promise<void> {
    for (const [tag, resolved] of this.#resolved) {
      if (resolved.reference !== reference) continue
      this.#resolved.delete(tag)
      if (this.localTags.has(resolved.name)) continue
      try {
        await this.podman.run(['tag', '--', id, tag])
        this.forgetTags()
        this.pulled.add(id, tag, this.#clock.wallMs())
      } catch (error) {
        this.#parts.log.warn({ err: error, image: tag }, 'failed to tag a pulled image')
      }
    }
  }

  /** An ID, or podman's name for an image that was built or loaded, unless a registry on this host has served it. */
  #isInNoRegistry(name: string): boolean {
    return /^sha256:[0-9a-f]{64}$/.test(name) || (/^localhost\/[^@]+$/.test(name) && !this.pulled.hasName(name))
  }

  async #unpack(reference: string, name: string): Promise<Unpacked> {
    checkImageName(reference)
    // Nothing is awaited between the last check of the map and the new entry, so concurrent tasks share one mount.
    const earlier = this.#unpacked.get(reference)
    if (earlier !== undefined) {
      const known = await earlier
      if (isMountpoint(known.folder) && !this.#isPullDue(known.facts, reference)) return known
      const latest = this.#unpacked.get(reference)
      if (latest !== undefined && latest !== earlier) return latest
    }
    const unpacking = this.#mount(reference, name)
    this.#unpacked.set(reference, unpacking)
    unpacking.catch(() => {
      if (this.#unpacked.get(reference) === unpacking) this.#unpacked.delete(reference)
    })
    return unpacking
  }

  async #mount(reference: string, name: string): Promise<Unpacked> {
    const facts = await this.#ensure(reference, name)
    const fault = platformFault(facts, process.arch, existsSync)
    if (fault !== null) throw new ImageError(fault, { image: name })
    const steps = [this.guard(facts.Id), this.podman.run(['image', 'mount', facts.Id])] as const
    // Both must be over before a failure is reported, or the guard could appear after a removal of the image.
    await Promise.allSettled(steps)
    try {
      const [, output] = await Promise.all(steps)
      return { facts, folder: output.trim().split('\n').at(-1)! }
    } catch (error) {
      throw error instanceof PodmanError ? noSuchImage(name, error.message) : error
    }
  }

  async #ensure(reference: string, name: string): Promise<ImageFacts> {
    for (const local of [reference, copyTagOf(reference)]) {
      try {
        if (local !== null) return await this.#preferReal(local)
      } catch (error) {
        if (!(error instanceof PodmanError)) throw error
      }
    }
    try {
      return await this.inspect(await this.pull(reference))
    } catch (error) {
      throw error instanceof PodmanError ? noSuchImage(name, error.message) : error
    }
  }

  /** As inspect(), but replaces a stand-in if the real image can be pulled. */
  async #preferReal(name: string): Promise<ImageFacts> {
    const facts = await this.inspect(name)
    if (!this.#isPullDue(facts, name)) return facts
    try {
      return await this.inspect(await this.pull(withTag(name)))
    } catch (error) {
      if (!(error instanceof PodmanError)) throw error
      this.#keepStandIn(facts, name, error)
      return this.inspect(name) // a load may have moved the tag meanwhile
    }
  }

  #isPullDue(facts: ImageFacts, name: string): boolean {
    return standsInFor(facts, name) && this.#clock.nowMs() >= (this.#retryAtMs.get(facts.Id) ?? 0)
  }

  #keepStandIn({ Id }: ImageFacts, name: string, { message }: PodmanError): void {
    this.#retryAtMs.set(Id, this.#clock.nowMs() + STAND_IN_RETRY_MS)
    this.#parts.log.info({ image: name, reason: pullFailure(name, message) }, 'image pull failed; using its stand-in')
  }

  /**
   * podman removes an image that is only mounted, and tasks would lose their files. It spares an image that a container
   * uses, so this creates a container that never runs.
   */
  async guard(id: string): Promise<void> {
    try {
      await this.podman.run(['create', '--pull=never', '--network=none', '--image-volume=ignore',
        '--name', guardOf(id), id, 'guard'])
    } catch (error) {
      if (!(error instanceof PodmanError) || !/already in use/.test(error.message)) throw error
    }
  }
}

/** The name of the container that protects an image. */
export const guardOf = (id: string): string => `tapmesh-${id.slice(0, 12)}`

/** A full disk, a denied login and an unknown manifest are not worth a retry. */
function isBrokenOff(error: unknown): error is PodmanError {
  return error instanceof PodmanError && !/no space left|unauthorized|denied|manifest unknown/i.test(error.message)
}

function isMountpoint(folder: string): boolean {
  const [own, above] = [folder, dirname(folder)].map(path => statSync(path, { throwIfNoEntry: false })?.dev)
  return own !== undefined && own !== above
}
