import test from 'ava'
import { parseKeepingNumbers } from './exact-json.ts'

test('large integers are written back as they were, and the others are numbers', t => {
  const text = '{"hard":18446744073709551615,"soft":1024}'
  t.is(JSON.stringify(parseKeepingNumbers(text)), text)
  t.like(parseKeepingNumbers(text), { soft: 1024 })
})
