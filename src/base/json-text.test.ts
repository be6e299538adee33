// Text is limited by the bytes that it takes in JSON.
import test from 'ava'
import { truncateForJson, withFieldTruncated } from './json-text.ts'

for (const [character, bytes] of [
  ['a', 1], ['"', 2], ['\n', 2], ['я', 2], ['\ufffd', 3], ['😀', 4], ['\u001b', 6], ['\ud83d', 6],
] as const) {
  test(`${JSON.stringify(character)} counts as ${bytes} of the bytes`, t => {
    t.is(truncateForJson(character.repeat(3), 3 * bytes), character.repeat(3))
    t.is(truncateForJson(character.repeat(3), 3 * bytes - 1), character.repeat(2))
  })
}

test('a field gets the space that the rest of its object leaves', t => {
  const object = { name: 'я', error: 'яяя' }
  const bytes = Buffer.byteLength(JSON.stringify(object))
  t.is(withFieldTruncated(object, 'error', bytes), object)
  t.deepEqual(withFieldTruncated(object, 'error', bytes - 1), { name: 'я', error: 'яя' })
  t.deepEqual(withFieldTruncated(object, 'error', 0), { name: 'я', error: '' })
})
