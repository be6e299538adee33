// Services as people and programs of this node ask for them. A service is nothing but its row: what
// is written here all nodes read, and the tasks follow from it.
import type { Clock } from '../../../base/clock.ts'
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { clusterLevel, FEATURES } from '../../../cluster/features/level.ts'
import { withPolicyMarks } from '../../../cluster/policy/service-marks.ts'
import { nextPins } from '../../../cluster/secrets/pins.ts'
import { existingRow } from '../../../cluster/services/removals.ts'
import * as changes from '../../../cluster/services/rollout/changes.ts'
import { isImageName, isSurelyImage, withTag } from '../../../cluster/services/spec/image-names.ts'
import { isJob } from '../../../cluster/services/jobs.ts'
import { noLogsError } from '../../../cluster/services/spec/log-options.ts'
import { planRebalance } from '../../../cluster/services/rollout/rebalance.ts'
import {
  previousKey, serviceIdOf, type ServiceRow, type ServiceSpec, TABLE_SERVICE, taskKey, taskName,
} from '../../../cluster/services/rows.ts'
import { tasksNamed } from '../../../cluster/services/task-names.ts'
import { firstVersion } from '../../../cluster/services/versions.ts'
import { checkLength, encodeService, serviceRow } from '../../../cluster/services/service-codec.ts'
import { PlannedServices } from '../../../cluster/services/service-index.ts'
import { hasSameEffect, isSameSpec } from '../../../cluster/services/spec/effect.ts'
import { perFamily, portLabel } from '../../../cluster/services/spec/port-claims.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { largeOctetsOf } from '../../../cluster/tables/rows.ts'
import type { Needs } from '../../network/parts.ts'
import type { PinnedImage } from '../../runtime/images/images.ts'
import { checkElsewhere } from '../../network/ingress/host-ports.ts'
import type { IngressPorts } from '../../network/ingress/ports.ts'
import type { NodeState } from '../../store/node-state.ts'
import {
  clusterLevels, contentFacts, portConflictsOf, requireFeature, serviceFacts, serviceTables,
} from '../../store/records/facts.ts'
import { type ClusterLink, notInCluster } from '../../store/records/link.ts'
import { firstVersionIn, retireVersion } from '../../store/records/versions.ts'
import type { FeatureLevelView } from '../membership/views.ts'
import { addressUser } from './chosen-vips.ts'
import { checkUndoesNothing, checkVersion } from './conflicts.ts'
import { dryRun } from './dry-run.ts'
import { featureLevelView, setMaxLevel } from './feature-level.ts'
import { type LogReader, serviceLogs } from './logs.ts'
import { makeServiceName } from './names.ts'
import { checkedOrigins, retriesOf } from './origins.ts'
import {
  changeService, type ForcibleInput, planService, restoreService, type PlanFacts, type ServiceImage,
} from './plan.ts'
import { type NamedService, namedServices, restartingOf, serviceTaskViews, serviceView } from './show.ts'
import { hasProgram, isProgramThere, missingProgram } from './programs.ts'
import { findService, listTasks, type ListedTask } from './task-list.ts'
import type {
  AcceptedService, ServiceChange, ServiceChanged, ServiceInput, ServiceLogLine, ServiceLogsSpec,
  ServiceProblem, ServiceRebalanced, ServicesCheck, ServiceTaskView, ServiceView,
} from './views.ts'
import { deferredChanges, deferredStarts, unusedHealth, volumeWarnings, warningsOf } from './warnings.ts'
import { decodeRow } from '../../store/records/shapes.ts'

type Parts = Needs<'config' | 'log' | 'clock'> & Readonly<{
  state: Pick<NodeState, 'link' | 'networks'>
  /** Of tasks of this node. */
  readLog: LogReader['readLog']
  /** The network of published ports is there when this settles. */
  makeIngress: () => Promise<void>
  /** Why this node cannot serve published ports. */
  portWarnings?: () => string[]
  /** Ports of this host. */
  hostPorts: Pick<IngressPorts, 'check'>
  /** Pulls the newest one of this name. */
  pinImage: (name: string) => Promise<PinnedImage>
  /** Whether this node has the image, and it has no health check. */
  lacksHealthcheck: (reference: string) => Promise<boolean>
  /** Open connections through this node to a task of this name. */
  flowsTo: (task: string) => number
}>

type WantedImage = Readonly<{
  /** Undefined: the request names none. */
  name: string | undefined
  /** What the name resolved to for an earlier service of the same deploy. */
  known: PinnedImage | undefined
  /** The word that was taken for an image because no node has such a program. */
  program?: string | undefined
}>

/** A new service whose image is pinned. */
type CreationRequest = Readonly<{ input: ForcibleInput; known?: PinnedImage | undefined }>
type Creation = Readonly<{
  name: string
  input: Parameters<typeof planService>[1]
  missing: string | null
  notes: readonly string[]
  pinned: PinnedImage | undefined
}>

export class Services {
  readonly #parts: Parts
  readonly #clock: Clock

  constructor(parts: Parts) {
    this.#parts = parts
    this.#clock = parts.clock
  }

  list(): ServiceView[] {
    return namedServices(this.#needed().records).map(service => this.#view(service))
  }

  get(which: string): ServiceView {
    return this.#view(this.#find(which))
  }

  /** As get(), with every acknowledged change. */
  latest(which: string): Promise<ServiceView> {
    return this.#managing('update services').change(() => {
      const view = this.get(which)
      return { writes: [], result: () => view }
    })
  }

  #view(service: NamedService): ServiceView {
    const { records } = this.#needed()
    return { ...serviceView(records, service), ...restartingOf(records, service, this.#clock.wallMs()) }
  }

  /** As they are stored. After an update that changed nothing, `previous` is the current one, as in Docker. */
  specsOf(which: string): { current: ServiceSpec; previous: ServiceSpec | undefined } {
    const { id, isRenewal, spec } = this.#find(which)
    return { current: spec, previous: isRenewal ? spec : this.#needed().records.services.get(previousKey(id))?.spec }
  }

  /** By slot, the newest of each first. */
  tasks(which: string): ServiceTaskView[] {
    const service = this.#find(which)
    return serviceTaskViews(this.#needed().records, service).map(task => task.state === 'draining'
      ? { ...task, flows: this.#parts.flowsTo(taskName(service.name, task.slot, task.id)) } : task)
  }

  /** The ID of the service that has a task with this whole ID. */
  serviceOfTask(id: string): string | undefined {
    const { nodes, services, tasks } = this.#needed().records.facts
    return [...nodes.keys()].flatMap(node => tasks.get(taskKey(node, id))?.service ?? []).find(one => services.has(one))
  }

  /** The tasks of these services, or of all. @throws NotFoundError */
  listTasks(services?: readonly string[]): ListedTask[] {
    return listTasks(this.#needed().records, services)
  }

  /** @throws ConflictError when name or port are taken, on a worker, or outside a cluster */
  async create(input: ForcibleInput, known?: PinnedImage): Promise<ServiceChanged> {
    return (await this.createAll([{ input, known }]))[0]!
  }

  /** Creates all of them in one change, or none. @throws as create() */
  async createAll(requests: readonly CreationRequest[]): Promise<ServiceChanged[]> {
    const link = this.#managing('create services')
    const prepared = await this.#prepareCreations(requests)
    return link.change(() => {
      const facts = this.#facts(this.#managing('create services'))
      const services = new PlannedServices(facts.services)
      const planned = prepared.map(creation => {
        const id = serviceIdOf(creation.name)
        const ignored: string[] = []
        const spec = planService(creation.name, creation.input, { ...facts, services, warn: text => ignored.push(text) })
        const origins = checkedOrigins(spec, creation.input.origins, facts)
        services.put(id, spec)
        const change = changes.creation(link.records.facts, id, spec, this.#clock.wallMs(),
          firstVersionIn(link.records, TABLE_SERVICE))
        const notes = [...creation.notes, ...ignored, ...this.#volumeWarnings(link, spec), ...this.#portWarnings(spec)]
        return { ...creation, id, notes, spec, writes: this.#writesOf(link, change, false, origins) }
      })
      const claims = planned.flatMap(({ spec }) => claimsOf(spec))
      return { writes: planned.flatMap(({ writes }) => writes), claims, result: () => planned.map(creation => {
        const { id, missing, name, notes, pinned, spec, writes } = creation
        this.#parts.log.info({ service: name, id }, 'service created')
        const pending = [...notes, ...deferredStarts(link.records, spec), ...warningsOf(link.records, spec)]
        return { service: writtenView(link, id, writes)!, pending, ...missing !== null && { missing }, ...pinned && { pinned } }
      }) }
    }, { mayShare: true })
  }

  async #prepareCreations(requests: readonly CreationRequest[]): Promise<Creation[]> {
    const facts = (): PlanFacts => this.#facts(this.#managing('create services'))
    this.#managing('create services').checkDisk()
    const named: (CreationRequest & { name: string; isProgram: boolean })[] = []
    for (const { input, known } of requests) {
      const name = input.name ?? makeServiceName({ has: one => facts().services.named(one).length > 0 })
      named.push({ name, known, input: { ...input, ...await this.#imageIn(name, input) },
        isProgram: input.image === undefined })
    }
    // All else is looked at before an image is pulled, which may take long.
    const plans = await this.#checkEarly(() => {
      const now = facts()
      return named.map(({ input, name }) => planService(name, { ...input, image: provisional(input.image) }, now))
    })
    const creations: Creation[] = []
    for (const [n, { input, isProgram, known, name }] of named.entries()) {
      const missing = input.image === undefined ? await this.#missingProgram(plans[n]!) : null
      const program = isProgram ? input.image : undefined
      const { image, notes, pinned } = await this.#prepare(plans[n]!, { name: input.image, known, program })
      creations.push({ name, input: { ...input, image }, missing, notes, pinned })
    }
    return creations
  }

  /** Why these services could not be written. It changes nothing. */
  check(check: ServicesCheck, accept: (service: AcceptedService) => void = () => {}): Promise<ServiceProblem[]> {
    const link = this.#managing('update services')
    link.checkDisk()
    return dryRun(check, this.#facts(link), async (spec, before) => {
      this.#checkLength(spec.name, encodeService(withPolicyMarks(firstVersion(spec, this.#clock.wallMs()), link.records)))
      if (check.ignoreBusyPorts !== true) this.#checkPorts(spec, before)
      if (spec.task.image === undefined && isSurelyImage(spec.task.command[0] ?? '')) await this.#missingProgram(spec)
      return [...this.#volumeWarnings(link, spec), ...warningsOf(link.records, spec, before)]
    }, accept)
  }

  /**
   * All of it is as `input` says from now on, but for name and mode, which it keeps.
   * @param renews the version increases even if nothing changes, as in Docker
   */
  replace(which: string, input: ForcibleInput, version?: number, known?: PinnedImage, renews = false,
  ): Promise<ServiceChanged> {
    return this.#change(which, { version, image: input.image, known, isCommandNew: true, renews,
      isForced: ({ spec }) => input.force !== undefined && input.force > spec.task.force,
      planned: ({ name, spec }, image, facts) => planService(name, { ...input, image }, facts, spec) })
  }

  /** @param version in every write: a ConflictError refuses it unless the service has this version */
  update(which: string, change: ServiceChange, version?: number): Promise<ServiceChanged> {
    return this.#change(which, { version, image: change.image, isCommandNew: change.command !== undefined,
      retry: change.retry,
      isForced: () => change.force === true,
      planned: ({ spec }, image, facts) => changeService(spec, { ...change, image }, facts) })
  }

  /** Plans twice: to refuse before an image is pulled, and afterwards against the service as it is then. */
  async #change(which: string, { image: name, isCommandNew, isForced, known, planned, renews, retry, version }: Readonly<{
    version: number | undefined
    image: string | undefined
    known?: PinnedImage | undefined
    isCommandNew: boolean
    isForced: (service: NamedService) => boolean
    renews?: boolean
    retry?: boolean | undefined
    planned: (service: NamedService, image: ServiceImage | undefined, facts: PlanFacts) => ServiceSpec
  }>): Promise<ServiceChanged> {
    const link = this.#managing('update services')
    const facts = ({ id }: NamedService): PlanFacts => this.#facts(this.#managing('update services'), id)
    const { base, first } = await this.#checkEarly(() => {
      const found = findService(link.records, which)
      checkVersion(found, version)
      return { base: found, first: planned(found, provisional(name), facts(found)) }
    })
    if (isCommandNew && first.task.image === undefined) await this.#missingProgram(first)
    const { image, notes, pinned } = await this.#prepare(first, { name, known }, base.spec)
    return link.change(() => {
      const service = link.records.facts.services.has(base.id) ? findService(link.records, base.name) : undefined
      if (service?.createdAt !== base.createdAt) {
        throw new ConflictError(`service "${base.name}" was not updated: it was removed while this update was pending`,
          { service: base.name })
      }
      checkVersion(service, version)
      const ignored: string[] = []
      const spec = planned(service, image, { ...facts(service), warn: text => ignored.push(text) })
      checkUndoesNothing(base.spec, service.spec, spec)
      const tables = serviceTables(link.records)
      const isUpdate = isJob(service) || !hasSameEffect(spec, service.spec)
      const retries = retry === true ? retriesOf(link.records.facts, service.id) : undefined
      const isRenewed = renews === true || retries !== undefined || !isSameSpec(spec, service.spec)
      const next = isUpdate ? changes.update(tables, service.id, spec, this.#clock.wallMs(), isForced(base))
        : isRenewed ? changes.renewal(tables, service.id, spec, this.#clock.wallMs()) : null
      const left = this.#volumeWarnings(link, spec)
      const writes = next === null ? [] : this.#writesOf(link, next, isUpdate && isForced(base), retries)
      return { writes, claims: [service.spec, spec].flatMap(claimsOf), result: () => {
        if (isUpdate) this.#tell(service, next!.row, 'service updated')
        return { service: writtenView(link, service.id, writes) ?? serviceView(link.records, service), ...pinned && { pinned },
          pending: [...notes, ...ignored, ...left, ...this.#portWarnings(spec), ...deferredChanges(link.records, service),
            ...warningsOf(link.records, spec, service.spec)] }
      } }
    }, { mayShare: true })
  }

  /** Go back to the spec from before the last update. @throws ConflictError when there is none */
  async rollback(which: string, version?: number): Promise<ServiceChanged> {
    const link = this.#managing('roll back services')
    return link.change(() => {
      const service = this.#find(which)
      checkVersion(service, version)
      const previous = link.records.services.get(previousKey(service.id))
      if (previous === undefined) {
        throw new ConflictError(`service "${service.name}" does not have a previous spec to roll back to`,
          { service: service.name })
      }
      const spec = restoreService(previous.spec, this.#facts(link, service.id))
      const next = changes.rollback(serviceTables(link.records), service.id, spec, this.#clock.wallMs())
      const left = this.#volumeWarnings(link, spec)
      const writes = this.#writesOf(link, next)
      return { writes, result: () => {
        this.#tell(service, next.row, 'service rolled back')
        return { service: writtenView(link, service.id, writes)!, pending: [...left, ...deferredChanges(link.records, service)] }
      } }
    })
  }

  /** Move the fewest tasks that spread it evenly. @throws ConflictError when its tasks cannot move */
  async rebalance(which: string): Promise<ServiceRebalanced> {
    const link = this.#managing('rebalance services')
    const { records } = link
    return link.change(() => {
      const service = this.#find(which)
      const { id, name } = service
      const facts = { ...clusterLevels(records), services: serviceFacts(records), ...serviceTables(records),
        volumes: records.facts.volumes }
      const { moves, row } = planRebalance(facts, facts.services.find(one => one.id === id)!, this.#clock.wallMs())
      return { writes: row === null ? [] : [changes.rolloutWrite(id, row)], result: () => {
        if (row !== null) this.#parts.log.info({ service: name, id, moves }, 'service rebalance started')
        return { service: serviceView(records, service), moves }
      } }
    })
  }

  /** @returns what must wait for nodes that are down */
  async remove(which: string, version?: number): Promise<{ pending: string[] }> {
    const link = this.#managing('remove services')
    return link.change(() => {
      const service = this.#find(which)
      checkVersion(service, version)
      const pending = deferredChanges(link.records, service)
      const { id, name } = service
      const writes = [...changes.removal(serviceTables(link.records), id, this.#clock.wallMs()),
        ...retireVersion(link.records, TABLE_SERVICE, service.version)]
      return { writes, result: () => {
        this.#parts.log.info({ service: name, id }, 'service removed')
        return { pending }
      } }
    }, { isRemoval: true })
  }

  featureLevel(): FeatureLevelView {
    return featureLevelView(this.#needed())
  }

  async setMaxLevel(max: Parameters<typeof setMaxLevel>[1]): Promise<FeatureLevelView> {
    const link = this.#managing('change the feature level')
    const view = await setMaxLevel(link, max, () => this.#facts(link), this.#clock.wallMs())
    this.#parts.log.info({ max }, 'feature level limit changed')
    return view
  }

  /** Of the tasks of a service, or of one task by its id, until the signal fires or all is said. */
  logs(which: string, spec: ServiceLogsSpec, signal: AbortSignal): AsyncIterable<ServiceLogLine> {
    const link = this.#managing('read service logs')
    const { clock, readLog } = this.#parts
    const tasks = this.#tasksFor(which)
    const service = link.records.services.get(tasks()?.[0]?.service ?? '')?.spec
    if (service?.task.logDriver === 'none') throw noLogsError('service', service.name)
    return serviceLogs({ link, readLog, clock, spec, signal }, tasks)
  }

  /** What `which` has at the time of the call, oldest first: a service, or one slot or task of any. */
  #tasksFor(which: string): () => ServiceTaskView[] | null {
    const { records } = this.#needed()
    const services = namedServices(records)
    const ofService = (id: string): ServiceTaskView[] | null => {
      const service = namedServices(records).find(one => one.id === id)
      return service === undefined ? null : serviceTaskViews(records, service).reverse()
    }
    const named = (tasks: readonly ServiceTaskView[]): ServiceTaskView[] => tasksNamed(tasks.map(task => ({
      task, fullName: `${task.name}.${task.id}`, id: task.container ?? '', node: task.node?.name ?? '' })), which)
      .map(({ task }) => task)
    const all = services.some(({ name }) => name === which) ? []
      : services.flatMap(service => serviceTaskViews(records, service)).filter(({ id }) => id !== '')
    const byId = all.filter(({ id }) => id.startsWith(which))
    if (byId.length === 1) return () => ofService(byId[0]!.service)?.filter(({ id }) => id === byId[0]!.id) ?? null
    // The name of a slot includes the tasks that replace the present one.
    const [first] = named(all)
    if (first !== undefined) {
      return () => {
        const tasks = ofService(first.service)
        return tasks && named(tasks)
      }
    }
    const { id } = findNamed('service or task', services, which)
    return () => ofService(id)
  }

  /**
   * What to say when no node has the program of a service.
   * @throws NotFoundError when that cannot be a program
   */
  async #missingProgram(spec: ServiceSpec): Promise<string | null> {
    const missing = await missingProgram(spec, this.#needed())
    if (missing !== null && isSurelyImage(spec.task.command[0] ?? '')) {
      throw new NotFoundError(missing, { service: spec.name })
    }
    return missing
  }

  /** The image that was asked for, and what its entrypoint is given. A word that no program has may be one. */
  async #imageIn(name: string, input: ServiceInput): Promise<Pick<ServiceInput, 'command' | 'image'>> {
    const { command, orImage = false } = input
    const [first = '', ...args] = command
    if (input.image !== undefined || !orImage || input.rootfs != null || !isImageName(first)) {
      return { command, image: input.image }
    }
    const planned = await this.#checkEarly(() =>
      planService(name, { ...input, image: undefined, health: null }, this.#facts(this.#needed())))
    const isProgram = await isProgramThere(planned, this.#needed())
      ?? hasProgram({ program: first, path: null, workdir: input.workdir ?? null, rootfs: null })
    return isProgram ? { command, image: undefined } : { command: args, image: first }
  }

  /** What must precede the write of a plan: its ports are free, its image is pinned, and the ingress network exists. */
  async #prepare(plan: ServiceSpec, wanted: WantedImage, before?: ServiceSpec) {
    const { lacksHealthcheck, makeIngress, pinImage } = this.#parts
    const { known, name, program } = wanted
    this.#checkPorts(plan, before)
    if (known !== undefined && (name === undefined || known.name !== withTag(name))) {
      throw new UsageError(`"pinned" describes image ${known.name}, which the service does not use; omit it`)
    }
    const pinned = name === undefined ? undefined : known ?? await pinImage(name)
    const { image, notes } = imageOf(pinned, program, before)
    notes.push(...await unusedHealth(plan, () => lacksHealthcheck(image?.reference ?? plan.task.image!)))
    if (plan.ports.length > 0 && plan.task.hostNetwork !== true) await makeIngress()
    return { image, notes, pinned }
  }

  /** @throws ConflictError when a program of a node has one of the ports that `before` did not publish */
  #checkPorts(spec: ServiceSpec, before?: ServiceSpec): void {
    const added = addedPorts(spec, before).filter(({ mode }) => mode === 'ingress')
    if (added.length === 0) return
    const { nodeId, records } = this.#needed()
    this.#parts.hostPorts.check(added, this.#parts.config.node.name)
    for (const port of added) checkElsewhere(records, nodeId, port)
  }

  /** A service that is large already stays writable at any level, so that it can be shortened. */
  #checkLength(name: string, value: Uint8Array): void {
    checkLength(name, value)
    if (largeOctetsOf(value) === 0) return
    const { records } = this.#needed()
    const id = serviceIdOf(name)
    const wasLarge = [records.services.get(id), records.services.get(previousKey(id))]
      .some(row => row !== undefined && largeOctetsOf(encodeService(row)) > 0)
    if (!wasLarge) requireFeature(records, 'largeRows', `service "${name}", at ${value.length} bytes (over 4 KiB),`)
  }

  /**
   * @param isForced the service no longer waits for policies that this manager does not have
   * @throws LimitError when a row would be too long
   */
  #writesOf(link: ClusterLink, { row, writes: unmarked }: changes.RowChange, isForced = false,
    origins?: ServiceRow['origins']): Write[] {
    const { records } = link
    const id = serviceIdOf(row.spec.name)
    // The pins may take the row over 4 KiB.
    const pins = clusterLevel(clusterLevels(records)) < FEATURES.largeRows ? undefined
      : nextPins(row.spec.task, existingRow(records.facts.rows, id), records.contents)
    const placed = changes.placementRecords(records.facts, id, { spec: row.spec, pins }, this.#clock.wallMs(), origins)
    const marked = withPolicyMarks({ ...row, pins, ...placed, ...isForced && { awaitedPolicies: undefined } }, records, true)
    const writes = unmarked.map(write => write.table === TABLE_SERVICE && write.key === id
      ? { ...write, value: encodeService(marked) } : write)
    for (const { value } of writes) if (value !== null) this.#checkLength(row.spec.name, value)
    return writes
  }

  /** Call it before the specification is written. */
  #volumeWarnings({ records }: ClusterLink, spec: ServiceSpec): string[] {
    return volumeWarnings(records, spec, this.#clock.wallMs())
  }

  #portWarnings({ ports }: ServiceSpec): string[] {
    return ports.length === 0 ? [] : this.#parts.portWarnings?.() ?? []
  }

  /** A check before slow work, such as a pull. If it refuses, it has seen every acknowledged change. */
  #checkEarly<T>(check: () => T): Promise<T> {
    return this.#needed().change(() => {
      const checked = check()
      return { writes: [], isPreliminary: true, result: () => checked }
    })
  }

  /** @param service the id of the one that is changed */
  #facts({ records }: ClusterLink, service?: string): PlanFacts {
    const { mesh, underlay } = this.#parts.config
    const reserved = [`${mesh.port}/tcp`, `${mesh.port}/udp`, `${underlay.port}/udp`]
    const networks = [...records.networks].map(([id, { encrypted, gateway, internal, name, subnet, subnet6 }]) =>
      ({ id, name, encrypted, subnet, subnet6, gateway, internal }))
    const localNetworks = this.#parts.state.networks.list().filter(({ scope }) => scope === 'local')
    return { networks, localNetworks, services: records.facts.serviceIndex, reserved, ...clusterLevels(records),
      contents: contentFacts(records, service), portConflicts: portConflictsOf(records),
      userOf: (network, address, id) => addressUser(records, network, address, id) }
  }

  #needed(): ClusterLink {
    if (this.#parts.state.link === null) throw notInCluster()
    return this.#parts.state.link
  }

  #managing(what: string): ClusterLink {
    const link = this.#needed()
    link.checkManager(what)
    return link
  }

  #find(which: string): NamedService {
    return findService(this.#needed().records, which)
  }

  #tell({ id, name }: NamedService, { version, generation }: ServiceRow, what: string): void {
    this.#parts.log.info({ service: name, id, version, generation }, what)
  }
}

/**
 * The image as all nodes are to have it, with a warning if no registry knows it.
 * @param before keeps its digest if it has the same image name and the registry does not answer
 */
function imageOf(image: PinnedImage | undefined, program: string | undefined, before?: ServiceSpec,
): { image: ServiceImage | undefined; notes: string[] } {
  if (image === undefined || image.fault === null) return { image, notes: [] }
  const { fault, name } = image
  const recorded = before?.task.imageName === name ? before.task.image : undefined
  if (recorded?.includes('@') === true) {
    return { image: { name, reference: recorded }, notes: [`image ${name} could not be accessed on `
      + `a registry${fault === '' ? '' : ` (${fault})`}. The service keeps its recorded digest`] }
  }
  if (image.isStandIn) {
    return { image, notes: [`image ${name} cannot be pulled (${fault || 'not found'}); using a stand-in`] }
  }
  return { image, notes: [(program === undefined ? '' : `executable "${program}" not found on any node, and `)
    + `image ${name} could not be accessed on a registry to record its digest`
    + ` (${fault === '' ? 'not found' : fault}). Each node will access it independently, possibly leading to different `
    + 'nodes running different versions of the image'] }
}

/** The version that these writes store, if they store one. */
function writtenView({ records }: ClusterLink, id: string, writes: readonly Write[]): ServiceView | undefined {
  const value = writes.find(({ key, table }) => table === TABLE_SERVICE && key === id)?.value
  const row = value == null ? null : decodeRow(serviceRow, value)
  return row === null ? undefined : serviceView(records, { ...row, id, name: row.spec.name })
}

/** What the checks of one service read of the others. */
function claimsOf({ ports, task }: ServiceSpec): string[] {
  return [...ports.length > 0 ? ['ports'] : [], ...task.mounts?.length ? ['volumes'] : [],
    ...task.networks.some(({ vip }) => vip !== undefined) ? ['vips'] : []]
}

/** As long as its digest is not known. */
function provisional(name: string | undefined): ServiceImage | undefined {
  return name === undefined ? undefined : { name: withTag(name), reference: name }
}

function addedPorts({ ports }: ServiceSpec, before: ServiceSpec | undefined): ServiceSpec['ports'] {
  const known = new Set(perFamily(before?.ports ?? []).map(portLabel))
  return ports.flatMap(port => {
    const parts = perFamily([port])
    const added = parts.filter(part => !known.has(portLabel(part)))
    return added.length === parts.length ? port : added
  })
}
