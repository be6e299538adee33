// Reads a JSON object of a Docker client field by field, and reports every field that nobody read. So a field is
// honored, refused or named in a warning, also one that Docker adds later. As in Go, names match in any case and null
// means absent. Messages never quote a value, which may be confidential.
import { UsageError } from '../../base/errors.ts'
import { printableLine } from '../../base/text.ts'

/** In one response; the rest is counted. */
export const WARNINGS_MAX = 32
const NAME_LENGTH_MAX = 64
/** No field of Docker's is nested deeper. */
const DEPTH_MAX = 8

export class Fields {
  readonly #path: string
  readonly #unread: Map<string, readonly [name: string, value: unknown]>
  readonly #values: ReadonlyMap<string, readonly [name: string, value: unknown]>
  readonly #children: Fields[] = []
  readonly #warnings: string[] = []

  constructor(value: unknown, path = '') {
    if (value != null && !isObject(value)) throw new UsageError(`${path || 'the request body'} must be an object`)
    this.#path = path
    this.#values = new Map(Object.entries(value ?? {}).filter(([, item]) => item !== null)
      .map(entry => [entry[0].toLowerCase(), entry]))
    this.#unread = new Map(this.#values)
  }

  /** Whether the field is there, even if it is empty. */
  has(name: string): boolean {
    return this.#values.has(name.toLowerCase())
  }

  any(name: string): unknown {
    this.#unread.delete(name.toLowerCase())
    return this.#values.get(name.toLowerCase())?.[1]
  }

  /** An empty string is absent, as are `false` and empty lists below. */
  text(name: string): string | undefined {
    return this.#typed<string>(name, 'a string', isText) || undefined
  }

  flag(name: string): true | undefined {
    return this.#typed<boolean>(name, 'true or false', value => typeof value === 'boolean') || undefined
  }

  number(name: string): number | undefined {
    return this.#typed<number>(name, 'a number', value => typeof value === 'number')
  }

  /** A duration, which Docker specifies in nanoseconds. */
  milliseconds(name: string): number | undefined {
    const nanoseconds = this.number(name)
    return nanoseconds === undefined ? undefined : nanoseconds / 1e6
  }

  texts(name: string): string[] | undefined {
    const list = this.#typed<string[]>(name, 'a list of strings', value => Array.isArray(value) && value.every(isText))
    return list?.length ? list : undefined
  }

  mapping(name: string): Record<string, string> | undefined {
    const entries = Object.entries(this.#typed<Record<string, string | null>>(name, 'an object of strings',
      value => isObject(value) && Object.values(value).every(item => item === null || isText(item))) ?? {})
    return entries.length === 0 ? undefined : Object.fromEntries(entries.map(([key, value]) => [key, value ?? '']))
  }

  /** An absent object has no fields. */
  child(name: string): Fields {
    return this.#adopt(this.any(name), this.#pathOf(name))
  }

  children(name: string): Fields[] {
    return (this.#typed<unknown[]>(name, 'a list', Array.isArray) ?? [])
      .map((value, n) => this.#adopt(value, `${this.#pathOf(name)}[${n}]`))
  }

  /** @param problem completes a sentence that starts with the path of the field */
  error(name: string, problem: string): UsageError {
    return new UsageError(`${this.#pathOf(name)} ${problem}`)
  }

  /** @throws UsageError if the field has a value */
  refuse(name: string, advice = 'remove it'): void {
    if (!isBlank(this.any(name))) throw this.error(name, `is not supported by tapmesh; ${advice}`)
  }

  /** For objects in which any field may restrict a task. */
  refuseUnread(): void {
    for (const [name] of this.#unread.values()) this.refuse(name)
  }

  /** Warns if the field has a value. */
  ignore(name: string, reason: string): void {
    if (!isBlank(this.any(name))) this.warn(name, `is ignored: ${reason}`)
  }

  warn(name: string, problem: string): void {
    this.#warnings.push(`${this.#pathOf(name)} ${problem}`)
  }

  /** Call it after reading all fields. */
  warnings(): string[] {
    const all = this.#collect()
    return all.length <= WARNINGS_MAX ? all
      : [...all.slice(0, WARNINGS_MAX), `${all.length - WARNINGS_MAX} more fields are ignored`]
  }

  #collect(): string[] {
    for (const [name] of this.#unread.values()) this.ignore(name, 'tapmesh does not know this field')
    return [...this.#warnings, ...this.#children.flatMap(child => child.#collect())]
  }

  #typed<T>(name: string, expected: string, isValid: (value: unknown) => boolean): T | undefined {
    const value = this.any(name)
    if (value !== undefined && !isValid(value)) throw this.error(name, `must be ${expected}`)
    return value as T | undefined
  }

  #adopt(value: unknown, path: string): Fields {
    const child = new Fields(value, path)
    this.#children.push(child)
    return child
  }

  #pathOf(name: string): string {
    return `${this.#path}${this.#path === '' ? '' : '.'}${printableLine(name.slice(0, NAME_LENGTH_MAX))}`
  }
}

const isText = (value: unknown): boolean => typeof value === 'string'
const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null && !Array.isArray(value)

/** Go sends the zero values of many fields that the user did not set. */
function isBlank(value: unknown, depth = 0): boolean {
  return !value || (typeof value === 'object' && depth < DEPTH_MAX
    && Object.values(value).every(item => isBlank(item, depth + 1)))
}
