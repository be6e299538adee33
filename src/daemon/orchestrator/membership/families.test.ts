import test from 'ava'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { familyFault } from './families.ts'

const v4 = { name: 'v4', address: '192.0.2.1' }
const v6 = { name: 'v6', address: 'fd00::2' }
const dual = { name: 'dual', address: '192.0.2.3', address6: 'fd00::3' }

test('only the nodes without a common family are named', t => {
  t.is(familyFault(dual, [v4, v6]), null)
  t.is(familyFault(v6, [dual, v6]), null)
  t.regex(familyFault(v6, [dual, v4])!, /v6 has only IPv6, and v4 has only IPv4; on that node, .*underlay\.address6/)
  t.regex(familyFault(v4, [dual, v6])!, /v4 has only IPv4, and v6 has only IPv6; on v4, /)
})

test('the next step fits into a refusal, however many nodes there are', t => {
  const named = (node: typeof v4, n: number) => ({ ...node, name: String(n).padEnd(63, 'x') })
  for (const [own, other] of [[v4, v6], [v6, v4]] as const) {
    const text = familyFault(named(own, 0), Array.from({ length: 1000 }, (_, n) => named(other, n)))!
    t.regex(text, / and 998 more /)
    t.is(refuse('not-admitted', text).text, text)
  }
})
