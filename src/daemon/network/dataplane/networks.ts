// Translates the networks of this node into the overlay's Network values. Their MTU also depends on the underlay.
import { drain } from '../../../base/watched-map.ts'
import { INGRESS_SUBNET6 } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { Forwarding } from '../../../overlay/forwarding/forwarding.ts'
import type { Network } from '../../../overlay/forwarding/values.ts'
import type { NodeState } from '../../store/node-state.ts'
import { mtuInUse } from '../endpoints/mtu.ts'
import { hasIpv6Vteps } from './families.ts'

export class NetworkValues {
  readonly #state: NodeState
  readonly #forwarding: Forwarding
  readonly #stale = new Set<string>()
  #underlayMtu = 0
  #underlayAddress = ''

  constructor(state: NodeState, forwarding: Forwarding) {
    this.#state = state
    this.#forwarding = forwarding
    state.networks.watch(id => this.#stale.add(id))
    state.watch('link', () => this.#touchAll())
    state.watch('pathMtu', () => this.#touchAll())
    state.watch('hasIpv6Nodes', () => this.#touchAll())
    state.vteps.watch(() => this.#touchAll())
  }

  update(underlayMtu: number, underlayAddress = ''): void {
    if (underlayMtu !== this.#underlayMtu || underlayAddress !== this.#underlayAddress) this.#touchAll()
    this.#underlayAddress = underlayAddress
    this.#underlayMtu = underlayMtu
    for (const id of drain(this.#stale)) this.#forwarding.networks.put(id, this.#networkOf(id))
  }

  #touchAll(): void {
    for (const id of this.#forwarding.networks.keys()) this.#stale.add(id)
  }

  #networkOf(id: string): Network | undefined {
    const { link, networks, pathMtu } = this.#state
    const network = networks.get(id)
    if (network === undefined) return undefined
    const { encrypted: isEncrypted = false, gateway, scope, subnet, vni } = network
    const isIngress = vni === VNI_INGRESS
    const isIpv6 = hasIpv6Vteps(this.#state, this.#underlayAddress, network)
    return { vni, mtu: mtuInUse(network, this.#underlayMtu, pathMtu, isIpv6), subnet,
      subnet6: isIngress ? INGRESS_SUBNET6 : network.subnet6, gateway, isIngress, isEncrypted,
      isStrict: link !== null && scope === 'swarm' }
  }
}
