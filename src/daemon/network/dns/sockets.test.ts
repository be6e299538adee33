import { openSync } from 'node:fs'
import test from 'ava'
import { openBound } from '../../../kernel/socket/listening.ts'
import { importCopy, replacements } from '../../fake-kernel/loader.test-kit.ts'

const filter = { generation: 1, rewrites: 0 }

replacements.set('kernel/namespace/netns.ts', { withNetns: (_: unknown, run: () => unknown) => run() })
replacements.set('kernel/socket/listening.ts',
  { openBound: (kind: 'udp' | 'tcp', address: number) => openBound(kind, address, 0) })
replacements.set('kernel/firewall/port-rewrite.ts', {
  openFilter: () => openSync('/dev/null', 'r'),
  filterGeneration: () => filter.generation,
  rewritePort: () => {
    filter.rewrites += 1
    // Another process flushes the rules right after the first rewrite.
    filter.generation += filter.rewrites === 1 ? 2 : 1
  },
})
const { DnsSockets } = await importCopy<typeof import('./sockets.ts')>('daemon/network/dns/sockets.ts')

test('rules that are flushed right after they were written are restored, once', t => {
  const fail = (): void => t.fail()
  const sockets = DnsSockets.open('task',
    { address: '127.0.0.1', answer: () => null, onLack: fail, onFull: fail, onFailure: fail })
  t.teardown(() => sockets.close())
  sockets.look()
  sockets.look()
  t.is(filter.rewrites, 2)
})
