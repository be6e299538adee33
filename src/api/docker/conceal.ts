// What a client with read-only access does not see. The router applies it to every JSON response, and it recognizes
// fields by Docker's names at any depth, so a new route that shows a known object needs no code of its own.
import { redact } from '../../base/redact.ts'
import { hiddenEnv, supportedLogOptions } from '../options/container.ts'
import { isObject, type JsonObject } from '../values/paths.ts'

/** @returns what is shown instead; undefined omits the field */
type Rule = (value: never, parent: JsonObject) => unknown

/** An error may end with the output of a health check or the text of a template. */
const reason: Rule = (text: unknown) => redact(text)

const RULES: ReadonlyMap<string, Rule> = new Map(Object.entries<Rule>({
  Env: hiddenEnv,
  Data: () => undefined,
  JoinTokens: () => undefined,
  Health: (health: JsonObject) => ({ ...health, Log: [] }),
  Err: reason,
  Error: reason,
  Message: reason,
  // The options of a volume may hold the password of a file server, and those of a log driver a token.
  DriverConfig: () => ({ Name: 'local' }),
  Options: (options: unknown, parent) => 'Mountpoint' in parent ? null : options,
  LogDriver: (driver: Readonly<{ Options?: Record<string, string> }>) => ({ ...driver,
    Options: driver.Options && { ...supportedLogOptions(driver.Options) } }),
  // Users choose these keys.
  Labels: (labels: unknown) => labels,
  AuxiliaryAddresses: (addresses: unknown) => addresses,
  Sysctls: (sysctls: unknown) => sysctls,
}))

/** Objects whose keys are the names of networks or services, which may be any of the above. */
const BY_NAME = new Set(['Networks', 'Services'])

export function conceal(value: unknown, name = ''): unknown {
  if (Array.isArray(value)) return value.map(one => conceal(one))
  if (!isObject(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => {
    if (BY_NAME.has(name)) return [key, conceal(inner)]
    const rule = inner == null ? undefined : RULES.get(key)
    return [key, rule === undefined ? conceal(inner, key) : rule(inner as never, value)]
  }))
}
