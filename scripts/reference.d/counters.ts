// docs/reference/counters.md and drop-reasons.md, from the registry in src/daemon/diagnostics/counters/.
import { counterName } from '../../src/api/metrics/text.ts'
import { COUNTER_GROUPS } from '../../src/daemon/diagnostics/counters/descriptions.ts'
import { DROP_REASONS } from '../../src/daemon/diagnostics/counters/drops.ts'
import { code, escaped, page, sentence, table } from './markdown.ts'

export function countersPage(): string {
  return page('Counters', 'src/daemon/diagnostics/counters/descriptions.ts', [
    'Counters restart at zero with the daemon. `tapmesh status` shows nonzero counters, and `tapmesh status --json`\n'
      + 'shows all. Each is also a [metric](metrics.md). Dropped frames are counted by [reason](drop-reasons.md).',
    'A former name still works, in JSON and as a metric.',
    ...COUNTER_GROUPS.flatMap(({ title, field, counters }) => [
      `## ${title}`,
      `JSON field: ${code(field)}.`,
      table(['Counter', 'Description', 'Metric'], counters.map(({ name, formerName, description, remedy }) => [
        code(name),
        [description, remedy, formerName && `Formerly ${code(formerName)}.`].filter(text => text !== null).join(' '),
        code(counterName(name)),
      ])),
    ]),
  ])
}

export function dropReasonsPage(): string {
  return page('Drop reasons', 'src/daemon/diagnostics/counters/drops.ts', [
    'Each node counts the frames that it drops, by reason. The counts appear in `tapmesh status` (JSON field `drops`)\n'
      + 'and in the metric `tapmesh_dropped_frames_total`. [`tapmesh trace`](cli.md#tapmesh-trace) shows single drops.',
    ...Object.entries(DROP_REASONS).toSorted(([one], [other]) => one < other ? -1 : 1)
      .flatMap(([name, { description, remedy }]) =>
        [`## ${code(name)}`, escaped(`${sentence(description)} ${remedy}`)]),
  ])
}
