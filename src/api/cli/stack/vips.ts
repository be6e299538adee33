// The chosen VIPs of a stack. Swarm and earlier releases ignore `ipv4_address`, so one that cannot apply is a warning.
import { FEATURES } from '../../../cluster/features/level.ts'
import type { NamedService, Planned } from './file/plan.ts'

export function choosesVip({ networks = [] }: NamedService): boolean {
  return networks.some(({ address, address6 }) => (address ?? address6) !== undefined)
}

/** The daemon of an earlier release would refuse the fields. @param level of the cluster */
export function vipsAtLevel(level: number, body: NamedService): { body: NamedService; warnings: string[] } {
  if (level >= FEATURES.chosenVips || !choosesVip(body)) return { body, warnings: [] }
  return {
    body: { ...body, networks: body.networks!.map(({ aliases, network }) => ({ network, aliases })) },
    warnings: [`ignored until the cluster has feature level ${FEATURES.chosenVips}: ipv4_address and ipv6_address; `
      + 'run `tapmesh cluster feature-level` to see the nodes to upgrade'],
  }
}

/**
 * Any service that is written takes the next free addresses, which a later one may have chosen. So new services that
 * choose one come first, to be created together, and then the existing ones.
 */
export function inVipOrder(services: readonly Planned<NamedService>[],
  before: ReadonlyMap<string, unknown>): Planned<NamedService>[] {
  const rank = ({ body }: Planned<NamedService>): number => !choosesVip(body) ? 2 : Number(before.has(body.name))
  return services.toSorted((a, b) => rank(a) - rank(b))
}
