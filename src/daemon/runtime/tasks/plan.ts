// Planning a task: what it is to have is checked and chosen before anything of it exists.
import { readFileSync } from 'node:fs'
import { cpus, hostname } from 'node:os'
import { ConflictError, LimitError, UsageError } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { macOf } from '../../../base/ip.ts'
import { requireModules } from '../../../base/requirements.ts'
import { parseSignal } from '../../../base/signals.ts'
import { namesOf } from '../../../cluster/dns/endpoint-names.ts'
import { changeResources, type TaskResources } from '../../../cluster/services/spec/resources.ts'
import { HEALTH_DEFAULTS, type HealthCheck, isChecked } from '../../../cluster/services/rows.ts'
import { isDirectory } from '../../../kernel/directory.ts'
import { hasNetnsName } from '../../../kernel/namespace/netns.ts'
import type { Egress } from '../../network/egress/egress.ts'
import type { Networks } from '../../network/networks/networks.ts'
import type { Attachment } from '../../network/networks/views.ts'
import type { Needs } from '../../network/parts.ts'
import type { NetworkRecord } from '../../store/state.ts'
import { firstState, hasEnded, phaseOf } from '../../store/task-phase.ts'
import { type EndpointRecord, newTaskRecord, type PlugRecord, type TaskRecord } from '../../store/task-record.ts'
import { requireHostPrograms } from './host-programs.ts'
import type { TaskSpec } from './views.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import { searchPathOf } from './processes.ts'
import { findGivenNetns } from '../../network/attachment/netns.ts'
import { checkHostsWithoutEgress } from './host-gateway.ts'
import { checkOptions } from './option-checks.ts'
import { HOST_ROOT, hostProgram, isBelow, resolveProgram } from './rootfs.ts'
import { missingPlaces } from './secret-files.ts'
import { userOf } from './user.ts'

type Parts = Needs<'log' | 'state'>

export const TASKS_MAX = 1024
const WAY_OUT_INTERFACE = 'eth1'
/** Where engines count eth0, eth1 and so on by themselves. */
export const WAY_OUT_APART = 'tm-out'
const OPEN_FILES_MAX = '/proc/sys/fs/nr_open'

/**
 * The record of a new task. Its addresses are taken from their networks; nothing else is touched.
 * @param wallMs when it is created, milliseconds since 1970
 * @throws LimitError, ConflictError or UsageError; no address stays taken then
 */
export function planTask(
  parts: Parts & Needs<'modules'>, networks: Networks, egress: Egress, spec: TaskSpec, wallMs: number,
): TaskRecord {
  const task = planRecord(parts, spec, wallMs, name => {
    const netns = netnsOf({ name })
    if (spec.hostNetwork !== true && hasNetnsName(netns)) {
      throw new ConflictError(`network namespace "${netns}" already exists and is not managed by tapmesh; `
        + `run \`ip netns del ${netns}\` to remove it`, { netns })
    }
    checkTask(spec)
    if (spec.routed === true) checkRouted(parts, networks.find(spec.networks[0]!.network))
  })
  return { ...task, ...planEndpoints(parts, networks, egress, task.id, spec) }
}

/** The record without addresses. @param check is called with a name that no task has */
export function planRecord(parts: Parts, spec: TaskSpec, wallMs: number, check?: (name: string) => void): TaskRecord {
  const { tasks } = parts.state
  if (tasks.size >= TASKS_MAX) {
    throw new LimitError(`limit of ${TASKS_MAX} tasks on this node reached; run \`tapmesh rm\` to remove some`)
  }
  const { contents = [], mounts = [] } = spec
  const id = makeTaskId()
  const name = spec.name ?? `task-${id.slice(0, 6)}`
  const other = tasks.named(name)
  if (other !== undefined) {
    const force = hasEnded(other) && phaseOf(other) !== 'restarting' ? '' : '-f '
    throw new ConflictError(`task name "${name}" is already in use; choose another --name, or remove that task with `
      + `\`tapmesh rm ${force}${name}\``, { name })
  }
  check?.(name)
  return newTaskRecord({
    ...spec, id, name, image: imageOf(spec), health: healthOf(spec), contents: [...contents],
    resources: changeResources(undefined, spec.resources ?? {}),
    ...spec.hostNetwork === true && { hostname: spec.hostname ?? hostname() },
    labels: { ...spec.containerLabels, ...spec.labels },
    stopSignal: parseSignal(spec.stopSignal ?? '') ?? spec.unpacked?.stopSignal,
    givenNetns: spec.netns === undefined ? null : findGivenNetns(parts, spec.netns),
    ...spec.isHandedOver === true ? { handedOver: { device: null, sandbox: null, isReserved: false } } : {},
    places: spec.runtime === 'process' ? missingPlaces(contents.filter(({ target }) =>
      !mounts.some(mount => isBelow(target, mount.target)))) : [],
    ...firstState('task'), error: null, pid: null, pidStart: null, exitCode: null,
    createdAt: new Date(wallMs).toISOString(), startedAt: null, finishedAt: null, endpoints: [],
  })
}

/**
 * Checks that this node can run the task, without changing anything.
 * @param spec as Tasks.withFiles() passes it on
 * @throws UsageError or AbsentError
 */
export function checkTask(spec: TaskSpec): void {
  try {
    checkParts(spec)
  } catch (error) {
    throw error instanceof UsageError ? ofImage(error, spec) : error
  }
  checkHost(changeResources(undefined, spec.resources ?? {}) ?? null, spec.service != null)
}

function checkRouted({ modules, state }: Needs<'modules' | 'state'>, { id, name, subnet6 }: NetworkRecord): void {
  requireModules(modules.missing, 'veth')
  if (subnet6 !== undefined) requireModules(modules.missing, 'fib6')
  if (state.exposures.get(id) !== undefined) return
  throw new ConflictError(`routed mode requires host access to network "${name}" on this node; `
    + `run \`tapmesh network expose ${name}\``, { network: name })
}

/** People know the image, and not where it is mounted. */
function ofImage({ facts, message }: UsageError, { image = '', imageName = image, rootfs, unpacked }: TaskSpec): UsageError {
  return new UsageError(unpacked === undefined ? message
    : message.replaceAll(`${rootfs}/`, `${imageName}:/`).replaceAll(rootfs!, `the image ${imageName}`), facts)
}

function imageOf({ image = '', imageName = image, unpacked }: TaskSpec): TaskRecord['image'] {
  if (unpacked === undefined) return null
  const { stopSignal: _, ...facts } = unpacked
  return { name: imageName, ...facts }
}

/** The image's check is merged in already. A service may have a start period without a check: readiness.ts. */
function healthOf({ health, image, imageName = image, service }: TaskSpec): HealthCheck | null {
  const complete = { ...HEALTH_DEFAULTS, ...health }
  if (isChecked(complete)) return complete
  if (health === undefined || service != null) return null
  throw new UsageError(`health options require --health-cmd or --health-tcp${
    image === undefined ? '' : `: image ${imageName} has no health check`}`)
}

/** What a task is made of must be there: its file system, user, program, and who runs it. */
function checkParts(spec: TaskSpec): void {
  const { command, contents, env, prepared, rootfs, runtime, unpacked, workdir = '/' } = spec
  if (rootfs !== undefined && !isDirectory(rootfs)) {
    throw new UsageError(`root file system ${rootfs} is not a directory; `
      + 'specify a directory that contains an unpacked image', { rootfs })
  }
  if (runtime === 'crun') hostProgram('crun')
  const root = rootfs ?? HOST_ROOT
  userOf(spec)
  checkOptions(spec)
  const [program] = command
  const path = searchPathOf({ env, rootfs: rootfs ?? null })
  if (program === undefined) return
  requireHostPrograms('unshare', 'mount', 'umount', ...contents?.length ? ['tar'] : [])
  // Images name folders that their layers do not have; runtimes make them.
  resolveProgram(program, { root, workdir, path, mounts: prepared?.mounts ?? [], files: contents ?? [],
    makesWorkdir: unpacked !== undefined })
}

/** What no process of this host can have. */
function checkHost(resources: TaskResources | null, isOfService: boolean): void {
  if (resources === null) return
  const count = cpus().length
  if (!isOfService && (resources.limitNanoCpus ?? 0) > count * 1e9) {
    throw new UsageError(`the range of CPUs is from 0.01 to ${count}, as there are only ${count} CPUs available`)
  }
  const files = resources.ulimits?.find(({ name }) => name === 'nofile')?.hard ?? 0
  const most = Number(readFileSync(OPEN_FILES_MAX, 'utf8'))
  if (files >= 0 && files <= most) return
  throw new UsageError(`ulimit nofile: this host allows at most ${most} open files per process; raise the sysctl `
    + 'fs.nr_open, or specify a lower limit')
}

/**
 * Its interfaces, as Docker has them: eth1 is for egress, if it gets any, and the networks have eth0, eth2, eth3 and so
 * on. Egress is on eth0 if that is in a bridge network, or if the task sees no network.
 */
export function planEndpoints(parts: Parts, networks: Networks, egress: Egress, id: string, spec: TaskSpec,
): { endpoints: EndpointRecord[]; wayOut: PlugRecord | null } {
  const endpoints: EndpointRecord[] = []
  const all = spec.networks.map(wanted => ({ wanted, network: networks.find(wanted.network) }))
  // Engines lead their containers outside by themselves, and a routed task leaves through its only interface.
  const hasWayOut = spec.isHandedOver !== true && spec.routed !== true && spec.hostNetwork !== true
    && spec.isIsolated !== true && egress.isFor(all.map(({ network }) => network))
  if (!hasWayOut) checkHostsWithoutEgress(parts, spec)
  const shared = hasWayOut && spec.netns === undefined
    ? egress.sharedAmong(all.map(({ network }) => network), hasHostPort(parts, spec))
    : undefined
  const isBridge = shared?.bridge !== undefined
  if (isBridge) all.sort((a, b) => Number(b.network === shared) - Number(a.network === shared))
  const seen = all.filter(({ network }) => isBridge || network !== shared)
  const named = new Set(isBridge ? all.map(({ wanted }) => wanted.interface) : [])
  const names = Array.from({ length: 2 * all.length + 1 }, (_, n) => `eth${n}`)
    .filter(name => !named.has(name) && (name !== WAY_OUT_INTERFACE || !hasWayOut || isBridge))
  try {
    for (const one of all) {
      const { network, wanted } = one
      if (endpoints.some(endpoint => endpoint.network === network.id)) {
        throw new UsageError(`network "${network.name}" is specified multiple times`)
      }
      const device = !seen.includes(one) ? seen.length === 0 ? 'eth0' : WAY_OUT_INTERFACE
        : wanted.interface ?? names[seen.indexOf(one)]!
      if (endpoints.some(endpoint => endpoint.interface === device)) {
        throw new UsageError(`duplicate interface name "${device}"; specify a distinct name for each interface`)
      }
      const { address, lease } = networks.takeAddress(network, spec.service == null ? wanted : asLeased(parts, wanted))
      endpoints.push({
        portId: 0, slot: 0, network: network.id, address,
        interface: device,
        mac: macOf(address), lease, ...namesOf(wanted),
      })
      Object.assign(endpoints.at(-1)!, parts.state.nextPort(endpoints.slice(0, -1)))
    }
    const endpoint = endpoints.find(({ network }) => network === shared?.id)
    if (endpoint !== undefined) return { endpoints, wayOut: egress.share(id, endpoint) }
    const isApart = spec.netns !== undefined || endpoints.some(one => one.interface === WAY_OUT_INTERFACE)
    const device = endpoints.length === 0 ? 'eth0' : isApart ? WAY_OUT_APART : WAY_OUT_INTERFACE
    return { endpoints, wayOut: hasWayOut ? egress.allocate(id, device) : null }
  } catch (error) {
    for (const { network, address } of endpoints) networks.releaseAddress(network, address)
    throw error
  }
}

function hasHostPort({ state: { link } }: Parts, { service }: TaskSpec): boolean {
  return link?.records.services.get(service?.service ?? '')?.spec.ports.some(({ mode }) => mode === 'host') === true
}

/** The lease of a service's slot can move while its task waits for an image or for its predecessor. */
function asLeased({ state: { link } }: Parts, wanted: Attachment): Attachment {
  const row = link?.records.leases.get(wanted.lease ?? '')
  return row === undefined ? { ...wanted, lease: undefined } : { ...wanted, address: row.address }
}
