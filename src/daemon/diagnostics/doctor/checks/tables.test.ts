// Why the tables of two nodes differ.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
import { OWN_HOST, unusedPort } from '../../../../base/own-address.test-kit.ts'
import { replicaIn } from '../../../store/replica/replica.test-kit.ts'
import { lagShareOf } from '../history.ts'
import { tables } from './tables.ts'

async function fixFor(clockAheadMs: number | null, lagShare = 0, laggingPeers: string[] = [],
  port = unusedPort()): Promise<string> {
  const parts = {
    cluster: { peers: () => [{ name: 'b', clockAheadMs, mesh: `${OWN_HOST}:${port}` }] },
    config: { node: { name: 'a' }, mesh: { port: 7946 }, paths: {} },
    history: { apartFor: () => ['b'], lagShare: () => lagShare },
    state: { link: { replica: replicaIn(), laggingPeers } },
  }
  return JSON.stringify(await tables.run(parts as never, new AbortController().signal))
}

test('a clock that is far off is named instead of the firewall', async t => {
  for (const aheadMs of [86_400_000, -86_400_000]) t.regex(await fixFor(aheadMs), /synchronize the clocks/)
  for (const aheadMs of [null, 20_000]) t.regex(await fixFor(aheadMs), /allow TCP port 7946/)
})

test('the firewall is not blamed if the other daemon accepts a connection', async t => {
  const server = createServer(socket => socket.destroy()).listen(0, OWN_HOST)
  t.teardown(() => server.close())
  await once(server, 'listening')
  const findings = await fixFor(0, 0, [], (server.address() as AddressInfo).port)
  t.regex(findings, /check the disk and the log of b/)
  t.regex(findings, /MTU of the path/)
  t.notRegex(findings, /allow TCP/)
})

test('an overloaded node is named instead of the firewall, at both ends', async t => {
  for (const findings of [await fixFor(0, 0.8), await fixFor(0, 0, ['b'])]) {
    t.regex(findings, /one of these nodes is overloaded/)
    t.notRegex(findings, /allow TCP/)
  }
  t.regex(await fixFor(0, 0.8), /the daemon is overloaded: its work was late 80% of the time/)
  t.notRegex(await fixFor(0, 0.1, ['c']), /the daemon is overloaded/)
  t.regex(await fixFor(0, 0, ['c']), /allow TCP/)
})

test('neither a single pause nor the start of a daemon counts as overload', t => {
  const shareOf = (...laggedMs: number[]) => lagShareOf(laggedMs.map((ms, n) => ({ atMs: 5000 * n, laggedMs: ms })))
  t.deepEqual([shareOf(0, 4000, 7000), shareOf(0, 60_000, 60_000), shareOf(0, 5000)], [0.6, 0, 0])
})
