// tapmesh host plan: what tapmesh has put on this host, why, and what differs.
import type { Command } from 'commander'
import { plural, printableLine } from '../../../base/text.ts'
import type { HostObjectView, HostPlanView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { addViewOptions, type ViewOptions, viewPrinter } from '../output.ts'
import { addExample } from '../words.ts'

const MARKS = { ok: ' ', differs: '+', obsolete: '-' } as const
const KIND_COLUMN = 10

export function define(command: Command): void {
  command.description('Display the devices, addresses, routes, routing rules, sysctls and nftables tables that tapmesh '
    + 'keeps on this host, and the purpose of each. "+" marks what is missing or was changed, and "-" what is to be '
    + 'removed. The daemon applies such differences at once, so one that stays has an error, which is shown. The command '
    + 'changes nothing. To see the rules of a table, run `nft list table FAMILY NAME`.')
  addViewOptions(command, '{{len .objects}}')
  command.action(async (options: ViewOptions) => {
    const show = viewPrinter(options, planText)
    show(await clientOf(command).hostPlan())
  })
  addExample(command, 'tapmesh host plan')
}

export function planText({ objects: all, waiting }: HostPlanView): string {
  // One cause often blocks many objects.
  const objects = all.map((one, n) =>
    all.findIndex(({ error }) => error === one.error) === n ? one : { ...one, error: null }
  )
  const sections = [...Map.groupBy(objects, ({ feature }) => feature)].map(([feature, own]) =>
    [feature,
      ...[...Map.groupBy(own, ({ why }) => why)].flatMap(([why, group]) => [`  # ${why}`, ...group.flatMap(linesOf)])]
      .map(printableLine).join('\n')
  )
  const differences = objects.filter(({ state }) => state !== 'ok').length
  const summary = [
    differences === 0 ? 'The host matches the plan.'
      : `The host has ${plural(differences, 'difference')} from the plan.`,
    ...waiting.length === 0 ? [] : [`The daemon is starting, and has no plan yet for: ${waiting.join(', ')}.`],
  ]
  return [...sections, summary.join('\n')].join('\n\n')
}

function linesOf({ error, kind, name, state }: HostObjectView): string[] {
  const line = `${MARKS[state]} ${kind.padEnd(KIND_COLUMN)}${name}`
  return error === null ? [line] : [line, `  ${'error:'.padEnd(KIND_COLUMN)}${error}`]
}
