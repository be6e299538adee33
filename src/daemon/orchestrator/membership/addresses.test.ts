// The addresses that `init` and `join` choose, and those that a member has afterwards.
import test from 'ava'
import { NO_UNDERLAY } from '../../../overlay/workers/underlay.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { readAddressOptions } from './address-options.ts'
import { chooseAddresses, reachHint } from './address.ts'
import { OwnAddresses } from './own-addresses.ts'

const [A, B, A6, NAT] = ['192.0.2.1', '198.51.100.1', 'fd00::1', '203.0.113.1']
const on = (device: string, address: string) => ({ device, address, prefix: 24, mtu: 1500, isUp: true })
const [ETH0, ETH1, ETH0_6] = [on('eth0', A), on('eth1', B), on('eth0', A6)]

/** Its tunnels start at the first of the devices. `moves` lists where they go. */
function hostOf({ devices = [ETH0, ETH1, ETH0_6], mesh = {}, stored = {}, underlay = {} } = {}) {
  const host = {
    moves: [],
    present: devices,
    state: memoryState(stored),
    changes: { run: change => change() },
    config: { mesh: { port: 7946, ...mesh }, underlay: { port: 4789, ...underlay } },
    plane: { underlay: devices[0] ?? NO_UNDERLAY, underlayFault: devices.length > 0 ? null : 'no address' },
    devices: async () => host.present,
    async advertise({ address, address6 }) {
      host.moves.push(`${address} ${address6}`)
      host.plane.underlay = devices.find(one => one.address === address || one.device === address)
        ?? host.plane.underlay
      host.state.set({ advertise6: address6 ?? null })
      return async () => void host.moves.push('back')
    },
  }
  return host
}

const summary = ({ address6, data, mesh }: OwnAddresses): string =>
  [mesh, data].map(({ advertised, local }) => advertised === local ? local : `${advertised}>${local}`)
    .concat(address6 ?? []).join(' ')

for (const [spec, settings, expected] of [
  [{ advertise: `${A}:7946` }, {}, { advertise: { text: A, local: ETH0, isSetting: false } }],
  [{ advertise: NAT }, {}, { advertise: { text: NAT, local: null } }],
  [{}, { mesh: { advertiseAddress: NAT } }, { advertise: { text: NAT, isSetting: true } }],
  [{ listen: B }, { mesh: { listenAddress: B } }, { listen: { local: ETH1, isSetting: true } }],
  [{ listen: ':7946' }, {}, { listen: undefined, anyAddress: '0.0.0.0' }],
  [{ listen: '[::]:7946', advertise: 'eth0' }, {}, { advertise: { local: ETH0 }, anyAddress: '::' }],
  [{ listen: 'eth0', dataPath: 'FD00::01' }, {}, { listen: { local: ETH0_6 }, dataPath: { text: A6 } }],
  [{ advertise: 'eth0', listen: A }, {}, { advertise: { local: ETH0 }, listen: { local: ETH0 } }],
  [{ dataPath: `${A}:4789` }, {}, /it takes no port/],
  [{ advertise: `${A}:1` }, {}, /the gossip port is 7946/],
  [{ advertise: 'fe80::1%eth0' }, {}, /invalid --advertise-addr/],
  [{ advertise: 'eth9' }, {}, /invalid --advertise-addr eth9: must be an address of this host or of its 1:1 NAT/],
  [{ advertise: 'fd00::9' }, {}, /an IPv6 address must be on this host/],
  [{ listen: NAT }, {}, /must be an address of this host, or an interface/],
  [{}, { mesh: { listenAddress: NAT } }, /invalid mesh.listenAddress/],
  [{ advertise: A }, { mesh: { advertiseAddress: NAT } }, /the configuration file sets mesh.advertiseAddress/],
  [{ advertise: A, listen: B }, {}, /nothing would listen at the advertised one/],
]) {
  test(`the options ${JSON.stringify(spec)} with ${JSON.stringify(settings)}`, async t => {
    const reading = readAddressOptions(hostOf(settings), spec)
    if (expected instanceof RegExp) await t.throwsAsync(reading, { message: expected })
    else t.like(await reading, expected)
  })
}

for (const [what, spec, settings, expected, move] of [
  ['one address', {}, { devices: [ETH0] }, `${A} ${A}`, 'null undefined'],
  ['one address that the tunnels do not have', {}, { devices: [on('docker0', B), ETH0] }, `${A} ${A}`,
    `${A} undefined`],
  ['several addresses', {}, {}, /has multiple addresses/],
  ['several addresses and an earlier choice', {}, { stored: { advertise: A } }, `${A} ${A} ${A6}`, `null ${A6}`],
  ['a configured device', {}, { underlay: { device: 'eth0', address6: 'off' } }, `${A} ${A}`, 'null undefined'],
  ['an interface', { advertise: 'eth1' }, {}, `${B} ${B}`, 'eth1 undefined'],
  ['an address to listen on', { listen: B }, {}, `${B} ${B}`, `${B} undefined`],
  ['an IPv6 interface', { advertise: 'eth0', listen: A6 }, {}, `${A6} ${A6}`, `${A6} undefined`],
  ['a separate data path', { advertise: B, dataPath: 'eth0' }, {}, `${B} ${A}`, 'eth0 undefined'],
  ['gossip beside a configured underlay', { listen: B }, { underlay: { address: A } }, `${B} ${A}`, 'null undefined'],
  ['gossip on a configured underlay', { listen: A }, { underlay: { address: A } }, `${A} ${A} ${A6}`, `${A} ${A6}`],
  ['a data path behind NAT', { advertise: B, dataPath: NAT }, {}, `${B} ${NAT}>${B}`, `${B} undefined`],
  ['two families', { advertise: A, dataPath: A6 }, {}, /cannot use both/],
  ['no address', {}, { devices: [] }, /no address to advertise: no address/],
]) {
  test(`init with ${what}`, async t => {
    const host = hostOf(settings)
    const choosing = chooseAddresses(host, spec, null)
    if (expected instanceof RegExp) await t.throwsAsync(choosing, { message: expected })
    else t.is(summary((await choosing).own), expected)
    t.deepEqual(host.moves, move === undefined ? [] : [move])
  })
}

test('only options are stored, and undoing the choice forgets them', async t => {
  const host = hostOf()
  const { goBack, notices } = await chooseAddresses(host, { advertise: B, dataPath: NAT, listen: '0.0.0.0' }, null)
  t.deepEqual(host.state.clusterAddresses, { advertise: null, dataPath: NAT, listen: null })
  t.deepEqual(notices.map(text => text.split(/[;,]/)[0]),
    [`${NAT} is not an address of this host`, `listening on ${B}:7946 instead of 0.0.0.0`])
  await goBack()
  t.deepEqual([host.state.clusterAddresses, host.moves.at(-1)], [null, 'back'])
  const configured = hostOf({ underlay: { advertiseAddress: NAT } })
  t.deepEqual((await chooseAddresses(configured, { advertise: B }, [])).notices, [], 'a join tests the NAT')
  t.is(configured.state.clusterAddresses, null)
})

test('a join without a route to its seeds keeps the underlay, although the host has several addresses', async t => {
  t.is(summary((await chooseAddresses(hostOf({ devices: [ETH0, ETH1] }), {}, [])).own), `${A} ${A}`)
})

test('a node that cannot use its IPv6 address goes on without it, but other failures undo the choice', async t => {
  const host = hostOf()
  const { advertise } = host
  host.advertise = wanted => wanted.address6 === undefined ? advertise(wanted) : Promise.reject(new Error('no IPv6'))
  t.like(await chooseAddresses(host, { advertise: A }, null), { notices: ['this node uses only IPv4: no IPv6'] })
  host.advertise = wanted => (host.present = [ETH0], advertise(wanted))
  await t.throwsAsync(chooseAddresses(host, { advertise: B, dataPath: A }, null), {
    message: /cannot listen for gossip/,
  })
  t.deepEqual([host.state.clusterAddresses, host.moves.at(-1)], [null, 'back'])
})

const LISTEN = { address: B, device: 'eth1' }

for (const [what, settings, expected, options] of [
  ['nothing stored', {}, `${A} ${A}`, ''],
  ['NAT', { stored: { clusterAddresses: { advertise: NAT } } }, `${NAT}>${A} ${NAT}>${A}`, `--advertise-addr ${NAT}`],
  ['NAT that the data path bypasses', {
    stored: { clusterAddresses: { advertise: NAT, listen: { address: A, device: 'eth0' } } },
  },
    `${NAT}>${A} ${A}`, `--advertise-addr ${NAT} --data-path-addr ${A}`],
  ['a setting that overrides NAT', { mesh: { advertiseAddress: A }, stored: { clusterAddresses: { advertise: NAT } } },
    `${A} ${A}`, ''],
  ['gossip on its own interface', { stored: { clusterAddresses: { listen: LISTEN } } }, `${B} ${A}`,
    `--advertise-addr ${B} --data-path-addr ${A}`],
  ['a setting that overrides that', { mesh: { listenAddress: A }, stored: { clusterAddresses: { listen: LISTEN } } },
    `${A} ${A}`, ''],
  ['NAT only for the data path', { underlay: { advertiseAddress: NAT } }, `${A} ${NAT}>${A}`,
    `--advertise-addr ${A} --data-path-addr ${NAT}`],
]) {
  test(`the addresses of a member with ${what}`, async t => {
    const own = new OwnAddresses(hostOf(settings))
    await own.refresh()
    t.deepEqual([summary(own), own.options.join(' '), own.faults, own.isPresent], [expected, options, [], true])
  })
}

test('gossip keeps its address while the host has it, and otherwise follows its interface', async t => {
  const [second, third] = [on('eth1', '198.51.100.2'), on('eth1', '198.51.100.3')]
  const host = hostOf({ stored: { clusterAddresses: { listen: LISTEN } } })
  const own = new OwnAddresses(host, '192.0.2.9')
  t.deepEqual([own.isPresent, own.mesh.local], [false, '192.0.2.9'])
  for (const [present, expected] of [[[second, ETH1], B], [[on('eth1', A6), third], third.address],
    [[second, ETH1, third], third.address]]) {
    host.present = present
    await own.refresh()
    t.is(own.mesh.local, expected)
  }
  host.present = [ETH0]
  await t.throwsAsync(own.refresh(), { message: /cannot listen for gossip on eth1/ })
  t.is(own.mesh.local, third.address)
})

test('without an underlay, a member has the addresses that it had', async t => {
  for (const [settings, expected] of [[{ stored: { advertise: A } }, '192.0.2.9 192.0.2.9'],
    [{ mesh: { listenAddress: B }, stored: { advertise: A } }, `${B} ${A}`]]) {
    const host = hostOf(settings)
    host.plane.underlay = NO_UNDERLAY
    const own = new OwnAddresses(host, '192.0.2.9')
    await own.refresh()
    t.deepEqual([summary(own), own.isPresent], [expected, false])
  }
})

test('gossip on an interface uses the family of the underlay, or without one that of its last address', async t => {
  for (const [underlay, last, expected] of [[ETH0_6, '192.0.2.9', A6], [ETH0, 'fd00::9', A],
    [NO_UNDERLAY, 'fd00::9', A6], [NO_UNDERLAY, '192.0.2.9', A]]) {
    const host = hostOf({ mesh: { listenAddress: 'eth0' } })
    host.plane.underlay = underlay
    const own = new OwnAddresses(host, last)
    await own.refresh()
    t.is(own.mesh.local, expected)
  }
})

test('settings that cannot be applied are reported', async t => {
  const faultsOf = async settings => {
    const own = new OwnAddresses(hostOf(settings))
    await own.refresh()
    return own.faults.map(text => text.split(',')[0])
  }
  const underlay = { address6: 'auto' }
  t.deepEqual(await faultsOf({ underlay }), [])
  t.deepEqual(await faultsOf({ underlay, devices: [ETH0] }), ['underlay.address6 is auto'])
  t.deepEqual(await faultsOf({ underlay, devices: [ETH0_6], mesh: { advertiseAddress: NAT } }),
    [`mesh.advertiseAddress ${NAT} is ignored`])
})

test('the advice for an unreachable node names its NAT, its data path, or its other addresses', t => {
  const pair = (advertised: string, local = advertised) => ({ advertised, local })
  const hint = (own, found = [ETH0], settings = {}) =>
    reachHint(hostOf(settings), { mesh: pair(A), data: pair(A), ...own }, found)
  t.regex(hint({}), /^allow inbound .* from the other nodes$/)
  t.regex(hint({ mesh: pair(NAT, A), data: pair(NAT, A) }), /^check that 1:1 NAT maps \S+ to \S+, and allow/)
  t.regex(hint({ data: pair(B) }), /^check that the other nodes have a route to 198/)
  t.regex(hint({}, [ETH0, ETH1]), /with --advertise-addr: \S+ \(eth1\)$/)
  t.regex(hint({ address6: A6 }, [ETH0, ETH1]), /\(eth1\), or fd00::1 to use only IPv6$/)
  t.regex(hint({ address6: A6 }, [ETH0], { underlay: { address: A } }),
    /configuration file: fd00::1, to use only IPv6$/)
})
