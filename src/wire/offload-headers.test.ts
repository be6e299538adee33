// The header fields that leave a checksum or segmentation to the receiver.
import test from 'ava'
import { AT, hexAt, overNoise, ringOf } from './vectors.test-kit.ts'
import { GSO_TCPV6, translateVirtio } from './virtio.ts'
import { markRemoteChecksum, writeVxlan } from './vxlan.ts'

for (const [name, before, after] of [
  ['no offload', '02 00 0000 0000 2200 1000', '00 00 0000 0000 0000 0000'],
  ['a partial checksum', '01 00 0000 0000 2200 1000', '01 00 0000 0000 3600 1000'],
  ['TCP GSO with ECN', '01 81 3600 7805 2200 1000', '01 84 4a00 7805 3600 1000'],
  ['UDP GSO', '01 05 2a00 7805 2200 0600', '01 05 3e00 7805 3600 0600'],
] as const) {
  test(`the virtio header follows a translation to IPv6: ${name}`, t => {
    const view = ringOf(before)
    translateVirtio(view, AT + 10, AT, 20, GSO_TCPV6)
    t.is(hexAt(view, AT + 10, 10), after.replaceAll(' ', ''))
  })
}

test('remote checksum offload stores half the start offset, and a bit for UDP', t => {
  const marked = (isUdp: boolean) => overNoise(8, view => {
    writeVxlan(view, AT, 4097)
    markRemoteChecksum(view, AT, 34, isUdp)
  })
  t.deepEqual([marked(false), marked(true)], ['0820000000100111', '0820000000100191'])
})
