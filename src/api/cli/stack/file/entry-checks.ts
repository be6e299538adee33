// The daemon reports one problem for each service. So a dry run checks its constraints and templates one by one, with
// their lines, and asks the daemon about the rest.
import { parseConstraint, storedConstraint } from '../../../../cluster/services/spec/constraints.ts'
import type { TaskMount } from '../../../../cluster/services/spec/mounts.ts'
import { fillPlaceholders } from '../../../../cluster/services/spec/placeholders.ts'
import { sampleContext } from '../../../../cluster/services/spec/template-context.ts'
import type { ServiceCreate } from '../../../client.ts'
import type { Path } from './mistake.ts'

/** @param read returns undefined if the check at this path below the service is refused */
export function withValidEntries<T extends ServiceCreate & { name: string }>(service: T,
  read: (path: Path, check: () => unknown) => unknown): T {
  const { constraints, env, hostname, labels = {}, mounts, name } = service
  const context = sampleContext(name, labels)
  const canFill = (path: Path, fields: Partial<Parameters<typeof fillPlaceholders>[0]>): boolean =>
    read(path, () => fillPlaceholders({ env: [], ...fields }, context)) !== undefined
  return {
    ...service,
    constraints: constraints?.filter((text, n) =>
      read(['deploy', 'placement', 'constraints', n], () => parseConstraint(storedConstraint(text))) !== undefined),
    env: env?.filter(entry => canFill(['environment'], { env: [entry] })),
    hostname: canFill(['hostname'], { hostname: hostname ?? undefined }) ? hostname : undefined,
    mounts: mounts?.filter(mount => canFill(['volumes'], { mounts: [mount as TaskMount] })),
  }
}
