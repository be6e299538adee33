// Frames that are lost for their length, or because they travel in trains, while short ones get through: what
// pings well and then hangs.
import { type Family, familyOf } from '../../../../base/ip.ts'
import { SEALED_OVERHEAD_OCTETS, tunnelOverheadOctets } from '../../../../wire/sealed.ts'
import {
  type Check, described, type DoctorParts, findingsOf, IN_NO_CLUSTER, type Problem, settingText,
} from '../check.ts'

const NAME = 'sizes'
/** Of a large cluster each node tries the ways to some others: together they look at many. */
const NODES_TRIED_MAX = 8
/** Datagrams of each kind; single ones may get lost. */
const SENT = 8
const ARRIVED_LEAST = 6
/** Sizes that are tried at once to find the longest one that passes, each twice. */
const STEPS = 12
/** The IP and UDP headers. */
const HEADER_BYTES = { 4: 28, 6: 48 } as const
/** Shorter paths than this carry no IPv4 that works. */
const PATH_LEAST_OCTETS = 600

export const sizes: Check = {
  ...described(NAME),
  run: async parts => {
    const { cluster, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    await cluster.lookAtTunnels()
    const open = cluster.peers().filter(({ tunnel }) => tunnel?.out === 'open')
    // Which ones differs from node to node, and from time to time.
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
  // A local network does not leave room for IPv6 because of a cluster node.
  const mtus = status.networks.filter(({ scope }) => family === 4 || scope === 'swarm')
    .map(network => network.mtu + (network.encrypted === true ? SEALED_OVERHEAD_OCTETS : 0))
  const mtu = Math.max(...mtus, 0) || plane.underlay.mtu - overhead
  const sizeOctets = mtu + overhead - headerBytes
  const [short = 0, long = 0, train = 0] = await cluster.tryTunnel(name, [
    { count: SENT, sizeOctets: 0, isTrain: false }, { count: SENT, sizeOctets, isTrain: false },
    { count: SENT, sizeOctets, isTrain: true },
  ]) ?? []
  const self = config.node.name
  const node = `${self} → ${name}`
  if (short < ARRIVED_LEAST) return null // it loses whatever comes, or does not answer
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

/** The longest packet that gets there, found step by step; `beyond` does not. */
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
