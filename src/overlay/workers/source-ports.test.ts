// Where a published port is reserved if the tunnel sends from it.
import test from 'ava'
import { reservationAddress } from './source-ports.ts'

const TUNNEL = { address: '192.0.2.1', ports: [49153], bulk: { ports: [49600] },
  second: { address: '2001:db8::1', ports: [49154] } }

for (
  const [protocol, published, address, expected] of [
    ['udp', 49600, '0.0.0.0', '127.0.0.1'],
    ['udp', 49153, '192.0.2.1', '127.0.0.1'],
    ['udp', 49154, '::', '::1'],
    ['udp', 49600, '::', '::'],
    ['udp', 49600, '192.0.2.2', '192.0.2.2'],
    ['udp', 4789, '0.0.0.0', '0.0.0.0'],
    ['tcp', 49600, '0.0.0.0', '0.0.0.0'],
  ]
) {
  test(`${published}/${protocol} on ${address} is reserved on ${expected}`, t => {
    t.is(reservationAddress(TUNNEL, { protocol, published }, address), expected)
  })
}
