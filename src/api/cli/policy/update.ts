// tapmesh policy update: prints the name of each policy that it changed.
import { type Command, Option } from 'commander'
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { plural } from '../../../base/text.ts'
import { withRules } from '../../../cluster/policy/rules.ts'
import { POLICY_LIST_MAX, type PolicyRule, type PolicySpec } from '../../../cluster/policy/spec.ts'
import { clientOf } from '../connect.ts'
import { addHelpSection } from '../help.ts'
import { print } from '../output.ts'
import { labelsOf, wholeNumber } from '../../values/words.ts'
import { addExample, collect } from '../words.ts'
import { addRuleOptions, completed, FLAGS, type RuleOptions } from './rules.ts'
import { changePolicy, report } from './write.ts'

type Options = {
  append?: boolean
  audit?: boolean
  enforce?: boolean
  labelAdd?: string[]
  labelRm?: string[]
  ruleRm?: string[]
}

export function define(command: Command): void {
  command
    .description('Update one or more network policies, in the given order, and stop at the first failure. Removing a '
      + 'permission ends the connections that it allowed. Tasks are not restarted.')
    .argument('<name...>', 'policy names or IDs')
  const ruleOptions = addRuleOptions(command)
  command
    .option('--append', 'add the specified rules instead of replacing the existing ones')
    .option('--rule-rm <n>', 'remove a rule by its number in `tapmesh policy inspect --pretty`, or "all" (repeatable)', collect)
    .option('--audit', 'stop enforcing, and only report what would be denied')
    .addOption(new Option('--enforce', 'leave audit mode').conflicts('audit'))
    .option('--label-add <key=value>', 'add or update a label (repeatable)', collect)
    .option('--label-rm <key>', 'remove a label (repeatable)', collect)
    .action(async (names: string[], options: Options) => {
      const given = ruleOptions()
      checkOptions(given, options)
      for (const name of names) {
        report(await changePolicy(clientOf(command), name, spec => updated(spec, given, options)))
        print(name)
      }
    })
  addHelpSection(command, 'Changing rules', `
--to replaces the targets, and --from and --port replace the ingress rules.
With --egress, --from replaces the targets, and the other options apply to the
egress rules. If the policy has one rule, the peers or ports that you omit are
kept; otherwise specify both, using "any" where needed. See
"tapmesh policy create --help" for selectors and ports.`)
  addExample(command, 'tapmesh policy update --enforce db', 'tapmesh policy update db --port 5432 --port 6432',
    'tapmesh policy update db --append --from service=backup --port 5432', 'tapmesh policy update db --rule-rm 2')
}

function checkOptions({ direction, rules, targets }: RuleOptions, options: Options): void {
  const { append, audit, enforce, labelAdd, labelRm, ruleRm } = options
  const flags = FLAGS[direction]
  if (append === true && (rules.length === 0 || targets.length > 0)) {
    throw new UsageError(`--append adds rules: specify ${flags.peers} or --port, and no ${flags.targets}`)
  }
  if (ruleRm !== undefined && rules.length > 0 && append !== true) {
    throw new UsageError(`${flags.peers} and --port replace all rules; to combine them with --rule-rm, add --append`)
  }
  if (rules.length + targets.length === 0 && [audit, enforce, labelAdd, labelRm, ruleRm].every(one => one === undefined)) {
    throw new UsageError('nothing to update; specify --to, --from, --port, --rule-rm, --audit, --enforce or a label')
  }
}

function updated(spec: PolicySpec, given: RuleOptions, options: Options): PolicySpec {
  const { append = false, audit, enforce, labelAdd = [], labelRm = [], ruleRm = [] } = options
  const { direction, rules, targets } = given
  // A forgotten --egress must not turn the peers into the targets.
  if (spec[direction] === undefined && rules.length + targets.length + ruleRm.length > 0 && !append) {
    throw new ConflictError(`policy "${spec.name}" does not restrict ${direction}; `
      + `${direction === 'egress' ? 'omit' : 'add'} --egress, or use --append to add ${direction} rules`)
  }
  const unknown = labelRm.find(key => !Object.hasOwn(spec.labels, key))
  if (unknown !== undefined) throw new ConflictError(`policy "${spec.name}" has no label "${unknown}"`)
  const labels = Object.entries(spec.labels).filter(([key]) => !labelRm.includes(key))
  const kept = withoutRules(spec, given, ruleRm)
  return {
    ...spec, audit: audit ?? (spec.audit && enforce !== true), labels: { ...Object.fromEntries(labels), ...labelsOf(labelAdd) },
    ...targets.length > 0 && { targets },
    ...rules.length + ruleRm.length > 0
      && { [direction]: append || rules.length === 0 ? withRules(kept, rules.map(completed)) : replaced(spec, given) },
  }
}

function withoutRules(spec: PolicySpec, { direction }: RuleOptions, words: readonly string[]): PolicyRule[] {
  const rules = spec[direction] ?? []
  const numbers = words.filter(word => word !== 'all').map(wholeNumber('--rule-rm', 1, POLICY_LIST_MAX))
  const unknown = numbers.find(number => number > rules.length)
  if (unknown !== undefined) {
    throw new ConflictError(`policy "${spec.name}" has ${plural(rules.length, `${direction} rule`)}, so there is no rule ${unknown}`)
  }
  return words.includes('all') ? [] : rules.filter((_, n) => !numbers.includes(n + 1))
}

/** An omitted option never turns into "any". */
function replaced(spec: PolicySpec, { direction, rules }: RuleOptions): PolicyRule[] {
  const before = spec[direction] ?? []
  return rules.map(rule => {
    const { peers, ports } = before.length === 1 && rules.length === 1 ? { ...before[0], ...rule } : rule
    if (peers !== undefined && ports !== undefined) return { peers, ports }
    const cause = before.length === 0 ? `policy "${spec.name}" has no ${direction} rule to take the omitted option from`
      : `this replaces the ${plural(before.length, `${direction} rule`)} of policy "${spec.name}"`
    throw new UsageError(`${cause}; give each new rule both ${FLAGS[direction].peers} and --port, `
      + 'which may be "any", or use --append')
  })
}
