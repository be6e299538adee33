import test from 'ava'
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import fc from '../../base/fast-check.test-kit.ts'
import { decode } from './body.ts'
import { filtered, hasLabel, parseFilters } from './filters.ts'
import { networkSpecOf } from './network-spec.ts'
import { splitVersion } from './versions.ts'

const queryOf = (filters: unknown) => new URLSearchParams({ filters: JSON.stringify(filters) })

test('field names match in any case and null is absent, but the keys of a map are data', t => {
  const schema = z.object({
    Labels: z.record(z.string(), z.string()).default({}),
    Ports: z.array(z.object({ Target: z.int(), Mode: z.string().default('ingress') })).optional(),
  })
  t.deepEqual(decode(schema, { labels: { Labels: 'a', labels: null }, PORTS: [{ target: 80, Mode: null }] }),
    { Labels: { Labels: 'a', labels: '' }, Ports: [{ Target: 80, Mode: 'ingress' }] })
  t.deepEqual(decode(schema, null), { Labels: {} })
  t.throws(() => decode(schema, { ports: [{ target: '80' }] }), { message: /^Ports\[0]\.Target: / })
})

test('all labels must match, and one value of any other filter', t => {
  const items = [{ name: 'a', labels: { x: '1', y: '2=3' } }, { name: 'b', labels: { x: '1' } }]
  const names = (filters: object) => filtered<any>(items, queryOf(filters), {
    name: (item, value) => item.name === value, label: (item, value) => hasLabel(item.labels, value),
  }).map(({ name }) => name)
  t.deepEqual(names({ name: ['a', 'b'], label: [] }), ['a', 'b'])
  t.deepEqual(names({ label: { 'x': true, 'y=2=3': true } }), ['a'])
  t.deepEqual(names({ name: ['b'], label: ['y'] }), [])
})

test('a repeated filter value is tested once', t => {
  t.deepEqual(parseFilters(queryOf({ label: ['a', 'b', 'a'] }), ['label']).get('label'), ['a', 'b'])
})

test('any input is accepted or refused as a usage error', async t => {
  const keys = fc.constantFrom('name', 'Name', 'ipam', 'Config', 'Options', 'Labels', '__proto__', 'constructor')
  const { value } = fc.letrec(tie => ({
    value: fc.oneof({ maxDepth: 4 }, fc.jsonValue({ maxDepth: 1 }), fc.array(tie('value')), fc.dictionary(keys, tie('value'))),
  }))
  await t.notThrowsAsync(fc.assert(fc.property(value, fc.stringMatching(/^\/v[\d.]*\/?.*$/), (json, path) => {
    for (const parse of [() => parseFilters(queryOf(json), ['name']), () => networkSpecOf(json), () => splitVersion(path),
      () => parseFilters(new URLSearchParams({ filters: path }), [])]) {
      try {
        parse()
      } catch (error) {
        if (!(error instanceof UsageError)) throw error
      }
    }
  }), { numRuns: 300 }))
})
