// Schemas that are built on first use behave as those of zod do.
// alone: it registers module hooks
import { registerHooks } from 'node:module'
import test from 'ava'
import * as zod from 'zod'
import * as deferred from './deferred-zod.ts'

const SRC = new URL('../../../src/', import.meta.url).href
const MARK = '?deferred'
/** Between them, they have most schemas of a daemon, and all methods that derive one from another. */
const MODULES = [
  'api/schema/schema.ts',
  'api/schema/service.ts',
  'cluster/policy/requests.ts',
  'cluster/services/rows.ts',
  'cluster/services/spec/requests.ts',
  'daemon/common/config-schema.ts',
  'daemon/store/records/shapes.ts',
  'daemon/store/task-record.ts',
]

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (context.parentURL?.endsWith(MARK) !== true) return nextResolve(specifier, context)
    if (specifier === 'zod') {
      const source = `export * as z from ${JSON.stringify(new URL('./deferred-zod.ts', import.meta.url).href)}`
      return { url: `data:text/javascript,${encodeURIComponent(source)}`, format: 'module', shortCircuit: true }
    }
    const resolved = nextResolve(specifier, context)
    return resolved.url.startsWith(SRC) ? { ...resolved, url: resolved.url + MARK } : resolved
  },
})

function outcomeOf(schema: zod.ZodType, input: unknown): unknown {
  const { data, error } = schema.safeParse(input)
  return { data, error: error?.message }
}

test('a schema is built at its first use and only once, also if its parent is in use', t => {
  let builds = 0
  const params = {
    get error(): string {
      builds += 1
      return 'too short'
    },
  }
  const text = deferred.string()
  text.parse('')
  const schema = deferred.object({ name: text.min(2, params).optional() }).strict()
  t.is(builds, 0)
  t.is(schema.safeParse({ name: 'x' }).error?.issues[0]?.message, 'too short')
  const afterFirst = builds
  t.deepEqual(schema.parse({ name: 'xy' }), { name: 'xy' })
  t.is(builds, afterFirst)
})

test('a schema can be inspected, and used with the functions that are not deferred', t => {
  const name = deferred.string().describe('Name').meta({ reloads: true })
  const schema = deferred.object({ name, list: deferred.array(name).default([]) })
  t.deepEqual(name.meta(), { description: 'Name', reloads: true })
  t.is(schema.shape.name, name)
  t.is(name.description, 'Name')
  t.true(schema.shape.list instanceof zod.ZodDefault)
  t.true(schema.shape.list.unwrap() instanceof zod.ZodArray)
  t.false(deferred.int() instanceof zod.ZodString)
  t.deepEqual(zod.tuple([deferred.int()], deferred.boolean()).parse([1, true]), [1, true])
})

for (const path of MODULES) {
  test(`the schemas of ${path} are the same`, async t => {
    const plain = await import(SRC + path) as Record<string, unknown>
    const copy = await import(SRC + path + MARK) as Record<string, zod.ZodType>
    for (const [name, schema] of Object.entries(plain)) {
      if (!(schema instanceof zod.ZodType)) continue
      const keys = schema instanceof zod.ZodObject ? Object.keys(schema.shape) : []
      const filled = [0, 'x', [], {}].map(value => Object.fromEntries(keys.map(key => [key, value])))
      for (const input of [{}, 'x', ...filled])
        t.deepEqual(outcomeOf(copy[name]!, input), outcomeOf(schema, input), name)
      const options = { io: 'input', unrepresentable: 'any' } as const
      t.deepEqual(zod.toJSONSchema(copy[name]!, options), zod.toJSONSchema(schema, options), name)
    }
  })
}
