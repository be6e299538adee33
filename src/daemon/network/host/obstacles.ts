// Settings of this host that keep tapmesh from working and are not ours to change: firewalls that
// drop what they should let through, devices that may not pass on packets, full tables. They are
// looked at while the daemon runs, and told in `status` and once in the log.
import type { Cancel } from '../../../base/clock.ts'
import { AbsentError } from '../../../base/errors.ts'
import { isAddress, parsePrefix } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { nftGeneration, openNftables } from '../../../kernel/firewall/nft.ts'
import { addressedDevices, defaultRouteDevice, deviceOfAddress } from '../../../kernel/netlink/device.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { ExposureRecord } from '../../store/state.ts'
import { OWN_TABLE } from '../egress/rules.ts'
import { EXPOSURE_TABLE } from '../exposure/rules.ts'
import type { Steered } from '../ingress/steered-ports.ts'
import type { Needs } from '../parts.ts'
import { filteredOut, type HostFilter, legacyFilters, nftFilters } from './filters.ts'
import { FORWARDING_TABLE } from './ipv6-forwarding.ts'
import { needsOf } from './needs.ts'
import { settingObstacles } from './settings.ts'
import type { ObstacleView } from './views.ts'

/** Who asks for the state is told what was so at most this long ago, if it can be had in time. */
const FRESH_MS = 1000
/** Of a subnet, as the first task has it. */
const TASK_ADDRESS = 3

export type ObstaclesParts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane' | 'host'> & Readonly<{
  /** Ports that are led to tasks now. */
  published: () => readonly Steered[]
}>

export class Obstacles {
  readonly #parts: ObstaclesParts
  #cancel: Cancel | undefined
  #nftables: Rtnetlink | null = null
  #filters: readonly HostFilter[] = []
  /** Of nftables, when its rules were read. */
  #generation = -1
  #looking: Promise<void> | null = null
  #lookedMs = -Infinity
  #found: readonly ObstacleView[] = []
  /** Exposures that were made for routed pods. */
  readonly #forPods = new WeakSet<ExposureRecord>()
  readonly #once = new LogOnce()

  constructor(parts: ObstaclesParts) {
    this.#parts = parts
  }

  start(): void {
    const { clock, config } = this.#parts
    this.#cancel = clock.every(config.timers.reconcileSeconds * 1000, () => void this.look())
    void this.look()
  }

  async stop(): Promise<void> {
    this.#cancel?.()
    this.#nftables?.close()
    await this.#looking
  }

  /** As of now; on a host that is slow to tell, as of the last look. */
  async view(): Promise<ObstacleView[]> {
    if (performance.now() - this.#lookedMs > FRESH_MS) await settlesWithin(this.look(), FRESH_MS)
    return this.#found.map(one => ({ ...one, help: [...one.help] }))
  }

  /** Also checks what routed pods need while this network stays exposed, even if there are none yet. */
  async expectPods(networkId: string): Promise<void> {
    const exposure = this.#parts.state.exposures.get(networkId)
    if (exposure !== undefined) this.#forPods.add(exposure)
    await this.#looking // it began without them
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
    const { config, plane: { underlay }, state, state: { link }, host, published } = this.#parts
    const uplinks = [...new Set([underlay.device, await defaultRouteDevice(host)
      ?? underlay.device])]
    const gossipDevice = await this.#gossipDevice() ?? underlay.device
    const wayOut = state.wayOut?.isStanding === true ? state.wayOut : null
    const ports = published()
    const isAlone = link === null && state.vteps.size === 0
    const exposed = state.exposures.list()
    const needs = needsOf({ uplinks, published: ports, exposed,
      pod: state.tasks.list().find(({ routed }) => routed === true)?.endpoints[0]?.address
        ?? exposed.find(one => this.#forPods.has(one))?.address,
      wayOut: wayOut === null ? null
        : parsePrefix(wayOut.subnet).first.plus(TASK_ADDRESS).toString(),
      underlay: isAlone ? null : { device: underlay.device, tunnels: config.underlay.port,
        gossip: link === null ? null : config.mesh.port, gossipDevice } })
    let complaint = ''
    await this.#readNft().catch(error => {
      this.#filters = []
      this.#generation = -1
      // Without the command there is no way out, which is told already.
      if (!(error instanceof AbsentError)) complaint = String(error)
    })
    const filters = [...this.#filters, ...await legacyFilters()]
    this.#tell([...filteredOut(filters, needs),
      ...settingObstacles(uplinks, { wayOut: wayOut !== null, published: ports.length > 0 })])
    this.#complain(complaint)
  }

  /** Undefined if gossip follows the underlay, or if this host lacks its address. */
  async #gossipDevice(): Promise<string | undefined> {
    const { config, host, state } = this.#parts
    const wanted = config.mesh.listenAddress ?? state.clusterAddresses?.listen?.device
    if (wanted === undefined || !isAddress(wanted)) return wanted
    return deviceOfAddress(await addressedDevices(host), wanted)?.device
  }

  /** Only when somebody has changed something. */
  async #readNft(): Promise<void> {
    this.#nftables ??= openNftables()
    const generation = await nftGeneration(this.#nftables)
    if (generation === this.#generation) return
    this.#filters = await nftFilters(OWN_TABLE, EXPOSURE_TABLE, FORWARDING_TABLE.name)
    this.#generation = generation
  }

  #tell(found: readonly ObstacleView[]): void {
    const keyOf = ({ hinders, reason }: ObstacleView): string => `${hinders}: ${reason}`
    const [before, now] = [this.#found, found].map(all => new Set(all.map(keyOf)))
    for (const one of found) {
      if (before!.has(keyOf(one))) continue
      this.#parts.log.warn({ hinders: one.hinders, reason: one.reason,
        help: one.help.join(' && ') }, 'a host setting blocks traffic')
    }
    for (const { hinders, reason } of this.#found.filter(one => !now!.has(keyOf(one)))) {
      this.#parts.log.info({ hinders, reason }, 'a host setting no longer blocks traffic')
    }
    this.#found = found
  }

  /** @param complaint once in the log; '': all is well */
  #complain(complaint: string): void {
    if (complaint === '') this.#once.forget('complaint')
    else if (this.#once.isNew('complaint', complaint)) {
      this.#parts.log.info({ complaint }, 'cannot fully inspect the host firewall')
    }
  }
}
