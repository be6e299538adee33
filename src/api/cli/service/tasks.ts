// The tasks of services as `service ps` and `node ps` list them.
import { plural } from '../../../base/text.ts'
import type { ServiceTaskView } from '../../client.ts'
import { beginning, exactly, type Listing, type ListOptions } from '../listing.ts'
import { agoText, shortId } from '../../values/text.ts'
import { errorText, imageText, portsText, stateWord } from './text.ts'

/** `isOlder`: the slot has a newer task, which stands above it. */
type TaskRow = ServiceTaskView & { isOlder: boolean }

/** Docker's. */
const COLUMNS = ['ID', 'Name', 'Image', 'Node', 'DesiredState', 'CurrentState', 'Error', 'Ports']

export const SERVICE_TASKS: Listing<TaskRow> = {
  columns: {
    ID: { heading: 'ID', of: ({ id }, { isWhole }) => isWhole ? id : shortId(id) },
    Name: { heading: 'NAME',
      of: ({ name, isOlder }, { isCell }) => isOlder && isCell ? ` \\_ ${name}` : name },
    Image: { heading: 'IMAGE', 
      of: ({ command, image = null }: Partial<TaskRow>, { isWhole }) => isWhole && image !== null ? image : imageText(command ?? []) },
    Node: { heading: 'NODE', of: ({ node }) => node?.name ?? '' },
    DesiredState: { heading: 'DESIRED STATE', of: ({ desired }) => stateWord(desired) },
    CurrentState: { heading: 'CURRENT STATE',
      of: (task, { nowMs }) => `${stateText(task)} ${agoText(task.stateAt, nowMs)}` },
    Error: { heading: 'ERROR', of: ({ error }, { isCell, isWhole, room }) =>
      errorText(error, isWhole || (isCell && room !== undefined)) },
    Ports: { heading: 'PORTS', of: ({ ports }) => portsText(ports) },
    Addresses: { heading: 'ADDRESSES', of: ({ addresses = [] }: Partial<TaskRow>) =>
      addresses.map(({ address }) => address).join(', ') },
    Addresses6: { heading: 'IPV6 ADDRESSES', of: ({ addresses = [] }: Partial<TaskRow>) =>
      addresses.flatMap(({ address6 }) => address6 ?? []).join(', ') },
  },
  table: COLUMNS,
  terminal: { columns: [...COLUMNS, 'Addresses', 'Addresses6'], spare: ['Addresses6', 'Addresses'],
    optional: ['Addresses6'] },
  quiet: 'ID',
  filters: {
    id: beginning(({ id }) => id),
    name: beginning(({ name }) => name),
    node: beginning(({ node }) => node?.name ?? '', ({ node }) => node?.id ?? ''),
    'desired-state': exactly(({ desired }) => desired, ['running', 'shutdown']),
  },
}

/**
 * Rows for tasks of which those of a slot stand side by side, the newest first. A slot that waits
 * has no id that -q could print.
 */
export function taskRows(tasks: readonly ServiceTaskView[], { quiet }: ListOptions): TaskRow[] {
  return tasks.map((task, n) => ({ ...task, isOlder: isSlotOf(task, tasks[n - 1]) }))
    .filter(({ id }) => quiet !== true || id !== '')
}

/** "Running"; "Draining, 3 flows" */
function stateText({ flows, state }: ServiceTaskView): string {
  return flows === null ? stateWord(state) : `${stateWord(state)}, ${plural(flows, 'flow')}`
}

function isSlotOf(task: ServiceTaskView, before: ServiceTaskView | undefined): boolean {
  return before?.service === task.service && before.slot === task.slot
}
