// tapmesh policy ls
import type { Command } from 'commander'
import type { Direction } from '../../../cluster/policy/spec.ts'
import { STACK_LABEL } from '../../../cluster/services/spec/stack-label.ts'
import type { PolicyView } from '../../client.ts'
import { beginning, defineList, exactly, labelled, type Listing, type Shown } from '../listing.ts'
import { agoText, cut, labelsText, shortId } from '../../values/text.ts'
import { addExample } from '../words.ts'
import { modeOf, MODES, rulesText, targetsText } from './text.ts'

const CELL_LENGTH_MAX = 48
const TABLE = ['ID', 'Name', 'Mode', 'Targets', 'Tasks', 'Ingress', 'Egress']

/** A terminal gets the whole text, wrapped. */
const fitted = (text: string, { isCell, isWhole, room }: Shown): string =>
  isCell && !isWhole && room === undefined ? cut(text, CELL_LENGTH_MAX) : text
const rules = (direction: Direction) => ({ spec }: PolicyView, shown: Shown): string => fitted(rulesText(spec, direction), shown)

const LISTING: Listing<PolicyView> = {
  columns: {
    ID: { heading: 'ID', of: ({ id }, { isWhole }) => isWhole ? id : shortId(id) },
    Name: { heading: 'NAME', of: ({ name }) => name },
    Mode: { heading: 'MODE', of: ({ spec }) => modeOf(spec) },
    Targets: { heading: 'TARGETS', of: ({ spec }, shown) => fitted(targetsText(spec), shown) },
    Tasks: { heading: 'TASKS', of: ({ tasks }) => String(tasks) },
    Ingress: { heading: 'INGRESS', of: rules('ingress') },
    Egress: { heading: 'EGRESS', of: rules('egress') },
    CreatedAt: { heading: 'CREATED', of: ({ createdAt }, { nowMs }) => agoText(createdAt, nowMs) },
    UpdatedAt: { heading: 'UPDATED', of: ({ updatedAt }, { nowMs }) => agoText(updatedAt, nowMs) },
    Labels: { heading: 'LABELS', of: ({ spec }) => labelsText(spec.labels) },
  },
  table: TABLE,
  terminal: { columns: TABLE, spare: ['ID'] },
  quiet: 'ID',
  filters: {
    id: beginning(({ id }) => id),
    name: beginning(({ name }) => name),
    mode: exactly(({ spec }) => modeOf(spec), MODES),
    stack: exactly(({ spec }) => spec.labels[STACK_LABEL] ?? ''),
    label: labelled(({ spec }) => spec.labels),
  },
  labels: ({ spec }) => spec.labels,
}

export function define(command: Command): void {
  command.description('List network policies. INGRESS and EGRESS show what a policy allows, and are empty for a direction '
    + 'that it does not restrict. Networks created with --default-deny restrict their tasks without a policy.')
  defineList(command, LISTING, client => client.policies())
  addExample(command, 'tapmesh policy ls', 'tapmesh policy ls -q --filter mode=audit')
}
