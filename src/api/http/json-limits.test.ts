import { Readable } from 'node:stream'
import test from 'ava'
import { z } from 'zod'
import { check, readJson } from './http.ts'
import { BODY_ENTRIES_MAX, LIST_ENTRIES_MAX } from './json-limits.ts'

const read = (value: unknown) => readJson(Readable.from([Buffer.from(JSON.stringify(value))]))
const zeros = (count: number): number[] => Array<number>(count).fill(0)

test('a list or object with too many entries is refused by its path', async t => {
  await t.notThrowsAsync(read({ a: zeros(LIST_ENTRIES_MAX), b: { ...zeros(LIST_ENTRIES_MAX) } }))
  const long = zeros(LIST_ENTRIES_MAX + 1)
  await t.throwsAsync(read({ name: 'a', networks: [{ aliases: [] }, { network: 'b', aliases: long }] }), {
    code: 'TM_USAGE',
    message: 'networks[1].aliases has more than 16384 entries; shorten it',
  })
  await t.throwsAsync(read({ Labels: { ...long } }), { message: /^Labels has more than/ })
  await t.throwsAsync(read(long), { message: /^request body has more than 16384/ })
})

test('entries are also limited in total, side by side or nested', async t => {
  const lists = (count: number) => zeros(count).map(() => zeros(1023))
  await t.notThrowsAsync(read(lists(BODY_ENTRIES_MAX / 1024)))
  const expected = { code: 'TM_USAGE', message: /^request body has more than 262144 entries/ }
  await t.throwsAsync(read(lists(BODY_ENTRIES_MAX / 1024 + 1)), expected)
  await t.throwsAsync(readJson(Readable.from([Buffer.alloc(BODY_ENTRIES_MAX + 1, '[')])), expected)
})

test('the text of a string is not counted, and an escape does not hide what follows', async t => {
  const text = '",[{'.repeat(LIST_ENTRIES_MAX + 1)
  t.deepEqual(await read({ [text]: text }), { [text]: text })
  await t.throwsAsync(read({ a: '\\', b: '\\"', c: zeros(LIST_ENTRIES_MAX + 1) }), { message: /^c has more than/ })
})

test('the validation of a large value stops at its first error', t => {
  const schema = z.array(z.array(z.string()))
  t.throws(() => check(schema, [zeros(2)]), { message: /^\[0]\[0]: .*; \[0]\[1]: / })
  t.throws(() => check(schema, [zeros(1000), zeros(1000)]), { message: /^\[0]\[0]: [^;]*$/ })
})
