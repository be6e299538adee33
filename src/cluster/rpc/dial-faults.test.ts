import test from 'ava'
import { DialFaults } from './dial-faults.ts'

const refusalAt = host => new DialFaults({ host, port: 7946 }, 1000).ofConnection({ code: 'ECONNREFUSED' })

test('a refused IPv6 connection names the setting that enables IPv6', t => {
  t.regex(refusalAt('fd00::1').message, /^connection to \[fd00::1\]:7946 refused: .*set underlay\.address6 to auto/)
  t.notRegex(refusalAt('192.0.2.1').message, /IPv4/)
  const both = new AggregateError([{ code: 'ENETUNREACH' }, { code: 'ECONNREFUSED', address: 'fd00::1' }])
  t.regex(new DialFaults({ host: 'node1', port: 7946 }, 1000).ofConnection(both).message, /underlay\.address6/)
})
