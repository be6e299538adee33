// tapmesh policy create: prints the ID of the policy.
import type { Command } from 'commander'
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { hasSameTargets, withRules } from '../../../cluster/policy/rules.ts'
import type { Direction, PolicySpec } from '../../../cluster/policy/spec.ts'
import { targetText } from '../../../cluster/policy/syntax.ts'
import type { Client, PolicyChanged } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { labelsOf } from '../../values/words.ts'
import { addExample, collect } from '../words.ts'
import { addPolicyTopics } from './help.ts'
import { addRuleOptions, completed, FLAGS } from './rules.ts'
import { changePolicy, report } from './write.ts'

type Options = { append?: boolean; audit?: boolean; label?: string[] }

export function define(command: Command): void {
  command
    .description('Create a network policy and print its ID. Run this on a manager. It returns when the reachable nodes '
      + 'have applied the policy, which also ends open connections that are no longer allowed.')
    .argument('<name>', 'policy name')
  const ruleOptions = addRuleOptions(command)
  command
    .option('--audit', 'only report what would be denied: see `tapmesh policy suggest`')
    .option('--append', 'if the policy exists with the same targets, add the rules that it lacks and keep its mode')
    .option('-l, --label <key=value>', 'set a label on the policy (repeatable)', collect)
    .action(async (name: string, { append = false, audit = false, label = [] }: Options) => {
      const { direction, rules, targets } = ruleOptions()
      if (targets.length === 0) {
        throw new UsageError(`specify the tasks to restrict with ${FLAGS[direction].targets}, such as `
          + `${FLAGS[direction].targets} service=db`)
      }
      const spec = { name, labels: labelsOf(label), targets, [direction]: rules.map(completed), audit }
      const client = clientOf(command)
      const created = await (append ? createOrAppend(client, spec, direction) : client.createPolicy(spec))
      report(created)
      print(created.policy.id)
    })
  addPolicyTopics(command, 'How policies combine', 'Selectors', 'Ports')
  addExample(command, 'tapmesh policy create db --to service=db --from service=api --port 5432/tcp',
    'tapmesh policy create web --to service=web --from network=ingress --port 80 --or --from stack=monitor --port 9100',
    'tapmesh policy create closed --to stack=shop --audit',
    'tapmesh policy create api-out --egress --from service=api --to cidr=0.0.0.0/0,except=10.0.0.0/8 --port 443')
}

async function createOrAppend(client: Client, spec: PolicySpec, direction: Direction): Promise<PolicyChanged> {
  const existing = (await client.policies()).find(({ name }) => name === spec.name)
  if (existing === undefined) return client.createPolicy(spec)
  const changed = await changePolicy(client, existing.id, old => {
    if (!hasSameTargets(old, spec)) {
      throw new ConflictError(`policy "${old.name}" already exists and selects other tasks `
        + `(${old.targets.map(targetText).join(' ')}); choose another name`)
    }
    return { ...old, labels: { ...old.labels, ...spec.labels }, [direction]: withRules(old[direction] ?? [], spec[direction]!) }
  })
  if (changed.policy.spec.audit && !spec.audit) {
    complain(`policy ${spec.name} stays in audit mode; run \`tapmesh policy update --enforce ${spec.name}\``)
  }
  return changed
}
