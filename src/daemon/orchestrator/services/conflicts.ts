// Detects writes to a service that would undo a change of another caller.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../../base/errors.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import type { NamedService } from './show.ts'

/** Compare-and-set. @param expected undefined: any version @throws ConflictError with the fact `version` */
export function checkVersion({ name, version }: NamedService, expected: number | undefined): void {
  if (expected === undefined || expected === version) return
  throw new ConflictError(`update out of sequence: service "${name}" is at version ${version}, not ${expected}; `
    + 'inspect it again and retry', { service: name, version })
}

/**
 * A change that started at `base` and waited, for example for a pull, may be applied to `current` only if it keeps what
 * others changed meanwhile.
 * @throws ConflictError
 */
export function checkUndoesNothing(base: ServiceSpec, current: ServiceSpec, next: ServiceSpec): void {
  const ours = new Set(changedFields(current, next))
  const both = changedFields(base, current).filter(field => ours.has(field))
  if (both.length === 0) return
  throw new ConflictError(`service "${base.name}" was not updated: another command changed ${both.join(', ')} while `
    + `this update was pending; run \`tapmesh service inspect ${base.name}\`, then retry`,
  { service: base.name })
}

/** The names of the fields that differ, such as "replicas" and "env.DEBUG". Never their values. */
export function changedFields(a: ServiceSpec, b: ServiceSpec): string[] {
  const [first, second] = [fieldsOf(a), fieldsOf(b)]
  return [...new Set([...first.keys(), ...second.keys()])]
    .filter(field => !isDeepStrictEqual(first.get(field), second.get(field)))
}

function fieldsOf({ submitted: _submitted, task: template, ...spec }: ServiceSpec): Map<string, unknown> {
  const { env, force: _force, identity: _identity, image, imageName, job, pullsTag: _pullsTag, ...task } = template
  const parts = {
    ...spec, ...task, image: [imageName, image], maxConcurrent: job?.maxConcurrent,
    env: Object.fromEntries(env.map(entry => [entry.split('=', 1)[0], entry])),
  }
  return new Map(Object.entries(parts).flatMap(([name, value]): [string, unknown][] =>
    typeof value !== 'object' || value === null || Array.isArray(value) ? [[name, value]]
      : Object.entries(value).map(([key, inner]) => [`${name}.${key}`, inner])))
}
