// How an IPv6-only node reaches dual-stack members. Membership knows such a member by its IPv4 address, as older
// releases do, and its metadata has the IPv6 address. This translates between the two at the socket.
import { familyOf } from '../../base/ip.ts'
import { putLast } from '../../base/lru.ts'
import type { MeshAddress } from './address.ts'

/** The address that was announced longest ago is forgotten first. */
export const DUAL_STACK_ADDRESSES_MAX = 4096

export class DualStackMembers {
  /** IPv6 hosts by IPv4 host. */
  readonly #routes = new Map<string, string>()
  /** IPv4 hosts by IPv6 host. */
  readonly #senders = new Map<string, string>()

  /** @param isAlive the addresses of a member that is not alive may be stale, so they replace nothing */
  learn(host: string, host6: string | undefined, isAlive: boolean): void {
    if (!isAlive && (host6 === undefined || this.#routes.has(host) || this.#senders.has(host6))) return
    if (familyOf(host) === 6) return void this.#senders.delete(host)
    if (host6 === undefined) return void this.#routes.delete(host)
    putLast(this.#routes, host, host6, DUAL_STACK_ADDRESSES_MAX)
    putLast(this.#senders, host6, host, DUAL_STACK_ADDRESSES_MAX)
  }

  /** Where to send what is meant for a member's address. */
  route(to: MeshAddress): MeshAddress {
    return { host: this.#routes.get(to.host) ?? to.host, port: to.port }
  }

  /** The member's address for a source address. */
  senderOf(from: MeshAddress): MeshAddress {
    return { host: this.#senders.get(from.host) ?? from.host, port: from.port }
  }
}
