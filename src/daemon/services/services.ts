// Services as people and programs of this node ask for them. A service is nothing but its row: what
// is written here all nodes read, and the tasks follow from it.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import { ConflictError, NotFoundError } from '../../base/errors.ts'
import { findNamed } from '../../base/ids.ts'
import * as changes from '../../cluster/services/changes.ts'
import { isImageName, isSurelyImage, withTag } from '../../cluster/services/image-names.ts'
import { planRebalance } from '../../cluster/services/rebalance.ts'
import { previousKey, serviceIdOf, type ServiceRow, type ServiceSpec, taskName } from '../../cluster/services/rows.ts'
import { portLabel } from '../../cluster/services/port-claims.ts'
import type { Core } from '../core.ts'
import type { PinnedImage } from '../images/images.ts'
import { checkElsewhere, unservedAddresses } from '../ingress/host-ports.ts'
import type { IngressPorts } from '../ingress/ports.ts'
import { contentFacts, nodeFacts, portConflictsOf, serviceFacts, serviceTables } from '../records/facts.ts'
import { type ClusterLink, notInCluster } from '../records/link.ts'
import { lostKey, TABLE_CLUSTER } from '../records/shapes.ts'
import { checkUndoesNothing, checkVersion } from './conflicts.ts'
import { dryRun } from './dry-run.ts'
import { type LogReader, serviceLogs } from './logs.ts'
import { LostChanges } from './lost-changes.ts'
import { makeServiceName } from './names.ts'
import { changeService, checkLength, inPlaceOf, planService, restoreService, type PlanFacts, type ServiceImage } from './plan.ts'
import { lackOfRoom } from './room.ts'
import {
  awayNodes, awayTasks, type NamedService, namedServices, serviceTaskViews, serviceViews,
} from './show.ts'
import { hasProgram, isProgramThere, missingProgram } from './programs.ts'
import { unusedHealth } from './unused-health.ts'
import type {
  ServiceChange, ServiceChanged, ServiceControl, ServiceInput, ServiceLogLine, ServiceLogsSpec,
  ServiceProblem, ServiceRebalanced, ServicesCheck, ServiceTaskView, ServiceView,
} from './views.ts'

type Parts = Readonly<{
  core: Pick<Core, 'config' | 'link' | 'log'>
  clock: Clock
  version: string
  /** Of tasks of this node. */
  readLog: LogReader['readLog']
  /** The network of published ports is there when this settles. */
  makeIngress: () => Promise<void>
  /** Ports of this host. */
  hostPorts: Pick<IngressPorts, 'check'>
  /** Pulls the newest one of this name. */
  pinImage: (name: string) => Promise<PinnedImage>
  /** Whether this node has the image, and it has no health check. */
  lacksHealthcheck: (reference: string) => Promise<boolean>
  /** Open connections through this node to a task of this name. */
  flowsTo: (task: string) => number
}>

export class Services implements ServiceControl {
  readonly #parts: Parts
  readonly #core: Parts['core']
  readonly #clock: Clock
  readonly #lost: LostChanges

  constructor(parts: Parts) {
    this.#parts = parts
    this.#core = parts.core
    this.#clock = parts.clock
    this.#lost = new LostChanges(parts.core.log)
  }

  /** Rows have changed. */
  follow(link: ClusterLink): void {
    if (link.isManager) this.#lost.follow(link)
  }

  list(): ServiceView[] {
    const { records } = this.#needed()
    return serviceViews(records, namedServices(records))
  }

  get(which: string): ServiceView {
    return serviceViews(this.#needed().records, [this.#find(which)])[0]!
  }

  tasks(which: string): ServiceTaskView[] {
    const service = this.#find(which)
    return serviceTaskViews(this.#needed().records, service).map(task => task.state === 'draining'
      ? { ...task, flows: this.#parts.flowsTo(taskName(service.name, task.slot, task.id)) } : task)
  }

  async create(input: ServiceInput): Promise<ServiceChanged> {
    const facts = (): PlanFacts => this.#facts(this.#managing('create services'))
    const name = input.name ?? makeServiceName(new Set(facts().services.map(one => one.spec.name)))
    this.#managing('create services').checkDisk()
    const said = await this.#imageIn(name, input)
    // All else is looked at before an image is pulled, which may take long.
    const planned = planService(name, { ...input, ...said, image: provisional(said.image) }, facts())
    const missing = said.image === undefined ? await this.#missingProgram(planned) : null
    this.#checkPorts(planned)
    const { image, note } = await this.#pinned(said.image, input.image === undefined)
    note.push(...await this.#unusedHealth(planned, image))
    if (planned.ports.length > 0) await this.#parts.makeIngress()
    // No await from here on: the plan must still hold when it is written.
    const spec = planService(name, { ...input, ...said, image }, facts())
    const link = this.#needed()
    const id = serviceIdOf(name)
    this.#write(link, changes.creation(serviceTables(link.records), id, spec, this.#clock.wallMs()))
    this.#core.log.info({ service: name, id }, 'service created')
    const pending = spec.mode === 'replicated' ? [] : awayNodes(link.records, spec)
      .map(node => `${node} is down: its ${name} task will start when the node returns`)
    return { service: this.get(id), pending: [...note, ...pending, ...warningsOf(link, spec)],
      ...missing === null ? {} : { missing } }
  }

  check(check: ServicesCheck): Promise<ServiceProblem[]> {
    const link = this.#managing('update services')
    link.checkDisk()
    return dryRun(check, this.#facts(link), this.#clock.wallMs(), async (spec, before) => {
      this.#checkPorts(spec, before)
      if (spec.image === undefined && isSurelyImage(spec.task.command[0] ?? '')) await this.#missingProgram(spec)
    })
  }

  replace(which: string, input: ServiceInput, version?: number): Promise<ServiceChanged> {
    return this.#change(which, { version, image: input.image, isCommandNew: true,
      planned: ({ id, name, spec }, image, facts) => inPlaceOf(spec, planService(name, { ...input, image },
        { ...facts, services: facts.services.filter(other => other.id !== id) })) })
  }

  update(which: string, change: ServiceChange, version?: number): Promise<ServiceChanged> {
    return this.#change(which, { version, image: change.image, isCommandNew: change.command !== undefined,
      isForced: change.force,
      planned: ({ spec }, image, facts) => changeService(spec, { ...change, image }, facts) })
  }

  /** Plans twice: to refuse before an image is pulled, and afterwards against the service as it is then. */
  async #change(which: string, { image: name, isCommandNew, isForced, planned, version }: Readonly<{
    version: number | undefined
    image: string | undefined
    isCommandNew: boolean
    isForced?: boolean | undefined
    planned: (service: NamedService, image: ServiceImage | undefined, facts: PlanFacts) => ServiceSpec
  }>): Promise<ServiceChanged> {
    const facts = (): PlanFacts => this.#facts(this.#managing('update services'))
    this.#managing('update services')
    const base = this.#find(which)
    checkVersion(base, version)
    const first = planned(base, provisional(name), facts())
    if (isCommandNew && first.image === undefined) await this.#missingProgram(first)
    this.#checkPorts(first, base.spec)
    const { image, note } = await this.#pinned(name, false, base.spec)
    note.push(...await this.#unusedHealth(first, image))
    if (addedPorts(first, base.spec).length > 0) await this.#parts.makeIngress()
    // No await from here on.
    const link = this.#needed()
    const service = namedServices(link.records).find(({ id }) => id === base.id)
    if (service?.createdAt !== base.createdAt) {
      throw new ConflictError(`service "${base.name}" was not updated: it was removed while this update was pending`,
        { service: base.name })
    }
    checkVersion(service, version)
    const spec = planned(service, image, facts())
    checkUndoesNothing(base.spec, service.spec, spec)
    if (!isDeepStrictEqual(spec, service.spec)) {
      const next = changes.update(serviceTables(link.records), service.id, spec, this.#clock.wallMs(), isForced)
      link.checkDisk()
      this.#write(link, next)
      this.#tell(service, next.row, 'service updated')
    }
    return { service: this.get(service.id), pending: [...note, ...pendingOf(link, service), ...warningsOf(link, spec)] }
  }

  async rollback(which: string, version?: number): Promise<ServiceChanged> {
    const link = this.#managing('roll back services')
    const service = this.#find(which)
    checkVersion(service, version)
    const previous = link.records.services.get(previousKey(service.id))
    if (previous === undefined) {
      throw new ConflictError(`service "${service.name}" does not have a previous spec: it has never `
        + 'been updated', { service: service.name })
    }
    const spec = restoreService(previous.spec, this.#facts(link))
    const next = changes.rollback(serviceTables(link.records), service.id, spec, this.#clock.wallMs())
    link.checkDisk()
    this.#write(link, next)
    this.#tell(service, next.row, 'service rolled back')
    return { service: this.get(service.id), pending: pendingOf(link, service) }
  }

  rebalance(which: string): ServiceRebalanced {
    const link = this.#managing('rebalance services')
    const { id, name } = this.#find(which)
    const { records } = link
    const facts = { nodes: nodeFacts(records), services: serviceFacts(records), ...serviceTables(records) }
    const { moves, row } = planRebalance(facts, facts.services.find(one => one.id === id)!, this.#clock.wallMs())
    if (row !== null) {
      link.checkDisk()
      link.write([changes.rolloutWrite(id, row)])
      this.#core.log.info({ service: name, id, moves }, 'service rebalance started')
    }
    return { service: this.get(id), moves }
  }

  async remove(which: string, version?: number): Promise<{ pending: string[] }> {
    const link = this.#managing('remove services')
    const service = this.#find(which)
    checkVersion(service, version)
    const pending = pendingOf(link, service)
    const { id, name } = service
    link.write([...changes.removal(serviceTables(link.records), id, this.#clock.wallMs()),
      ...link.records.lostChanges.has(lostKey(id)) ? [{ table: TABLE_CLUSTER, key: lostKey(id), value: null }] : []])
    this.#core.log.info({ service: name, id }, 'service removed')
    return { pending }
  }

  logs(which: string, spec: ServiceLogsSpec, signal: AbortSignal): AsyncIterable<ServiceLogLine> {
    const link = this.#managing('read service logs')
    const { clock, readLog, version } = this.#parts
    return serviceLogs({ link, readLog, clock, version, spec, signal }, this.#tasksFor(which))
  }

  /** What `which` has at the time of the call, oldest first: a service, or one task of any. */
  #tasksFor(which: string): () => ServiceTaskView[] | null {
    const { records } = this.#needed()
    const services = namedServices(records)
    const ofService = (id: string): ServiceTaskView[] | null => {
      const service = namedServices(records).find(one => one.id === id)
      return service === undefined ? null : serviceTaskViews(records, service).reverse()
    }
    const tasks = services.flatMap(service => serviceTaskViews(records, service))
      .filter(({ id }) => id !== '' && id.startsWith(which))
    if (tasks.length === 1) {
      const { id, service } = tasks[0]!
      return () => ofService(service)?.filter(task => task.id === id) ?? null
    }
    const { id } = findNamed('service or task', services, which)
    return () => ofService(id)
  }

  /**
   * What to say when no node has the program of a service.
   * @throws NotFoundError when that cannot be a program
   */
  async #missingProgram(spec: ServiceSpec): Promise<string | null> {
    const missing = await missingProgram(spec, this.#asking())
    if (missing !== null && isSurelyImage(spec.task.command[0] ?? '')) {
      throw new NotFoundError(missing, { service: spec.name })
    }
    return missing
  }

  #asking() {
    const { clock, version } = this.#parts
    return { link: this.#needed(), clock, version }
  }

  /** The image that was asked for, and what its entrypoint is given. A word that no program has may be one. */
  async #imageIn(name: string, input: ServiceInput): Promise<Pick<ServiceInput, 'command' | 'image'>> {
    const { command, orImage = false } = input
    const [first = '', ...args] = command
    if (input.image !== undefined || !orImage || input.rootfs !== null || !isImageName(first)) {
      return { command, image: input.image }
    }
    const planned = planService(name, { ...input, image: undefined, health: null }, this.#facts(this.#needed()))
    const isProgram = await isProgramThere(planned, this.#asking())
      ?? hasProgram({ program: first, path: null, workdir: input.workdir, rootfs: null })
    return isProgram ? { command, image: undefined } : { command: args, image: first }
  }

  /**
   * As all nodes are to have it; where no registry knows it, what Docker says of that.
   * @param before keeps its digest if it has the same image name and the registry does not answer
   */
  async #pinned(name: string | undefined, isGuess: boolean, before?: ServiceSpec,
  ): Promise<{ image: ServiceImage | undefined; note: string[] }> {
    if (name === undefined) return { image: undefined, note: [] }
    const image = await this.#parts.pinImage(name)
    const { fault } = image
    const recorded = before?.task.command[0] === image.name ? before.image?.reference : undefined
    if (fault !== null && recorded?.includes('@') === true) {
      return { image: { name: image.name, reference: recorded }, note: [`image ${image.name} could not be accessed on `
        + `a registry${fault === '' ? '' : ` (${fault})`}. The service keeps its recorded digest`] }
    }
    return { image, note: fault === null ? [] : [(isGuess ? `executable "${name}" not found on any node, and ` : '')
      + `image ${image.name} could not be accessed on a registry to record its digest`
      + ` (${fault === '' ? 'not found' : fault}). Each node will access it independently, possibly leading to different `
      + 'nodes running different versions of the image'] }
  }

  #unusedHealth(spec: ServiceSpec, pinned: ServiceImage | undefined): Promise<string[]> {
    return unusedHealth(spec, () => this.#parts.lacksHealthcheck((pinned ?? spec.image!).reference))
  }

  /** @throws ConflictError when a program of a node has one of the ports that `before` did not publish */
  #checkPorts(spec: ServiceSpec, before?: ServiceSpec): void {
    const added = addedPorts(spec, before).filter(({ mode }) => mode === 'ingress')
    if (added.length === 0) return
    const { nodeId, records } = this.#needed()
    this.#parts.hostPorts.check(added, this.#core.config.node.name)
    for (const port of added) checkElsewhere(records, nodeId, port)
  }

  /** @throws LimitError when a row would be too long */
  #write(link: ClusterLink, { row, writes }: changes.RowChange): void {
    for (const { value } of writes) if (value !== null) checkLength(row.spec.name, value)
    this.#lost.follow(link)
    link.write(writes)
    this.#lost.follow(link)
  }

  #facts({ records }: ClusterLink): PlanFacts {
    const { mesh, underlay } = this.#core.config
    const reserved = [`${mesh.port}/tcp`, `${mesh.port}/udp`, `${underlay.port}/udp`]
    const networks = [...records.networks].map(([id, { encrypted, name }]) => ({ id, name, encrypted }))
    return { networks, services: namedServices(records), reserved,
      contents: contentFacts(records), portConflicts: portConflictsOf(records) }
  }

  #needed(): ClusterLink {
    if (this.#core.link === null) throw notInCluster()
    return this.#core.link
  }

  #managing(what: string): ClusterLink {
    const link = this.#needed()
    link.checkManager(what)
    return link
  }

  #find(which: string): NamedService {
    return findNamed('service', namedServices(this.#needed().records), which)
  }

  #tell({ id, name }: NamedService, { version, generation }: ServiceRow, what: string): void {
    this.#core.log.info({ service: name, id, version, generation }, what)
  }
}

/** As long as its digest is not known. */
function provisional(name: string | undefined): ServiceImage | undefined {
  return name === undefined ? undefined : { name: withTag(name), reference: name }
}

function addedPorts({ ports }: ServiceSpec, before: ServiceSpec | undefined): ServiceSpec['ports'] {
  const known = new Set(before?.ports.map(portLabel))
  return ports.filter(port => !known.has(portLabel(port)))
}

function warningsOf({ records }: ClusterLink, spec: ServiceSpec): string[] {
  return [...lackOfRoom(spec, nodeFacts(records)), ...unservedAddresses(records, spec.ports)]
}

function pendingOf({ records }: ClusterLink, { id, name }: NamedService): string[] {
  return awayTasks(records, id).map(({ node, slots }) => `${node} is down: its tasks of ${name} `
    + `(${slots.map(slot => `${name}.${slot}`).join(', ')}) will be reconciled when the node returns`)
}
