// Plans what services need before they start: networks, configs, secrets and images.
import { messageOf, TapmeshError } from '../../../../base/errors.ts'
import { Prefix } from '../../../../base/ip.ts'
import { octetsText } from '../../../../base/text.ts'
import { digestOf } from '../../../../cluster/services/spec/image-names.ts'
import type { Client, ContentCreate, NetworkCreate, NetworkView, NodeView } from '../../../client.ts'
import { networkSpecOf } from '../../../docker/network-spec.ts'
import { isRunning, type Labels, networksOf, type SwarmContent, type SwarmNetwork } from '../engine.ts'
import type { ImagesRequest } from '../node/images.ts'
import type { HeldSecret } from '../node/secrets.ts'
import { STACK_LABEL, type Swarm } from '../swarm.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'
import { mayRunOn, type Member, type PlannedService } from './services.ts'

export type Scope = Readonly<{
  swarm: Swarm
  members: readonly Member[]
  hosts: readonly PairedHost[]
  /** The whole Swarm moves, including what no service uses. */
  isAll: boolean
}>

function isInScope({ isAll, members }: Scope, labels: Labels | null | undefined): boolean {
  const stack = labels?.[STACK_LABEL]
  return isAll || (stack !== undefined && members.some(({ spec }) => spec.Labels?.[STACK_LABEL] === stack))
}

const isEncrypted = ({ Options }: SwarmNetwork): boolean => (Options?.['encrypted'] ?? 'false') !== 'false'

export function planNetworks(scope: Scope, existing: readonly NetworkView[], findings: Findings): NetworkCreate[] {
  const { notes, problems, steps } = findings
  const used = new Set(scope.members.flatMap(({ spec }) => networksOf(spec).map(({ Target }) => Target)))
  const wanted = scope.swarm.networks.filter(network =>
    // tapmesh creates an ordinary ingress network by itself.
    network.Ingress === true ? isEncrypted(network)
      : network.Name !== 'host'
        && (used.has(network.Id) || (network.Scope === 'swarm' && isInScope(scope, network.Labels)))
  )
  return wanted.flatMap(network => {
    const what = `network ${network.Name}`
    const refuse = (text: string): never[] => {
      ;(used.has(network.Id) || network.Ingress === true ? problems : notes).push(`${what}: ${text}`)
      return []
    }
    for (const { node, report } of scope.hosts) {
      for (const { name } of report?.containers.filter(one => !one.service && one.networks.includes(network.Name))
        ?? []) {
        notes.push(`container ${name} on ${node.name}: it stays in Docker, and will not reach the services of ${what}`)
      }
    }
    if (network.Driver !== 'overlay')
      return refuse(`its driver "${network.Driver}" is not supported; use an overlay network`)
    const own = existing.find(({ ingress, name }) => (network.Ingress === true ? ingress : name === network.Name))
    if (own !== undefined) {
      const isSame = own.scope === 'swarm' && (own.encrypted === true) === isEncrypted(network)
        && own.internal === (network.Internal === true) && (own.subnet6 !== undefined) === (network.EnableIPv6 === true)
      return isSame ? [] : refuse(`tapmesh already has one with other options; run \`tapmesh network rm ${own.name}\``)
    }
    const pools = network.IPAM?.Config ?? []
    const taken = existing.find(({ subnet }) =>
      pools.some(({ Subnet = '' }) => Prefix.tryParse(Subnet)?.overlaps(Prefix.tryParse(subnet)!))
    )
    if (taken !== undefined)
      notes.push(`${what}: it gets another subnet, because tapmesh network ${taken.name} has ${taken.subnet}`)
    try {
      const { spec: { bridge: _, driverOptions: __, ...request }, warnings } = networkSpecOf(
        bodyOf(network, taken ? [] : pools),
      )
      notes.push(...warnings.map(warning => `${what}: ${warning}`))
      steps.push(`create ${what}`)
      return [request]
    } catch (error) {
      if (!(error instanceof TapmeshError)) throw error
      return refuse(messageOf(error))
    }
  })
}

/** Without the VXLAN ID, which Swarm has chosen. */
function bodyOf(network: SwarmNetwork, pools: readonly object[]): object {
  const { Attachable, Driver, EnableIPv6, Ingress, Internal, IPAM, Labels, Name } = network
  const Options = Object.fromEntries(
    Object.entries(network.Options ?? {}).filter(([key]) => !key.endsWith('.vxlanid_list')),
  )
  return { Name, Driver, Attachable, EnableIPv6, Ingress, Internal, Options, Labels: Labels ?? {},
    IPAM: { Driver: IPAM?.Driver, Config: pools } }
}

export async function planConfigs(scope: Scope, client: Client,
  { problems, steps }: Findings): Promise<ContentCreate[]> {
  const used = scope.members.flatMap(({ spec }) => spec.TaskTemplate.ContainerSpec?.Configs ?? []).map(one =>
    one.ConfigName
  )
  const existing = await client.configs()
  const configs: ContentCreate[] = []
  for (const { Spec: { Data: data = '', Labels: labels, Name: name, Templating } } of scope.swarm.configs) {
    if (!used.includes(name) && !isInScope(scope, labels)) continue
    if (!existing.some(one => one.name === name)) {
      steps.push(`copy config ${name}`)
      configs.push({ name, labels, data, templateDriver: Templating?.Name ? 'golang' : undefined })
    } else if (used.includes(name) && (await client.config(name)).data !== data) {
      problems.push(`config ${name}: tapmesh already has one with other content; run \`tapmesh config rm ${name}\``)
    }
  }
  return configs
}

/** A secret that tapmesh has already is read too, so that the daemon compares the two. */
export function planSecrets(scope: Scope, existing: readonly string[],
  findings: Findings): Map<NodeView, HeldSecret[]> {
  const { notes, problems, steps } = findings
  const used = scope.members.flatMap(({ spec }) => spec.TaskTemplate.ContainerSpec?.Secrets ?? []).map(one =>
    one.SecretName
  )
  const held = new Map<NodeView, HeldSecret[]>()
  for (const secret of scope.swarm.secrets) {
    const { Driver, Labels: labels = {}, Name: name, Templating } = secret.Spec
    if (!used.includes(name) && !isInScope(scope, labels)) continue
    // A task has the output of the template or the driver, which may differ between tasks.
    const isDerived = Boolean(Templating?.Name || Driver?.Name)
    const holder = isDerived ? undefined : holderOf(secret, scope)
    if (holder !== undefined) {
      steps.push(existing.includes(name) ? `compare secret ${name} with the one in tapmesh` : `copy secret ${name}`)
      held.set(holder.node, [...held.get(holder.node) ?? [], { id: secret.ID, name, labels,
        container: holder.container }])
    } else if (!existing.includes(name)) {
      const option = Templating?.Name ? '--template-driver golang ' : ''
      ;(used.includes(name) ? problems : notes).push(`secret ${name}: ${
        isDerived ? 'it has a template or a driver'
          : 'no running task holds it'
      }, so it cannot be read; create it from its source with \`tapmesh secret create ${option}${name} FILE\``)
    }
  }
  return held
}

/** A manager is preferred, because it needs no relay. */
function holderOf({ ID }: SwarmContent, { hosts, swarm }: Scope): { node: NodeView; container: string } | undefined {
  const holders = swarm.tasks
    .filter(task =>
      isRunning(task) && task.DesiredState === 'running'
      && task.Spec.ContainerSpec?.Secrets?.some(one => one.SecretID === ID)
    )
    .flatMap(({ NodeID, Status }) =>
      hosts.filter(host => host.swarm.ID === NodeID).map(({ node }) => ({ node,
        container: Status.ContainerStatus!.ContainerID! })
      )
    )
  return holders.find(({ node }) => node.role === 'manager') ?? holders[0]
}

export type NodeImages = ImagesRequest & Readonly<{ bytes: number }>

/** An image with a digest is pulled, because a copy would lose the digest. Any other is copied from the node's engine. */
export function planImages(services: readonly PlannedService[], hosts: readonly PairedHost[],
  { notes, steps }: Findings): Map<NodeView, NodeImages> {
  const planned = new Map(hosts.map(({ node }) => [node, { copy: [] as string[], pull: [] as string[], bytes: 0 }]))
  for (const [name, users] of Map.groupBy(services, ({ request }) => request.pinned.reference)) {
    const targets = hosts.filter(({ node }) => users.some(service => mayRunOn(service, node)))
      .map(({ node, report }) => ({ node, image: report?.images.find(one => one.name === name) }))
    const namesOf = (some: typeof targets): string => some.map(({ node }) => node.name).join(', ')
    const lacking = targets.filter(({ image }) => image === undefined)
    if (digestOf(name) !== '') {
      // The other nodes pull it when they get a task. The registry may have none for their platform.
      const used = hosts.filter(({ swarm }) => users.some(({ record }) => record.nodes.includes(swarm.ID)))
      for (const { node } of used) planned.get(node)!.pull.push(name)
      if (used.length > 0)
        steps.push(`pull image ${users[0]!.request.image} on ${used.map(({ node }) => node.name).join(', ')}`)
      continue
    }
    const copied = targets.filter(({ image }) => image !== undefined && image.own !== 'same')
    const replaced = copied.filter(({ image }) => image!.own === 'other')
    for (const { image, node } of copied) {
      planned.get(node)!.copy.push(name)
      planned.get(node)!.bytes += image!.bytes
    }
    if (copied.length > 0)
      steps.push(`copy image ${name} (${octetsText(copied[0]!.image!.bytes)}) on ${namesOf(copied)}`)
    if (replaced.length > 0)
      notes.push(`image ${name}: it takes the tag from another image of tapmesh on ${namesOf(replaced)}`)
    if (lacking.length > 0)
      notes.push(`image ${name}: Docker does not have it on ${namesOf(lacking)}, so a task there must pull it`)
  }
  return new Map([...planned].filter(([, { copy, pull }]) => copy.length + pull.length > 0))
}
