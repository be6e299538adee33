// tapmesh cluster feature-level: which release's features the cluster can use.
import { type Command, Option } from 'commander'
import { HOLD_LEVELS } from '../../../cluster/features/level.ts'
import type { FeatureLevelView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { addViewOptions, type ViewOptions, viewPrinter } from '../output.ts'
import { tableText } from '../table.ts'
import { addExample } from '../words.ts'
import { reportingEndOfVoting } from './voting.ts'

export function define(command: Command): void {
  command
    .description('Display the feature level of the cluster, which is the lowest among its nodes. A feature of a higher '
      + 'level is refused until those nodes are upgraded.')
    .addOption(new Option('--max <level>', 'hold the cluster at the level of an earlier release and convert its '
      + 'services, so that its nodes can join or return; none ends that').choices([...HOLD_LEVELS.map(String), 'none']))
  addViewOptions(command, '{{.level}}')
  command.action(async ({ max, ...options }: ViewOptions & { max?: string }) => {
    const show = viewPrinter(options, textOf)
    const client = clientOf(command)
    const held = HOLD_LEVELS.find(level => String(level) === max) ?? null
    const view = await (max === undefined ? client.featureLevel()
      : reportingEndOfVoting(client, () => client.setFeatureLevel({ max: held })))
    for (const line of view.warnings) complain(line)
    show(view)
  })
  addExample(command, 'tapmesh cluster feature-level', 'tapmesh cluster feature-level --max 4')
}

function textOf({ level, max, nodes }: FeatureLevelView): string {
  const table = tableText(['NODE', 'LEVEL'], nodes.map(node => [node.name, String(node.level)]))
  return `Feature level: ${level}${max === null ? '' : ` (held at ${max})`}\n\n${table}`
}
