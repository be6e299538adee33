import test from 'ava'
import { steeredRanges, widePorts } from './steered-ports.ts'

const ports = (first, length, protocol = 'udp') =>
  Array.from({ length }, (_, n) => ({ protocol, published: first + n }))
const shown = some => steeredRanges(some).map(({ first, last, protocol }) =>
  `${first === last ? first : `${first}-${last}`}/${protocol}`)

test('a thousand consecutive ports are one range, in any order', t => {
  t.deepEqual(shown(ports(30_000, 1000).reverse()), ['30000-30999/udp'])
  t.is(widePorts(ports(30_000, 1000)).size, 1000)
})

test('up to 32 consecutive ports stay single', t => {
  t.deepEqual(shown(ports(80, 2, 'tcp')), ['80/tcp', '81/tcp'])
  t.is(shown(ports(80, 32)).length, 32)
  t.is(shown(ports(80, 33)).length, 1)
  t.is(widePorts(ports(80, 32)).size, 0)
})

test('ranges end at a gap and at another protocol', t => {
  t.deepEqual(shown([...ports(100, 40), ...ports(200, 40), ...ports(140, 40, 'tcp'), ...ports(9, 1)]),
    ['140-179/tcp', '9/udp', '100-139/udp', '200-239/udp'])
})
