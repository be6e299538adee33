// tapmesh cluster watch: every change of members and tables as it reaches this node.
import type { Command } from 'commander'
import { jsonText } from '../../../base/text.ts'
import type { ClusterChangeView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { type ViewOptions, viewPrinter } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .option('--format <format>', '"json" (one object per line), or a Go template such as \'{{.name}}\'')
    .option('--json', 'same as --format json')
    .action(async ({ format, json }: ViewOptions) => {
      const show = viewPrinter({ format: json === true ? 'json' : format }, eventText)
      for await (const { at, what, change, name, detail } of clientOf(command).watchCluster()) {
        show({ at, what, change, name, detail })
      }
    })
  addExample(command, 'tapmesh cluster watch')
}

function eventText({ at, what, change, name, detail }: ClusterChangeView): string {
  return `${at} ${what} ${change} ${name} ${jsonText(detail)}`
}
