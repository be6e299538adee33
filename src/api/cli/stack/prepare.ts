// Compares a stack with the cluster and checks all of it against the daemon. Nothing is changed here.
import { ConflictError, NotFoundError, TapmeshError } from '../../../base/errors.ts'
import { canonicalIp, Prefix } from '../../../base/ip.ts'
import { FEATURES } from '../../../cluster/features/level.ts'
import { checkNameCase } from '../../../cluster/dns/name-case.ts'
import { HOST_NETWORK } from '../../../cluster/networks/host-network.ts'
import { type HostPort, perFamily, PortClaims, portLabel, withoutWildcard } from '../../../cluster/services/spec/port-claims.ts'
import { onLabelAddresses } from '../../../cluster/services/spec/published-addresses.ts'
import type { Client, NetworkCreate, NetworkView, ServiceView } from '../../client.ts'
import { type Contents, type ContentVersion, hasOtherLabels, versionOf, withVersions } from './contents.ts'
import { attempt, inFileOrder, type Refuse, stop } from './file/mistake.ts'
import { type NamedService, type Planned, STACK_LABEL, type StackPlan } from './file/plan.ts'
import { policiesOf, type PolicyChanges, policyChanges } from './policies.ts'
import { atLevel } from '../../../cluster/legacy/ignored-options.ts'
import { BRIDGE_NETWORK } from '../../../cluster/networks/bridge-network.ts'
import { withPredefinedNetworks } from './predefined-networks.ts'
import { choosesVip, inVipOrder, vipsAtLevel } from './vips.ts'

/** Docker's predefined networks. */
const PREDEFINED = [HOST_NETWORK, BRIDGE_NETWORK, 'none']
const PROBLEMS_SHOWN_MAX = 8

type Accepted = Awaited<ReturnType<Client['checkServices']>>['accepted']

export type Changes = Readonly<{
  /** Those that have to be created. */
  networks: readonly Planned<NetworkCreate>[]
  contents: readonly ContentVersion[]
  policies: PolicyChanges
  remove: readonly string[]
  /** In the order in which they are to be written. */
  services: readonly Planned<NamedService>[]
  /** All services of the cluster, by name. */
  before: ReadonlyMap<string, ServiceView>
  warnings: readonly string[]
  /** The services that the daemon would accept. */
  accepted: Accepted
}>

/** @param refuse gets errors with file and line */
export async function prepare(client: Client, stack: string, written: StackPlan, prune: boolean, refuse = stop,
): Promise<Changes> {
  const [all, networks, secret, config, allPolicies] =
    await Promise.all([client.services(), client.networks(), client.secrets(), client.configs(), policiesOf(client)])
  const { plan, warnings: networkWarnings } = withPredefinedNetworks(written, networks)
  const before = new Map(all.map(service => [service.name, service]))
  checkNames(stack, plan, before, refuse)
  attempt(refuse, () => checkExternal(plan, { network: networks, secret, config }))
  const warnings = plan.networks.flatMap(one =>
    attempt(refuse, () => differencesOf(one, networks.find(({ name }) => name === one.body.name))) ?? [])
  warnings.push(...networkWarnings, ...await missingVolumes(client, plan))
  for (const { name, place } of plan.external.filter(one => isPredefined(one))) {
    warnings.push(`${place}: "${name}" is an ordinary overlay network here, not Docker's ${name} network`)
  }
  const contents: ContentVersion[] = []
  for (const planned of distinct(plan.contents, ({ body, kind }) => `${kind} ${body.name}`)) {
    await versionOf(client, stack, planned, { secret, config }).then(version => contents.push(version), error => {
      if (!(error instanceof TapmeshError)) throw error
      refuse(error)
    })
  }
  for (const { planned: { kind, place } } of contents.filter(hasOtherLabels)) {
    warnings.push(`${place}: ignored: labels; the labels of an existing ${kind} cannot be changed`)
  }
  const policies = policyChanges(stack, plan, allPolicies, prune, refuse)
  warnings.push(...policies.warnings)
  const wanted = new Set([...plan.services.map(({ body }) => body.name), ...plan.refused.service])
  const needsLevel = plan.services.some(({ body }) => atLevel(0, body).warnings.length > 0 || choosesVip(body))
    || plan.networks.some(({ body }) => body.ipRange !== undefined)
  const level = needsLevel ? (await client.featureLevel()).level : Infinity
  const services = inVipOrder(plan.services.map(({ body, place }) => {
    const { request, warnings: ignored } = atLevel(level, withVersions(body, contents))
    const leveled = vipsAtLevel(level, request)
    warnings.push(...[...ignored, ...leveled.warnings].map(line => `${place}: ${line}`))
    return { body: leveled.body, place }
  }), before)
  const changes = {
    networks: distinct(plan.networks, ({ body }) => body.name)
      .filter(({ body }) => !networks.some(({ name }) => name === body.name))
      .map(planned => rangeAtLevel(level, planned, warnings)),
    contents, policies, before, warnings,
    remove: all.filter(({ name, spec }) => prune && spec.labels[STACK_LABEL] === stack && !wanted.has(name))
      .map(({ name }) => name),
    services: attempt(refuse, () => inPortOrder(services, before)) ?? services,
  }
  checkNetworkNames(changes.networks, networks, refuse)
  checkSubnets(changes.networks, networks, refuse)
  return { ...changes, accepted: await checkServices(client, changes, plan, refuse) }
}

/** A service keeps its number of replicas unless the file specifies one. A job does not, as in Docker. */
export function withReplicas(body: NamedService, before: ServiceView | undefined): NamedService {
  return (body.mode ?? 'replicated') !== 'replicated' ? body : { ...body, replicas: body.replicas ?? before?.spec.replicas ?? 1 }
}

/** Earlier releases ignore `ip_range`, so a cluster at their level only gets a warning. */
function rangeAtLevel(level: number, planned: Planned<NetworkCreate>, warnings: string[]): Planned<NetworkCreate> {
  const { body: { ipRange, ...body }, place } = planned
  if (ipRange === undefined || level >= FEATURES.addressRanges) return planned
  warnings.push(`${place}: ignored: ip_range needs feature level ${FEATURES.addressRanges}; `
    + 'run `tapmesh cluster feature-level` to see the nodes to upgrade')
  return { body, place }
}

function distinct<T>(all: readonly T[], keyOf: (one: T) => string): T[] {
  return [...new Map(all.map(one => [keyOf(one), one])).values()]
}

function checkNames(stack: string, plan: StackPlan, before: Changes['before'], refuse: Refuse): void {
  for (const { body: { name }, place } of plan.services) {
    const other = before.get(name)
    if (other === undefined || other.spec.labels[STACK_LABEL] === stack) continue
    refuse(new ConflictError(`${place}: service "${name}" already exists and is not part of stack "${stack}"; `
      + `choose another stack name, or run \`tapmesh service rm ${name}\``))
  }
}

function checkNetworkNames(created: Changes['networks'], existing: readonly NetworkView[], refuse: Refuse): void {
  const names = existing.map(({ name }) => name)
  for (const { body: { name }, place } of created) {
    attempt(error => refuse(new ConflictError(`${place}: ${error.message}`)),
      () => checkNameCase('network', name, names))
    names.push(name)
  }
}

function checkSubnets(created: Changes['networks'], existing: readonly NetworkView[], refuse: Refuse): void {
  const taken = existing.flatMap(subnetsOf)
  for (const { name, place, prefix, subnet } of created.flatMap(({ body, place }) =>
    subnetsOf(body).map(one => ({ ...one, place })))) {
    const other = taken.find(one => one.prefix.overlaps(prefix))
    if (other === undefined) taken.push({ name, prefix, subnet })
    else {
      refuse(new ConflictError(`${place}: subnet ${subnet} overlaps with ${other.prefix} of network "${other.name}"; `
        + 'choose another subnet, or omit it'))
    }
  }
}

function subnetsOf({ name, subnet, subnet6 }: Pick<NetworkCreate, 'name' | 'subnet' | 'subnet6'>,
): { name: string; subnet: string; prefix: Prefix }[] {
  return [subnet, subnet6].flatMap(one => one === undefined ? [] : { name, subnet: one, prefix: Prefix.tryParse(one)! })
}

const isPredefined = ({ kind, name }: StackPlan['external'][number]): boolean =>
  kind === 'network' && PREDEFINED.includes(name)

function checkExternal({ external }: StackPlan, existing: Contents & { network: readonly NetworkView[] }): void {
  const missing = external.filter(({ kind, name }) => !existing[kind].some(one => one.name === name))
  if (missing.length === 0) return
  throw new NotFoundError(inFileOrder(missing.map(one => `${one.place}: ${isPredefined(one)
    ? `tapmesh has no ${one.name} network; use a network with "internal: true" instead`
    : `${one.kind} "${one.name}" is declared as external, but could not be found; create it first`}`)).join('\n'))
}

/** A network cannot be changed. @throws ConflictError if it lacks a protection that the file asks for */
function differencesOf({ body, place }: Planned<NetworkCreate>, existing: NetworkView | undefined): string[] {
  if (existing === undefined) return []
  if (body.encrypted === true && existing.encrypted !== true) {
    throw new ConflictError(`${place}: network "${body.name}" already exists unencrypted, and encryption cannot be `
      + 'enabled later; give the encrypted network another name, or remove the stack first')
  }
  if (body.defaultDeny === true && existing.defaultDeny !== true) {
    throw new ConflictError(`${place}: network "${body.name}" already exists without default-deny, which cannot be enabled `
      + `later; for the same effect, add a policy with "targets: network=${body.name},stack=*" and no rules`)
  }
  const isOwn = existing.labels[STACK_LABEL] === body.labels?.[STACK_LABEL]
  const keys = [
    ...(['subnet', 'gateway'] as const).filter(key => body[key] !== undefined && body[key] !== existing[key]),
    ...body.ipRange !== undefined && body.ipRange !== existing.ipRange ? ['ip_range'] : [],
    ...(body.ipv6 === true) !== (existing.subnet6 !== undefined) && (isOwn || body.ipv6 === true) ? ['enable_ipv6'] : [],
    ...body.subnet6 !== undefined && String(Prefix.tryParse(body.subnet6)) !== existing.subnet6 ? ['IPv6 subnet'] : [],
    ...body.gateway6 !== undefined && canonicalIp(body.gateway6) !== existing.gateway6 ? ['IPv6 gateway'] : [],
    ...(['internal', 'attachable', 'encrypted'] as const)
      .filter(key => (body[key] === true) !== (existing[key] === true) && (isOwn || body[key] === true)),
    ...isOwn && existing.defaultDeny === true && body.defaultDeny !== true ? ['the removal of default-deny'] : [],
    ...Object.entries(body.labels ?? {}).some(([key, value]) => key !== STACK_LABEL && existing.labels[key] !== value)
      ? ['labels'] : [],
  ]
  return keys.length === 0 ? [] : [`${place}: ignored: ${keys.join(', ')}; the existing network "${body.name}" `
    + 'cannot be changed: give the new one another name, or remove the stack first']
}

/** A service that gives up a published port comes before the one that takes it over. */
function inPortOrder(services: Changes['services'], before: Changes['before']): Planned<NamedService>[] {
  const portsOf = ({ labels = {}, ports = [] }: Pick<NamedService, 'labels' | 'ports'>): HostPort[] =>
    perFamily(onLabelAddresses(ports, labels).flatMap(({ family = 'both', hostIp, protocol = 'tcp', published }) =>
      published === undefined ? [] : { ...withoutWildcard({ family, hostIp }), protocol, published }))
  const released = new PortClaims(services.flatMap(holder => {
    const kept = new Set(portsOf(holder.body).map(portLabel))
    return portsOf(before.get(holder.body.name)?.spec ?? {}).filter(port => !kept.has(portLabel(port)))
      .map(port => ({ ...port, holder }))
  }))
  const ordered = new Set<Planned<NamedService>>()
  const visit = (service: Planned<NamedService>, waiting: readonly Planned<NamedService>[]): void => {
    for (const { holder, ...port } of portsOf(service.body).flatMap(wanted => released.overlapping(wanted))) {
      if (holder === service || ordered.has(holder)) continue
      if (waiting.includes(holder)) {
        throw new ConflictError(`${service.place}: cannot swap published ports with service "${holder.body.name}"; `
          + `deploy once without port ${portLabel(port)}, then with it`)
      }
      visit(holder, [...waiting, service])
    }
    ordered.add(service)
  }
  for (const service of services) visit(service, [])
  return [...ordered]
}

async function checkServices(client: Client, changes: Omit<Changes, 'accepted'>, { external, refused }: StackPlan,
  refuse: Refuse): Promise<Accepted> {
  const { before, contents, networks, remove, services } = changes
  // What is missing has been refused already, and must not hide the other problems of its services.
  const assumed = (kind: 'network' | 'secret' | 'config'): string[] => refuse === stop ? []
    : [...refused[kind], ...external.filter(one => one.kind === kind).map(({ name }) => name)]
  const created = (kind: 'secret' | 'config'): string[] => [...assumed(kind),
    ...contents.filter(({ existing, planned }) => existing === null && planned.kind === kind).map(({ body }) => body.name)]
  // Only chosen VIPs need the subnets, which the daemon of an earlier release would refuse.
  const hasVips = services.some(({ body }) => choosesVip(body))
  const { accepted = [], problems } = await client.checkServices({
    services: services.map(({ body }) => withReplicas(body, before.get(body.name))), remove: [...remove],
    networks: [...networks.map(({ body: { encrypted = false, gateway, name, subnet, subnet6 } }) =>
      ({ name, encrypted, ...hasVips && { subnet, gateway, subnet6 } })),
      ...assumed('network').map(name => ({ name }))],
    secrets: created('secret'), configs: created('config'),
  })
  const places = new Map(services.map(({ body, place }) => [body.name, place]))
  const lines = inFileOrder(problems.map(({ message, service }) => `${places.get(service) ?? service}: ${message}`))
  if (refuse !== stop) for (const line of lines) refuse(new ConflictError(line))
  else if (lines.length > 0) {
    const more = lines.length - PROBLEMS_SHOWN_MAX
    throw new ConflictError([...lines.slice(0, PROBLEMS_SHOWN_MAX), ...more > 0 ? [`and ${more} more`] : [],
      'nothing was changed'].join('\n'))
  }
  return accepted
}

/** A daemon of an older release cannot list all volumes. */
async function missingVolumes(client: Client, { externalVolumes }: StackPlan): Promise<string[]> {
  const wanted = externalVolumes.filter(({ name }) => !name.includes('{{'))
  const found = wanted.length === 0 ? [] : await client.clusterVolumes(true).catch(error => {
    if (error instanceof TapmeshError) return wanted
    throw error
  })
  return wanted.filter(({ name }) => !found.some(volume => volume.name === name)).map(({ name, place }) =>
    `${place}: no node has external volume "${name}", so tasks start without its data, on an empty local volume; `
      + 'check the name, or create the volume first')
}
