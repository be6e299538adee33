// Handles of IPv6 VTEPs, on the main thread and in a packet worker's copy.
import test from 'ava'
import { parseIpv4 } from '../base/text.ts'
import { HANDLE_FIRST, HANDLE_INVALID, HANDLE_LAST, HANDLE_UNKNOWN, Ipv6Vteps } from '../kernel/io/ipv6-vteps.ts'
import { octetsOfIp } from '../kernel/ip-octets.ts'
import { HANDLES_KEPT_MIN, UNKNOWN_VTEP, VtepNumbers } from './vtep-numbers.ts'

function workerOf(numbers: VtepNumbers): (address: string) => number {
  const copy = new Ipv6Vteps()
  numbers.watch(changes => changes.forEach(change => copy.apply(change)))
  return address => copy.find(new DataView(Uint8Array.from(octetsOfIp(address)).buffer), 0)
}

test('an IPv4 address is its own number, and all spellings of an IPv6 address have one handle', t => {
  const numbers = new VtepNumbers()
  t.is(numbers.numberOf('192.168.56.12'), parseIpv4('192.168.56.12'))
  t.is(numbers.textOf(parseIpv4('192.168.56.12') | 0), '192.168.56.12')
  t.is(numbers.saved, undefined)
  const handle = numbers.numberOf('FD00:0::1')
  t.is(numbers.numberOf('fd00::1'), handle)
  t.not(numbers.numberOf('fd00::2'), handle)
  t.deepEqual([handle, handle >>> 0, HANDLE_UNKNOWN].map(one => numbers.textOf(one)), ['fd00::1', 'fd00::1', UNKNOWN_VTEP])
})

test('an IPv4 address cannot name a handle', t => {
  const numbers = new VtepNumbers()
  t.is(numbers.numberOf('fd00::1') >>> 0, parseIpv4('224.0.1.0'))
  for (const text of ['224.0.1.0', '224.0.0.0', 'fe80::1%eth0', '']) t.is(numbers.numberOf(text), HANDLE_INVALID)
})

test('a worker gets the handles from before and after its start, also for addresses with the same key', t => {
  const numbers = new VtepNumbers()
  const addresses = ['fd00::1', '::', '::1:9e37:79b1', '::2:3c6e:f362']
  const first = numbers.numberOf(addresses[0]!)
  const find = workerOf(numbers)
  const handles = [first, ...addresses.slice(1).map(text => numbers.numberOf(text))]
  t.deepEqual(addresses.map(find), handles)
  t.is(find('::3:daa6:6d13'), 0)
})

test('the next process has the same handles, and assigns none of them again', t => {
  const before = new VtepNumbers()
  const handles = ['fd00::1', 'fd00::2'].map(text => before.numberOf(text))
  const after = new VtepNumbers()
  after.restore(JSON.parse(JSON.stringify(before.saved)))
  t.false(handles.includes(after.numberOf('fd00::3')))
  t.is(after.numberOf('fd00::2'), handles[1]!)
  t.notThrows(() => after.restore(before.saved!))
  const other = new VtepNumbers()
  other.numberOf('fd00::2')
  t.throws(() => other.restore(before.saved!), { message: /conflict/ })
})

test('unused handles are removed when there are many, and are not assigned again', t => {
  const numbers = new VtepNumbers()
  const find = workerOf(numbers)
  const [gone, kept] = ['::', '::1:9e37:79b1', '::2:3c6e:f362'].map(text => numbers.numberOf(text))
  numbers.sweep(() => [])
  t.is(find('::'), gone!)
  for (let n = 0; n < HANDLES_KEPT_MIN; n++) numbers.numberOf(`fd00::${n}`)
  numbers.sweep(() => ['::1:9e37:79b1', '10.0.0.1'])
  t.deepEqual([find('::'), find('::1:9e37:79b1'), find('::2:3c6e:f362')], [0, kept, 0])
  t.is(numbers.saved!.addresses.length, 1)
  t.true(numbers.numberOf('::') > kept! + HANDLES_KEPT_MIN)
  t.is(numbers.textOf(gone!), UNKNOWN_VTEP)
})

test('after the last handle, those in use are skipped', t => {
  const numbers = new VtepNumbers()
  numbers.restore({ next: HANDLE_LAST, addresses: [[HANDLE_FIRST, 'fd00::1']] })
  t.deepEqual(['fd00::2', 'fd00::3'].map(text => numbers.numberOf(text)), [HANDLE_LAST, HANDLE_FIRST + 1])
})
