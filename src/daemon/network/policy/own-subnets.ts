// The subnets whose addresses tapmesh assigns on this node: those of its networks, and of its gateway network.
import { IpAddress, parseIpPrefix, type Prefix } from '../../../base/ip.ts'
import type { NodeState } from '../../store/node-state.ts'
import { gateway6Of } from '../networks/gateway-subnet.ts'

export function ownSubnets({ networks, wayOut }: Pick<NodeState, 'networks' | 'wayOut'>): string[] {
  return [
    ...networks.list().flatMap(({ subnet, subnet6 }) => [subnet, subnet6 ?? []].flat()),
    ...wayOut === null ? [] : [wayOut.subnet, gateway6Of(wayOut).subnet],
  ]
}

export class OwnSubnets {
  readonly #state: NodeState
  #subnets: Prefix[] | null = null

  constructor(state: NodeState) {
    this.#state = state
    state.networks.watch(() => {
      this.#subnets = null
    })
    state.watch('wayOut', () => {
      this.#subnets = null
    })
  }

  contains(text: string): boolean {
    const address = IpAddress.tryParse(text)!
    const { networks, wayOut } = this.#state
    this.#subnets ??= ownSubnets({ networks, wayOut: wayOut?.isIdle ? null : wayOut }).map(subnet =>
      parseIpPrefix(subnet)
    )
    return this.#subnets.some(subnet => subnet.contains(address))
  }
}
