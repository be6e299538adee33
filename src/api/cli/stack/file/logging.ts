// The "logging" key of a service.
import { loggingOf } from '../../../../cluster/services/spec/log-options.ts'
import type { StackService } from './shape.ts'

/** An option without a value, as an unset variable leaves it, has its default. */
export function loggingIn({ logging: { driver, options = {} } = {} }: StackService): ReturnType<typeof loggingOf> {
  return loggingOf(driver, Object.fromEntries(Object.entries(options).flatMap(([key, value]) =>
    value ? [[key, value]] : [])))
}
