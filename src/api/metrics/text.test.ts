// The Prometheus text format: its escapes and its naming rules.
import test from 'ava'
import { counterName, metricsText } from './text.ts'

test('a family with its help, type and samples', t => {
  t.is(metricsText([
    { name: 'tapmesh_members', type: 'gauge', help: 'Members.', samples: [[{ state: 'alive' }, 3], [{}, 0.5]] },
    { name: 'tapmesh_none', type: 'gauge', help: 'Nothing.', samples: [] },
  ]), '# HELP tapmesh_members Members.\n# TYPE tapmesh_members gauge\n'
    + 'tapmesh_members{state="alive"} 3\ntapmesh_members 0.5\n')
})

const labels: [what: string, value: string, shown: string][] = [
  ['plain', 'web', 'web'],
  ['quotation marks and backslashes', 'a"b\\c', 'a\\"b\\\\c'],
  ['lines', 'a\nb', 'a\\nb'],
  ['an end that would escape the mark', '\\', '\\\\'],
  ['other scripts', '网络 é', '网络 é'],
  ['half a surrogate pair', 'a\ud800', 'a\ufffd'],
]
for (const [what, value, shown] of labels) {
  test(`a label: ${what}`, t => {
    const text = metricsText([{ name: 'a', type: 'gauge', help: 'x', samples: [[{ of: value }, 1]] }])
    t.is(text.split('\n')[2], `a{of="${shown}"} 1`)
  })
}

const names: [counter: string, name: string][] = [
  ['octets.tap_in', 'tapmesh_tap_in_bytes_total'],
  ['frames.underlay_out', 'tapmesh_underlay_out_frames_total'],
  ['arp.answered', 'tapmesh_arp_answered_total'],
  ['log.lines_lost', 'tapmesh_log_lines_lost_total'],
  ['swim.probesFailed', 'tapmesh_swim_probes_failed_total'],
  ['transport.datagramOctetsIn', 'tapmesh_transport_datagram_in_bytes_total'],
  ['joins.not-a-manager', 'tapmesh_joins_not_a_manager_total'],
]
for (const [counter, name] of names) test(`a name: ${counter}`, t => t.is(counterName(counter), name))
