// The codecs of the mode, labels, networks and placement preferences of a service.
import type { z } from 'zod'
import { refuseContainerNetwork } from '../../cluster/networks/container-network.ts'
import { HOST_NETWORK_ID } from '../../cluster/networks/host-network.ts'
import { splitPermittedLabel, withPermittedLabel } from '../../cluster/networks/permitted.ts'
import { splitDockerApiLabel, withDockerApiLabel } from '../../cluster/services/spec/docker-socket.ts'
import { SERVICE_MODES } from '../../cluster/services/spec/modes.ts'
import { splitNearestLabel, withNearestLabel } from '../../cluster/services/spec/nearest.ts'
import { splitNodeLossLabel, withNodeLossLabel } from '../../cluster/services/spec/node-loss.ts'
import { type ServiceAttachment, serviceAttachmentOf } from '../values/network-attachment.ts'
import type { ShownSpec } from '../client.ts'
import type { Fields } from './fields.ts'
import { choice, LIST, MAPPING, withoutEmpty } from './codecs.ts'
import type { Codec, Shapes } from './option.ts'

type Labels = Record<string, string>

function modeFromDocker(mode: Fields) {
  const [name = 'Replicated', other] = ['Replicated', 'Global', 'ReplicatedJob', 'GlobalJob']
    .filter(one => mode.has(one))
  if (other !== undefined) throw mode.error(other, `conflicts with ${name}; specify only one mode`)
  const settings = mode.child(name)
  if (name === 'Replicated') return { mode: 'replicated', replicas: settings.number('Replicas') }
  if (name === 'Global') return { mode: 'global' }
  if (name === 'GlobalJob') return { mode: 'global-job' }
  const maxConcurrent = settings.number('MaxConcurrent') ?? 1
  return { mode: 'replicated-job', maxConcurrent, replicas: settings.number('TotalCompletions') ?? maxConcurrent }
}

function modeToDocker({ maxConcurrent, mode, replicas }: ShownSpec): object {
  if (mode === 'replicated') return { Replicated: { Replicas: replicas } }
  if (mode === 'global') return { Global: {} }
  if (mode === 'global-job') return { GlobalJob: {} }
  return { ReplicatedJob: { MaxConcurrent: maxConcurrent ?? replicas, TotalCompletions: replicas } }
}

/** Docker's Mode holds three options. */
export function inMode(field: 'mode' | 'replicas' | 'maxConcurrent', codec: Codec = choice(...SERVICE_MODES)): Codec {
  return {
    ...codec,
    fromDocker: (spec, name) => modeFromDocker(spec.child(name))[field],
    toDocker: (_, { spec }) => modeToDocker(spec),
    // A job without a limit is shown with its total as the limit, which the client keeps when it scales the job.
    changesWith: [field, 'replicas'],
  }
}

function splitLabels(all: Labels) {
  const { dockerApi, labels } = splitDockerApiLabel(all)
  const { labels: others, onNodeLoss } = splitNodeLossLabel(labels)
  const { labels: rest, nearest } = splitNearestLabel(others)
  return { dockerApi, nearest, onNodeLoss, ...splitPermittedLabel(rest) }
}

/** The labels of a service, with those that stand for options. */
export function dockerLabels({ labels, task }: ShownSpec): Readonly<Labels> {
  return withPermittedLabel(withNearestLabel(withNodeLossLabel(withDockerApiLabel(labels, task), task), task), task)
}

/** Stack files and Docker clients specify these options as labels. */
export function inLabels(field: 'labels' | 'dockerApi' | 'nearest' | 'onNodeLoss' | 'permittedAddresses'): Codec {
  return {
    shape: MAPPING.shape,
    fromStack: (labels: Labels = {}) => splitLabels(labels)[field],
    fromDocker: (spec, name) => splitLabels(spec.mapping(name) ?? {})[field],
    toDocker: (value, { isDocker, spec }) => isDocker ? dockerLabels(spec) : value,
  }
}

const attachment = ({ list, mapping, object, text }: Shapes) =>
  object({ aliases: list.optional(), ipv4_address: text.optional(), ipv6_address: text.optional(),
    driver_opts: mapping.optional() }).nullable()
export type StackNetworks = Record<string, z.output<ReturnType<typeof attachment>>>

export const DEFAULT_NETWORK = 'default'

export function networkKeysOf(networks: StackNetworks = {}): string[] {
  const keys = Object.keys(networks)
  return keys.length === 0 ? [DEFAULT_NETWORK] : keys
}

/** Docker's attachments have no field for an address, so its clients choose the VIP with this driver option. */
export const VIP_OPTION = 'vip'

/** An address of either family. */
function vipFields(vip: string | null | undefined): Pick<ServiceAttachment, 'address' | 'address6'> {
  return !vip ? {} : vip.includes(':') ? { address6: vip } : { address: vip }
}

const driverOptionsOf = (vip: string | undefined): object =>
  vip === undefined ? {} : { DriverOpts: { [VIP_OPTION]: vip } }

/** Swarm ignores `ipv4_address` and `ipv6_address`, so files have some that cannot apply. */
function stackVip(attachment: StackNetworks[string] | undefined): object {
  const { driver_opts: options, ipv4_address: address, ipv6_address: address6 } = attachment ?? {}
  if (options?.[VIP_OPTION] || !(address || address6)) return vipFields(options?.[VIP_OPTION])
  return { ...address && { address }, ...address6 && { address6 }, isAddressOptional: true }
}

export const NETWORKS: Codec<ServiceAttachment[]> = {
  list: (words, option) => words.map(word => serviceAttachmentOf(word, option)),
  shape: yaml =>
    yaml.z.union(
      [yaml.list.transform(names => Object.fromEntries(names.map(name => [name, null]))),
        yaml.z.record(yaml.z.string(), attachment(yaml))],
      'must be a list or a mapping',
    ),
  fromStack: (networks: StackNetworks = {}, { nameOf, service }) =>
    networkKeysOf(networks).flatMap(key => {
      const network = nameOf('networks', key)
      return network === undefined ? []
        : { network, aliases: [...new Set([service, ...networks[key]?.aliases ?? []])], ...stackVip(networks[key]) }
    }),
  fromDocker: (parent, name) =>
    parent.children(name).map(one => {
      refuseContainerNetwork(one.text('Target'))
      const { [VIP_OPTION]: vip, ...others } = one.mapping('DriverOpts') ?? {}
      if (Object.keys(others).length > 0) one.warn('DriverOpts', `is ignored: only "${VIP_OPTION}" is supported`)
      return { network: one.text('Target'), aliases: one.texts('Aliases'), ...vipFields(vip) }
    }),
  // Only `tapmesh service inspect` also shows the ingress network.
  toDocker: (networks, { isDocker, spec: { task } }) =>
    isDocker
      ? networks?.map(({ address, aliases, network }) =>
        withoutEmpty({ Target: network, Aliases: aliases, ...driverOptionsOf(address) })
      )
      : [...task.hostNetwork === true ? [{ id: HOST_NETWORK_ID, aliases: [], vip: undefined }] : [], ...task.networks]
        .map(({ aliases, id, vip }) => ({ Target: id, Aliases: aliases, ...driverOptionsOf(vip) })),
}

/** Swarm ignores any other preference. */
export const spreadsOverLabel = ({ spread }: { spread: string }): boolean => /^(?:node|engine)\.labels\./i.test(spread)

export const PREFERENCES: Codec<string[]> = {
  ...LIST,
  shape: ({ object, text, z }) => z.array(object({ spread: text })),
  fromStack: (all?: { spread: string }[]) => all?.filter(spreadsOverLabel).map(({ spread }) => `spread=${spread}`),
  fromDocker: (placement, name) =>
    placement.children(name).flatMap(preference => {
      const spread = preference.child('Spread')
      const descriptor = spread.text('SpreadDescriptor') ?? ''
      if (/^(?:node|engine)\.labels\./.test(descriptor)) return `spread=${descriptor}`
      spread.ignore('SpreadDescriptor', 'it must start with "node.labels." or "engine.labels."')
      return []
    }),
  toDocker: all => all?.map(one => ({ Spread: { SpreadDescriptor: one.slice('spread='.length) } })),
}
