// Reads a JSON object of a Docker client field by field, and reports every field that was not read. So a field is
// honored, refused or named in a warning, also one that Docker adds later. As in Go, names match in any case and null
// means absent. Messages never quote a value, which may be confidential.
import { UsageError } from '../../base/errors.ts'
import { printableLine } from '../../base/text.ts'
import { isObject, type JsonObject } from '../values/paths.ts'

/** In one response; the rest is counted. */
export const WARNINGS_MAX = 32
const NAME_LENGTH_MAX = 64
/** No field of Docker's is nested deeper. */
const DEPTH_MAX = 8

export class Fields {
  /** Whether the client sent the object, even an empty one. */
  readonly exists: boolean
  readonly #path: string
  readonly #unread: Map<string, readonly [name: string, value: unknown]>
  readonly #values: ReadonlyMap<string, readonly [name: string, value: unknown]>
  readonly #children = new Map<string, Fields | Fields[]>()
  readonly #shown = new Map<string, unknown>()
  readonly #warnings = new Set<string>()

  constructor(value: unknown, path = '') {
    if (value != null && !isObject(value)) throw new UsageError(`${path || 'the request body'} must be an object`)
    this.exists = value != null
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
    return this.show(name, this.#typed<string>(name, 'a string', isText) || undefined)
  }

  flag(name: string): true | undefined {
    return this.show(name, this.#typed<boolean>(name, 'true or false', value => typeof value === 'boolean')) || undefined
  }

  fraction(name: string): number | undefined {
    return this.show(name, this.#typed<number>(name, 'a number below 2^53', isNumber))
  }

  /** Go's clients could not read a fraction here. */
  number(name: string): number | undefined {
    const value = this.fraction(name)
    this.show(name, value && Math.round(value))
    return value
  }

  count(name: string): number | undefined {
    const value = this.number(name)
    if (value !== undefined && value < 0) throw this.error(name, 'must not be negative')
    return value
  }

  texts(name: string): string[] | undefined {
    const list = this.#typed<string[]>(name, 'a list of strings', value => Array.isArray(value) && value.every(isText))
    return this.show(name, list?.length ? list : undefined)
  }

  mapping(name: string): Record<string, string> | undefined {
    const given = this.#typed<Record<string, string | null>>(name, 'an object of strings',
      value => isObject(value) && Object.values(value).every(item => item === null || isText(item))) ?? {}
    if (Object.hasOwn(given, '__proto__')) this.warn(`${name}.__proto__`, 'is ignored: this key cannot be stored')
    const entries = Object.entries(given).filter(([key]) => key !== '__proto__')
    return this.show(name,
      entries.length === 0 ? undefined : Object.fromEntries(entries.map(([key, value]) => [key, value ?? ''])))
  }

  /** The keys of an object that Go uses as a set or a map. It is shown as a set. */
  keys(name: string): string[] {
    const keys = Object.keys(this.#typed<JsonObject>(name, 'an object', isObject) ?? {})
    this.show(name, keys.length === 0 ? undefined : Object.fromEntries(keys.map(key => [key, {}])))
    return keys
  }

  /** An absent object has no fields. */
  child(name: string): Fields {
    return this.#adopt(name, () => new Fields(this.any(name), this.#pathOf(name)))
  }

  children(name: string): Fields[] {
    return this.#adopt(name, () => (this.#typed<unknown[]>(name, 'a list', Array.isArray) ?? [])
      .map((value, n) => new Fields(value, `${this.#pathOf(name)}[${n}]`)))
  }

  /** Sets the value that the field has in `submitted()`. */
  show<T>(name: string, value: T): T {
    this.#shown.set(name, value)
    return value
  }

  /** The object with Docker's spelling of its names. It has only the fields whose type was checked. */
  submitted(): JsonObject {
    const json: JsonObject = {}
    for (const [name, child] of this.#children) {
      if (Array.isArray(child) ? child.length === 0 : !child.exists) continue
      json[name] = Array.isArray(child) ? child.map(one => one.submitted()) : child.submitted()
    }
    return Object.fromEntries(Object.entries({ ...json, ...Object.fromEntries(this.#shown) })
      .filter(([, value]) => value !== undefined))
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

  /** Warns if the field has a value. @param type of a field that is returned to the client nevertheless */
  ignore(name: string, reason: string, type?: 'flag' | 'mapping' | 'number' | 'text'): void {
    if (type !== undefined) this[type](name)
    if (!isBlank(this.any(name))) this.warn(name, `is ignored: ${reason}`)
  }

  warn(name: string, problem: string): void {
    this.#warnings.add(`${this.#pathOf(name)} ${problem}`)
  }

  /** Call it after reading all fields. */
  warnings(): string[] {
    const all = this.#collect()
    return all.length <= WARNINGS_MAX ? all
      : [...all.slice(0, WARNINGS_MAX), `${all.length - WARNINGS_MAX} more fields are ignored`]
  }

  #collect(): string[] {
    for (const [name] of this.#unread.values()) this.ignore(name, 'tapmesh does not know this field')
    return [...this.#warnings, ...[...this.#children.values()].flat().flatMap(child => child.#collect())]
  }

  #typed<T>(name: string, expected: string, isValid: (value: unknown) => boolean): T | undefined {
    const value = this.any(name)
    if (value !== undefined && !isValid(value)) throw this.error(name, `must be ${expected}`)
    return value as T | undefined
  }

  #adopt<T extends Fields | Fields[]>(name: string, make: () => T): T {
    if (!this.#children.has(name)) this.#children.set(name, make())
    return this.#children.get(name) as T
  }

  #pathOf(name: string): string {
    return `${this.#path}${this.#path === '' ? '' : '.'}${printableLine(name.slice(0, NAME_LENGTH_MAX))}`
  }
}

const isText = (value: unknown): boolean => typeof value === 'string'
const isNumber = (value: unknown): boolean => typeof value === 'number' && Math.abs(value) <= Number.MAX_SAFE_INTEGER

/** Go sends the zero values of many fields that the user did not set. */
function isBlank(value: unknown, depth = 0): boolean {
  return !value || (typeof value === 'object' && depth < DEPTH_MAX
    && Object.values(value).every(item => isBlank(item, depth + 1)))
}
