// The codecs of the environment, labels, hosts, ulimits and logging of a task.
import { loggingOf } from '../../cluster/services/spec/log-options.ts'
import type { Ulimit } from '../../cluster/services/spec/resources.ts'
import { inheritedLabels, withoutInheritedLabels } from '../../cluster/services/spec/stack-label.ts'
import { OPTION_ENTRIES_MAX, VARIABLE_NAME } from '../../cluster/services/spec/limits.ts'
import { environmentIn } from '../values/env-file.ts'
import { ulimitOf } from '../values/resources.ts'
import { environmentOf } from '../values/words.ts'
import { each, LIST, MAPPING, TEXT, withoutEmpty } from './codecs.ts'
import type { Codec, View } from './option.ts'

type Labels = Record<string, string>

/** More than any IP address has. */
const ADDRESS_LENGTH_MAX = 64

/** The names of the variables, without their values. An entry without "=" may be a mistyped "NAME: VALUE". */
export const hiddenEnv = (env: readonly string[]): string[] => env.flatMap(entry => /^[^=]*=/.exec(entry) ?? [])

export const ENV: Codec<string[]> = {
  list: environmentOf,
  shape: yaml => yaml.mapping,
  fromStack: (variables: Record<string, string | null> = {}) =>
    Object.entries(variables).flatMap(([name, value]) => value === null ? [] : `${name}=${value}`),
  fromDocker(container, name) {
    const env = container.texts(name) ?? []
    const assignments = env.filter(entry => entry.includes('='))
    if (assignments.length + unsetNames(env).length < env.length) {
      container.warn(name,
        `has entries that are ignored: specify NAME=VALUE, or up to ${OPTION_ENTRIES_MAX} names to unset`)
    }
    return assignments
  },
  toDocker: (env, { isDocker, spec }) => isDocker ? dockerEnv(spec) : env,
}

/** Stack files and Docker clients list them among the variables, without a value. */
export const ENV_UNSET: Codec<string[]> = {
  ...LIST,
  shape: ENV.shape!,
  fromStack: (variables: Record<string, string | null> = {}) =>
    unsetNames(Object.keys(variables).filter(name => variables[name] === null)),
  fromDocker: (container, name) => unsetNames(container.texts(name) ?? []),
  toDocker: (names, { isDocker, spec }) => isDocker ? dockerEnv(spec) : names,
}

const unsetNames = (entries: readonly string[]): string[] =>
  entries.filter(entry => VARIABLE_NAME.test(entry)).slice(0, OPTION_ENTRIES_MAX)
const dockerEnv = ({ task: { env, envUnset = [] } }: View['spec']): string[] => [...env, ...envUnset]

export const ENV_FILE: Codec = {
  list: each(environmentIn),
  shape: ({ flag, object, text, z }) =>
    z.union(
      [text.transform(path => [path]), z.array(z.union([text, object({ path: text, required: flag.optional() })]))],
      'must be a path, or a list of paths or of mappings with "path" and "required"',
    ),
  // The normal form has the variables of the files in "environment".
  fromStack: () => undefined,
}

/** Docker's clients see and send the label that tasks inherit from their stack. It is never stored. */
export const CONTAINER_LABELS: Codec<Labels> = {
  ...MAPPING,
  fromDocker(container, name) {
    const labels = container.mapping(name)
    container.show(name, undefined)
    return labels
  },
  toDocker: (own, { isDocker, spec }) => isDocker ? { ...inheritedLabels(spec.labels, own), ...own } : own,
  update: (labels, _, { current }) => withoutInheritedLabels(current.labels, labels),
}

/** Docker has the lines of a hosts file: "ADDRESS NAME [ALIAS...]". */
export const HOSTS: Codec<string[]> = {
  ...LIST,
  shape: ({ list, text, z }) => z.union([
    list,
    z.record(z.string(), text).transform(all => Object.entries(all).map(entry => entry.join(':'))),
  ]),
  fromDocker(container, name) {
    let count = 0
    return container.texts(name)?.flatMap(line => {
      const [address = '', ...names] = line.trim().split(/\s+/, OPTION_ENTRIES_MAX + 2)
      if (names.length === 0 || address.length > ADDRESS_LENGTH_MAX) {
        throw container.error(name, 'must have entries of the form "ADDRESS NAME"')
      }
      count += names.length
      if (count > OPTION_ENTRIES_MAX) throw container.error(name, `must have at most ${OPTION_ENTRIES_MAX} names`)
      return names.map(host => `${host}:${address}`)
    })
  },
  fromContainer: LIST.fromDocker,
  toDocker: hosts => hosts?.map(entry => entry.replace(/^(.*?):(.*)$/, '$2 $1')),
}

export const dockerUlimits = (ulimits: readonly Ulimit[] = []) =>
  ulimits.map(({ name, soft, hard }) => ({ Name: name, Soft: soft, Hard: hard }))

export const ULIMITS: Codec<Ulimit[]> = {
  list: each(ulimitOf),
  shape: ({ int, object, z }) =>
    z.record(
      z.string(),
      z.union([int, object({ soft: int, hard: int })], 'must be an integer or a mapping with "soft" and "hard"'),
    ),
  fromStack: (ulimits: Record<string, number | object> = {}) =>
    Object.entries(ulimits).map(([name, limit]) =>
      typeof limit === 'number' ? { name, soft: limit, hard: limit } : { name, ...limit }
    ),
  fromDocker: (container, name) =>
    container.children(name)
      .map(one => ({ name: one.text('Name'), soft: one.number('Soft') ?? 0, hard: one.number('Hard') ?? 0 })),
  toDocker: ulimits => ulimits && dockerUlimits(ulimits),
}

export const LOG_DRIVER: Codec<string> = {
  ...TEXT,
  fromStack: (driver?: string) => loggingOf(driver).fields.logDriver,
  fromDocker: (driver, name) => loggingOf(driver.text(name)).fields.logDriver,
  toDocker: (driver, { spec }) => driver ?? (spec.task.logOptions && 'json-file'),
}

/** An option without a value, as an unset variable leaves it, has its default. */
export const stackLogOptions = (options: Record<string, string | null> = {}) => withoutEmpty(options) as Labels

/** The options of other drivers may be credentials. */
export const supportedLogOptions = (options?: Labels) => loggingOf(undefined, options).fields.logOptions

export const LOG_OPTIONS: Codec<Labels> = {
  ...MAPPING,
  shape: ({ text, z }) =>
    z.record(
      z.string(),
      z.union([text, z.boolean().transform(String), z.null()], 'must be a string or a number'),
      'must be a mapping',
    ),
  fromStack: (options?: Labels) => supportedLogOptions(stackLogOptions(options)),
  fromDocker: (driver, name) => supportedLogOptions(driver.mapping(name)),
}
