// Makes type declarations readable. For a type inferred from a zod schema, the compiler declares the schema; this file
// writes out the type itself, with each field's description as a comment.
import { dirname, join, relative } from 'node:path'
import { z } from 'zod'

type Schema = z.core.JSONSchema.JSONSchema
/** Declarations by the path of their module below src/: "api/client.ts". */
type Declared = Map<string, string>
/** The type name of the schema with this ID, in the file being written. */
type NameOf = (id: string) => string | undefined

const INFERRED = /\bz\.(input|output)<typeof (\w+)>/g
/** Matches an interface that only extends an inferred type, or an alias of such a type. */
const NAMED = /^export (?:interface (\w+) extends|type (\w+) =) z\.output<typeof (\w+)>/gm
const FROM_MODULE = /^(?:import|export)(?: type)? \{([^}]*)\} from '(\.[^']*)'/gm

/** @param root the directory of the modules */
export async function writeTypesOut(declared: Declared, root: string): Promise<void> {
  const modules = new Map<string, Record<string, unknown>>()
  const places = new Map<string, { file: string; name: string }>()
  for (const [file, text] of declared) {
    if (text.search(INFERRED) < 0) continue
    const module = await import(join(root, file)) as Record<string, unknown>
    modules.set(file, module)
    for (const [, first, second, schema = ''] of text.matchAll(NAMED)) {
      const { id } = (module[schema] as z.ZodType | undefined)?.meta() ?? {}
      if (id !== undefined) places.set(id, { file, name: first ?? second! })
    }
  }
  const imported = importedNames(declared)
  for (const [file, module] of modules) {
    const text = declared.get(file)!
    const types = writtenOut(text, module, id => {
      const place = places.get(id)
      if (place === undefined) return new RegExp(`\\b${id}\\b`).test(text) ? id : undefined
      if (place.file === file) return place.name
      const path = relative(dirname(file), place.file)
      return `import('${path.startsWith('.') ? path : `./${path}`}').${place.name}`
    })
    declared.set(file, withoutUnusedSchemas(types, name => imported.has(`${file} ${name}`)))
  }
}

/** "FILE NAME" for everything that another module imports or exports again. */
function importedNames(declared: Declared): Set<string> {
  return new Set([...declared].flatMap(([file, text]) =>
    [...text.matchAll(FROM_MODULE)].flatMap(([, names, path]) =>
      names!.match(/\w+/g)?.map(name => `${join(dirname(file), path!)} ${name}`) ?? []
    )
  ))
}

function writtenOut(text: string, module: Record<string, unknown>, nameOf: NameOf): string {
  return text.replaceAll(INFERRED, (inferred, io: 'input' | 'output', name: string) => {
    const schema = module[name]
    return schema instanceof z.ZodType ? typeText(schema, io, nameOf) ?? inferred : inferred
  }).replaceAll(/^(export interface \w+) extends (\{[^]*?^\}) \{\n\}/gm, '$1 $2')
}

function withoutUnusedSchemas(types: string, isImported: (name: string) => boolean): string {
  const rest = types.replaceAll(
    /^(?:\/\*\*(?:(?!\*\/)[^])*\*\/\n)?(?:export )?declare const (\w+): z\.[^]*?;\n(?![\s}])/gm,
    (statement, name: string) => types.includes(`typeof ${name}>`) || isImported(name) ? statement : '')
  return /\bz\./.test(rest) ? rest : rest.replace(/^import \{ z \} from 'zod';\n/m, '')
}

/** Returns undefined if only the compiler can determine the type, as for the result of a transform. */
function typeText(schema: z.ZodType, io: 'input' | 'output', nameOf: NameOf): string | undefined {
  let made: Schema
  try {
    made = z.toJSONSchema(schema, { io, unrepresentable: io === 'input' ? 'any' : 'throw' })
  } catch {
    return undefined
  }
  const shapes = made.$defs ?? {}
  // For a schema with an ID, the top level is only a reference.
  return textOf(made.$ref === undefined ? made : shapes[idOf(made.$ref)]!, shapes, nameOf, '')
}

function textOf(schema: Schema, shapes: Record<string, Schema>, nameOf: NameOf, indent: string,
): string {
  const inner = (one: Schema, deeper = indent): string => textOf(one, shapes, nameOf, deeper)
  if (schema.$ref !== undefined) {
    const id = idOf(schema.$ref)
    return nameOf(id) ?? inner(shapes[id]!)
  }
  if (schema.anyOf !== undefined) return schema.anyOf.map(one => inner(one)).join(' | ')
  if (schema.const !== undefined) return JSON.stringify(schema.const)
  if (schema.enum !== undefined) return schema.enum.map(one => JSON.stringify(one)).join(' | ')
  if (Array.isArray(schema.type)) return schema.type.join(' | ')
  switch (schema.type) {
    case 'string': case 'boolean': case 'null': return schema.type
    case 'number': case 'integer': return 'number'
    case 'array': {
      const item = inner(schema.items as Schema)
      return item.includes(' | ') && !item.startsWith('{') ? `(${item})[]` : `${item}[]`
    }
    case 'object': break
    case undefined: return 'unknown'
    default: throw new Error(`no type for ${JSON.stringify(schema)}`)
  }
  if (schema.properties === undefined) {
    return `Record<string, ${inner(schema.additionalProperties as Schema)}>`
  }
  const fields = Object.entries(schema.properties as Record<string, Schema>).map(([name, one]) => {
    const says = one.description ?? (one.format === 'date-time' ? 'ISO 8601, UTC' : undefined)
    const deeper = `${indent}    `
    const type = inner(one, deeper)
    return `${says === undefined ? '' : `${deeper}/** ${says} */\n`}${deeper}${name}${
      schema.required?.includes(name) === true ? `: ${type}` : `?: ${type} | undefined`};\n`
  })
  return `{\n${fields.join('')}${indent}}`
}

function idOf(reference: string): string {
  return reference.replace('#/$defs/', '')
}
