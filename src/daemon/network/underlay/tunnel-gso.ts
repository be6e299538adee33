// Keeps the TUN device for tunnel GSO (path/offload/tunnel-gso.ts), and gives it to the packet workers. They forward
// without it, so no failure here is fatal.
import type { Cancel } from '../../../base/clock.ts'
import { AbsentError, messageOf } from '../../../base/errors.ts'
import { type Family, familyOf, IpAddress } from '../../../base/ip.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { openGsoTun } from '../../../kernel/device/gso-tun.ts'
import { hasForceForwarding, switchIpv6On } from '../../../kernel/device/ipv6-settings.ts'
import { readSysctl, switchIpv6Off, writeSysctl } from '../../../kernel/device/sysctl.ts'
import type { UnderlaySockets } from '../../../kernel/io/underlay.ts'
import { setAddress } from '../../../kernel/netlink/address.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { linkByName, setLink } from '../../../kernel/netlink/link.ts'
import {
  FORCED, LOST, makeGsoMemory, makeVerdictMap, NO_FAMILY, NO_GAIN, NO_REPLY, PASSED, REFUSED,
} from '../../../path/offload/tunnel-gso-state.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import type { Datapath } from '../dataplane/datapath.ts'
import type { Needs } from '../parts.ts'
import { GSO_DEVICE_ADDRESS } from './gso-device.ts'
import { GSO_DEVICE } from '../host/names.ts'
import type { TunnelGsoView } from './views.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane' | 'host'>

/** The packets have this host's address as their source. Only this device is changed. */
const SETTINGS = { accept_local: 1, forwarding: 1, rp_filter: 2 } as const
/** The previous daemon may hold the device for a moment. */
const FIRST_RETRY_MS = 1000

const REASONS: Readonly<Record<number, string>> = {
  [PASSED]: 'the probe passed',
  [FORCED]: 'plane.tunnelGso is on',
  [NO_REPLY]: 'no reply to the probe, as from an older node or another VXLAN implementation',
  [REFUSED]: 'the peer has another MTU, or plane.tcpSegmentation is false there',
  [LOST]: `the probe was lost; check that the firewall forwards packets from ${GSO_DEVICE}`,
  [NO_GAIN]: 'slower on this link, where only the sockets keep packets batched',
  [NO_FAMILY]: 'IPv4 requires underlay.udpChecksum, and IPv6 a kernel with force_forwarding',
}

export class TunnelGso {
  readonly #parts: Parts
  #fd = -1
  /** The workers that have the descriptor, and their state. */
  #given: Readonly<{ datapath: Datapath; words: Int32Array; hasIpv6: boolean }> | null = null
  #unavailable: string | null = 'not started'
  #timers: Cancel[] = []
  #work = Promise.resolve()
  #isOver = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async start(): Promise<void> {
    const { clock, config } = this.#parts
    const repair = (): void => void this.#repair()
    this.#timers = [clock.after(FIRST_RETRY_MS, repair), clock.every(config.timers.reconcileSeconds * 1000, repair)]
    await this.#repair()
  }

  async stop(): Promise<void> {
    this.#isOver = true
    for (const cancel of this.#timers) cancel()
    await this.#work
    await this.#close()
  }

  /** Creates or repairs the device, and gives it to new workers. Never rejects. */
  #repair(): Promise<void> {
    this.#work = this.#work.then(async () => {
      if (this.#isOver) return
      const reason = this.#disabledBy() ?? await this.#open().then(() => null, (error: unknown) => {
        this.#isOver ||= error instanceof AbsentError
        return messageOf(error)
      })
      const { config, log } = this.#parts
      if (reason !== null && reason !== this.#unavailable) {
        log[config.plane.tunnelGso === 'on' ? 'warn' : 'info']({ reason }, 'tunnel GSO is not in use')
      }
      this.#unavailable = reason
    })
    return this.#work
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

  async #open(): Promise<void> {
    const { config, host, plane } = this.#parts
    if (this.#fd >= 0 && await linkByName(host, GSO_DEVICE) === null) await this.#close()
    if (this.#fd < 0) this.#fd = openGsoTun(GSO_DEVICE)
    const hasIpv6 = this.#configureIpv6()
    for (const [knob, value] of Object.entries(SETTINGS)) {
      const path = ['ipv4', 'conf', GSO_DEVICE, knob as keyof typeof SETTINGS] as const
      if (readSysctl(path) !== value) writeSysctl(path, value)
    }
    await setLink(host, GSO_DEVICE, { up: true })
    const link = await linkByName(host, GSO_DEVICE)
    if (link !== null) await setAddress(host, link.index, `${GSO_DEVICE_ADDRESS}/32`)
    const { datapath } = plane
    if (this.#given?.datapath === datapath && this.#given.hasIpv6 === hasIpv6) return
    const [ipv4, ipv6] = [this.#socketsOf(4), hasIpv6 ? this.#socketsOf(6) : undefined]
    const words = makeGsoMemory(config.plane.workers)
    this.#given = { datapath, words, hasIpv6 }
    datapath.setGsoTun({ fd: this.#fd, ttl: config.underlay.ttl, isForced: config.plane.tunnelGso === 'on', words,
      ipv4: ipv4 === undefined ? null : { address: vtepNumber(ipv4.address) | 0, ports: ipv4.ports },
      ipv6: ipv6 === undefined ? null : { address: Uint8Array.from(octetsOfIp(ipv6.address)), ports: ipv6.ports } })
  }

  /** The underlay's sockets of this family, if they use UDP GSO and therefore checksums. */
  #socketsOf(family: Family): UnderlaySockets | undefined {
    const { sockets } = this.#parts.plane.tunnel
    return [sockets, sockets.second].find(one => one !== undefined && one.segmentMax > 0 && familyOf(one.address) === family)
  }

  /** Returns whether the device forwards IPv6. It does only if the underlay has an IPv6 address. */
  #configureIpv6(): boolean {
    if (this.#socketsOf(6) !== undefined && hasForceForwarding()) {
      switchIpv6On(GSO_DEVICE)
      return true
    }
    switchIpv6Off(GSO_DEVICE)
    return false
  }

  /** The workers must stop writing before the descriptor's number can be reused. */
  async #close(): Promise<void> {
    const datapath = this.#given?.datapath
    this.#given = null
    if (datapath === this.#parts.plane.datapath) {
      datapath.setGsoTun(null)
      await datapath.caughtUp()
    }
    if (this.#fd >= 0) closeDescriptor(this.#fd)
    this.#fd = -1
  }
}
