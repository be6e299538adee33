import test from 'ava'
import { ATTACH_OPTIONS, parseOptions, parseSeeds, parseSettings, VIP_BACKENDS_MAX, VIP_OPTIONS } from './options.ts'

const VALID = { name: 'a', address: '192.168.56.11', subnet: '10.9.0.0/16', key: Buffer.alloc(32, 1) }

test('the defaults are the standard ports, and the key is copied', t => {
  const key = Buffer.from(VALID.key)
  const settings = parseSettings({ ...VALID, key, vni: undefined })
  key.fill(0)
  t.like(settings, { vni: 4097, vxlanPort: 4789, gossipPort: 7946 })
  t.is(settings.key[0], 1)
})

const refusals: [options: object, message: RegExp][] = [
  [{ key: 'a secret of thirty-two characters' },
    /^openOverlay: invalid option "key": must be a Uint8Array of 32 bytes/],
  [{ key: Buffer.alloc(16) }, /"key"/],
  [{ address: undefined }, /"address": must be an IPv4 address/],
  [{ address: 'fd00::1' }, /"address": must be an IPv4 address/],
  [{ subnet: '10.9.0.1/16' }, /"subnet": .* without host bits/],
  [{ subnet: '10.9.0.0/30' }, /"subnet"/],
  [{ subnet: '239.0.0.0/24' }, /"subnet"/],
  [{ subnet: '192.168.0.0/16' }, /contains the host's address/],
  [{ vni: 0 }, /"vni": must be a whole number from 1 to 16777215/],
  [{ gossipPort: 4789 }, /are both 4789/],
  [{ name: 'a b' }, /"name": must be 1 to 63/],
  [{ failureDetectionMultiplier: 0 }, /must be a number from 1 to 60/],
  [{ staticPeers: ['node1'] }, /"staticPeers.0": must be an IPv4 address/],
  [{ staticPeers: ['10.9.0.5'] }, /invalid static peer 10\.9\.0\.5; use/],
  [{ staticPeers: [VALID.address] }, /invalid static peer/],
  [{ onLog: true }, /"onLog": must be a function/],
  [{ seeds: [] }, /unknown option "seeds"; the options are address, subnet/],
]
for (const [index, [options, message]] of refusals.entries()) {
  test(`refusal ${index}: ${Object.keys(options)}`, t => {
    const error = t.throws(() => parseSettings({ ...VALID, ...options }), { code: 'TM_USAGE', message })
    t.false(error.message.includes('secret'))
  })
}

test('the options of the other calls are checked', t => {
  t.throws(() => parseOptions('attach', ATTACH_OPTIONS, '10.9.0.2'), {
    message: 'attach: the options must be an object',
  })
  t.throws(() => parseOptions('attach', ATTACH_OPTIONS, { address: '10.9.0.2/24' }), { message: /without a prefix/ })
  t.throws(() => parseOptions('setVip', VIP_OPTIONS, { backends: [], scheduler: 'x' }), { message: /must be "rr", / })
  t.throws(() => parseOptions('setVip', VIP_OPTIONS, { backends: Array(VIP_BACKENDS_MAX + 1).fill('a') }),
    { message: /at most 128/ })
})

test('seeds are IPv4 addresses with an optional port', t => {
  t.deepEqual(parseSeeds(['10.0.0.1', '10.0.0.2:1'], 7946), [{ host: '10.0.0.1', port: 7946 }, { host: '10.0.0.2',
    port: 1 }])
  for (const seeds of ['10.0.0.1', ['node1'], ['fd00::1'], [1]]) {
    t.throws(() => parseSeeds(seeds as string[], 7946), { code: 'TM_USAGE' })
  }
})
