// Adds the flags of the option table to a command, and builds its request from their values.
import { type Command, Option } from 'commander'
import { UsageError } from '../../base/errors.ts'
import type { ServiceUpdate } from '../client.ts'
import type { Field, Flag, Requests, Verb } from '../options/option.ts'
import { addAt, type JsonObject, valueAt } from '../values/paths.ts'
import { OPTIONS } from '../options/table.ts'
import { refuseOption } from './docker-words.ts'
import { convertLogFlags } from './log-flags.ts'
import { collect } from './words.ts'

/** @returns a function that gives the request, with only the fields that were specified */
export function addFlags<V extends Verb>(command: Command, verb: V): () => Partial<Requests[V]> {
  const table = OPTIONS.flatMap(({ flags }) => flags)
  const own = table.filter(({ only }) => only?.includes(verb) !== false)
    .flatMap(flag => verb === 'update' ? editFlags(flag) : [flag]).map(flag => ({ ...flag, option: optionOf(flag) }))
  for (const { option } of own) command.addOption(option)
  for (const flag of table) {
    const { long = '' } = new Option(flag.flags)
    const hint = hintOf(flag, long, verb)
    if (hint !== undefined && !command.options.some(one => one.long === long)) refuseOption(command, flag.flags, hint)
  }
  return () => {
    const request: JsonObject = {}
    const setBy = new Map<string, string>()
    for (const { field, list, option } of own) {
      if (command.getOptionValueSource(option.attributeName()) !== 'cli') continue
      const name = option.long!
      const given = command.getOptionValue(option.attributeName())
      const value: unknown = option.required ? list?.(given, name) ?? given[0] : !name.endsWith('=false')
      const before = valueAt(request, field)
      if (typeof before === 'number' && before !== value) {
        throw new UsageError(`${setBy.get(field)} and ${name} set the same limit; specify only one`)
      }
      addAt(request, field, value)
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
