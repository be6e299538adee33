// tapmesh status: all that the daemon knows, for people or as JSON.
import type { Command } from 'commander'
import { plural } from '../../../base/text.ts'
import { expectationOf, findDropReason } from '../../../daemon/diagnostics/counters/drops.ts'
import { underStandardNames } from '../../../daemon/diagnostics/counters/names.ts'
import type { StatusView } from '../../client.ts'
import { hasLostMajority } from '../../majority.ts'
import { clientOf } from '../connect.ts'
import { addViewOptions, type ViewOptions, viewPrinter } from '../output.ts'
import { elapsedText, shortId } from '../../values/text.ts'
import { addExample } from '../words.ts'
import { columnsOf, wrapLine } from '../wrap.ts'
import { wrappedTableText } from '../wrapped-table.ts'

export function define(command: Command): void {
  addViewOptions(command, '{{.node}}')
  command
    .description('Show this node\'s cluster, underlay, data plane, egress, networks, endpoints and VTEPs, any host '
      + 'settings that block traffic, and the nonzero counters (--json has all). '
      + 'Counters reset when the daemon starts.')
    .action(async (options: ViewOptions) => {
      const show = viewPrinter(options, (status: StatusView) => statusText(status, Date.now(), columnsOf(process.stdout)))
      show(await clientOf(command).status())
    })
  addExample(command, 'tapmesh status', 'tapmesh status --json', "tapmesh status -f '{{.underlay.address}}'")
}

export function statusText(status: StatusView, nowMs: number, columns = Infinity): string {
  return [
    factsText(status, nowMs, columns), obstaclesText(status, columns), networksText(status), endpointsText(status),
    vtepsText(status),
    countersText(status), dropsText(status, columns),
  ].filter(section => section !== '').join('\n\n')
}

function factsText(status: StatusView, nowMs: number, columns: number): string {
  const { node, version, pid, startedAt, underlay, plane, cluster, dns, wayOut, unsaved = [] } = status
  const up = elapsedText(startedAt, nowMs)
  const rows: [name: string, value: string][] = [
    ['Node', `${node} (tapmesh ${version}, pid ${pid}, up ${up.toLowerCase()})`],
    ['Cluster', clusterText(cluster)],
    ...partitionRows(cluster),
    ...cluster?.waitsFor === undefined ? [] : [['State', `${cluster.state}: ${cluster.waitsFor}`] as [string, string]],
    ...cluster?.diskProblem === undefined ? []
      : [['Disk', `this node forwards, but counts as down: ${cluster.diskProblem}`] as [string, string]],
    ...(cluster?.addressFaults ?? []).map((fault): [string, string] => ['Addresses', fault]),
    ...(cluster?.tunnelFaults ?? []).map((fault): [string, string] => ['Tunnels', fault]),
    ...lastClusterRows(status, nowMs),
    ['Underlay', underlayText(underlay)],
    ['Data plane', `${plural(plane.networks, 'network')}, ${plural(plane.ports, 'TAP device')}, `
      + `${plural(plane.learned, 'learned MAC')}${workersText(plane)}`],
    ...priorityRows(plane),
    ['Features', featuresText(plane.features)],
    ...tunnelGsoRows(plane),
    ['DNS', `serving ${plural(dns.servers, 'task')}, upstream ${dns.upstreams.join(', ') || 'none'}`],
    ...egressRows(wayOut),
    ...sealedRows(status, nowMs),
    ...faultRows(status),
    ...metricsRows(status),
    ...unsaved.map(({ error, since }): [string, string] =>
      ['Not saved', `${error}; retrying every second, failing for ${elapsedText(since, nowMs).toLowerCase()}`]),
  ]
  return rows.map(([name, value]) => wrapLine(`${name.padEnd(11)}${value}`, columns, ' '.repeat(11))).join('\n')
}

function priorityRows({ scheduling }: StatusView['plane']): [string, string][] {
  if (scheduling === undefined) return []
  const { nice, policy, realtimePercent, refusal } = scheduling
  if (policy === 'realtime') return [['Priority', `real-time up to ${realtimePercent}% of a CPU, then nice ${nice}`]]
  const slice = policy === 'short-slice' ? ' with a short time slice' : ''
  return [['Priority', `nice ${nice}${slice}${refusal === null ? '' : `; not real-time: ${refusal}`}`]]
}

function tunnelGsoRows({ tunnelGso }: StatusView['plane']): [string, string][] {
  if (tunnelGso === undefined) return []
  const { peers, unavailable } = tunnelGso
  const groups = Map.groupBy(peers, ({ inUse, reason }) => `${inUse ? 'in use' : 'not in use'} (${reason})`)
  const lines = [...groups].map(([text, group]) => `${text}: ${group.map(({ address }) => address).join(', ')}`)
  const summary = unavailable === null ? 'available; probed when bulk TCP is sent' : `not in use (${unavailable})`
  return (lines.length === 0 ? [summary] : lines).map(line => ['Tunnel GSO', line])
}

function sealedRows({ networks }: StatusView, nowMs: number): [string, string][] {
  return networks.flatMap(({ name, sealing }) => {
    if (sealing === undefined) return []
    const { faults, key, peers, state } = sealing
    const text = state === 'idle' ? 'no local endpoints' : key === null ? 'no key, so nothing is sent'
      : `active with ${plural(peers.length, 'peer')}, key ${elapsedText(key.madeAt, nowMs).toLowerCase()} old`
    return [text, ...faults.map(({ node, reason }) => `${node}: ${reason}`)]
      .map((line): [string, string] => ['Encrypted', `${name}: ${line}`])
  })
}

/** Nobody is to hunt for a fault that somebody has made on purpose. */
function faultRows({ faults = 0 }: StatusView): [string, string][] {
  return faults === 0 ? [] : [['Faults', `${faults} injected; run \`tapmesh fault ls\``]]
}

/** What of this host stands in the way, with each command that helps on a line of its own. */
function obstaclesText({ obstacles }: Partial<StatusView>, columns: number): string {
  // A daemon from before an upgrade does not tell of any.
  const byFix = Map.groupBy(obstacles ?? [], ({ help }) => help.map(one => `  ${one}`).join('\n'))
  return [...byFix].map(([commands, group]) => `${group.map(({ hinders, reason }) =>
    `Blocked    ${hinders === 'way out' ? 'egress' : hinders}: ${reason}`)
    .map((line, n) => wrapLine(n === group.length - 1 ? `${line}. To fix:` : line, columns, ' '.repeat(11)))
    .join('\n')}\n${commands}`).join('\n')
}

function underlayText(underlay: StatusView['underlay']): string {
  if (typeof underlay.fault === 'string') return `waiting for an address: ${underlay.fault}`
  const { address, address6, device, mtu, port, udpChecksum } = underlay
  const addresses = address6 === undefined ? address : `${address} and ${address6}`
  return `${device} ${addresses}, UDP port ${port}, MTU ${mtu}, checksum ${udpChecksum ? 'on' : 'off'}`
}

function egressRows(wayOut: StatusView['wayOut']): [string, string][] {
  const { device, ipv6, notice } = wayOut
  const ipv6Lines = ipv6 === undefined ? []
    : [`${ipv6.state === 'closed' ? 'IPv6 ' : ''}${wayOutText({ ...ipv6, device })}`]
  return [wayOutText(wayOut), ...ipv6Lines, ...notice === undefined ? [] : [notice]].map(line => ['Egress', line])
}

function wayOutText({ device, opened, reason, state, subnet, tasks }: StatusView['wayOut']): string {
  if (state === 'closed') return `closed: ${reason}`
  if (state !== 'open') return state
  return `${subnet} via ${device}, ${plural(tasks, 'task')}`
    + (opened.length > 0 ? `, forwarding on ${opened.join(', ')}` : '')
}

/** Several workers, and whether some ports keep to one of them. */
function workersText({ workers, ports, multiQueuePorts }: StatusView['plane']): string {
  if (workers === 1) return ''
  const single = ports - multiQueuePorts
  return `, ${workers} workers${single === 0 ? '' : ` (${plural(single, 'single-queue device')})`}`
}

function clusterText(cluster: StatusView['cluster']): string {
  if (cluster === null) return 'inactive'
  const { name, role, members, address, address6, localAddress, insecure } = cluster
  return `${name}, ${role}, ${plural(members, 'member')}, gossip on ${address}`
    + (localAddress === undefined ? '' : ` (local ${localAddress})`)
    + (address6 === undefined ? '' : ` and ${address6}`) + (insecure ? ', unencrypted' : '')
}

/** An older daemon has no such setting. */
function partitionRows(cluster: StatusView['cluster']): [string, string][] {
  if (cluster?.onPartition === undefined) return []
  const { onPartition, voters, votersDown = [] } = cluster
  if (voters === undefined) {
    const note = onPartition === 'majority' ? ', no voters, so each manager accepts changes alone' : ''
    return [['Partition', onPartition + note]]
  }
  // A lost manager and its replacement can have the same name.
  const isDown = (name: string, n: number): boolean =>
    n - voters.indexOf(name) < votersDown.filter(one => one === name).length
  const names = voters.map((name, n) => isDown(name, n) ? `${name} (down)` : name).join(', ')
  const loss = hasLostMajority(cluster) ? '; no majority, so changes fail' : ''
  return [['Partition', `${onPartition}, voters ${names}${loss}`]]
}

function metricsRows({ metrics }: StatusView): [string, string][] {
  if (metrics === null || metrics === undefined) return []
  const { fault, listen } = metrics
  return [['Metrics', fault === null ? `listening on ${listen}` : `cannot listen on ${listen}: ${fault}`]]
}

/** What somebody has to know who wonders why this node is in no cluster. */
function lastClusterRows({ lastCluster }: StatusView, nowMs: number): [string, string][] {
  if (lastCluster === null || lastCluster === undefined) return []
  const { again, at, by, certificateUntil, end, name, nodeId, role } = lastCluster
  const ago = `${elapsedText(at, nowMs).toLowerCase()} ago`
  if (end === 'removed') {
    return [['Removed', `from cluster "${name}" by ${by ?? 'a manager'}, ${ago}; to rejoin, run: `
      + `${again} (get the token with \`tapmesh join-token ${role}\` on a manager)`]]
  }
  return [['Left', `cluster "${name}" ${ago} without reaching a manager; the certificate is valid until `
    + `${certificateUntil.slice(0, 10)}; unless this host is a clone of a node that stays, revoke it on a manager: `
    + `tapmesh node rm -f ${nodeId}`]]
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
  const checksum = vtep.remoteChecksum ? 'remote' : 'local'
  return [vtep.address, String(vtep.port), vtep.network ?? '*', checksum]
}

function countersText({ counters }: StatusView): string {
  return section(['COUNTER', 'COUNT'], nonzeroRows(underStandardNames(counters)))
}

function dropsText({ drops }: StatusView, columns: number): string {
  return section(['DROPPED', 'COUNT', 'REASON'], nonzeroRows(drops).map(([name, count]) => [name, count, dropText(name)]),
    columns)
}

/** Empty for a reason that only a newer daemon has. */
function dropText(name: string): string {
  const reason = findDropReason(name)
  if (reason === undefined) return ''
  const { description } = reason
  return `${description.charAt(0).toUpperCase()}${description.slice(1)}. ${expectationOf(reason) ?? ''}`
}

function nonzeroRows(counters: Record<string, number>): [name: string, count: string][] {
  return Object.entries(counters).filter(([, count]) => count !== 0).map(([name, count]) => [name, String(count)])
}

function section(heading: string[], rows: string[][], columns = Infinity): string {
  return rows.length === 0 ? '' : wrappedTableText(heading, rows, columns)
}
