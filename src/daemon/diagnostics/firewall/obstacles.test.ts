// On which interface the firewall is checked for gossip.
import test from 'ava'
import '../../fake-kernel/kernel.test-kit.ts' // first, because one of its replacements is overridden here
import { importCopy, replacements } from '../../fake-kernel/loader.test-kit.ts'

replacements.set('kernel/firewall/iptables.ts',
  { hasLegacyFilter: () => true, savedFilter: async () => '*filter\n:INPUT DROP [0:0]\nCOMMIT' })
const { Obstacles } = await importCopy('daemon/diagnostics/firewall/obstacles.ts')

async function blocked(address: string, peer: string, listenAddress?: string, stored?: string) {
  const none = { list: () => [] }
  return new Obstacles({
    config: { underlay: { port: 4789 }, mesh: { port: 7946, listenAddress } }, log: { warn() {}, info() {} },
    plane: { underlay: { device: 'eth2', address } }, host: { address: '192.0.2.1' }, published: none.list,
    state: { link: { nodeId: 'self', records: { nodes: new Map([['self', { address }], ['peer', { address: peer }]]),
      dataAddresses: new Map([['peer', { current: peer }]]) } }, tasks: none, exposures: none, vteps: none,
      clusterAddresses: stored && { listen: { device: stored } } },
  }).view()
}

test('the firewall of each address family that the nodes use is checked', async t => {
  const programs = async (address: string, peer: string) =>
    [...new Set((await blocked(address, peer)).map(({ help }) => help[0].split(' ')[0]))]
  t.deepEqual(await programs('192.0.2.1', '192.0.2.2'), ['iptables-legacy'])
  t.deepEqual(await programs('fd00::1', 'fd00::2'), ['ip6tables-legacy'])
  t.deepEqual(await programs('192.0.2.1', 'fd00::2'), ['iptables-legacy', 'ip6tables-legacy'])
})

test('every rule names the other nodes as its source', async t => {
  for (const [address, peer] of [['192.0.2.1', '192.0.2.2'], ['fd00::1', 'fd00::2']]) {
    const rules = (await blocked(address, peer)).flatMap(({ help }) => help)
    t.deepEqual(rules.map(rule => /-s (\S+)/.exec(rule)?.[1]), [peer, peer, peer])
  }
})

/** The data path is on eth2, and the fake kernel has 192.0.2.1 on eth1. */
const ROWS: [name: string, listenAddress: string | undefined, stored: string | undefined, device: string][] = [
  ['gossip shares the interface of the data path by default', undefined, undefined, 'eth2'],
  ['gossip is checked on the interface that join stored', undefined, 'eth3', 'eth3'],
  ['mesh.listenAddress overrides that with an interface', 'eth4', 'eth3', 'eth4'],
  ['mesh.listenAddress overrides that with an address', '192.0.2.1', 'eth3', 'eth1'],
]
for (const [name, listenAddress, stored, device] of ROWS) {
  test(name, async t => {
    const found = await blocked('192.0.2.1', '192.0.2.2', listenAddress, stored)
    const rules = found.flatMap(({ help }) => help)
    t.deepEqual(rules.map(rule => /-i (\S+)/.exec(rule)![1]), ['eth2', device, device])
  })
}
