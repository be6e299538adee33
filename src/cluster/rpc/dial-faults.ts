// What can go wrong with a call, in words: with which address, why, and what to do.
import { isIPv6 } from 'node:net'
import type { Facts } from '../../base/errors.ts'
import { formatMeshAddress, type Target } from '../mesh/address.ts'
import { RpcError, type RpcFault, type Refusal } from './error.ts'

const NO_WAY = ['EHOSTUNREACH', 'ENETUNREACH', 'ENETDOWN', 'EHOSTDOWN', 'EADDRNOTAVAIL']
const NO_NAME = ['ENOTFOUND', 'EAI_AGAIN', 'EAI_NODATA', 'EAI_NONAME']
const IPV4_ONLY_HINT = '; if that node uses only IPv4, upgrade it if it runs an older release, set underlay.address6 '
  + 'to auto there and restart its daemon'

type Attempt = Readonly<{ code?: string; address?: string }>

export class DialFaults {
  readonly #at: string
  readonly #host: string
  readonly #timeoutMs: number
  #first: unknown

  constructor(target: Target, timeoutMs: number) {
    this.#at = formatMeshAddress(target)
    this.#host = target.host
    this.#timeoutMs = timeoutMs
  }

  /** What ended the connection; only the first matters. */
  note(error: unknown): void {
    this.#first ??= error
  }

  of(reason: Refusal | RpcFault, text: string, facts: Facts = {}): RpcError {
    return new RpcError(reason, text, { target: this.#at, ...facts })
  }

  late(): RpcError {
    return this.of('no-answer', `connection to ${this.#at} timed out after ${this.#timeoutMs / 1000} s; `
      + 'check the address, and that no firewall drops TCP traffic to that port', { hasTimedOut: true })
  }

  /** The host has accepted the connection, so no firewall is in the way. */
  stalled(): RpcError {
    return this.of('no-answer', `connection to ${this.#at} timed out after ${this.#timeoutMs / 1000} s, although it `
      + 'was accepted; check the daemon and the load of that host, and the MTU of the path',
    { hasTimedOut: true, isAccepted: true })
  }

  cancelled(): RpcError {
    return this.of('cancelled', `connection to ${this.#at} was cancelled`)
  }

  stranger(what: string): RpcError {
    return this.of('not-a-tapmesh',
      `${this.#at} did not respond as a tapmesh cluster node (${what}); check the address and port`)
  }

  /** The connection ended while something was expected of `member`. */
  silent(member: string): RpcError {
    if (this.#first instanceof RpcError) return this.#first
    return this.of('no-answer',
      `${member} closed the connection without a response; check that node's log`, { isAccepted: true })
  }

  unclear(member: string): RpcError {
    return this.of('bad-answer', `invalid response from ${member}; run the same tapmesh version on all nodes`)
  }

  /** There never was a TLS connection. */
  ofConnection(error: unknown): RpcError {
    if (error instanceof RpcError) return error
    // A host name is tried at each of its addresses. A refusal tells more than a family without a route.
    const attempts = (error instanceof AggregateError ? error.errors : [error]) as Attempt[]
    const { address = this.#host, code = 'unknown' } = attempts.find(one => one.code === 'ECONNREFUSED') ?? attempts[0]!
    if (code === 'ECONNREFUSED') {
      return this.of('unreachable', `connection to ${this.#at} refused: no cluster node is listening there, or a `
        + `firewall rejects the connection; check the address and port${isIPv6(address) ? IPV4_ONLY_HINT : ''}`,
      { isRefused: true })
    }
    if (code === 'ETIMEDOUT') return this.late()
    if (NO_WAY.includes(code)) {
      return this.of('unreachable',
        `no route to ${this.#at} (${code}); check the address and this host's routing table`)
    }
    if (NO_NAME.includes(code)) {
      return this.of('unreachable', `cannot resolve host "${this.#host}" (${code}); specify an IP address`)
    }
    if (code === 'ECONNRESET' || code === 'EPIPE') {
      return this.stranger('connection closed by peer, which can also mean that the node is overloaded')
    }
    return this.stranger(code)
  }
}
