// IPv6 forwarding for egress, published ports and exposed networks, on a host that is not a router by itself.
//
// Linux 6.17 and later can forward on single interfaces (force_forwarding); older kernels only on all at once. In both
// cases a table drops the forwarded traffic that is not tapmesh's. Each change is recorded before it is made.
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  hasForceForwarding, isIpv6Enabled, isRouterByDefault, readRouterRoles, setGlobalForwarding,
} from '../../../kernel/device/ipv6-settings.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { Exclusive } from '../../common/exclusive.ts'
import type { Ipv6ForwardingRecord } from '../../store/state.ts'
import { GSO_DEVICE, HOST_END_PREFIX, INGRESS_DEVICE, OVERLAY_PREFIXES } from './names.ts'
import { gateway6Of } from '../egress/subnet.ts'
import { areOpen, closedUplinks, closeUplinks, isRouter, openUplinks } from '../egress/uplinks.ts'
import type { Needs } from '../parts.ts'
import { KeptTable } from './kept-table.ts'
import { COUNTED, DROP, match, meta, NftTable, otherDevice, PRIORITY_FILTER } from './nft-rules.ts'

export const FORWARDING_TABLE = new NftTable(6, 'tapmesh_forward')
const UNUSED: Ipv6ForwardingRecord = { users: [], opened: [], isGlobal: false, roles: null }

export class Ipv6Forwarding {
  readonly #parts: Needs<'log' | 'state' | 'host'>
  readonly #table = new KeptTable(FORWARDING_TABLE)
  readonly #turns = new Exclusive()
  #mayHaveTable: boolean

  constructor(parts: Needs<'log' | 'state' | 'host'>) {
    this.#parts = parts
    this.#mayHaveTable = parts.state.ipv6Forwarding !== null
  }

  /**
   * Forwarding stays on, also without a daemon, until no user wants it. Each call repairs it. A user's own interfaces
   * need switchIpv6On() as well.
   * @throws if nft or a sysctl fails
   */
  async set(user: 'egress' | 'ingress' | 'exposure', isWanted: boolean): Promise<void> {
    await this.#turns.runSurely(async () => {
      if (!isWanted && this.#parts.state.ipv6Forwarding === null) return
      const others = this.#record.users.filter(one => one !== user)
      const users = isWanted ? [...others, user].sort() : others
      this.#update({ users })
      if (this.#record.roles !== null) await this.#switchGlobal(this.#record.isGlobal)
      // Whoever enables forwarding after us also sets the default, and wants a router without our limits.
      if (this.#record.isGlobal && isRouter(6) && isRouterByDefault()) this.#update({ isGlobal: false })
      if (users.length > 0 && isIpv6Enabled()) return this.#enable()
      await this.#disable()
      if (users.length === 0) this.#parts.state.set({ ipv6Forwarding: null })
    })
  }

  stop(): Promise<void> {
    return this.#turns.close(() => this.#table.close())
  }

  get #record(): Ipv6ForwardingRecord {
    return this.#parts.state.ipv6Forwarding ?? UNUSED
  }

  #update(patch: Partial<Ipv6ForwardingRecord>): void {
    this.#parts.state.set({ ipv6Forwarding: { ...this.#record, ...patch } })
  }

  async #enable(): Promise<void> {
    const { host, log, state: { wayOut } } = this.#parts
    if (isRouter(6) && !this.#record.isGlobal) return this.#disable()
    if (this.#record.isGlobal || !hasForceForwarding()) {
      await this.#limit(null)
      if (isRouter(6)) return
      await this.#switchGlobal(true)
      log.info('enabled net.ipv6.conf.all.forwarding, limited to the traffic of tapmesh')
      return
    }
    const opened = await closedUplinks(host, this.#record.opened, wayOut && gateway6Of(wayOut).address, 6)
    this.#update({ opened })
    await this.#limit(opened)
    if (!areOpen(opened, 6)) openUplinks(opened, 6)
  }

  async #limit(opened: readonly string[] | null): Promise<void> {
    this.#mayHaveTable = true
    await this.#table.set(forwardingRules(opened))
  }

  async #disable(): Promise<void> {
    closeUplinks(this.#record.opened, 6)
    if (this.#record.isGlobal) await this.#switchGlobal(false)
    if (this.#mayHaveTable) await this.#table.remove()
    this.#mayHaveTable = false
    this.#update({ opened: [] })
  }

  async #switchGlobal(isGlobal: boolean): Promise<void> {
    const roles = this.#record.roles ?? readRouterRoles()
    this.#update({ isGlobal, roles })
    await nextTurn() // the record is saved
    setGlobalForwarding(isGlobal, roles)
    this.#update({ roles: null })
  }
}

/** @param opened the interfaces that forward only because of tapmesh; null: all */
export function forwardingRules(opened: readonly string[] | null): NftCommand[] {
  const table = FORWARDING_TABLE
  // The tables of egress and of exposed networks decide about their interfaces.
  const ours = [INGRESS_DEVICE, ...[HOST_END_PREFIX, ...OVERLAY_PREFIXES].map(prefix => `${prefix}*`)]
  const from = opened === null ? otherDevice('iifname', [...ours, GSO_DEVICE])
    : [match('==', meta('iifname'), { set: [...opened] })]
  return table.replacement(opened?.length === 0 ? [] : [
    table.chain('forward', 'filter', PRIORITY_FILTER),
    table.rule('forward', 'do not forward unrelated traffic', ...from, ...otherDevice('oifname', ours), COUNTED, DROP),
  ])
}
