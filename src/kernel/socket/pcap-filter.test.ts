// For typical filters, the BPF interpreter gives the same results as libpcap's own, for whole and truncated frames.
import test from 'ava'
import { AbsentError } from '../../base/errors.ts'
import { bpfFault, runBpf } from '../../wire/bpf.ts'
import { INNER_FRAME, vector, vectorNames } from '../../wire/vectors.test-kit.ts'
import { pcapLibrary } from '../libpcap.ts'
import { compileFilter, withProgram } from './pcap-filter.ts'

const hasLibrary = (() => {
  try {
    return pcapLibrary() !== undefined
  } catch (error) {
    if (error instanceof AbsentError) return false
    throw error
  }
})()
const pcapTest = hasLibrary ? test : test.skip

const FILTERS = [
  '', 'ip', 'ip6', 'arp', 'tcp', 'udp port 4789', 'tcp port 80', 'port 80 or port 9', 'not arp', 'icmp or icmp6',
  'host 10.0.1.8', 'src host 10.0.1.8 and icmp', 'dst net 10.0.1.0/24', 'portrange 1-1000', 'less 100', 'greater 600',
  'tcp[tcpflags] & (tcp-syn|tcp-fin) != 0', 'icmp[icmptype] = icmp-echo', 'ether host 02:42:0a:00:01:08',
  'ether[0] & 1 = 1', 'vlan 7', 'vlan and icmp', 'ip[6:2] & 0x1fff != 0', 'ip[2:2] - ((ip[0] & 0xf) << 2) > 600',
  'udp[8:4] * 2 + 1 != 7 or ip6', 'ether proto 0x86dd', 'len >= 98 and len <= 110', 'broadcast or multicast',
  'host 10.0.1.8 and (tcp port 80 or udp port 9 or icmp) and not host 10.9.0.1',
]
/** Whole, as long as a record keeps it, and truncated within the headers. */
const LENGTHS = [65_535, 80, 40, 25, 13]

for (const filter of FILTERS) {
  pcapTest(`as libpcap runs it: "${filter}"`, t => {
    const program = compileFilter(filter, 65_535)
    if (typeof program === 'string') return t.fail(program)
    t.is(bpfFault(program), null)
    const pcap = pcapLibrary()
    const handle = pcap.openDead(1, 65_535)
    const fault = withProgram(pcap, handle, filter, compiled => {
      for (const name of vectorNames()) {
        for (const frame of [vector(name), vector(name).slice(INNER_FRAME)]) {
          for (const length of LENGTHS) {
            const head = frame.slice(0, length)
            const header = new Uint8Array(24)
            new DataView(header.buffer).setUint32(16, head.length, true)
            new DataView(header.buffer).setUint32(20, frame.length, true)
            t.is(runBpf(program, new DataView(head.buffer), frame.length), pcap.offlineFilter(compiled, header, head),
              `${name}, ${head.length} of ${frame.length} octets`)
          }
        }
      }
      return null
    })
    pcap.close(handle)
    t.is(fault, null)
  })
}

pcapTest('an invalid expression is reported with the message of libpcap', t => {
  t.is(compileFilter('tcp prt 80', 80), "can't parse filter expression: syntax error")
  t.regex(String(compileFilter('ip proto nosuch', 80)), /nosuch/)
})
