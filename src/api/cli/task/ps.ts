// tapmesh ps: the tasks of this host.
import type { Command } from 'commander'
import { CONTAINER_NETWORK_PREFIX } from '../../../cluster/networks/container-network.ts'
import { HOST_NETWORK } from '../../../cluster/networks/host-network.ts'
import type { TaskView } from '../../client.ts'
import { isRunning, ownStatusOf, phaseIn, STATUSES, statusOf, statusText } from '../../values/task-status.ts'
import { clientOf } from '../connect.ts'
import {
  addListOptions, beginning, exactly, labelled, type Listing, type ListOptions, part, printList,
} from '../listing.ts'
import { imageText, portsText } from '../service/text.ts'
import { cut, elapsedText, labelsText, shortId } from '../../values/text.ts'
import { addExample } from '../words.ts'

/** Docker cuts commands to this many characters. */
const COMMAND_LENGTH_MAX = 20
const CELL_ADDRESSES_MAX = 8

/** Docker's, but that names stand second and addresses last, as in the table that scripts read. */
const COLUMNS = ['ID', 'Names', 'Command', 'RunningFor', 'Status', 'Ports', 'Netns', 'Addresses', 'Addresses6']

export const LISTING: Listing<TaskView> = {
  columns: {
    ID: { heading: 'ID', of: ({ id }, { isWhole }) => isWhole ? id : shortId(id) },
    Names: { heading: 'NAME', of: ({ name }) => name },
    Image: { heading: 'IMAGE', of: ({ command, image = null }: Partial<TaskView>) => image ?? imageText(command ?? []) },
    Command: { heading: 'COMMAND',
      of: ({ command }, { isCell, isWhole, room }) => commandText(command, isWhole, isCell && room !== undefined) },
    CreatedAt: { heading: 'CREATED AT', of: ({ createdAt }) => createdAt },
    RunningFor: { heading: 'CREATED',
      of: ({ createdAt }, { nowMs }) => `${elapsedText(createdAt, nowMs)} ago` },
    Status: { heading: 'STATUS', of: (task, { isWhole, nowMs }) => statusText(task, nowMs, isWhole) },
    // A daemon from before an upgrade does not tell of any.
    Ports: { heading: 'PORTS', of: ({ ports = [] }: Partial<TaskView>) => portsText(ports, '') },
    Mounts: { heading: 'MOUNTS', of: task => mountsIn(task).map(({ name, source }) => name ?? source).join(',') },
    Labels: { heading: 'LABELS', of: ({ labels }) => labelsText(labels) },
    State: { heading: 'STATE', of: ownStatusOf },
    Netns: { heading: 'NETNS', of: ({ hostNetwork, netns }) => hostNetwork === true ? HOST_NETWORK : netns },
    Networks: { heading: 'NETWORKS', of: task => networksOf(task).join(',') },
    Addresses: { heading: 'ADDRESSES', of: ({ endpoints }, look) =>
      addressesText(endpoints.map(({ address, prefix }) => `${address}/${prefix}`), look) },
    Addresses6: { heading: 'IPV6 ADDRESSES', of: ({ endpoints }, look) => addressesText(
      endpoints.flatMap(({ address6, prefix6 }) => address6 === undefined ? [] : `${address6}/${prefix6}`), look) },
  },
  aliases: { Name: 'Names' }, // as all other lists have it; Docker has Names here
  table: ['ID', 'Names', 'Command', 'Status', 'Netns', 'Addresses'],
  // The name of the namespace follows from that of the task, and "Up 5 minutes" says almost the same.
  terminal: { columns: COLUMNS, spare: ['Netns', 'RunningFor', 'Command', 'Addresses6', 'Addresses'], elastic: 'Names',
    optional: ['Addresses6'] },
  quiet: 'ID',
  filters: {
    id: beginning(({ id }) => id),
    label: labelled(({ labels }) => labels),
    name: part(({ name }) => name),
    network: { passes: (task, value) => networksOf(task).includes(value) },
    volume: { passes: (task, value) =>
      mountsIn(task).some(({ name, target }) => name === value || target === value) },
    status: { values: [...STATUSES, 'stopping', 'failed'],
      passes: (task, value) => value === 'failed' ? task.state === value
        : statusOf(task) === value || ownStatusOf(task) === value },
    health: exactly(({ health }) => health?.status ?? 'none', ['starting', 'healthy', 'unhealthy', 'none']),
    exited: { passes: (task, value) => statusOf(task) === 'exited' && String(task.exitCode) === value },
  },
  labels: ({ labels }) => labels,
}

/** Where no task has an image the column would only say what COMMAND says. */
const WITH_IMAGES: Listing<TaskView> = { ...LISTING, terminal: { ...LISTING.terminal!,
  columns: COLUMNS.toSpliced(2, 0, 'Image'), spare: [...LISTING.terminal!.spare, 'Image'] } }

type Options = ListOptions & { all?: boolean }

export function define(command: Command): void {
  command.option('-a, --all', 'include tasks that have exited or failed')
  addListOptions(command, LISTING)
  command.action(async (options: Options) => {
    const all = await clientOf(command).tasks()
    const tasks = isAll(options) ? all : all.filter(isLive)
    printList(tasks.some(({ image }) => image != null) ? WITH_IMAGES : LISTING, tasks, options)
  })
  addExample(command, 'tapmesh ps -a', 'tapmesh rm -f $(tapmesh ps -aq)',
    "tapmesh ps --format '{{.Names}}: {{.Addresses}}'",
    'tapmesh ps -q --filter label=com.docker.swarm.service.name=web')
}

/** Who asks for a state, or for an exit code, is shown those that have it. */
function isAll({ all, filter = [] }: Options): boolean {
  return all === true || filter.some(word => /^(status|exited)=/.test(word))
}

/** A daemon from before an upgrade does not tell of any. Memory has no name. */
function mountsIn({ mounts = [] }: Partial<TaskView>): TaskView['mounts'] {
  return mounts.filter(({ type }) => type !== 'tmpfs')
}

/** One proxy in many networks would otherwise make the column too wide for every row. */
function addressesText(all: readonly string[], { isCell, isWhole }: Readonly<{ isCell: boolean; isWhole: boolean }>): string {
  return isCell && !isWhole && all.length > CELL_ADDRESSES_MAX ? `${all[0]} and ${all.length - 1} more` : all.join(', ')
}

function networksOf({ endpoints, hostNetwork, networkContainer }: TaskView): string[] {
  if (networkContainer !== undefined) return [CONTAINER_NETWORK_PREFIX + networkContainer]
  return hostNetwork === true ? [HOST_NETWORK] : endpoints.map(({ network }) => network)
}

/** Whether `ps` shows it without -a. */
function isLive(task: TaskView): boolean {
  return isRunning(task) || phaseIn(task) === 'starting'
}

/** "ping 10.0.1.2" in quotes, cut unless it is to be whole; arguments with blanks have quotes of their own. */
function commandText([program = '', ...words]: readonly string[], isWhole: boolean, isQuoted: boolean): string {
  const text = [program, ...words.map(word => isQuoted && word.includes(' ') ? `'${word}'` : word)].join(' ')
  return text === '' ? '' : `"${isWhole ? text : cut(text, COMMAND_LENGTH_MAX)}"`
}
