// The verdicts of network policy in the records of a traced frame.
import test from 'ava'
import { Lab, type LabHost } from '../lab.test-kit.ts'
import { ACK, SYN, tcpFrame } from '../lb/services.test-kit.ts'
import { allow, ANY, audit, enforce, guard, port, SELECTING_POLICY } from '../policy/policy.test-kit.ts'
import { TraceFilters, TraceReader } from './reader.ts'

function watched(kind: 'capture' | 'dropped') {
  const lab = new Lab()
  const host = lab.hosts[0] as LabHost
  const [a, b] = [host.addEndpoint('10.0.1.2'), host.addEndpoint('10.0.1.3')]
  lab.share()
  const { control, records } = host.plane.trace
  new TraceFilters(control.buffer as SharedArrayBuffer).add({ kind })
  const reader = new TraceReader(records.buffer as SharedArrayBuffer, 0, false,
    number => number === SELECTING_POLICY ? 'selecting' : 'allowing')
  const outcome = (from: typeof a, frame: Uint8Array): string[] => {
    from.send(frame)
    lab.run()
    const { checks = [], hop, reason } = reader.read().records.at(-1)!
    return [reason || hop, ...checks.map(one => `${one.direction} ${one.verdict} ${one.policy}${one.isReply ? ' reply' : ''}`)]
  }
  return { host, a, b, outcome }
}

test('a delivered frame names the policies of its sender and its receiver', t => {
  const { host, a, b, outcome } = watched('capture')
  t.deepEqual(outcome(a, tcpFrame(a, b, [40_000, 80], SYN)), ['to-task'])
  guard(host, a, { egress: audit() })
  guard(host, b, { ingress: enforce(allow(ANY, port('tcp', 80))) })
  t.deepEqual(outcome(a, tcpFrame(a, b, [40_001, 80], SYN)), ['to-task', 'egress audited selecting', 'ingress allowed allowing'])
  t.deepEqual(outcome(b, tcpFrame(b, a, [80, 40_001], SYN | ACK)),
    ['to-task', 'ingress allowed allowing reply', 'egress audited selecting reply'])
  t.false(host.plane.policy.isExplaining)
})

test('a dropped frame names only the policy that denied it', t => {
  const { host, a, b, outcome } = watched('dropped')
  guard(host, a, { egress: enforce(allow(ANY, port('tcp', 80))) })
  guard(host, b, { ingress: enforce() })
  t.deepEqual(outcome(a, tcpFrame(a, b, [40_000, 80], SYN)), ['policy_ingress', 'ingress denied selecting'])
  t.deepEqual(outcome(a, tcpFrame(a, b, [40_000, 81], SYN)), ['policy_egress', 'egress denied selecting'])
})
