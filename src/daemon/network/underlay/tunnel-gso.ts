// Keeps the TAP device for tunnel GSO (path/offload/tunnel-gso.ts), and gives it to the packet workers. They forward
// without it, so no failure here is fatal.
import { AbsentError, messageOf } from '../../../base/errors.ts'
import { type Family, familyOf, IpAddress } from '../../../base/ip.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { openGsoDevice } from '../../../kernel/device/gso-device.ts'
import { GSO_DEVICE_MAC } from '../../../kernel/io/gso-device-port.ts'
import type { UnderlaySockets } from '../../../kernel/io/underlay.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import {
  FORCED, LOST, makeGsoMemory, makeVerdictMap, NO_FAMILY, NO_GAIN, NO_REPLY, NOT_SENT, PASSED, REFUSED,
} from '../../../path/offload/tunnel-gso-state.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import type { Datapath } from '../../../overlay/workers/datapath.ts'
import type { HostFacts } from '../host/facts.ts'
import { type HostFeature, type HostPlan, IPV6_FORWARDING, IPV6_OFF, SENDS_AS_HOST } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import type { Needs } from '../parts.ts'
import { GSO_DEVICE } from '../host/names.ts'
import type { TunnelGsoView } from './views.ts'
import { switchIpv6Off } from '../../../kernel/device/sysctl.ts'

type Parts = Needs<'config' | 'log' | 'state' | 'plane'> & Readonly<{ reconciler: HostReconciler }>

/** Reverse path filtering rejects everything from a device without an address. */
const DEVICE_ADDRESS = '127.0.16.1/32'

const REASONS: Readonly<Record<number, string>> = {
  [PASSED]: 'the probe passed',
  [FORCED]: 'plane.tunnelGso is on',
  [NO_REPLY]: 'no reply to the probe, as from an older node or another VXLAN implementation',
  [REFUSED]: 'the peer has another MTU, or plane.tcpSegmentation is false there',
  [LOST]: `the probe was lost; check that the firewall forwards packets from ${GSO_DEVICE}`,
  [NOT_SENT]: `the kernel refused the probe; check that ${GSO_DEVICE} is up`,
  [NO_GAIN]: 'slower on this link, where only the sockets keep packets batched',
  [NO_FAMILY]: 'IPv4 requires underlay.udpChecksum, and IPv6 a kernel with force_forwarding',
}

export class TunnelGso implements HostFeature {
  readonly name = 'tunnel GSO'
  readonly #parts: Parts
  #fd = -1
  /** The workers that have the descriptor, and their state. */
  #given: Readonly<{ datapath: Datapath; words: Int32Array; hasIpv6: boolean }> | null = null
  #unavailable: string | null = 'not started'
  #isActive = false
  #hasIpv6 = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  start(): Promise<void> {
    this.#isActive = true
    return this.#parts.reconciler.apply()
  }

  async stop(): Promise<void> {
    this.#isActive = false
    await this.#parts.reconciler.settled()
    await this.#close()
  }

  async prepare(host: HostFacts): Promise<void> {
    if (!this.#isActive) return
    if (this.#disabledBy() !== null) return this.#setUnavailable(this.#disabledBy())
    // The device forwards IPv6 only if the underlay has an IPv6 address.
    this.#hasIpv6 = this.#socketsOf(6) !== undefined && host.hasForceForwarding
    try {
      if (this.#fd >= 0 && !host.deviceNames.has(GSO_DEVICE)) await this.#close()
      if (this.#fd >= 0) return
      this.#fd = openGsoDevice(GSO_DEVICE)
      switchIpv6Off(GSO_DEVICE)
    } catch (error) {
      this.#setUnavailable(messageOf(error))
      // The previous daemon may hold the device for a moment.
      if (error instanceof AbsentError) this.#isActive = false
      else this.#parts.reconciler.retryLater()
    }
  }

  plan(_: HostFacts, family: Family): HostPlan {
    if (!this.#isActive || this.#fd < 0) return {}
    const device = { name: GSO_DEVICE, why: 'lets the kernel split large tunnel packets' }
    const link = { up: true, mac: GSO_DEVICE_MAC, noArp: true } as const
    return {
      devices: [family === 4 ? { ...device, link, sysctls: SENDS_AS_HOST, addresses: [DEVICE_ADDRESS] }
        : { ...device, sysctls: this.#hasIpv6 ? IPV6_FORWARDING : IPV6_OFF }],
    }
  }

  applied(): void {
    const { reconciler } = this.#parts
    if (!this.#isActive || this.#fd < 0 || this.#disabledBy() !== null) return
    const error = reconciler.errorOf(this.name, 4) ?? reconciler.errorOf(this.name, 6)
    if (error === null) this.#give()
    this.#setUnavailable(error === null ? null : messageOf(error))
  }

  #setUnavailable(reason: string | null): void {
    const { config, log } = this.#parts
    if (reason !== null && reason !== this.#unavailable) {
      log[config.plane.tunnelGso === 'on' ? 'warn' : 'info']({ reason }, 'tunnel GSO is not in use')
    }
    this.#unavailable = reason
  }

  view(): TunnelGsoView {
    const { config, plane, state } = this.#parts
    const verdicts = this.#given?.datapath === plane.datapath && this.#unavailable === null
      ? [...makeVerdictMap(this.#given.words, config.plane.workers)] : []
    const known = new Set([...state.vteps.list().map(one => one.address),
      ...Array.from(state.link?.records.dataAddresses.values() ?? [], one => one.advertised)])
    return {
      setting: config.plane.tunnelGso,
      unavailable: this.#unavailable,
      peers: verdicts.map(([address, verdict]) =>
        ({ address: vtepText(address), inUse: verdict === PASSED || verdict === FORCED, reason: REASONS[verdict]! }))
        .filter(({ address }) => known.has(address))
        .sort((a, b) => IpAddress.tryParse(a.address)!.compare(IpAddress.tryParse(b.address)!)),
    }
  }

  #disabledBy(): string | null {
    const { config, plane } = this.#parts
    if (config.plane.tunnelGso === 'off') return 'plane.tunnelGso is off'
    return plane.tapKind.offload.tcp && (this.#socketsOf(4) ?? this.#socketsOf(6)) !== undefined ? null
      : 'requires plane.tcpSegmentation, plane.udpSegment and underlay.udpChecksum'
  }

  /** Gives the device to workers that do not have it. */
  #give(): void {
    const { config, plane } = this.#parts
    const hasIpv6 = this.#hasIpv6
    const { datapath } = plane
    if (this.#given?.datapath === datapath && this.#given.hasIpv6 === hasIpv6) return
    const [ipv4, ipv6] = [this.#socketsOf(4), hasIpv6 ? this.#socketsOf(6) : undefined]
    const words = makeGsoMemory(config.plane.workers)
    this.#given = { datapath, words, hasIpv6 }
    datapath.setGsoDevice({ fd: this.#fd, ttl: config.underlay.ttl, isForced: config.plane.tunnelGso === 'on', words,
      ipv4: ipv4 === undefined ? null : { address: vtepNumber(ipv4.address) | 0, ports: ipv4.ports,
        bulkPorts: ipv4.bulk?.ports },
      ipv6: ipv6 === undefined ? null : { address: Uint8Array.from(octetsOfIp(ipv6.address)), ports: ipv6.ports,
        bulkPorts: ipv6.bulk?.ports } })
  }

  /** The underlay's sockets of this family, if they use UDP GSO and therefore checksums. */
  #socketsOf(family: Family): UnderlaySockets | undefined {
    const { sockets } = this.#parts.plane.tunnel
    return [sockets, sockets.second].find(one => one !== undefined && one.segmentMax > 0 && familyOf(one.address) === family)
  }

  /** The workers must stop writing before the descriptor's number can be reused. */
  async #close(): Promise<void> {
    const datapath = this.#given?.datapath
    this.#given = null
    if (datapath === this.#parts.plane.datapath) {
      datapath.setGsoDevice(null)
      await datapath.caughtUp()
    }
    if (this.#fd >= 0) closeDescriptor(this.#fd)
    this.#fd = -1
  }
}
