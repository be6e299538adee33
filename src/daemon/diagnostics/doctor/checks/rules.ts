// What the reconciler has failed to put on the host, unless another check reports it.
import { messageOf } from '../../../../base/errors.ts'
import { isInUserNamespace } from '../../../../kernel/namespace/user-namespace.ts'
import type { FeatureName } from '../../../network/host/plan.ts'
import type { Failure } from '../../../network/host/step.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'rules'
/** `status` has the failures of egress, host access and tunnel GSO, and forwarding has its own check. */
const EFFECTS: Readonly<Partial<Record<FeatureName, string>>> = {
  'published ports': 'published ports are unreachable or outdated',
  'cluster ports': 'the tunnel and gossip ports are not protected from tasks',
  'policy': 'network policies cannot be applied, so the selected tasks have no egress',
  'routed pods': 'routed pods lack their routing rules',
}

export const rules: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, failureProblems(parts.reconciler.failures, isInUserNamespace())),
}

/** The first failure of each feature. */
export function failureProblems(failures: readonly Failure[], hasUserNamespace = false): Problem[] {
  const own = failures.filter(({ family, feature }) =>
    feature in EFFECTS && !(feature === 'published ports' && family === 6)
  )
  return [...Map.groupBy(own, ({ feature }) => feature)].map(([feature, [first]]) => ({
    text: `${EFFECTS[feature]}: ${messageOf(first!.error)}`,
    mend: hasUserNamespace && feature === 'published ports' && /not permitted/.test(messageOf(first!.error))
      ? 'this kernel does not let a user namespace rewrite packets; connect to another node, or run this node in a '
        + 'virtual machine or a privileged container'
      : 'tapmesh host plan   # shows what is missing; the daemon retries until the cause is fixed',
  }))
}
