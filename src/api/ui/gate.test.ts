// Access control: host names, other origins, tokens, and token guessing.
import test from 'ava'
import { Gate, TOKEN_HEADER } from './gate.ts'

const open = new Gate({ hostname: 'node1', proxies: ['mesh.example'], token: null })
const ask = (gate: Gate, headers: Record<string, string>, nowMs = 0, address = '127.0.0.1') =>
  gate.refuse({ headers: { host: '127.0.0.1:4780', ...headers }, address, nowMs })

const rows: [name: string, headers: Record<string, string>, status: number | undefined][] = [
  ['an address', {}, undefined],
  ['an address of IPv6', { host: '[::1]:4780' }, undefined],
  ['localhost by another port, as with ssh -L', { host: 'localhost:8080', origin: 'http://localhost:8080' }, undefined],
  ['this machine', { host: 'NODE1:4780' }, undefined],
  ['a proxy', { host: 'mesh.example', origin: 'https://mesh.example', 'sec-fetch-site': 'same-origin' }, undefined],
  ['a proxy that says our address', { origin: 'https://mesh.example' }, undefined],
  ['a name that somebody made to lead here', { host: 'evil.example:4780', origin: 'http://evil.example:4780' }, 403],
  ['no name', { host: '' }, 403],
  ['a name with more behind it', { host: 'localhost/evil' }, 403],
  ['another page', { origin: 'https://evil.example' }, 403],
  ['a page of another port of this machine', { host: 'localhost:4780', origin: 'http://localhost:3000' }, 403],
  ['a page without a name', { origin: 'null' }, 403],
  ['another page that does not say who it is', { 'sec-fetch-site': 'cross-site' }, 403],
  ['a page of the same machine by another name', { 'sec-fetch-site': 'same-site' }, 403],
]
for (const [name, headers, status] of rows) {
  test(`a request from ${name}`, t => t.is(ask(open, headers)?.status, status))
}

test('a request without the token is refused, and one with it is not delayed', t => {
  const gate = new Gate({ hostname: 'node1', proxies: [], token: 'the right one' })
  t.like(ask(gate, {}), { status: 401, waitMs: 0 })
  t.is(ask(gate, { [TOKEN_HEADER]: 'the right one' }), null)
  t.is(gate.refusePage({ headers: { host: 'localhost' } }), null)
})

test('wrong tokens get increasing delays, and with too many pending, tokens are not checked', t => {
  const gate = new Gate({ hostname: 'node1', proxies: [], token: 'the right one' })
  const guess = (token: string, nowMs: number, address?: string) => ask(gate, { [TOKEN_HEADER]: token }, nowMs, address)
  t.deepEqual([1, 2, 3, 4].map(n => guess('wrong', n)?.waitMs), [250, 500, 1000, 2000])
  t.like(guess('the right one', 5), { status: 429 })
  t.is(guess('the right one', 5, '192.168.56.1'), null)
  gate.waited('127.0.0.1')
  t.is(guess('the right one', 6), null)
  t.is(guess('wrong', 7)?.waitMs, 4000)
  for (let n = 0; n < 4; n++) gate.waited('127.0.0.1')
  t.is(guess('wrong', 100_000)?.waitMs, 250)
})
