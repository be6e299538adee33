// tapmesh status: all that the daemon knows, for people or as JSON.
import type { Command } from 'commander'
import type { StatusView } from '../../client.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { addViewOptions, type ViewOptions, viewPrinter } from '../output.ts'
import { tableText } from '../table.ts'
import { elapsedText, shortId } from '../text.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  addViewOptions(command, '{{.node}}')
  command
    .action(async (options: ViewOptions) => {
      const show = viewPrinter(options, (status: StatusView) => statusText(status, Date.now()))
      show(await clientOf(command).status())
    })
  addSocketOption(command)
  addExample(command, 'tapmesh status', 'tapmesh status --json', "tapmesh status -f '{{.wayOut.state}}'")
}

export function statusText(status: StatusView, nowMs: number): string {
  return [
    factsText(status, nowMs), obstaclesText(status), networksText(status), endpointsText(status),
    vtepsText(status),
    countersText('COUNTER', status.counters), countersText('DROPPED', status.drops),
  ].filter(section => section !== '').join('\n\n')
}

function factsText(status: StatusView, nowMs: number): string {
  const { node, version, pid, startedAt, underlay, plane, cluster, dns, wayOut, unsaved = [] } = status
  const up = elapsedText(startedAt, nowMs)
  const rows: [name: string, value: string][] = [
    ['Node', `${node} (tapmesh ${version}, pid ${pid}, up ${up.toLowerCase()})`],
    ['Cluster', clusterText(cluster)],
    ...(cluster?.tunnelFaults ?? []).map((fault): [string, string] => ['Tunnels', fault]),
    ...lastClusterRows(status, nowMs),
    ['Underlay', underlayText(underlay)],
    ['Plane', `generation ${plane.generation}, ${counted(plane.networks, 'network')}, `
      + `${counted(plane.ports, 'port')}, ${plane.learned} learned${workersText(plane)}`],
    ['Features', featuresText(plane.features)],
    ['Names', `for ${counted(dns.servers, 'task')}, others from ${
      dns.upstreams.join(', ') || 'nobody'}`],
    ['Way out', wayOutText(wayOut)],
    ...sealedRows(status, nowMs),
    ...faultRows(status),
    ...metricsRows(status),
    ...unsaved.map(({ error, since }): [string, string] =>
      ['Not saved', `${error}; tried again each second, for ${elapsedText(since, nowMs).toLowerCase()}`]),
  ]
  return rows.map(([name, value]) => `${name.padEnd(11)}${value}`).join('\n')
}

function sealedRows({ networks }: StatusView, nowMs: number): [string, string][] {
  return networks.flatMap(({ name, sealing }) => {
    if (sealing === undefined) return []
    const { faults, key, peers, state } = sealing
    const text = state === 'idle' ? 'no endpoint here' : key === null ? 'no key, so nothing is sent'
      : `with ${counted(peers.length, 'node')}, key ${elapsedText(key.madeAt, nowMs).toLowerCase()} old`
    return [text, ...faults.map(({ node, reason }) => `${node}: ${reason}`)]
      .map((line): [string, string] => ['Sealed', `${name}: ${line}`])
  })
}

/** Nobody is to hunt for a fault that somebody has made on purpose. */
function faultRows({ faults = 0 }: StatusView): [string, string][] {
  return faults === 0 ? [] : [['Faults', `${faults} on purpose; see: tapmesh fault ls`]]
}

/** What of this host stands in the way, with each command that helps on a line of its own. */
function obstaclesText({ obstacles }: Partial<StatusView>): string {
  // A daemon from before an upgrade does not tell of any.
  return (obstacles ?? []).map(({ help, hinders, reason }) =>
    [`Hindered   ${hinders}: ${reason}. What helps:`, ...help.map(one => `  ${one}`)]
      .join('\n')).join('\n')
}

function underlayText(underlay: StatusView['underlay']): string {
  if (typeof underlay.fault === 'string') return `waits for its address: ${underlay.fault}`
  const { address, device, mtu, port, udpChecksum } = underlay
  return `${device} ${address}, UDP port ${port}, MTU ${mtu}, checksum ${udpChecksum ? 'on' : 'off'}`
}

function wayOutText(wayOut: StatusView['wayOut']): string {
  const { device, opened, reason, state, subnet, tasks } = wayOut
  if (state === 'closed') return `closed: ${reason}`
  if (state !== 'open') return state
  return `${subnet} by ${device}, ${counted(tasks, 'task')}`
    + (opened.length > 0 ? `, forwarding on ${opened.join(', ')}` : '')
}

/** Several workers, and whether some ports keep to one of them. */
function workersText({ workers, ports, multiQueuePorts }: StatusView['plane']): string {
  if (workers === 1) return ''
  const single = ports - multiQueuePorts
  return `, ${workers} workers${single === 0 ? '' : ` (${counted(single, 'port')} with one)`}`
}

function clusterText(cluster: StatusView['cluster']): string {
  if (cluster === null) return 'inactive'
  const { name, role, members, address, insecure } = cluster
  return `${name}, ${role}, ${counted(members, 'member')}, gossip on ${address}`
    + (insecure ? ', in the clear' : '')
}

function metricsRows({ metrics }: StatusView): [string, string][] {
  if (metrics === null || metrics === undefined) return []
  const { fault, listen } = metrics
  return [['Metrics', fault === null ? `for Prometheus on ${listen}` : `wait for ${listen}: ${fault}`]]
}

/** What somebody has to know who wonders why this node is in no cluster. */
function lastClusterRows({ lastCluster }: StatusView, nowMs: number): [string, string][] {
  if (lastCluster === null || lastCluster === undefined) return []
  const { again, at, by, certificateUntil, end, name, nodeId, role } = lastCluster
  const ago = `${elapsedText(at, nowMs).toLowerCase()} ago`
  if (end === 'removed') {
    return [['Removed', `from cluster "${name}" by ${by ?? 'a manager'}, ${ago}; to join again: `
      + `${again} (tapmesh join-token ${role} prints the token there)`]]
  }
  return [['Left', `cluster "${name}" ${ago}, unheard: its certificate counts until `
    + `${certificateUntil.slice(0, 10)}; end it on a manager: tapmesh node rm -f ${nodeId}`]]
}

/** What the packet path uses, and what this kernel lacks or the configuration turns off. */
function featuresText(features: StatusView['plane']['features']): string {
  const named = (on: boolean): string => Object.entries(features)
    .filter(([, isOn]) => isOn === on).map(([name]) => name).join(', ')
  return named(false) === '' ? named(true) : `${named(true) || 'none'}; off: ${named(false)}`
}

function networksText({ networks }: StatusView): string {
  return section(['NETWORK ID', 'NAME', 'SUBNET', 'VNI', 'MTU'], networks.map(network => [
    shortId(network.id), network.name, network.subnet, String(network.vni), String(network.mtu),
  ]))
}

function endpointsText({ endpoints }: StatusView): string {
  return section(['ENDPOINT', 'NETWORK', 'INTERFACE', 'ADDRESS', 'MAC'], endpoints.map(endpoint => [
    endpoint.task, endpoint.network, endpoint.interface, `${endpoint.address}/${endpoint.prefix}`,
    endpoint.mac,
  ]))
}

function vtepsText({ vteps }: StatusView): string {
  return section(['VTEP', 'PORT', 'NETWORK', 'CHECKSUM'], vteps.map(vtepRow))
}

/** A VTEP; "*" is every network, and "remote" that it finishes checksums for us. */
function vtepRow(vtep: StatusView['vteps'][number]): string[] {
  const checksum = vtep.remoteChecksum ? 'remote' : 'ours'
  return [vtep.address, String(vtep.port), vtep.network ?? '*', checksum]
}

function countersText(heading: string, counters: Record<string, number>): string {
  const rows = Object.entries(counters).filter(([, count]) => count !== 0)
  return section([heading, 'COUNT'], rows.map(([name, count]) => [name, String(count)]))
}

function section(heading: string[], rows: string[][]): string {
  return rows.length === 0 ? '' : tableText(heading, rows)
}

function counted(count: number, word: string): string {
  return `${count} ${word}${count === 1 ? '' : 's'}`
}
