// tapmesh __complete: what may stand at the end of a command line; shells ask it, not people.
import type { Argument, Command, Option } from 'commander'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { STACK_LABEL } from '../../../cluster/services/spec/stack-label.ts'
import { parseTaskName } from '../../../cluster/services/task-names.ts'
import { makeClient, type Client } from '../../client.ts'
import { socketPathOf } from '../connect.ts'
import { print } from '../output.ts'
import { makeProgramFor } from '../program.ts'
import { addExample } from '../words.ts'
import { NO_FILES } from './completion.ts'

export function define(command: Command): void {
  command
    .argument('[words...]', 'arguments after "tapmesh"; the last one is completed')
    .option('--mark-names', `print ${NO_FILES} if nothing fits and file names would not either`)
    .action(async (words: string[], { markNames }: { markNames?: boolean }) => {
      const program = await makeProgramFor(words.slice(0, -1))
      const found = await completionsOf(program, words)
      if (markNames === true && found.length === 0 && takesName(program, words)) return print(NO_FILES)
      print(found.map(({ value, says }) => `${value}\t${says}`).join('\n'))
    })
  addExample(command, 'tapmesh __complete -- network ""')
}

type Candidate = Readonly<{ value: string; says: string }>

/** Whoever presses the Tab key does not wait for longer. */
export const NAMES_TIMEOUT_MS = 1000
/** More names would help nobody, and a shell asks before it shows so many. */
const CANDIDATES_MAX = 512

type Source = (client: Client) => Promise<readonly string[]>

const networks: Source = async client => (await client.networks()).map(({ name }) => name)
const tasks: Source = async client => (await client.tasks()).map(({ name }) => slotName(name))
const nodes: Source = async client => (await client.nodes()).map(({ name }) => name)
const nodesOrAll: Source = async client => ['all', ...await nodes(client).catch(() => [])]
const services: Source = async client => (await client.services()).map(({ name }) => name)
const secrets: Source = async client => (await client.secrets()).map(({ name }) => name)
const configs: Source = async client => (await client.configs()).map(({ name }) => name)
const volumes: Source = async client => (await client.volumes()).map(({ name }) => name)
const images: Source = async client => (await client.images()).flatMap(({ names }) => names)
const policies: Source = async client => (await client.policies()).map(({ name }) => name)
const stacks: Source = async client =>
  [...new Set((await client.services()).flatMap(({ spec }) => spec.labels[STACK_LABEL] ?? []))]
const selectors: Source = async client => ['any', ...(await Promise.all(
  Object.entries({ service: services, stack: stacks, network: networks })
    .map(async ([key, source]) => (await source(client)).map(name => `${key}=${name}`)))).flat()]
const dnsNames: Source = async client => (await client.dnsNames()).map(({ name }) => name)
const serviceTasks: Source = async client =>
  (await dnsNames(client)).filter(name => parseTaskName(name) !== null).map(slotName)
const networkTasks: Source = async client =>
  (await client.fdbEntries()).flatMap(({ network, task }) => task === null || network === INGRESS_NETWORK ? [] : task)
const faults: Source = async client => (await client.faults()).map(({ id }) => id)
const vteps: Source = async client => (await client.vteps()).map(({ address }) => address)
/** Outside a cluster, some of the sources fail. */
const anyOf = (...sources: Source[]): Source => async client =>
  (await Promise.all(sources.map(source => source(client).catch(() => [])))).flat()
const destinations = anyOf(networkTasks, services, nodes)
const prefixed = (key: string, source: Source): Source => async client => (await source(client)).map(name => `${key}=${name}`)
const flowFilters = anyOf(...Object.entries<Source>({
  from: destinations, to: destinations, stack: stacks, node: nodes, network: networks, policy: policies,
  protocol: async () => ['tcp', 'udp', 'icmp'], verdict: async () => ['answered', 'refused', 'unanswered', 'denied'],
}).map(([key, source]) => prefixed(key, source)))
const floating: Source = async client => (await client.floatingAddresses()).map(({ address }) => address)
const tables: Source = async client => (await client.tables()).map(({ table }) => table)

/** Arguments by their command or by their name; "name" is one of what its group of commands is about. */
const ARGUMENTS: Readonly<Record<string, Source | readonly string[]>> = {
  network: networks, task: tasks, node: nodes, service: services, table: tables, policy: policies,
  stack: stacks, source: destinations, destination: destinations, 'service|task': anyOf(services, serviceTasks),
  'ping target': destinations, 'why name': dnsNames, 'fault rm': faults, 'vtep rm': vteps,
  'address inspect': floating, 'address update': floating, 'address rm': floating,
  'flows end': destinations, role: ['worker', 'manager'], shell: ['bash', 'zsh', 'fish'],
}
const GROUPS: Readonly<Record<string, Source>> = {
  network: networks, node: nodes, service: services, secret: secrets, config: configs, volume: volumes, image: images,
  policy: policies, tapmesh: tasks,
}
/** Values of options by their long name, or by their group of commands and that name. */
const OPTIONS: Readonly<Record<string, Source | readonly string[]>> = {
  '--network': networks, '--network-add': networks, '--network-rm': networks,
  '--secret': secrets, '--secret-add': secrets, '--secret-rm': secrets,
  '--config': configs, '--config-add': configs, '--config-rm': configs,
  '--image': images, '--availability': ['active', 'pause', 'drain'], '--role': ['worker', 'manager'],
  '--format': ['table', 'json'], '--driver': ['overlay'], '--mode': ['replicated', 'global', 'replicated-job', 'global-job'],
  '--endpoint-mode': ['vip', 'dnsrr'], '--runtime': ['process', 'crun'],
  '--node': nodesOrAll, '--hop': ['all', 'from-task', 'to-tunnel', 'from-tunnel', 'to-task', 'dropped', 'answered'],
  '--restart-condition': ['any', 'on-failure', 'none'],
  'policy --to': selectors, 'policy --from': selectors, 'policy --stack': stacks,
  'trace --from': destinations, 'trace --to': destinations, 'ping --from': tasks, 'fault --to': anyOf(nodes, vteps),
  'flows --filter': flowFilters, '--task': tasks, '--service': services,
}

/** Where the cursor is, after all words but the one that is being written. */
type Place = Readonly<{
  command: Command
  /** The option whose value comes next. */
  option: Option | null
  /** Arguments that stand before. */
  count: number
  /** What comes now belongs to another program, or to "--". */
  isPast: boolean
  socketPath: string | null
}>

/** @param words what stands after "tapmesh", the last one being written and perhaps empty */
export async function completionsOf(program: Command, words: readonly string[],
): Promise<Candidate[]> {
  // bash passes "service=d" as three words, and replaces only what follows the "=".
  const equals = words.findLastIndex((word, n) => word === '=' && n > 0 && n >= words.length - 2)
  if (equals >= 0) {
    const start = `${words[equals - 1]}=`
    const found = await completionsOf(program, [...words.slice(0, equals - 1), start + (words[equals + 1] ?? '')])
    return found.map(({ says, value }) => ({ says, value: value.slice(start.length) }))
  }
  const last = words.at(-1) ?? ''
  const place = placeOf(program, words.slice(0, -1))
  const found = await candidatesAt(place, last)
  return [...new Map(found.map(one => [one.value, one])).values()]
    .filter(({ value }) => value.startsWith(last) && value !== '')
    .slice(0, CANDIDATES_MAX)
}

function placeOf(program: Command, words: readonly string[]): Place {
  let command = program
  let option: Option | null = null
  let count = 0
  let socketPath: string | null = null
  let isPast = false
  for (const word of words.filter((one, n) => one !== '=' && (words[n - 1] !== '=' || words[n - 2]?.startsWith('-')))) {
    if (option !== null) {
      if (option.long === '--socket') socketPath = word
      option = null
    } else if (isPast || word === '--') isPast = true
    else if (word.startsWith('-')) {
      const [name = '', value] = word.split('=', 2)
      const known = optionsOf(command)
        .find(({ short, long }) => short === name || long === name)
      // A value that may be left out is thought of where it can be told.
      const hasValue = known?.required === true || (known?.optional === true && OPTIONS[known.long ?? ''] !== undefined)
      if (known !== undefined && hasValue && value === undefined) option = known
    } else if (command.commands.length > 0) {
      command = command.commands.find(one => one.name() === word) ?? command
    } else {
      count += 1
      isPast = passesOn(command.registeredArguments, count)
    }
  }
  return { command, option, count, isPast, socketPath }
}

/** The words of a program that is to run belong to it: `run CMD…`, `exec NAME CMD…`. */
function passesOn(known: readonly Argument[], count: number): boolean {
  const at = known.findIndex(argument => argument.name() === 'command')
  return at >= 0 && count > at
}

async function candidatesAt(place: Place, last: string): Promise<Candidate[]> {
  const { command, option, isPast } = place
  if (option !== null) return namesFrom(place, sourceAt(place))
  if (isPast) return []
  if (last.startsWith('-')) {
    return optionsOf(command).map(({ long, short, description }) =>
      ({ value: long ?? short ?? '', says: description }))
  }
  if (command.commands.length > 0) {
    return command.createHelp().visibleCommands(command)
      .map(one => ({ value: one.name(), says: one.summary() }))
  }
  return namesFrom(place, sourceAt(place))
}

function sourceAt({ command, count, isPast, option }: Place): Source | readonly string[] | undefined {
  const [group, name] = [command.parent?.name() ?? '', command.name()]
  if (option !== null) {
    const { argChoices, long = '' } = option
    return argChoices ?? OPTIONS[`${name} ${long}`] ?? OPTIONS[`${group} ${long}`] ?? OPTIONS[long]
  }
  const known = command.registeredArguments
  const argument = (known[count] ?? (known.at(-1)?.variadic === true ? known.at(-1) : undefined))?.name()
  if (isPast || argument === undefined) return undefined
  return ARGUMENTS[`${group} ${name}`] ?? ARGUMENTS[`${name} ${argument}`]
    ?? (argument === 'name' && name !== 'create' ? GROUPS[group] : ARGUMENTS[argument])
}

/** Whether the last word is the name of an object or one of some choices. */
export function takesName(program: Command, words: readonly string[]): boolean {
  return sourceAt(placeOf(program, words.slice(0, -1))) !== undefined
}

/** "web.1" for a task of a replicated service. */
function slotName(name: string): string {
  const parts = parseTaskName(name)
  return parts !== null && /^\d+$/.test(parts.slot) ? `${parts.service}.${parts.slot}` : name
}

async function namesFrom({ command, socketPath }: Place, source: Source | readonly string[] = [],
): Promise<Candidate[]> {
  const names = typeof source !== 'function' ? source
    : await source(makeClient({
      socketPath: socketPath ?? socketPathOf(command), timeoutMs: NAMES_TIMEOUT_MS,
    })).catch(() => []) // without a daemon there are no names
  return names.map(value => ({ value, says: '' }))
}

function optionsOf(command: Command): readonly Option[] {
  return command.createHelp().visibleOptions(command)
}
