import test from 'ava'
import { makeRandom, pick } from '../base/prng.ts'
import { addressProbe, announcements, claimIn, neighborRequest, responseIn } from './address-claims.ts'

const bytes = text => Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'))
const hex = frame => Buffer.from(frame).toString('hex')
const MAC = bytes('080027005611')
const IPV4 = bytes('c0a8380a')
const IPV6 = bytes('fd000056 00000000 00000000 00000010')

test('an IPv4 address is announced by a request and a reply, and probed without a sender', t => {
  const frame = arp => hex(bytes(`ffffffffffff 080027005611 0806 0001 0800 06 04 ${arp}`))
  t.deepEqual([...announcements(IPV4, MAC), addressProbe(IPV4, MAC)].map(hex), [
    frame('0001 080027005611 c0a8380a 000000000000 c0a8380a'),
    frame('0002 080027005611 c0a8380a 080027005611 c0a8380a'),
    frame('0001 080027005611 00000000 000000000000 c0a8380a'),
  ])
})

test('an IPv6 address is announced to all nodes with the override flag, and probed at its group', t => {
  const [[announcement], probe] = [announcements(IPV6, MAC), addressProbe(IPV6, MAC)]
  t.regex(hex(announcement), RegExp(`^333300000001${hex(MAC)}86dd6000000000203aff${hex(IPV6)}ff020{27}1`
    + `8800....20000000${hex(IPV6)}0201${hex(MAC)}$`))
  t.regex(hex(probe),
    RegExp(`^3333ff000010${hex(MAC)}86dd6000000000183aff0{32}ff020{19}1ff0000108700....0{8}${hex(IPV6)}$`))
})

test('an announcement claims its address, and a probe does not', t => {
  for (const address of [IPV4, IPV6]) {
    t.deepEqual(claimIn(announcements(address, MAC)[0]), { address, mac: MAC })
    t.notDeepEqual(claimIn(addressProbe(address, MAC))?.address, address)
  }
})

test('a request for a neighbor has a source, and goes to its MAC if that is known', t => {
  const [source, other] = [IPV6.with(15, 1), bytes('020000000009')]
  t.is(hex(neighborRequest(IPV4, bytes('c0a8380b'), MAC, other)),
    hex(bytes('020000000009 080027005611 0806 0001 0800 06 04 0001 080027005611 c0a8380b 000000000000 c0a8380a')))
  const pattern = (to, destination) =>
    RegExp(`^${to}${hex(MAC)}86dd6000000000203aff${hex(source)}${destination}8700....0{8}${hex(IPV6)}0101${hex(MAC)}$`)
  t.regex(hex(neighborRequest(IPV6, source, MAC)), pattern('3333ff000010', 'ff020{19}1ff000010'))
  t.regex(hex(neighborRequest(IPV6, source, MAC, other)), pattern(hex(other), hex(IPV6)))
})

test('only a reply that is sent to this host is a response', t => {
  const own = bytes('020000000009')
  const toOwn = frame => Uint8Array.of(...own, ...frame.subarray(6))
  const frames = [...announcements(IPV4, MAC), ...announcements(IPV6, MAC)]
  t.deepEqual(frames.map(frame => responseIn(frame, own)), [null, null, null])
  t.deepEqual(frames.map(frame => responseIn(toOwn(frame), own)?.address), [undefined, IPV4, IPV6])
})

test('a short or damaged frame claims a whole address or none', t => {
  const random = makeRandom(1)
  for (let n = 0; n < 5000; n++) {
    const [frame] = announcements(n % 2 ? IPV4 : IPV6, MAC)
    frame[pick(random, frame.length)] = pick(random, 256)
    t.true([undefined, 4, 16].includes(claimIn(frame.slice(0, pick(random, frame.length + 1)))?.address.length))
  }
})
