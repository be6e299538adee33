// The hints for each kind of trace that matches no packet.
import test from 'ava'
import { hintsOf } from './hints.ts'
import { NameResolver } from './names.ts'
import { RESOLVER, NAMES } from './trace.test-kit.ts'
import type { TraceSpec } from './views.ts'

const rows: [spec: Partial<TraceSpec>, hint: RegExp][] = [
  [{ from: 'a', to: 'web', protocol: 'tcp' }, /open a new connection, for example: tapmesh exec a curl web$/],
  [{ from: 'a', to: 'b' }, /open a new connection, for example: tapmesh exec a ping -c 1 b$/],
  [{ to: '8.8.8.8' }, /^8\.8\.8\.8 is outside the overlay networks: tasks reach it through egress/],
  [{ to: '10.0.1.99' }, /^no task or service has address 10\.0\.1\.99/],
  [{ to: '10.0.1.100' }, /open a new connection/],
  [{ to: '192.168.56.11' }, /open a new connection/],
  [{ isDropped: true }, /^no matching packet was dropped/],
]
for (const [spec, hint] of rows) {
  test(`hint for ${JSON.stringify(spec)}`, t => {
    t.regex(hintsOf({ isDropped: false, count: 1, timeoutMs: 1, ...spec }, RESOLVER)[0]!, hint)
  })
}

test('a trace of pings mentions that fragments do not match', t => {
  t.regex(hintsOf({ isDropped: false, count: 1, timeoutMs: 1, protocol: 'icmp' }, RESOLVER).join(), /fragmented/)
})

test('advice about pods uses kubectl, or --what-if within one node', t => {
  const tasks = [['web', 'node1'], ['near', 'node2'], ['db', 'node2']].map(([name, node], n) => ({ ...NAMES.tasks[0]!,
    name: `shop/${name}`, node: node!, address: `10.0.1.${n + 2}` })
  )
  const resolver = new NameResolver({ ...NAMES, tasks })
  const hint = (from: string) =>
    hintsOf({ isDropped: false, count: 1, timeoutMs: 1, from, to: 'shop/db' }, resolver)[0]!
  t.regex(hint('shop/web'), /: kubectl -n shop exec web -- ping -c 1 10\.0\.1\.4$/)
  t.regex(hint('shop/near'), /both on node2.*--what-if/)
  t.deepEqual(resolver.command('exec', tasks[0]!.vni, '10.0.1.4', 'ss'), {
    words: 'kubectl -n shop exec db -- ss'.split(' '),
  })
  t.deepEqual(resolver.command('inspect', tasks[0]!.vni, '10.0.1.4'), {
    words: 'kubectl -n shop describe pod db'.split(' '),
  })
})
