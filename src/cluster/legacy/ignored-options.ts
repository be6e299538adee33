// Level 3 ignores devices and host-gateway in stack files and in the Docker API, with a warning. What it deploys must
// still deploy during an upgrade, so those two routes keep doing that until the cluster has level 4.
import { FEATURES } from '../features/level.ts'
import { isHostGateway } from '../services/spec/task-options.ts'

type Request = Readonly<{ devices?: string[] | undefined; hosts?: string[] | undefined }>

export function newerOptionsIn({ devices = [], hosts = [] }: Request): string[] {
  return [...(devices.length > 0 ? ['devices'] : []), ...(hosts.some(isHostGateway) ? ['host-gateway'] : [])]
}

/** @param level of the cluster */
export function atLevel<T extends Request>(level: number, request: T): { request: T; warnings: string[] } {
  const names = newerOptionsIn(request)
  if (level >= FEATURES.serviceFields || names.length === 0) return { request, warnings: [] }
  return {
    request: { ...request, devices: undefined, hosts: request.hosts?.filter(entry => !isHostGateway(entry)) },
    warnings: [`ignored until the cluster has feature level ${FEATURES.serviceFields}: ${names.join(', ')}; `
      + 'run `tapmesh cluster feature-level` to see the nodes to upgrade'],
  }
}
