// Parsing of "tcp a:5000 > web:80": the sender, its node, and the errors for invalid input.
import test from 'ava'
import { NameResolver } from './names.ts'
import { parsePacketSpec } from './packet-spec.ts'
import { NAMES, RESOLVER } from './trace.test-kit.ts'

const rows: [text: string, expected: string][] = [
  ['tcp a:5000 > web:80', 'tcp 10.0.1.2:5000 > 10.0.1.100:80 on node1 in 4097'],
  ['TCP a > web:80', 'tcp 10.0.1.2:40000 > 10.0.1.100:80 on node1 in 4097'],
  ['icmp a > b', 'icmp 10.0.1.2:0 > 10.0.1.6:0 on node1 in 4097'],
  ['ping 10.0.1.6 → web.2', 'icmp 10.0.1.6:0 > 10.0.1.4:0 on node3 in 4097'],
  ['udp web.2 > 10.0.1.99:53', 'udp 10.0.1.4:40000 > 10.0.1.99:53 on node2 in 4097'],
  ['udp web > a:53', 'udp 10.0.1.3:40000 > 10.0.1.2:53 on node1 in 4097'],
  ['tcp 192.168.56.1 > node2:8080', 'tcp 192.168.56.1:40000 > 192.168.56.12:8080 on node2 in 4096 from the host'],
  ['tcp client > node2:8080', 'tcp 192.0.2.1:40000 > 192.168.56.12:8080 on node2 in 4096 from the host'],
  ['tcp node1 > 192.168.56.12:8080', 'tcp 192.168.56.11:40000 > 192.168.56.12:8080 on node2 in 4096 from the host'],
  ['tcp a > node2:8080', 'tcp 10.0.1.2:40000 > 192.168.56.12:8080 on node1 in 4097 outside'],
  ['udp a > 8.8.8.8:53', 'udp 10.0.1.2:40000 > 8.8.8.8:53 on node1 in 4097 outside'],
]
for (const [text, expected] of rows) {
  test(text, t => {
    const { isFromHost, isOutside, node, packet, vni } = parsePacketSpec(text, RESOLVER)
    const { from, fromPort, protocol, to, toPort } = packet
    t.is(`${protocol} ${from}:${fromPort} > ${to}:${toPort} on ${node} in ${vni}`
      + (isFromHost ? ' from the host' : '') + (isOutside ? ' outside' : ''), expected)
  })
}

test('a task named "client" is not taken for an external client', t => {
  const resolver = new NameResolver({ ...NAMES, tasks: [{ ...NAMES.tasks[0]!, name: 'client', fullName: 'client' }] })
  t.is(parsePacketSpec('tcp client > node2:8080', resolver).packet.from, '10.0.1.2')
  t.throws(() => parsePacketSpec('tcp client > node2:8080', resolver, 'ingress'))
})

const refused: [text: string, message: RegExp][] = [
  ['', /invalid packet "": use a form such as/],
  ['tcp a > web', /invalid packet/],
  ['sctp a > web:80', /invalid packet/],
  ['tcp a:99999 > web:80', /invalid port 99999: must be from 1 to 65535/],
  ['tcp a:0 > web:80', /invalid port 0/],
  ['icmp a > b:80', /ICMP has no ports/],
  ['tcp nobody > web:80', /^task, service or node "nobody" not found; tasks: a, b/],
  ['tcp a > nobody:80', /^task, service or node "nobody" not found; tasks: a, b/],
  ['icmp a > 10.0.1.2', /10\.0\.1\.2 is the address of a itself, so the packet never leaves the task/],
  ['tcp 192.168.56.1 > web:80',
    /can only reach published ports; specify a node as the destination: node1, node2, node3/],
]
for (const [text, message] of refused) {
  test(`refused: ${text}`, t => void t.throws(() => parsePacketSpec(text, RESOLVER), { message }))
}
