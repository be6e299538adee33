// Applies a spec from a Docker client to an existing service.
//
// A client sends back what it was shown, with its changes. That view lacks tapmesh's own fields, fills in defaults, and
// comes back sorted and respelled. So this is a three-way merge: the view is converted as the client's spec was, and
// every field in which the two agree keeps its stored value exactly. Otherwise scaling would replace the tasks.
import { isDeepStrictEqual } from 'node:util'
import { UsageError } from '../../base/errors.ts'
import { HOST_NETWORK_ID } from '../../cluster/networks/host-network.ts'
import { givenHealth } from '../../cluster/services/spec/given-health.ts'
import { familiarName, withTag } from '../../cluster/services/spec/image-names.ts'
import type { PortInput, ServiceInput } from '../../cluster/services/spec/requests.ts'
import { withoutInheritedLabels } from '../../cluster/services/spec/stack-label.ts'
import type { PinnedImage } from '../../daemon/runtime/images/images.ts'
import type { PublishedPort, ServiceSpec } from '../client.ts'
import { checkedInput, parseServiceSpec } from './service-spec.ts'
import { dockerSpec, INGRESS_ID } from './service-view.ts'

type Values = Readonly<Record<string, unknown>>

/** Lists that Docker's clients sort. */
const UNORDERED = ['capAdd', 'capDrop', 'configs', 'constraints', 'env', 'groups', 'mounts', 'networks', 'ports', 'secrets',
  'ulimits']
/** Objects whose fields are merged one by one. */
const NESTED = ['resources', 'restart', 'rollback', 'update']

/** @returns `pinned` if the image stays the same @throws UsageError */
export function mergeService(current: ServiceSpec, submitted: ServiceInput): { input: ServiceInput; pinned?: PinnedImage } {
  const stored = storedInput(current)
  const shown = parseServiceSpec(dockerSpec(current, { access: 'full' })).input
  const isSameImage = familiarName(submitted.image!) === familiarName(shown.image!)
  const [base, wanted] = [shown, submitted].map(input => ({ ...input, ports: withOwnPortFields(input.ports, current.ports),
    mounts: withOwnMountFields(input.mounts, current), health: withTcpCheck(input, current),
    containerLabels: withoutInheritedLabels(current.labels, input.containerLabels) }))
  const merged = { ...merge(stored, base!, wanted!), command: submitted.command,
    // A job without a limit is shown with its total as the limit, which the client keeps when it scales the job.
    ...submitted.replicas !== shown.replicas && { maxConcurrent: submitted.maxConcurrent } }
  const name = current.task.command[0]!
  if (!isSameImage) return { input: checkedInput({ ...merged, image: submitted.image }) }
  if (current.image !== undefined) {
    return { input: checkedInput({ ...merged, image: name }),
      pinned: { name: withTag(name), reference: current.image.reference, fault: null } }
  }
  if (submitted.entrypoint !== undefined) {
    throw new UsageError(`service "${current.name}" runs a program of the host, so it cannot have a Command; change its Args`)
  }
  return { input: checkedInput({ ...merged, image: undefined, command: [name, ...submitted.command] }) }
}

/** The request that makes exactly this spec, apart from its image and command. */
function storedInput({ health, image, task, ...fields }: ServiceSpec): Values {
  const { force: _, hostNetwork, networks, ...template } = task
  return { ...fields, ...template, entrypoint: image?.entrypoint, noHealthcheck: image?.noHealthcheck,
    health: health && givenHealth(health),
    networks: hostNetwork === true ? [{ network: HOST_NETWORK_ID }]
      : networks.filter(({ id }) => id !== INGRESS_ID).map(({ aliases, id }) => ({ network: id, aliases })) }
}

function merge(stored: Values, base: Values, wanted: Values): Values {
  return Object.fromEntries(Object.keys({ ...stored, ...wanted }).map(name => [name,
    NESTED.includes(name) ? merge(...[stored, base, wanted].map(one => one[name] ?? {}) as [Values, Values, Values])
      : isDeepStrictEqual(comparable(name, base[name]), comparable(name, wanted[name])) ? stored[name] : wanted[name]]))
}

function comparable(name: string, value: unknown): unknown {
  return UNORDERED.includes(name) && Array.isArray(value) ? value.map(item => JSON.stringify(item)).sort() : value
}

/**
 * A port keeps its `source`, its family, its host addresses and a number that tapmesh chose. So does a port that moves to another
 * number: it must not open on all addresses because of that. `allow` also stays with a number that gets another target.
 */
function withOwnPortFields(ports: readonly PortInput[], current: readonly PublishedPort[]): PortInput[] {
  const keyOf = ({ protocol, published, target }: PortInput): string => `${published}:${target}/${protocol}`
  const targetOf = ({ protocol, target }: PortInput): string => `${target}/${protocol}`
  const known = Map.groupBy(current, keyOf)
  const named = new Set(ports.map(keyOf))
  const spare = Map.groupBy([...known.values()].filter(([port]) => !named.has(keyOf(port!))), ([port]) => targetOf(port!))
  const seen = new Set<string>()
  return ports.flatMap(port => {
    const same = known.get(keyOf(port))
    // The view repeats a port for each of its addresses.
    if (same !== undefined && seen.has(keyOf(port))) return []
    seen.add(keyOf(port))
    const before = same ?? spare.get(targetOf(port))?.shift()
    const modes = same?.some(({ mode }) => mode === port.mode) ?? false
    return before?.map(one => ({ ...one, mode: modes ? one.mode : port.mode, published: port.published ?? one.published,
      ...port.family && { family: port.family } }))
      ?? [port]
  }).map(port => known.has(keyOf(port)) ? port : withAllowOfNumber(port, current))
}

function withAllowOfNumber(port: PortInput, current: readonly PublishedPort[]): PortInput {
  const allow = port.allow ?? current.find(one =>
    one.allow !== undefined && one.published === port.published && one.protocol === port.protocol)?.allow
  return { ...port, ...allow && { allow } }
}

/** Older clients drop the options that they do not know. */
function withOwnMountFields(mounts: ServiceInput['mounts'], current: ServiceSpec): ServiceInput['mounts'] {
  return mounts?.map(({ createSource, exec, ...mount }) => {
    const before = current.mounts?.find(({ source, target, type }) =>
      target === mount.target && type === mount.type && source === mount.source)
    return { ...mount, createSource: createSource ?? before?.createSource, exec: exec ?? before?.exec }
  })
}

/** A TCP check stays until the client specifies a command or disables checks. */
function withTcpCheck({ health, noHealthcheck }: ServiceInput, current: ServiceSpec): ServiceInput['health'] {
  if (current.health?.tcpPort == null || noHealthcheck === true || health?.command !== undefined) return health
  return { ...givenHealth(current.health), ...health }
}
