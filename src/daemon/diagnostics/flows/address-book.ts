// Who has an address, or had it last: a short-lived task may be gone before its connections are read.
import { IpAddress } from '../../../base/ip.ts'
import { putLast } from '../../../base/lru.ts'
import { INGRESS_SUBNET6, ipv4Of, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { STACK_LABEL } from '../../../cluster/services/spec/stack-label.ts'
import { parseTaskName, shortTaskName } from '../../../cluster/services/task-names.ts'
import { addressesOnHost } from '../../network/networks/plugs.ts'
import { gateway6Of, gatewayOf } from '../../network/networks/gateway-subnet.ts'
import type { Needs } from '../../network/parts.ts'
import { INGRESS_TASK, isHostRow, namedTaskKey, ownerOf } from '../../store/records/shapes.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { isPublishedAt } from '../trace/names.ts'
import { type End, endView, MANY_ADDRESSES, type Owner } from './ends.ts'
import type { FlowEndView } from './views.ts'

const REMOVED_ADDRESSES_MAX = 4096
/** In place of a network's ID: the veth pairs between this host and its tasks. */
const HOST = 'host'

type Labels = TaskRecord['labels']
/** `podNetwork`: that of a routed pod. */
export type KnownEnd = End & Readonly<{ owner: Owner; podNetwork?: NetworkRecord | undefined }>

export class AddressBook {
  readonly #parts: Needs<'config' | 'state' | 'plane'>
  /** By "NETWORK ADDRESS". */
  readonly #present = new Map<string, KnownEnd>()
  readonly #removed = new Map<string, KnownEnd>()
  readonly #nodes = new Map<string, string>()
  readonly #stops: (() => void)[]

  /** It follows the cluster that the node is in now. */
  constructor(parts: Needs<'config' | 'state' | 'plane'>) {
    const { config, state } = this.#parts = parts
    const { link } = state
    this.#stops = [state.tasks.watch((id, task, before) => {
      const view = task && this.#taskView(task.name, config.node.name, task.labels, task.service?.service)
      const podNetwork = task?.routed === true ? state.networks.get(task.endpoints[0]?.network ?? '') : undefined
      this.#replace(id, this.#keysOf(before), this.#keysOf(task), view && { view, podNetwork })
    })]
    if (link === null) return
    const { endpoints, nodes, tasks } = link.records
    this.#stops.push(nodes.watch((_, node, before) => {
      for (const address of [before?.address, before?.address6]) if (address !== undefined) this.#nodes.delete(address)
      for (const address of [node?.address, node?.address6])
        if (address !== undefined) this.#nodes.set(address, node!.name)
    }), endpoints.watch((key, row, before) => {
      const { taskId } = (row ?? before)!
      const isHost = taskId === INGRESS_TASK || isHostRow({ taskId })
      if (ownerOf(key) === link.nodeId && !isHost) return
      const node = nodes.get(ownerOf(key))?.name ?? ownerOf(key)
      const view = row
        && (isHost ? endView('node', node, { node })
          : this.#taskView(row.task, node, row.labels ?? {}, tasks.get(namedTaskKey(row))?.service))
      const keysOf = (one: typeof row): string[] =>
        one === undefined || one.hidden ? [] : [`${one.network} ${one.address}`]
      this.#replace(taskId, keysOf(before), keysOf(row), view && { view })
    }))
  }

  close(): void {
    for (const stop of this.#stops) stop()
  }

  /** @param address null: one of many */
  inNetwork(network: NetworkRecord, address: string | null): End {
    if (address === null) return MANY_ADDRESSES
    const { plane, state } = this.#parts
    const { id, subnet, vni } = network
    const subnet6 = vni === VNI_INGRESS ? INGRESS_SUBNET6 : network.subnet6
    const address4 = address.includes(':') ? ipv4Of({ subnet, subnet6 }, IpAddress.tryParse(address)!) ?? address
      : address
    const present = this.#present.get(`${id} ${address4}`)
    if (present !== undefined) return withAddress(present, address)
    if (state.exposures.get(id)?.address === address4) return this.#thisNode(address)
    const service = [...plane.publisher.directory.services.values()].find(one =>
      one.vip === address4 && one.network === id
    )
    const known = service === undefined ? this.#removed.get(`${id} ${address4}`) : this.serviceEnd(service)
    return known === undefined ? this.outside(address) : withAddress(known, address)
  }

  /** The local task with this address on its veth pair. */
  localTask(address: string): KnownEnd | undefined {
    const known = this.#present.get(`${HOST} ${address}`) ?? this.#removed.get(`${HOST} ${address}`)
    return known && withAddress(known, address)
  }

  /** An address that is not in an overlay network. */
  outside(address: string): End {
    const { plane: { underlay }, state: { networks, wayOut } } = this.#parts
    const node = this.#nodes.get(address)
    if (node !== undefined) return { view: endView('node', node, { node, address }) }
    const gateway = wayOut && (address.includes(':') ? gateway6Of(wayOut) : gatewayOf(wayOut)).address
    const isOwn = [underlay.address, underlay.address6, gateway, '::1'].includes(address) || address.startsWith('127.')
      || networks.list().some(one => one.bridge && [one.gateway, ipv6Of(one, one.gateway)].includes(address))
    return isOwn ? this.#thisNode(address) : { view: endView('outside', address, { address }) }
  }

  /** The service behind a published port, and its target port. */
  published(protocol: string, address: string, port: number): Readonly<{ end: End; port: number }> | undefined {
    for (const service of this.#parts.plane.publisher.directory.services.values()) {
      const found = service.ports.find(one =>
        one.published === port && one.protocol === protocol && isPublishedAt(one, address)
      )
      if (found !== undefined) return { end: this.serviceEnd(service), port: found.target }
    }
    return undefined
  }

  #replace(taskId: string, before: readonly string[], after: readonly string[],
    end: Omit<KnownEnd, 'owner'> | undefined): void {
    for (const key of before) {
      const known = this.#present.get(key)
      if (after.includes(key) || known?.owner.taskId !== taskId) continue
      known.owner.isGone = true
      this.#present.delete(key)
      putLast(this.#removed, key, known, REMOVED_ADDRESSES_MAX)
    }
    for (const key of after) {
      const owner = this.#present.get(key)?.owner
      this.#present.set(key, { ...end!, owner: owner?.taskId === taskId ? owner : { taskId, isGone: false } })
    }
  }

  #keysOf(task: TaskRecord | undefined): string[] {
    return task === undefined ? []
      : [...task.endpoints.map(({ address, network }) => `${network} ${address}`),
        ...addressesOnHost(this.#parts.state, task).map(address => `${HOST} ${address}`)]
  }

  #taskView(fullName: string, node: string, labels: Labels, serviceId = ''): FlowEndView {
    const task = shortTaskName({ fullName, node })
    const known = { task, node, stack: labels[STACK_LABEL] ?? this.#stackOf(serviceId) }
    const service = parseTaskName(fullName)?.service
    if (service !== undefined) return endView('service', service, { ...known, service })
    const { 'io.kubernetes.pod.name': pod, 'io.kubernetes.pod.namespace': namespace } = labels
    return pod === undefined || namespace === undefined ? endView('task', task, known)
      : endView('pod', `${namespace}/${pod}`, { ...known, pod, namespace })
  }

  serviceEnd({ id, name }: Readonly<{ id: string; name: string }>): End {
    return { view: endView('service', name, { service: name, stack: this.#stackOf(id) }) }
  }

  #stackOf(serviceId: string): string | null {
    return this.#parts.state.link?.records.services.get(serviceId)?.spec.labels[STACK_LABEL] ?? null
  }

  #thisNode(address: string): End {
    const node = this.#parts.config.node.name
    return { view: endView('node', node, { node, address }) }
  }
}

function withAddress<T extends End>(end: T, address: string): T {
  return { ...end, view: { ...end.view, address } }
}
