// The addresses that nodes substitute for those of outside clients: the ingress subnet, and the address of each host
// that routes into an exposed network. A cidr= selector must not take such a client for a trusted peer.
import { parseIpPrefix, type Prefix } from '../../../base/ip.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { AddressSelector } from '../../../cluster/policy/spec.ts'
import { matchesTranslatedClients } from '../../../cluster/policy/translated.ts'
import type { NodeState } from '../../store/node-state.ts'
import { watchRows } from '../directory/sources.ts'
import { hostPrefix } from '../endpoints/destinations.ts'

type Router = Readonly<{ network: string; address: string }>

export class TranslatingAddresses {
  readonly #state: NodeState
  /** By the key of the host's endpoint row. */
  readonly #announced = new Map<string, Router>()

  constructor(state: NodeState, onChange: () => void) {
    this.#state = state
    state.networks.watch((_, after, before) => {
      if (after?.subnet !== before?.subnet || after?.subnet6 !== before?.subnet6) onChange()
    })
    state.exposures.watch((_, after, before) => {
      if (after?.route === true || before?.route === true) onChange()
    })
    watchRows(state, ({ endpoints }) => endpoints, (key, row) => {
      if (row?.route === true) this.#announced.set(key, row)
      else if (!this.#announced.delete(key)) return
      onChange()
    })
  }

  /** What the selector must not match. One for exactly the address of a routing host means that host. */
  exceptionsFor(selector: AddressSelector): Prefix[] {
    if (matchesTranslatedClients(selector)) return []
    const { exposures, networks } = this.#state
    const ingress = networks.list().filter(({ vni }) => vni === VNI_INGRESS).map(({ subnet }) => subnet)
    const routers = [...this.#announced.values(), ...exposures.list().filter(({ route }) => route)]
      .flatMap(({ address, network: id }) => {
        const network = networks.get(id)
        return [address, (network && ipv6Of(network, address)) ?? []].flat().map(hostPrefix)
      })
    const named = String(parseIpPrefix(selector.cidr))
    return [...ingress, ...new Set(routers.filter(router => router !== named))].map(cidr => parseIpPrefix(cidr))
  }
}
