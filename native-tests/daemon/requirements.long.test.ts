// Hides each entry of src/base/requirements.ts in turn: doctor and the commands that need it name it, and the other
// features work. guests/absent-modules.test.ts hides the modules that only a kernel of its own can lack.
import { MODULES, PROGRAMS } from '../../src/base/requirements.ts'
import { REAL_MODULES } from '../guests/absent-modules.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { type Absent, checkAbsent, CONTAINERS, EGRESS, FEATURE_NAMES } from './features.ts'
import { featuresOf, NFT, refusingNft, TOOLS, withCovered } from './hiding.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', ipv6: true, bare: false, needs: { tools: TOOLS } })
const features = featuresOf(lab)

const COMMANDS = FEATURE_NAMES.filter(name => !['host access', 'images', 'capture'].includes(name))
const NO_NFTABLES = { refused: ['published ports', 'container port', 'host access'],
  stopped: [...EGRESS, 'bridge network'] } as const
const program = (name: string) => `"$(command -v ${name})"`

const HIDDEN_PROGRAMS: Record<keyof typeof PROGRAMS, Absent & { path: string }> = {
  'nft': { path: NFT, named: /apt install nftables/, ...NO_NFTABLES },
  'util-linux': { path: program('unshare'), named: /unshare is not installed.*apt install util-linux/s,
    refused: ['overlay network'], stopped: COMMANDS },
  'mount': { path: program('mount'), named: /apt install mount/, refused: ['overlay network'], stopped: COMMANDS },
  'pivot_root': { path: program('pivot_root'), named: /apt install util-linux-extra/, refused: ['volume'] },
  'tar': { path: program('tar'), named: /apt install tar/, refused: ['secret'] },
  'ip': { path: program('ip'), named: /apt install iproute2/, stopped: ['capture'] }, // the test of capture runs ip
  'podman': { path: program('podman'), named: /apt install podman/, refused: ['images'], stopped: CONTAINERS },
  'crun': { path: program('crun'), named: /apt install crun/, refused: CONTAINERS, stopped: ['images'] }, // podman needs crun or another runtime for every command
  'skopeo': { path: program('skopeo'), named: /apt install skopeo/ },
  'tini-static': { path: program('tini-static'), named: /apt install tini-static/, refused: ['init'] },
  'libpcap': { path: '/usr/lib/*/libpcap.so.0.8', named: /libpcap is not installed.*apt install libpcap0\.8/s,
    refused: ['capture'] },
}

const HIDDEN_EXPRESSIONS: Partial<Record<keyof typeof MODULES, Absent & { refuse: string }>> = {
  nftables: { refuse: '"table"', named: /lacks the module nf_tables/, ...NO_NFTABLES },
  fib4: { refuse: '"family":"ip",.*"fib"', named: /lacks the module nft_fib_ipv4/ },
  fib6: { refuse: '"family":"ip6",.*"fib"', named: /lacks the module nft_fib_ipv6/ },
  fibInet: { refuse: '"family":"inet",.*"fib"', named: /lacks the module nft_fib_inet/ },
  socket: { refuse: '"socket":', named: /lacks the module nft_socket/ },
  dup4: { refuse: '"family":"ip",.*"dup"', named: /lacks the module nft_dup_ipv4/ },
  dup6: { refuse: '"family":"ip6",.*"dup"', named: /lacks the module nft_dup_ipv6/ },
  tproxy: { refuse: '"tproxy":', named: /lacks the module nft_tproxy/ },
  log: { refuse: '"log":', named: /lacks one of the modules nft_log, nfnetlink_log/ },
}

lab.test('every entry has a test', async t => {
  t.same(Object.keys(HIDDEN_PROGRAMS).sort(), Object.keys(PROGRAMS).sort())
  t.same([...Object.keys({ ...HIDDEN_EXPRESSIONS, ...REAL_MODULES }), 'overlay', 'tun'].sort(),
    Object.keys(MODULES).sort())
})

lab.test('a host with everything has no note, and every feature works', async t => {
  await features.prepare()
  t.match(await features.doctor(), { code: 0, output: /^\d+ checks found no problems\n$/ })
  await features.work(t, FEATURE_NAMES)
})

for (const [id, { path, ...absent }] of Object.entries(HIDDEN_PROGRAMS)) {
  lab.test(`without ${id}`, t => withCovered(lab, path, '/dev/null', () => checkAbsent(t, features, absent)))
}

for (const [id, { refuse, ...absent }] of Object.entries(HIDDEN_EXPRESSIONS)) {
  lab.test(`without ${MODULES[id].modules}`, async t => {
    await withCovered(lab, NFT, await refusingNft(lab, 'node1', refuse), () => checkAbsent(t, features, absent))
  })
}

lab.test('without overlay', async t => {
  await lab.daemon('node1', 'stop')
  lab.start('node1', 'python3', `${ROOT}/native-tests/offloads/refuse-call.py`, 'fsopen', 'ENODEV', 'tapmesh', 'daemon')
  await until('the daemon responds', async () => (await lab.run('node1', 'tapmesh', 'node', 'ls')).code === 0)
  // The filter refuses every type of file system, and mount(8) of util-linux 2.39 and later calls fsopen too.
  await checkAbsent(t, features,
    { named: /lacks the module overlay/, refused: ['images'], stopped: [...CONTAINERS, 'volume', 'secret'] })
})

lab.test('without tun, the daemon and doctor name it', async t => {
  await lab.sh('node1', 'pid=$(cat /run/tapmesh/tapmesh.pid); kill $pid; tail --pid=$pid -f /dev/null')
  await lab.sh('node1', 'mount -t tmpfs none /dev/net')
  t.match(await lab.run('node1', 'tapmesh', 'daemon'), { code: 1, stderr: /modprobe.* tun/ })
  t.match(await features.doctor(), { code: 1, output: /lacks the module tun/ })
})
