// Zones of link-local name servers.
import test from 'ava'
import { withZoneName } from './zone.ts'

test('an interface index becomes the name of the interface', t => {
  const interfaces = () => ({ lo: [{ scopeid: 0 }], eth0: [{}, { scopeid: 2 }], eth1: [{ scopeid: 23 }] })
  t.is(withZoneName('fe80::1%2', interfaces), 'fe80::1%eth0')
  t.is(withZoneName('fe80::1%23', interfaces), 'fe80::1%eth1')
  for (const address of ['fe80::1%eth1', 'fe80::1%9', 'fe80::1%0', 'fd00::2', '192.0.2.2']) {
    t.is(withZoneName(address, interfaces), address)
  }
})
