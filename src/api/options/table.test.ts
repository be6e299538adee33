import test from 'ava'
import { z } from 'zod'
import fc from '../../base/fast-check.test-kit.ts'
import { serviceInput } from '../../cluster/services/spec/requests.ts'
import { fullSpec, randomSpecs, roundTripLab, STORED } from './round-trip.test-kit.ts'
import { samplesOf } from './samples.test-kit.ts'

function fieldsOf(schema: z.core.$ZodType, path: readonly string[] = []): string[] {
  const { def } = schema._zod
  if ('innerType' in def) return fieldsOf(def.innerType as z.core.$ZodType, path)
  if (!(schema instanceof z.ZodObject)) return [path.join('.')]
  return Object.entries(schema.shape).flatMap(([name, field]) => fieldsOf(field, [...path, name]))
}

test('each field of a service has exactly one entry that inspection shows', t => {
  // The network "host" sets the first, and the second specifies how to read the command.
  const derived = ['hostNetwork', 'orImage']
  t.deepEqual([...STORED.map(({ field }) => field), ...derived].sort(), fieldsOf(serviceInput).sort())
})

test('each entry has samples, and a codec for each of its formats', t => {
  for (const option of STORED) {
    const { codec, composeKey, dockerPath, field, flags } = option
    t.true(samplesOf(option).length > 0, `add samples of ${field} to samples.test-kit.ts`)
    t.true(flags.length > 0 && (!composeKey || 'shape' in codec) && (!dockerPath || 'fromDocker' in codec), field)
  }
})

test('a specification has the same effect in every format, and deploying it again replaces no task', async t => {
  const { check, client, restart } = await roundTripLab(t)
  await fc.assert(fc.property(randomSpecs, spec => check(spec, ['docker'])), { numRuns: 1, endOnFailure: true })
  await check(fullSpec, ['config'])
  const before = await client.service('s_web')
  await restart()
  t.like(await client.service('s_web'), { generation: 1, spec: before.spec })
})
