// Frames that are lost because of their length, or because they travel in UDP GSO batches, while short ones get
// through: ping works, but transfers hang.
import { type Family, familyOf } from '../../../../base/ip.ts'
import { SEALED_OVERHEAD_OCTETS, tunnelOverheadOctets } from '../../../../wire/sealed.ts'
import {
  type Check, described, type DoctorParts, findingsOf, IN_NO_CLUSTER, type Problem, settingText,
} from '../check.ts'

const NAME = 'sizes'
/** In a large cluster each node tests the paths to only a few others; together they cover many. */
const NODES_TRIED_MAX = 8
/** How many datagrams of each kind are sent, and how many must arrive, because single ones may be lost. */
const SENT = 8
const ARRIVED_LEAST = 6
/** How many sizes are tried at once, each twice, to find the longest that passes. */
const STEPS = 12
/** The IP and UDP headers. */
const HEADER_BYTES = { 4: 28, 6: 48 } as const
/** No working IPv4 path has a smaller MTU. */
const PATH_LEAST_OCTETS = 600

export const sizes: Check = {
  ...described(NAME),
  run: async parts => {
    const { cluster, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    await cluster.lookAtTunnels()
    const open = cluster.peers().filter(({ tunnel }) => tunnel?.out === 'open')
    // The selection differs between nodes and between runs.
    const tried = open.map(({ id, name }) => ({ id, name, order: Math.random() })).sort((a, b) => a.order - b.order)
      .slice(0, NODES_TRIED_MAX)
    const found = await Promise.all(tried.map(({ id, name }) =>
      faultOf(parts, name, familyOf(state.link?.records.dataAddresses.get(id ?? '')?.advertised ?? ''))))
    return findingsOf(NAME, parts, found.flatMap(one => one ?? []))
  },
}

/** @param family of the tunnel to that node */
async function faultOf({ cluster, config, plane, state, status }: DoctorParts, name: string, family: Family,
): Promise<Problem | null> {
  const overhead = tunnelOverheadOctets(false, family === 6)
  const headerBytes = HEADER_BYTES[family]
  // A bridge network leaves no room for a tunnel, and another local one none for IPv6 because of a cluster node.
  const mtus = status.networks.filter(({ driver, scope }) => driver !== 'bridge' && (family === 4 || scope === 'swarm'))
    .map(network => network.mtu + (network.encrypted === true ? SEALED_OVERHEAD_OCTETS : 0))
  const mtu = Math.max(...mtus, 0) || plane.underlay.mtu - overhead
  const sizeOctets = mtu + overhead - headerBytes
  const [short = 0, long = 0, train = 0] = await cluster.tryTunnel(name, [
    { count: SENT, sizeOctets: 0, isTrain: false }, { count: SENT, sizeOctets, isTrain: false },
    { count: SENT, sizeOctets, isTrain: true },
  ]) ?? []
  const self = config.node.name
  const node = `${self} → ${name}`
  if (short < ARRIVED_LEAST) return null // the peer loses everything, or does not respond
  if (long === 0) {
    const isMeasured = (cluster.peers().find(one => one.name === name)?.pathMtuOctets ?? null) !== null
    const path = await longest(cluster, name, sizeOctets + headerBytes, headerBytes)
    return { node, text: `${sizeOctets + headerBytes}-byte packets (network MTU ${mtu}) are dropped `
      + `because the path MTU is ${path}: large transfers hang`,
    mend: isMeasured ? 'recreate each network whose MTU is too large: '
      + `tapmesh network create --mtu ${path - overhead} NAME`
      + (state.networks.list().some(({ encrypted }) => encrypted)
        ? `   # ${SEALED_OVERHEAD_OCTETS} less if it is encrypted` : '')
      : `allow ICMP echo between ${self} and ${name}, so that tapmesh can discover the path MTU and apply it to tasks` }
  }
  if (train > 0 || long < ARRIVED_LEAST) return null
  return { node, text: 'UDP GSO batches are dropped, but single datagrams arrive: large transfers hang',
    mend: `on ${self}, ${settingText('plane: {udpSegment: false}')}\n`
      + `or disable the offload: ethtool -K ${plane.underlay.device} tx-udp-segmentation off` }
}

/** Searches for the longest packet that arrives. One of length `beyond` does not. */
async function longest(cluster: DoctorParts['cluster'], name: string, beyond: number, headerBytes: number,
): Promise<number> {
  let [least, most] = [PATH_LEAST_OCTETS, beyond]
  while (most - least > 1) {
    const step = Math.ceil((most - least) / STEPS)
    const tried = Array.from({ length: STEPS }, (_, n) => least + n * step).filter(octets => octets < most)
    const arrived = await cluster.tryTunnel(name, tried.map(octets =>
      ({ count: 2, sizeOctets: octets - headerBytes, isTrain: false })))
    const last = (arrived ?? []).findLastIndex(count => count > 0)
    if (last < 0) return least
    least = tried[last]!
    most = Math.min(most, least + step)
  }
  return least
}
