// How `tapmesh status` reports a host whose configuration blocks traffic.
import test from 'ava'
import { lab } from '../cli.test-kit.ts'
import { statusText } from './status.ts'

const REASON = 'chain FORWARD of iptables-nft drops what tasks send out'
const HELP = ['iptables-nft -I FORWARD -i tmg+ -j ACCEPT', 'sysctl -w a=1']

test('each obstacle is shown, with each fixing command on its own line', async t => {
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

test('a counter appears once, under its standard name, also if an older daemon has only the former one', async t => {
  const status = await (await lab(t)).client.status()
  const counters = { 'octets.tap_in': 84, 'bytes.tap_in': 84, 'plane.breaths': 3, 'frames.tap_in': 2 }
  t.deepEqual(statusText({ ...status, counters, drops: {} }, 0).split('\n\n').at(-1)!.split('\n'), [
    'COUNTER         COUNT', 'bytes.tap_in    84', 'plane.polls     3', 'frames.tap_in   2',
  ])
})

test('drops are explained, and marked if a healthy node has them too', async t => {
  const status = await (await lab(t)).client.status()
  const drops = { no_vtep: 6, unknown_source: 2, not_sealed: 1, newer: 1 }
  t.deepEqual(statusText({ ...status, drops }, 0).split('\n\n').at(-1)!.split('\n'), [
    'DROPPED          COUNT   REASON',
    'no_vtep          6       No task or VTEP to forward the frame to. Some are normal, mostly IPv6 neighbor discovery.',
    'unknown_source   2       No task in the network has the source address. '
      + 'Expected briefly when a task starts or moves.',
    'not_sealed       1       Unencrypted frame on an encrypted network.',
    'newer            1',
  ])
})

test('the priority of the packet workers, and why it is not the configured one', async t => {
  const status = await (await lab(t)).client.status()
  const lineOf = scheduling => /^Priority +(.*)/m.exec(statusText({ ...status, plane: { ...status.plane, scheduling } }, 0))?.[1]
  const granted = { policy: 'realtime', realtimePercent: 50, nice: -7, refusal: null }
  t.is(lineOf(granted), 'real-time up to 50% of a CPU, then nice -7')
  t.is(lineOf({ ...granted, policy: 'short-slice', refusal: 'why' }), 'nice -7 with a short time slice; not real-time: why')
  t.is(lineOf(undefined), undefined, 'an older daemon')
})
