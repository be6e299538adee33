// Host settings that block tapmesh and are not its own to change: firewalls, devices that do not forward, and a full
// conntrack table. The daemon checks them when it starts and when a client asks for its status, and logs each change.
import { AbsentError } from '../../../base/errors.ts'
import { type Family, familyOf, isIp, parsePrefix } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import { nftGeneration, openNftables } from '../../../kernel/firewall/nft.ts'
import { addressedDevices, deviceOfAddress } from '../../../kernel/netlink/device.ts'
import { uplinkName } from '../../network/host/routes.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { address6Of } from '../../network/networks/gateway-subnet.ts'
import type { Steered } from '../../network/ingress/steered-ports.ts'
import type { Needs } from '../../network/parts.ts'
import { filteredOut, legacyFilters, nftFilters } from './filters.ts'
import type { HostFilter } from './firewall.ts'
import { type ClusterPort, needsOf, type Passing } from './needs.ts'
import { gossipPeers, tunnelPeers } from './node-sources.ts'
import { settingObstacles } from './settings.ts'
import type { ObstacleView } from './views.ts'

/** A result is reused for this long. */
const FRESH_MS = 1000
/** If a check takes longer, the client gets the previous result. */
const WAIT_MS = 3000
/** The offset of the first task's address in a subnet. */
const TASK_ADDRESS = 3

export type ObstaclesParts = Needs<'config' | 'log' | 'state' | 'plane' | 'host'> & Readonly<{
  /** The ports that are currently steered to tasks. */
  published: () => readonly Steered[]
}>

export class Obstacles {
  readonly #parts: ObstaclesParts
  #nftables: Rtnetlink | null = null
  #filters: readonly HostFilter[] = []
  /** The nftables generation at which the rules were read. */
  #generation = -1
  #looking: Promise<void> | null = null
  #lookedMs = -Infinity
  #found: readonly ObstacleView[] = []
  readonly #once = new LogOnce()

  constructor(parts: ObstaclesParts) {
    this.#parts = parts
  }

  start(): void {
    void this.look()
  }

  async stop(): Promise<void> {
    this.#nftables?.close()
    await this.#looking
  }

  /** The current obstacles or, if the check is slow on this host, those of the previous check. */
  async view(): Promise<ObstacleView[]> {
    if (performance.now() - this.#lookedMs > FRESH_MS) await settlesWithin(this.look(), WAIT_MS)
    return this.#found.map(one => ({ ...one, help: [...one.help] }))
  }

  /** Marks the exposure as one for routed pods, and checks what they need even if there are none yet. */
  async expectPods(networkId: string): Promise<void> {
    const { exposures } = this.#parts.state
    const exposure = exposures.get(networkId)
    if (exposure !== undefined) exposures.commit(exposure, { isForPods: true })
    await this.#looking // that check started without the pods
    await this.look()
  }

  look(): Promise<void> {
    this.#looking ??= this.#look().catch(error => this.#complain(String(error))).finally(() => {
      this.#looking = null
      this.#lookedMs = performance.now()
    })
    return this.#looking
  }

  async #look(): Promise<void> {
    const ipv4 = await this.#passing(4)
    const needs = [...needsOf(ipv4), ...isIpv6Enabled() ? needsOf(await this.#passing(6)) : []]
    let complaint = ''
    await this.#readNft().catch(error => {
      this.#filters = []
      this.#generation = -1
      // Without the nft command there is no egress, which is already reported.
      if (!(error instanceof AbsentError)) complaint = String(error)
    })
    const filters = [...this.#filters, ...await legacyFilters()]
    this.#tell([...filteredOut(filters, needs),
      ...settingObstacles(ipv4.uplinks, { wayOut: ipv4.wayOut !== null, published: ipv4.published.length > 0 })])
    this.#complain(complaint)
  }

  async #passing(family: Family): Promise<Passing> {
    const { config, plane: { underlay }, state, host, published } = this.#parts
    const uplinks = [...new Set([underlay.device, await uplinkName(host, family) ?? underlay.device])]
    const gossipDevice = await this.#gossipDevice() ?? underlay.device
    const { link, wayOut } = state
    const inFamily = (one: Readonly<{ network: string; address: string }> | undefined): string | undefined => {
      if (family === 4 || one === undefined) return one?.address
      const network = state.networks.get(one.network)
      return network && (ipv6Of(network, one.address) ?? undefined)
    }
    const task = wayOut?.isStanding === true ? parsePrefix(wayOut.subnet).first.plus(TASK_ADDRESS).toString() : null
    const exposures = state.exposures.list()
    const ifUsed = (device: string, port: number, peers: ClusterPort['peers']): ClusterPort | null =>
      peers.length > 0 || familyOf(underlay.address) === family ? { device, port, peers } : null
    return {
      family, uplinks, published: portsOfFamily(published(), family),
      containerPorts: family === 4 ? state.tasks.list().flatMap(one => one.boundPorts ?? []) : [],
      exposed: exposures.flatMap(one => inFamily(one) === undefined ? [] : [{ ...one, address: inFamily(one)! }]),
      pod: inFamily(state.tasks.list().find(({ routed }) => routed === true)?.endpoints[0]
        ?? exposures.find(one => one.isForPods)),
      wayOut: family === 4 || task === null ? task : wayOut?.hasIpv6 === true ? address6Of(wayOut, task) : null,
      underlay: link === null && state.vteps.size === 0 ? null : {
        tunnels: ifUsed(underlay.device, config.underlay.port, tunnelPeers(state, underlay.address, family)),
        gossip: link && ifUsed(gossipDevice, config.mesh.port, gossipPeers(state, underlay.address, family)),
      },
    }
  }

  /** Undefined if gossip follows the underlay, or if this host lacks its address. */
  async #gossipDevice(): Promise<string | undefined> {
    const { config, host, state } = this.#parts
    const wanted = config.mesh.listenAddress ?? state.clusterAddresses?.listen?.device
    if (wanted === undefined || !isIp(wanted)) return wanted
    return deviceOfAddress(await addressedDevices(host), wanted)?.device
  }

  /** Reads the rules only if the nftables generation has changed. */
  async #readNft(): Promise<void> {
    this.#nftables ??= openNftables()
    const generation = await nftGeneration(this.#nftables)
    if (generation === this.#generation) return
    this.#filters = await nftFilters()
    this.#generation = generation
  }

  #tell(found: readonly ObstacleView[]): void {
    const keyOf = ({ hinders, reason }: ObstacleView): string => `${hinders}: ${reason}`
    const [before, now] = [this.#found, found].map(all => new Set(all.map(keyOf)))
    for (const one of found) {
      if (before!.has(keyOf(one))) continue
      this.#parts.log.warn({ ...featureFields(one.hinders), reason: one.reason,
        help: one.help.join(' && ') }, 'a host setting blocks traffic')
    }
    for (const { hinders, reason } of this.#found.filter(one => !now!.has(keyOf(one)))) {
      this.#parts.log.info({ ...featureFields(hinders), reason }, 'a host setting no longer blocks traffic')
    }
    this.#found = found
  }

  /** @param complaint logged once; '' if there is no problem */
  #complain(complaint: string): void {
    if (complaint === '') this.#once.forget('complaint')
    else if (this.#once.isNew('complaint', complaint)) {
      this.#parts.log.info({ complaint }, 'cannot fully inspect the host firewall')
    }
  }
}

/** `hinders` is the former name of the log field. */
function featureFields(hinders: ObstacleView['hinders']): Record<'feature' | 'hinders', string> {
  return { feature: hinders === 'way out' ? 'egress' : hinders, hinders }
}
