// The host's side of IPv6 egress. It exists only while a task of a dual-stack network has an egress interface, and a
// failure in it leaves IPv4 working.
import type { Family } from '../../../base/ip.ts'
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import { switchIpv6Off } from '../../../kernel/device/sysctl.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { Ipv6Forwarding } from '../host/ipv6-forwarding.ts'
import { KeptTable } from '../host/kept-table.ts'
import { GATEWAY_DEVICE, INGRESS_DEVICE } from '../host/names.ts'
import { netnsOf } from '../networks/endpoints.ts'
import type { Needs } from '../parts.ts'
import { clearPlugIpv6, leadsElsewhere, type Reach, setGatewayIpv6, setPlugIpv6 } from './devices.ts'
import { WayOutFaults } from './faults.ts'
import { leadOutsideByIpv6 } from './outside.ts'
import { hasPublicRoute } from './reach.ts'
import { EGRESS_TABLES, wayOutRules } from './rules.ts'
import { address6Of, gateway6Of } from './subnet.ts'

type Parts = Needs<'config' | 'log' | 'state' | 'host'> & Readonly<{ ipv6Forwarding: Ipv6Forwarding }>

const DISABLED = 'IPv6 is disabled on this host (net.ipv6.conf.all.disable_ipv6, or ipv6.disable on the kernel '
  + 'command line); enable it, or let tasks use IPv4'

export class Ipv6Egress {
  readonly faults: WayOutFaults
  /** Whether the host routes each family beyond the private ranges, as of the last look. */
  isPublic: Readonly<Record<Family, boolean>> = { 4: true, 6: false }
  readonly #parts: Parts
  readonly #table = new KeptTable(EGRESS_TABLES[6])
  /** Whether the last look lets packets through; undefined: it found no dual-stack task. */
  #opening: Promise<boolean> | undefined
  #last: Promise<unknown> = Promise.resolve()

  constructor(parts: Parts) {
    this.#parts = parts
    this.faults = new WayOutFaults(parts.log, 'IPv6 egress')
  }

  isFor({ endpoints, wayOut }: TaskRecord): boolean {
    const { networks } = this.#parts.state
    return wayOut !== null && leadOutsideByIpv6(endpoints.flatMap(({ network }) => networks.get(network) ?? []))
  }

  /** Creates, repairs or removes the host's side, depending on the tasks. */
  async look(): Promise<void> {
    this.faults.retry('devices')
    await this.#begin()
  }

  /** How far the task's IPv4 routes lead. Call it before attach(). */
  async prepare(task: TaskRecord): Promise<Reach> {
    if (!this.isFor(task) || !await (this.#opening ?? this.#begin())) return 'all'
    return this.isPublic[6] && !this.isPublic[4] ? 'private' : 'all'
  }

  /** Adds IPv6 to the task's egress interface, or removes it. */
  async attach(task: TaskRecord): Promise<void> {
    const { host, state } = this.#parts
    const [netns, plug] = [netnsOf(task), task.wayOut]
    if (plug === null) return
    try {
      if (!this.isFor(task) || await this.#opening !== true || state.wayOut === null) return clearPlugIpv6(netns, plug)
      const isLed = task.givenNetns !== null && await leadsElsewhere(netns, plug.interface, 6)
      await setPlugIpv6(host, netns, { ...plug, address: address6Of(state.wayOut, plug.address) },
        gateway6Of(state.wayOut), isLed ? 'none' : this.isPublic[6] ? 'all' : 'private',
        task.sysctls?.[`net.ipv6.conf.${plug.interface}.disable_ipv6`] === '1')
    } catch (error) {
      this.faults.tell('devices', error)
    }
  }

  async takeDown(): Promise<void> {
    const { ipv6Forwarding, state } = this.#parts
    if (state.wayOut?.hasIpv6 !== true) return
    await ipv6Forwarding.set('egress', false)
    switchIpv6Off(GATEWAY_DEVICE)
    await this.#table.remove()
    state.set({ wayOut: { ...state.wayOut, hasIpv6: undefined } })
  }

  close(): void {
    this.#table.close()
  }

  /** One look at a time, so that the last one stays. */
  #begin(): Promise<boolean> {
    const isUsed = this.#parts.state.tasks.list().some(task => this.isFor(task))
    const opening = this.#last.then(() => this.#apply(isUsed))
    this.#last = opening
    this.#opening = isUsed ? opening : undefined
    return opening
  }

  async #apply(isUsed: boolean): Promise<boolean> {
    const { host } = this.#parts
    try {
      const hasIpv4 = await hasPublicRoute(host, 4)
      this.isPublic = { 4: hasIpv4, 6: (isUsed || !hasIpv4) && await hasPublicRoute(host, 6) }
      const isOpen = isUsed && isIpv6Enabled()
      await (isOpen ? this.#open() : this.takeDown())
      if (isUsed && !isOpen) this.faults.tell('filter', DISABLED)
      else this.faults.heal('filter')
      return isOpen
    } catch (error) {
      this.faults.tell('filter', error)
      return false
    }
  }

  async #open(): Promise<void> {
    const { config, host, ipv6Forwarding, state } = this.#parts
    const gateway = gateway6Of(state.wayOut!)
    state.set({ wayOut: { ...state.wayOut!, hasIpv6: true } })
    await this.#table.set(wayOutRules({ subnet: gateway.subnet, opened: [], ingressDevice: INGRESS_DEVICE,
      udpPort: config.underlay.port, gossipPort: config.mesh.port, isUsed: true }, 6))
    await setGatewayIpv6(host, gateway)
    await ipv6Forwarding.set('egress', true) // after the rules, which keep others out
  }
}
