// Why the tables of two nodes differ.
import test from 'ava'
import { replicaIn } from '../../../store/replica/replica.test-kit.ts'
import { tables } from './tables.ts'

async function fixFor(clockAheadMs: number | null): Promise<string> {
  const parts = {
    cluster: { peers: () => [{ name: 'b', clockAheadMs }] },
    config: { node: { name: 'a' }, mesh: { port: 7946 }, paths: {} },
    history: { apartFor: () => ['b'] },
    state: { link: { replica: replicaIn() } },
  }
  return JSON.stringify(await tables.run(parts as never, new AbortController().signal))
}

test('a clock that is far off is named instead of the firewall', async t => {
  for (const aheadMs of [86_400_000, -86_400_000]) t.regex(await fixFor(aheadMs), /synchronize the clocks/)
  for (const aheadMs of [null, 20_000]) t.regex(await fixFor(aheadMs), /allow TCP port 7946/)
})
