// Adds the options of task-flags.ts to a command, and builds its request from their values.
import { type Command, Option } from 'commander'
import { UsageError } from '../../base/errors.ts'
import type { ServiceCreate, ServiceUpdate, TaskRun } from '../client.ts'
import { refuseOption } from './docker-words.ts'
import { convertLogFlags } from './log-flags.ts'
import { collect } from './words.ts'

type Requests = { run: TaskRun; create: ServiceCreate; update: ServiceUpdate }
export type Verb = keyof Requests
type Key = keyof TaskRun | keyof ServiceCreate | keyof ServiceUpdate
type Field = Key | `${Key}.${string}`
type ListParser = (words: string[], option: string) => object

export type Flag = Readonly<{
  /** As commander takes them. One without a value sets its field to true, or with "=false" to false. */
  flags: string
  field: Field
  help: string
  /** Absent: all commands have it. */
  only?: readonly Verb[]
  /** What to do instead, for a command that does not have it. */
  hint?: string
  /** Absent: the text is the value. */
  parse?: ((option: string) => (text: string) => unknown) | undefined
  /** Makes the option repeatable, and converts its values to a list or a mapping. */
  list?: ListParser
  /** `service update` has --NAME-add and --NAME-rm instead, for the fields FIELDAdd and FIELDRemove. */
  edit?: Readonly<{ noun: string; key: string; how?: string; list?: ListParser; addField?: Field; addHelp?: string }>
}>

/** @returns a function that gives the request, with only the fields that were specified */
export function addFlags<V extends Verb>(command: Command, verb: V, table: readonly Flag[]): () => Partial<Requests[V]> {
  const own = table.filter(({ only }) => only?.includes(verb) !== false)
    .flatMap(flag => verb === 'update' ? editFlags(flag) : [flag]).map(flag => ({ ...flag, option: optionOf(flag) }))
  for (const { option } of own) command.addOption(option)
  for (const flag of table) {
    const { long = '' } = new Option(flag.flags)
    const hint = hintOf(flag, long, verb)
    if (hint !== undefined && !command.options.some(one => one.long === long)) refuseOption(command, flag.flags, hint)
  }
  return () => {
    const request: Record<string, unknown> = {}
    const setBy = new Map<string, string>()
    for (const { field, list, option } of own) {
      if (command.getOptionValueSource(option.attributeName()) !== 'cli') continue
      const name = option.long!
      const given = command.getOptionValue(option.attributeName())
      const value: unknown = option.required ? list?.(given, name) ?? given[0] : !name.endsWith('=false')
      const [outer = '', inner] = field.split('.')
      const parent = inner === undefined ? request : (request[outer] ??= {}) as typeof request
      const before = parent[inner ?? outer]
      if (typeof before === 'number' && before !== value) {
        throw new UsageError(`${setBy.get(field)} and ${name} set the same limit; specify only one`)
      }
      parent[inner ?? outer] = Array.isArray(before) ? before.concat(value) : value
      setBy.set(field, name)
    }
    checkHealth(request)
    return convertLogFlags(request, verb === 'update') as Partial<Requests[V]>
  }
}

/** A single value is wrapped in a list, because commander replaces null. */
function optionOf({ flags, help, list, parse }: Flag): Option {
  const option = new Option(flags, list === undefined ? help : `${help} (repeatable)`)
  if (list !== undefined) return option.argParser(collect)
  return option.required ? option.argParser(text => [parse === undefined ? text : parse(option.long!)(text)]) : option
}

function editFlags(flag: Flag): Flag[] {
  if (flag.edit === undefined) return [flag]
  const { noun, key, how = '', list = words => words, addField = `${flag.field}Add` as Field } = flag.edit
  const { addHelp = `add or update ${noun}` } = flag.edit
  const [name, value] = flag.flags.split(' ').slice(-2)
  return [{ ...flag, flags: `${name}-add ${value}`, field: addField, help: addHelp },
    { flags: `${name}-rm ${key}`, field: `${flag.field}Remove` as Field, help: `remove ${noun}${how}`, list }]
}

function hintOf({ edit, hint, only }: Flag, name: string, verb: Verb): string | undefined {
  if (verb !== 'run') return edit ? `${name} is only valid for service create; use ${name}-add or ${name}-rm` : hint
  if (only?.join() !== 'create,update') return undefined
  return hint ?? `${name} is only valid for services; use \`tapmesh service create\``
}

function checkHealth({ health, noHealthcheck }: Pick<ServiceUpdate, 'health' | 'noHealthcheck'>): void {
  if (health == null) return
  if (noHealthcheck === true) throw new UsageError('--no-healthcheck conflicts with --health-* options')
  if (health.command !== undefined && health.tcpPort !== undefined) {
    throw new UsageError('--health-cmd and --health-tcp cannot be used together')
  }
}
