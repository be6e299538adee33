// Neither IPv6 traffic nor watched flows make garbage.
import { ROWS, testNoGarbage } from './garbage-run.test-kit.ts'
import type { Traffic } from './garbage.test-kit.ts'

const ALSO_IPV6: Traffic[] = ['out-folded', 'out-super', 'out-fragments', 'in-given', 'in-train-given', 'out-vip-begin',
  'in-train-vip', 'out-cached', 'in-cached', 'out-vip-cached', 'in-vip-cached', 'out-host-vip', 'in-host-vip',
  'in-guarded', 'out-direct-begin']
for (const row of ROWS) if (ALSO_IPV6.includes(row[1])) testNoGarbage(...row, 'IPv6')
testNoGarbage('translated GRO packets', 'in-train-host-vip', 64, 'IPv6')
testNoGarbage('neighbor solicitations', 'out-solicitations-given', 64, 'IPv6')

const ALSO_WATCHED: Traffic[] = ['in-cached', 'out-host-vip-begin', 'in-host-vip', 'out-guarded-begin']
for (const [name, traffic, batch] of ROWS.filter(row => ALSO_WATCHED.includes(row[1]))) {
  testNoGarbage(`${name}, while flows are watched`, traffic, batch, 'IPv4', 'watched')
}
testNoGarbage('new connections, while flows are watched', 'out-vip-begin', 64, 'IPv6', 'watched')

testNoGarbage('from a TAP and into a socket whose queues persist', 'out-super', 8, 'IPv4', 'congested')
testNoGarbage('from a socket whose queue persists', 'in-train', 64, 'IPv4', 'congested')
testNoGarbage('datagrams that overrun their socket', 'out-fragments', 64, 'IPv4', 'congested')
