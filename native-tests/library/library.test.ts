// `tapmesh/overlay` on two hosts without daemons: its errors, conflicts, close(), and the start after kill -9.
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { Program } from './driver.ts'

const RECORDS = '/run/tapmesh-overlay'
const JOIN = "overlay.join(['192.168.56.11'], { timeoutMs: 60000 })"
const lab = useLab({ nodes: 2, daemons: false, needs: { tools: ['ping', 'setpriv', 'ss'] } })

let one: Program
let two: Program
const namespaces = async (node: string) => (await lab.sh(node, 'ls /run/netns')).split('\n').filter(Boolean)
const links = async (node: string, namespace: string) =>
  JSON.parse(await lab.out(node, 'ip', '-n', namespace, '-j', 'link')).map(({ ifname }: { ifname: string }) => ifname)
const pings = async (node: string, namespace: string, address: string) =>
  (await lab.run(node, 'ip', 'netns', 'exec', namespace, 'ping', '-c1', '-W1', address)).code === 0
const reaches = (node: string, namespace: string, address: string) =>
  until(`${namespace} reaches ${address}`, () => pings(node, namespace, address))

lab.test('open: each refusal names its cause, and leaves the process able to open', async t => {
  one = new Program(lab, 'node1')
  two = new Program(lab, 'node2')
  await t.rejects(one.run('open({ vxlanport: 1 })'),
    /^TM_USAGE: .*unknown option "vxlanport"; did you mean "vxlanPort"/)
  await t.rejects(one.run("open({ address: '192.168.56.12' })"), /^TM_USAGE: .*no interface .* 192\.168\.56\.12; use/)
  await t.rejects(one.run('open({ mtu: 1451 })'),
    /^TM_USAGE: .*MTU of 1451 .* on eth1, which carries 1450 bytes; lower/)
  const user = new Program(lab, 'node1', 'setpriv', '--reuid', '1000', '--inh-caps', '+dac_read_search',
    '--ambient-caps', '+dac_read_search', '--')
  await t.rejects(user.run('open()'), /^TM_ABSENT: the overlay requires root .*sudo/)
  await user.kill()
  await t.rejects(one.run('open({ mtu: () => 1400 })'), /^TM_USAGE: .*invalid option "mtu"/)
  const limited = new Program(lab, 'node1', 'setpriv', '--bounding-set', '-net_admin', '--')
  await t.rejects(limited.run('open()'), /^TM_ABSENT: the overlay requires CAP_NET_ADMIN to create/)
  await limited.kill()

  const state =
    "[process.eventNames().filter(name => /^SIG/.test(String(name))), process.getBuiltinModule('os').getPriority()]"
  const before = await one.run(state)
  await one.run('open()')
  t.same(await one.run(state), before, 'no signal handler, and the same priority')
  const threads = await lab.sh('node1', `cut -d' ' -f19,41 /proc/${await one.run('process.pid')}/task/*/stat | sort -u`)
  t.equal(threads.trim().split('\n').length, 1, 'all threads have one nice value and policy')
  await t.rejects(one.run('open({ vxlanPort: 4790, gossipPort: 7947 })'),
    /^TM_CONFLICT: this process already has an open/)
})

lab.test('it runs in a script given on the command line, and prints nothing', async t => {
  const script = `import { openOverlay } from '${import.meta.resolve('tapmesh/overlay')}'
    await (await openOverlay({ address: '192.168.56.12', subnet: '10.9.0.0/24', key: Buffer.alloc(32, 1) })).close()`
  t.has(await lab.run('node2', process.execPath, '--input-type=module', '-e', script), { code: 0, stdout: '',
    stderr: '' })
})

lab.test('process.exit() and an uncaught exception end the process, and delete its namespaces', async t => {
  for (const [ending, code] of [['process.exit(3)', 3], ["throw new Error('unexpected')", 1]] as const) {
    const script = `import { openOverlay } from '${import.meta.resolve('tapmesh/overlay')}'
      const overlay = await openOverlay({ address: '192.168.56.12', subnet: '10.9.0.0/24', key: Buffer.alloc(32, 1) })
      await overlay.attach('a', { address: '10.9.0.21' })
      ${ending}`
    t.equal(await lab.start('node2', process.execPath, '--input-type=module', '-e', script).exited(), code, ending)
    t.equal(await lab.sh('node2', `find /run/netns ${RECORDS} -mindepth 1`), '')
  }
})

lab.test('attach: refusals change nothing, and concurrent calls run in order', async t => {
  await lab.sh('node1', 'ip netns add mine && ip -n mine tuntap add dev eth0 mode tap')
  await one.run("overlay.attach('a', { address: '10.9.0.11' })")
  const refusals: [string, RegExp][] = [
    ["attach('a', { address: '10.9.0.12' })", /^TM_CONFLICT: namespace "a" is already attached/],
    ["attach('b', { address: '10.9.0.11' })", /^TM_CONFLICT: address 10\.9\.0\.11 .* namespace "a" on this host; use/],
    ["attach('b', { address: '10.9.0.1' })", /^TM_USAGE: .* use one from 10\.9\.0\.2 to 10\.9\.0\.254/],
    ["attach('../b', { address: '10.9.0.12' })", /^TM_USAGE: invalid namespace "\.\.\/b"/],
    ["attach('tm-b', { address: '10.9.0.12' })", /^TM_USAGE: .*reserved for the daemon/],
    ["attach('mine', { address: '10.9.0.12' })", /^TM_CONFLICT: .*"mine": it already exists; .*existing: true/],
    ["attach('mine', { address: '10.9.0.12', existing: true })", /^TM_CONFLICT: interface "eth0" already exists/],
    ["attach('b', { address: '10.9.0.12', existing: true })", /^TM_NOT_FOUND: network namespace b not found/],
    ["attach('b', { address: '10.9.0.12', interface: 'lo' })",
      /^TM_USAGE: .*"interface": must not be lo, all or default/],
    ["detach('mine')", /^TM_NOT_FOUND: namespace "mine" is not attached/],
    ["setVip('10.9.0.11', { backends: [] })", /^TM_CONFLICT: address 10\.9\.0\.11 is already in use/],
    ["setVip('10.9.0.100', { backends: ['b'] })", /^TM_NOT_FOUND: namespace "b" is not attached/],
    ["removeVip('10.9.0.11')", /^TM_NOT_FOUND: VIP 10\.9\.0\.11 is not set/],
  ]
  for (const [call, error] of refusals) await t.rejects(one.run(`overlay.${call}`), error, call)
  t.same(await namespaces('node1'), ['a', 'mine'])
  t.same(await one.run(`Promise.allSettled([overlay.attach('b', { address: '10.9.0.12' }),
    overlay.attach('c', { address: '10.9.0.12' }), overlay.detach('b'), overlay.attach('c', { address: '10.9.0.12' }),
    overlay.detach('c')]).then(all => all.map(({ status }) => status === 'fulfilled'))`), [true, false, true, true,
    true])
  t.same(await namespaces('node1'), ['a', 'mine'])

  await one.run("overlay.attach('mine', { address: '10.9.0.12', existing: true, interface: 'ov0' })")
  await reaches('node1', 'mine', '10.9.0.11')
  await one.run("overlay.detach('mine')")
  t.same(await links('node1', 'mine'), ['lo', 'eth0'], 'an existing namespace only loses the TAP')
})

lab.test('join: a wrong key, other settings, a silent seed and a name in use are reported', async t => {
  const hint = /^TM_UNREACHABLE: cannot join 192\.168\.56\.11:79\d\d within 300 ms \(.+\); check .* same key, subnet/
  for (const options of ['{ key: Buffer.alloc(32, 2) }', '{ vni: 5 }']) {
    await two.run(`open(${options})`)
    await t.rejects(two.run("overlay.join(['192.168.56.11'], { timeoutMs: 300 })"), hint, options)
    await two.run('overlay.close()')
  }
  await two.run("open({ name: 'node1' })")
  await t.rejects(two.run("overlay.join(['node1'])"), /^TM_USAGE: invalid seed "node1": .* 192\.168\.56\.11:7946/)
  await t.rejects(two.run('overlay.join(Array.from({ length: 65 }, (_, n) => `192.168.56.11:${8000 + n}`))'),
    /^TM_LIMIT: .* at most 64 seeds/)
  await t.rejects(two.run("overlay.join(['192.168.56.11:7999'], { timeoutMs: 300 })"), hint)
  await t.rejects(two.run(JOIN), /^TM_CONFLICT: cannot join as "node1": the host at 192\.168\.56\.11 has that name/)
  await two.run('overlay.close()')
  await two.run('open()')
  await t.rejects(two.run("Promise.all([overlay.join(['192.168.56.11:7999']), overlay.close()])"), /^TM_CLOSED: join/)
  await two.run('overlay.close()')
  t.same(await one.run('overlay.peers()'), [])
})

lab.test('VXLAN from a host that is no peer is dropped', async t => {
  await two.run(`new Promise(sent => {
    const socket = process.getBuiltinModule('dgram').createSocket('udp4');
    const frame = Buffer.from('0800000000100100' + '02420a09000b' + '02420a090063' + '0800', 'hex');
    socket.send(Buffer.concat([frame], 68), 4789, '192.168.56.11', () => socket.close(sent))
  })`)
  t.equal(await one.until('overlay.counters().drops.unknown_vtep || null'), 1)
})

lab.test('an address that two hosts claimed goes to the older claim, and to the other when that ends', async t => {
  await two.run('open()')
  await one.run("overlay.attach('first', { address: '10.9.0.50' })")
  await two.run("overlay.attach('second', { address: '10.9.0.50' })")
  await two.run("overlay.attach('b', { address: '10.9.0.21' })")
  await two.run(JOIN)
  for (const program of [one, two]) {
    t.same(await program.until("events.find(({ type }) => type === 'conflict')"),
      { type: 'conflict', address: '10.9.0.50', winner: 'node1', loser: 'node2' })
  }
  t.same(await two.run("overlay.endpoints().filter(({ state }) => state === 'conflict')"),
    [{ address: '10.9.0.50', host: 'node2', namespace: 'second', state: 'conflict' }])
  const received = (node: string, namespace: string) =>
    lab.out(node, 'ip', 'netns', 'exec', namespace, 'cat', '/sys/class/net/eth0/statistics/rx_packets').then(Number)
  const before = await received('node2', 'second')
  await reaches('node2', 'b', '10.9.0.50')
  t.equal(await received('node2', 'second'), before, "even the loser's own host sends to the winner")
  await t.rejects(two.run("overlay.attach('c', { address: '10.9.0.11' })"), /namespace "a" on host node1; use another/)
  await one.run("overlay.detach('first')")
  await reaches('node1', 'a', '10.9.0.50')
  t.ok(await received('node2', 'second') > before)
})

lab.test('a VIP has the backends of all hosts, and loses those that are detached or deleted', async t => {
  const backends = (program: Program, addresses: string) =>
    program.until(`String(overlay.vips()[0]?.backends) === '${addresses}'`)
  await one.run("overlay.setVip('10.9.0.100', { backends: ['a'] })")
  await backends(two, '10.9.0.11')
  await t.rejects(two.run("overlay.setVip('10.9.0.100', { backends: ['b'], scheduler: 'sh' })"),
    /^TM_CONFLICT: .* scheduler rr on host node1; use the same scheduler/)
  await two.run("overlay.setVip('10.9.0.100', { backends: ['b', 'second'] })")
  await backends(one, '10.9.0.11,10.9.0.21,10.9.0.50')
  await lab.out('node2', 'ip', '-n', 'second', 'link', 'delete', 'dev', 'eth0')
  t.match(await two.until("events.find(({ type }) => type === 'error')"),
    { isFatal: false, error: { message: /^interface eth0 of namespace "second" was deleted/ } })
  await backends(one, '10.9.0.11,10.9.0.21')
  await two.run("overlay.detach('second')")
  await one.run("overlay.removeVip('10.9.0.100')")
  t.same(await one.run('overlay.vips()'), [{ address: '10.9.0.100', scheduler: 'rr', backends: ['10.9.0.21'] }])
  await two.run("overlay.removeVip('10.9.0.100')")
  await one.until('overlay.vips().length === 0')
})

lab.test('a start after kill -9 deletes only what the killed process had created, and rejoins', async t => {
  await lab.sh('node2', 'ip netns add kept && ip netns add tm-task')
  await two.run("overlay.attach('kept', { address: '10.9.0.22', existing: true })")
  await two.run("overlay.attach('reused', { address: '10.9.0.23' })")
  await one.until("overlay.endpoints().some(({ namespace }) => namespace === 'reused')")
  const other = new Program(lab, 'node2')
  await t.rejects(other.run('open()'), /^TM_CONFLICT: UDP 192\.168\.56\.12:4789 is already in use .* "vxlanPort"/)
  await t.rejects(other.run('open({ vxlanPort: 4790 })'), /^TM_CONFLICT: .*12:7946 .*EADDRINUSE.* "gossipPort"/)
  await other.run('open({ vxlanPort: 4790, gossipPort: 7947 })')
  await other.run("overlay.attach('other', { address: '10.9.0.30' })")
  t.same(await namespaces('node2'), ['b', 'kept', 'other', 'reused', 'tm-task'], 'a live overlay keeps its namespaces')

  await two.kill()
  await until('the kernel has deleted the TAP', async () => (await links('node2', 'kept')).length === 1)
  // Another program takes over one name. The rest is what a kill between any two steps of an attach leaves.
  await lab.sh('node2', `ip netns delete reused && ip netns add reused
    cd ${RECORDS} && mkdir empty dead && touch dead/{unmounted,unnamed,half-named} /run/netns/half-named
    unshare --net=dead/unnamed true && unshare --net=dead/half-named true`)
  two = new Program(lab, 'node2')
  await two.run('open()')
  t.same(await namespaces('node2'), ['kept', 'other', 'reused', 'tm-task'])
  t.equal(await lab.sh('node2', `cd ${RECORDS} && ls | wc -l && find . -mindepth 2 -printf '%f\\n'`), '2\nother\n')
  await other.run('overlay.close()')
  await other.kill()

  await two.run(JOIN)
  await two.run("overlay.attach('b', { address: '10.9.0.24' })")
  await reaches('node1', 'a', '10.9.0.24')
  await one.until("String(overlay.endpoints().map(({ address }) => address).sort()) === '10.9.0.11,10.9.0.24'")
})

const failures = [
  ['a failed packet worker', 'packet worker', /packet worker exited unexpectedly/],
  ['an exception in the control thread', 'control thread', /^injected fault$/],
] as const
for (const [title, fault, message] of failures)
  lab.test(`${title} is reported, closes the overlay, and leaves the process able to open`, async t => {
    await two.run('overlay.close()')
    await two.run('events.length = 0')
    await two.run('open()')
    await two.run(JOIN)
    await two.run("overlay.attach('b', { address: '10.9.0.25' })")
    await two.run("overlay.attach('kept', { address: '10.9.0.26', existing: true })")
    await reaches('node1', 'a', '10.9.0.25')
    await two.run(`injectFault('${fault}')`)
    // The worker sleeps in a system call until a packet arrives.
    await until('the worker has ended', async () => !await pings('node1', 'a', '10.9.0.25'))
    t.match(await two.until('events.find(({ isFatal }) => isFatal)'), { type: 'error',
      error: { code: 'TM_PLANE', message } })
    await t.rejects(two.run('overlay.peers()'), /^TM_CLOSED/)
    await one.until("overlay.peers()[0].state === 'left' && overlay.endpoints().length === 1")
    await two.run('overlay.close()')
    t.same(await namespaces('node2'), ['kept', 'reused', 'tm-task'])
    t.same(await links('node2', 'kept'), ['lo'])

    await two.run('open()')
    await two.run(JOIN)
    await two.run("overlay.attach('b', { address: '10.9.0.25' })")
    await reaches('node1', 'a', '10.9.0.25')
  })

lab.test('close leaves nothing, the process can open again, and then exits by itself', async t => {
  const descriptors = "process.getBuiltinModule('fs').readdirSync('/proc/self/fd').length"
  const use = `(async () => { await ${JOIN}; await overlay.attach('b', { address: '10.9.0.21' });
    await overlay.attach('kept', { address: '10.9.0.22', existing: true }) })()`
  await two.run('Promise.all([overlay.close(), overlay.close()])')
  await one.until("overlay.peers()[0].state === 'left' && overlay.endpoints().length === 1")
  for (const call of ['peers()', 'counters()', "detach('b')", "join(['192.168.56.11'])", 'watch(() => {})']) {
    await t.rejects(two.run(`overlay.${call}`), /^TM_CLOSED: \w+: the overlay is closed; call openOverlay/, call)
  }
  const before = await two.run(descriptors)
  await two.run('open()')
  await two.run(use)
  await reaches('node1', 'a', '10.9.0.22')
  await two.run("Promise.all([overlay.attach('late', { address: '10.9.0.23' }), overlay.close()])")
  t.same(await namespaces('node2'), ['kept', 'reused', 'tm-task'])
  t.same(await links('node2', 'kept'), ['lo'])
  t.equal(await lab.sh('node2', `ls ${RECORDS}; grep ${RECORDS} /proc/mounts || true; ss -Htuln`), '')
  await two.until(`${descriptors} <= ${before}`)
  two.running.write('\n')
  t.equal(await two.running.exited(), 0)
  t.equal(two.running.stderr, '')
})
