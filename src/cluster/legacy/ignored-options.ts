// Options that earlier releases ignore in stack files and in the Docker API, with a warning. What they deploy must
// still deploy during an upgrade, so those two routes keep doing that until the cluster has the option's level.
import { FEATURES } from '../features/level.ts'
import { isHostGateway, type ServiceOptions } from '../services/spec/task-options.ts'

type Request = Readonly<Pick<ServiceOptions, 'devices' | 'envUnset' | 'hosts' | 'openStdin'>>

/** Those that level 3 ignores. */
export function newerOptionsIn({ devices = [], hosts = [] }: Request): string[] {
  return [...(devices.length > 0 ? ['devices'] : []), ...(hosts.some(isHostGateway) ? ['host-gateway'] : [])]
}

/** @param level of the cluster */
export function atLevel<T extends Request>(level: number, wanted: T): { request: T; warnings: string[] } {
  const { envUnset = [], hosts, openStdin } = wanted
  const ignored = [
    { needed: FEATURES.serviceFields, names: newerOptionsIn(wanted),
      instead: { devices: undefined, hosts: hosts?.filter(entry => !isHostGateway(entry)) } },
    { needed: FEATURES.stdinAndUnset,
      names: [...openStdin === true ? ['an open stdin'] : [],
        ...envUnset.length > 0 ? ['variables without a value'] : []],
      instead: { envUnset: undefined, openStdin: undefined } },
  ].filter(({ names, needed }) => level < needed && names.length > 0)
  return {
    request: ignored.reduce((request, { instead }) => ({ ...request, ...instead }), wanted),
    warnings: ignored.map(({ names, needed }) =>
      `ignored until the cluster has feature level ${needed}: ${names.join(', ')}; `
      + 'run `tapmesh cluster feature-level` to see the nodes to upgrade'
    ),
  }
}
