// Tasks that use an address or a MAC from which they may not send. A task announces a new address only a few times, or
// not at all, so the check reads both its last drop and the addresses of its interface.
import { IpAddress } from '../../../../base/ip.ts'
import { linkLocalOfMac } from '../../../../base/text.ts'
import { ipv4Of, ipv6Of } from '../../../../cluster/networks/dual-stack.ts'
import { isInRanges, PERMITTED_LABEL, permittedRanges } from '../../../../cluster/networks/permitted.ts'
import { VNI_INGRESS } from '../../../../cluster/networks/subnets.ts'
import { addresses } from '../../../../kernel/netlink/address.ts'
import { linkByName } from '../../../../kernel/netlink/link.ts'
import { withRtnetlink } from '../../../../overlay/interfaces.ts'
import { netnsOf, type TaskPort } from '../../../network/endpoints/endpoints.ts'
import { type Check, described, type DoctorParts, findingsOf, type Problem } from '../check.ts'

const NAME = 'sources'
/** How long a drop is reported. */
const SPOOFED_REPORT_MS = 300_000
const ADDRESSES_PER_ENDPOINT_MAX = 4

export const sources: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { plane, state } = parts
    const problems: Problem[] = []
    for (const { endpoint, task } of Array.from(state.endpoints.values())) {
      const network = state.networks.get(endpoint.network)
      if (network === undefined || network.vni === VNI_INGRESS || task.promiscuous || task.routed === true) continue
      signal.throwIfAborted()
      const port = { endpoint, network, task }
      const dropped = plane.tunnel.watches.lastSpoofed(endpoint, SPOOFED_REPORT_MS)
      const droppedIp = IpAddress.tryParse(dropped ?? '')
      if (dropped !== null && droppedIp === null) problems.push(macProblem(port, dropped))
      const used = new Set([...await addressesOf(port), ...droppedIp === null ? [] : [String(droppedIp)]])
      problems.push(
        ...[...used].flatMap(one => addressProblem(parts, port, one) ?? []).slice(0, ADDRESSES_PER_ENDPOINT_MAX),
      )
    }
    return findingsOf(NAME, parts, problems)
  },
}

/** None if the task has no namespace yet, or has just lost it. */
async function addressesOf({ endpoint, task }: TaskPort): Promise<string[]> {
  if (task.handedOver !== undefined || !task.complete) return []
  return withRtnetlink(netnsOf(task), async rt => {
    const link = await linkByName(rt, endpoint.interface)
    return (await addresses(rt)).filter(({ index }) => index === link?.index).map(({ address }) => address)
  }).catch(() => [])
}

function addressProblem(parts: DoctorParts, port: TaskPort, text: string): Problem | null {
  const { endpoint, network, task } = port
  const address = IpAddress.tryParse(text)!
  const own = [endpoint.address, ipv6Of(network, endpoint.address), linkLocalOfMac(endpoint.mac)]
  if (own.some(one => IpAddress.tryParse(one ?? '')?.equals(address))) return null
  const subject = `task ${task.name} uses the address ${text} on network ${network.name}`
  const owner = ownerOf(parts, port, address.family === 4 ? text : ipv4Of(network, address))
  if (owner !== null) {
    return { text: `${subject}, but it belongs to ${owner}, so packets from it are dropped (spoofed_address)`,
      mend: `tapmesh network inspect -v ${network.name}   # shows the addresses in use; choose a free one` }
  }
  if (network.bridge !== undefined) return null
  if (isInRanges(permittedRanges(task.permittedAddresses ?? [], network)[address.family], address)) return null
  return { text: `${subject} without permission, so packets from it are dropped (spoofed_address)`,
    mend: permissionFix(parts, port, text) }
}

function ownerOf({ plane, state }: DoctorParts, { network }: TaskPort, address: string | null): string | null {
  if (address === null) return null
  if (address === network.gateway) return 'the gateway'
  if (address === state.exposures.get(network.id)?.address) return 'this node'
  const local = [...state.endpointsIn(network.id).values()].find(({ endpoint }) => endpoint.address === address)
  const task = local?.task.name
    ?? state.link?.records.endpointsOf(network.id).find(row => row.address === address && !row.hidden)?.task
  if (task !== undefined) return task
  const service = [...plane.publisher.directory.update().services.values()]
    .find(one => one.network === network.id && one.vip === address)
  return service === undefined ? null : `service ${service.name}`
}

function permissionFix({ state }: DoctorParts, { endpoint, task }: TaskPort, address: string): string {
  if (endpoint.engineId !== undefined || task.givenNetns !== null) {
    return 'remove the address, or run the program as a tapmesh task with --permit-address'
  }
  const service = state.link?.records.services.get(task.service?.service ?? '')?.spec.name
  const hint = '   # or specify a prefix, but not the whole subnet'
  if (service !== undefined) return `tapmesh service update --permit-address-add ${address} ${service}${hint}`
  if (task.container === undefined) return `run the task again with --permit-address ${address}${hint}`
  return `recreate the container with the label ${PERMITTED_LABEL}=${[...task.permittedAddresses ?? [],
    address]}${hint}`
}

function macProblem({ network, task }: TaskPort, mac: string): Problem {
  return {
    text: `task ${task.name} sends from the MAC address ${mac} on network ${network.name}, so its frames are dropped `
      + '(spoofed_mac)',
    mend: "send from the interface's own MAC address; in keepalived, remove use_vmac",
  }
}
