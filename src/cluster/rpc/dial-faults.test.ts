import test from 'ava'
import { DialFaults } from './dial-faults.ts'

const refusalAt = host => new DialFaults({ host, port: 7946 }, 1000).ofConnection({ code: 'ECONNREFUSED' })

test('a refused IPv6 connection is explained by the address family', t => {
  t.like(refusalAt('fd00::1'), { reason: 'unreachable',
    message: 'connection to [fd00::1]:7946 refused: cluster nodes listen only on IPv4; specify an IPv4 address' })
  t.notRegex(refusalAt('192.0.2.1').message, /IPv4/)
})
