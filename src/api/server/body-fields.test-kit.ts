// Finds the lists, maps and objects that a request body can have: in a schema, or in what a Docker handler reads.
// Import this before the routes of the Docker API are loaded.
import { registerHooks } from 'node:module'
import { z } from 'zod'
import { Fields } from '../options/fields.ts'

/** 0 stands for the entries of a list. */
export type Path = readonly (string | 0)[]
/** An object has fixed keys. A field that is `unchecked` is ignored or refused, whatever its type. */
export type Collection = Readonly<{ path: Path; kind: 'list' | 'map' | 'object' | 'unchecked'; max?: number }>

const SCALARS = ['boolean', 'enum', 'literal', 'never', 'number', 'string', 'transform']

export function collectionsOf(schema: z.core.$ZodType, path: Path = []): Collection[] {
  const { def } = schema._zod
  if ('innerType' in def) return collectionsOf(def.innerType as z.core.$ZodType, path)
  if (schema instanceof z.ZodPipe) return collectionsOf(schema.in, path)
  if (schema instanceof z.ZodUnion) return schema.options.flatMap(option => collectionsOf(option, path))
  if (schema instanceof z.ZodArray) {
    const max = def.checks?.map(check => Reflect.get(check._zod.def, 'maximum')).find(limit => limit > 0)
    return [{ path, kind: 'list', max }, ...collectionsOf(schema.element, [...path, 0])]
  }
  if (schema instanceof z.ZodTuple) return [{ path, kind: 'unchecked' }]
  if (schema instanceof z.ZodRecord) return [{ path, kind: 'map' }, ...collectionsOf(schema.valueType, [...path, '#'])]
  if (schema instanceof z.ZodObject) {
    const fields = Object.entries(schema.shape).flatMap(([name, field]) => collectionsOf(field, [...path, name]))
    return [{ path, kind: 'object' }, ...fields]
  }
  if (SCALARS.includes(def.type)) return []
  throw new Error(`${path.join('.')}: cannot search a schema of type ${def.type} for lists`)
}

let recorded: Collection[] | undefined

/** What the converters of the Docker API read during `request`. An empty list hides the fields of its entries. */
export async function recordReads(request: () => Promise<unknown>): Promise<Collection[]> {
  const reads: Collection[] = recorded = []
  const restore = spyOnFields(reads)
  try {
    await request()
    return reads
  } finally {
    restore()
    recorded = undefined
  }
}

export function recordSchema(schema: z.ZodType): void {
  recorded?.push(...collectionsOf(schema))
}

const DECODER = new URL('../docker/body.ts', import.meta.url).href
registerHooks({
  resolve(specifier, context, nextResolve) {
    const resolved = nextResolve(specifier, context)
    if (resolved.url !== DECODER || context.parentURL?.startsWith('data:') === true) return resolved
    const source = `export * from ${JSON.stringify(DECODER)}
      import { decode as original } from ${JSON.stringify(DECODER)}
      import { recordSchema } from ${JSON.stringify(import.meta.url)}
      export const decode = (schema, body) => (recordSchema(schema), original(schema, body))`
    return { url: `data:text/javascript,${encodeURIComponent(source)}`, format: 'module', shortCircuit: true }
  },
})

/** Every reader calls `any`, so one that is missing here yields an unchecked field. null: a scalar. */
const READERS = {
  any: 'unchecked',
  child: 'object',
  children: 'list',
  flag: null,
  mapping: 'map',
  number: null,
  text: null,
  texts: 'list',
} as const

function spyOnFields(reads: Collection[]): () => void {
  const paths = new WeakMap<Fields, Path>()
  let isReading = false
  const originals = Object.entries(READERS).map(([method, kind]) => {
    const original = Reflect.get(Fields.prototype, method)
    Reflect.set(Fields.prototype, method, function(this: Fields, name: string) {
      if (isReading) return original.call(this, name)
      const parent = paths.get(this) ?? []
      const path = [...parent, name]
      reads.push({ path: parent, kind: 'object' }, ...kind === null ? [] : [{ path, kind }])
      isReading = true
      try {
        const result = original.call(this, name)
        if (method === 'child') paths.set(result, path)
        if (method === 'children') { for (const child of result) paths.set(child, [...path, 0]) }
        return result
      } finally {
        isReading = false
      }
    })
    return [method, original]
  })
  return () => Object.assign(Fields.prototype, Object.fromEntries(originals))
}
