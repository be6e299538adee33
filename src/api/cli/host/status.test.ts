// What `tapmesh status` says of a host that stands in the way.
import test from 'ava'
import { lab } from '../cli.test-kit.ts'
import { statusText } from './status.ts'

const REASON = 'chain FORWARD of iptables-nft drops what tasks send out'
const HELP = ['iptables-nft -I FORWARD -i tmg+ -j ACCEPT', 'sysctl -w a=1']

test('what is in the way, and each command that helps on a line of its own', async t => {
  const status = await (await lab(t)).client.status()
  const text = statusText({ ...status, obstacles: [{ hinders: 'way out', reason: REASON, help: HELP }] }, 0)
  t.true(text.includes(`\n\nBlocked    egress: ${REASON}. To fix:\n  ${HELP.join('\n  ')}\n\n`))
  const both = [REASON, `${REASON} over IPv6`].map(reason => ({ hinders: 'way out' as const, reason, help: HELP }))
  t.true(statusText({ ...status, obstacles: both }, 0)
    .includes(`egress: ${REASON}\nBlocked    egress: ${REASON} over IPv6. To fix:\n  ${HELP.join('\n  ')}\n\n`))
  t.false(statusText(status, 0).includes('Blocked'))
  t.false(statusText({ ...status, obstacles: undefined as never }, 0).includes('Blocked'),
    'a daemon from before an upgrade')
})
