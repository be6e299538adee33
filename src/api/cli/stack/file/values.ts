// YAML syntax tree -> plain values, with aliases and merge keys resolved. Remembers the line of every key.
import { isAlias, isMap, isScalar, type ParsedNode, type Scalar, type YAMLMap, type YAMLSeq } from 'yaml'
import { mistake, type Path } from './mistake.ts'
import { type Syntax, YAML_DEPTH_MAX } from './syntax.ts'

/** Of a file with all aliases and variables expanded. Each value counts as its text plus VALUE_BYTES. */
export const EXPANDED_BYTES_MAX = 32 << 20
const VALUE_BYTES = 16

export type Values = Readonly<{
  value: unknown
  /** The place of the longest prefix of `path` that the file has, and the length of that prefix. */
  find: (path: Path) => Readonly<{ place: string; length: number }>
}>

type Built = Readonly<{ value: unknown; bytes: number; depth: number }>
type Fill = (text: string, place: string) => string

/**
 * @param fill is applied to every text value that contains "$"
 * @throws UsageError with file and line
 */
export function valuesOf({ placeOf, root }: Syntax, fill: Fill): Values {
  const builder = new Builder(placeOf, fill)
  const value = root === null ? {} : builder.build(root).value
  return { value, find: path => {
    let [at, offset, length] = [value, root?.range[0] ?? 0, 0]
    for (const key of path.map(String)) {
      const next = builder.offsets.get(at)?.get(key)
      if (next === undefined) break
      [at, offset, length] = [(at as Record<string, unknown>)[key], next, length + 1]
    }
    return { place: placeOf(offset), length }
  } }
}

class Builder {
  /** For each list and mapping, where its entries are in the text. */
  readonly offsets = new Map<unknown, Map<string, number>>()
  /** null while the anchored value is being built. */
  readonly #anchors = new Map<string, Built | null>()
  readonly #placeOf: Syntax['placeOf']
  readonly #fill: Fill
  #bytes = 0

  constructor(placeOf: Syntax['placeOf'], fill: Fill) {
    this.#placeOf = placeOf
    this.#fill = fill
  }

  build(node: ParsedNode | null, isKey = false): Built {
    if (node === null) return { value: null, bytes: 0, depth: 0 }
    if (isAlias(node)) {
      const built = this.#anchors.get(node.source)
      if (built === undefined) throw this.#wrong(node, `unknown anchor &${node.source}; define it before this alias`)
      if (built === null) throw this.#wrong(node, `the anchor &${node.source} contains an alias of itself`)
      this.#count(node, built.bytes)
      return built
    }
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, null)
    const before = this.#bytes
    const { value, depth } = isScalar(node) ? { value: this.#scalar(node, isKey), depth: 0 }
      : isMap(node) ? this.#mapping(node) : this.#list(node)
    this.#count(node, VALUE_BYTES + (typeof value === 'string' ? value.length : 0))
    if (depth > YAML_DEPTH_MAX) throw this.#wrong(node, `the YAML is nested more than ${YAML_DEPTH_MAX} levels deep`)
    const built = { value, bytes: this.#bytes - before, depth }
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, built)
    return built
  }

  #scalar({ range, source, value }: Scalar.Parsed, isKey: boolean): unknown {
    if (isKey) return source
    // An integer that a number cannot hold stays text, with all its digits.
    if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
    return typeof value === 'string' && value.includes('$') ? this.#fill(value, this.#placeOf(range[0])) : value
  }

  #list({ items }: YAMLSeq.Parsed): Omit<Built, 'bytes'> {
    const entries = items.map(item => this.build(item))
    const value = entries.map(entry => entry.value)
    this.offsets.set(value, new Map(items.map((item, n) => [String(n), item.range[0]])))
    return { value, depth: 1 + entries.reduce((most, { depth }) => Math.max(most, depth), 0) }
  }

  /** Its own keys override merged ones, and of several merged mappings the first one wins. */
  #mapping({ items }: YAMLMap.Parsed): Omit<Built, 'bytes'> {
    const value: Record<string, unknown> = {}
    const offsets = new Map<string, number>()
    const own = new Set<string>()
    let depth = 0
    for (const item of items) {
      const key = this.build(item.key, true).value
      const entry = this.build(item.value)
      depth = Math.max(depth, entry.depth)
      if (typeof key !== 'string') {
        throw this.#wrong(item.key, 'a key must be a string; quote a value that starts with "{{" or "["')
      }
      if (key === '<<' && isScalar(item.key) && item.key.type === 'PLAIN') {
        for (const source of [entry.value].flat()) {
          const places = Array.isArray(source) ? undefined : this.offsets.get(source)
          if (places === undefined) throw this.#wrong(item.key, '"<<" requires a mapping or a list of mappings')
          for (const [name, offset] of [...places].filter(([merged]) => !offsets.has(merged))) {
            value[name] = (source as Record<string, unknown>)[name]
            offsets.set(name, offset)
          }
        }
        continue
      }
      if (key === '__proto__') throw this.#wrong(item.key, '"__proto__" cannot be used as a key')
      if (own.has(key)) throw this.#wrong(item.key, `key "${key}" is also set at ${this.#placeOf(offsets.get(key)!)}`)
      own.add(key)
      value[key] = entry.value
      offsets.set(key, item.key.range[0])
    }
    this.offsets.set(value, offsets)
    return { value, depth: depth + 1 }
  }

  #count(node: ParsedNode, bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes <= EXPANDED_BYTES_MAX) return
    throw this.#wrong(node, `the file exceeds ${EXPANDED_BYTES_MAX >> 20} MiB after expanding aliases and variables`)
  }

  #wrong(node: ParsedNode, why: string): Error {
    return mistake(this.#placeOf(node.range[0]), why)
  }
}
