// The addresses that a ring keeps ready for system calls.
import test from 'ava'
import { ADDRESS_STEP_OCTETS, makeAddressedRoom, makeRing, makeRoom } from './ring.ts'

test('the addresses cover the regions and no more, and a new region keeps the earlier ones', t => {
  const base = 2 ** 40
  const ring = makeRing(new WebAssembly.Memory({ initial: 16, maximum: 16 }), base)
  makeAddressedRoom(ring, 1)
  makeRoom(ring, 2 * ADDRESS_STEP_OCTETS)
  const at = makeAddressedRoom(ring, ADDRESS_STEP_OCTETS)
  t.deepEqual(ring.addresses, [base, 'none', 'none', base + at])
})
