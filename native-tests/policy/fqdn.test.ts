// Egress rules by domain name, with a name server that rotates its addresses every second. The host "client" has them all.
import { join } from 'node:path'
import { TASK_LOOKUPS_MAX } from '../../src/daemon/network/fqdn/lookups.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { untilListens } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { INET, PATIENT, SLEEP } from '../networking/dns-lab.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', ipv6: true, needs: { tools: ['dig', 'ip', 'nft', 'python3', 'ss'] },
  timers: { fqdnGraceSeconds: 6, reconcileSeconds: 3600, restartSeconds: 600 } })
const [IPV4, IPV6] = FAMILIES
const ECHO = [process.execPath, '-e',
  "for (const port of [7001, 7002]) net.createServer(c => c.on('error', () => {}).pipe(c)).listen(port)"]
const ALLOWED = ['api.shop.test', 'API.Shop.Test.', 'api', 'zero.wild.test', 'alias.deep.wild.test']
const UNRESOLVED = ['198.19.0.1', '2001:db8:7::1:1']

const pids = new Map<string, number>()
let loops: Running[] = []
let held: Running[] = []

const tapmesh = (line: string): Promise<string> => lab.tapmesh('node1', ...line.split(' '))
const table = (): Promise<string> => lab.out('node1', 'nft', 'list', 'table', 'inet', 'tapmesh_policy')
const connections = async (policy: string) => (await lab.client('node1').connections({ policy })).connections
/** A name that has this address, with a TTL of an hour. */
const nameFor = (address: string): string => `${address.replaceAll('.', '-')}.wild.test`
const dig = async (task: string, ...words: string[]): Promise<string> =>
  (await lab.out(`node1/${task}`, 'dig', '@127.0.0.11', '+short', ...PATIENT, ...words)).trim()

async function runTask(name: string, label: string, ...more: string[]): Promise<void> {
  const run = `run -d --name ${name} --label ${label} --network net --dns-search shop.test`
  await tapmesh([run, ...more, '--', ...SLEEP].join(' '))
  pids.set(name, (await lab.task('node1', name)).pid!)
}

function client(task: string, options = ''): string[] {
  return ['env', `RES_OPTIONS=timeout:30 attempts:1 ${options}`, 'nsenter', '-t', String(pids.get(task)), '-n', '-m',
    '--',
    'python3', join(import.meta.dirname, 'fqdn-client.py')]
}

async function reached(task: string, ...targets: string[]): Promise<string[]> {
  return (await lab.out('node1', ...client(task), 'probe', ...targets)).split(/\s/).filter(Boolean)
}

async function hold(task: string, host: string): Promise<Running> {
  const running = lab.start('node1', ...client(task), 'hold', host)
  await until(`${task} connects to ${host}`, () => running.stdout.endsWith('\n'))
  return running
}

function use(all: readonly Running[], seconds = 30): Promise<string[]> {
  return Promise.all(all.map(async running => {
    running.stdout = ''
    running.write(`${seconds}\n`)
    await until('the open connection has been used', () => running.stdout.endsWith('\n'))
    return running.stdout.trim()
  }))
}

/** @throws if a lookup or a connection has failed */
async function untilRotated(times = 2): Promise<void> {
  for (const loop of loops) loop.stdout = ''
  for (const loop of loops) {
    await until('the addresses rotate',
      () => loop.stderr !== '' || new Set(loop.stdout.trim().split('\n')).size > times)
    if (loop.stderr !== '') throw new Error(loop.stderr)
  }
}

lab.test('an allowed name never fails, over UDP and TCP and in both families', async t => {
  for (const [subnet, via] of [['198.18.0.0/15', IPV4.client], ['2001:db8:7::/64', IPV6.client]]) {
    await lab.sh('client', `ip route add local ${subnet} dev lo`)
    await lab.sh('node1', `ip route add ${subnet} via ${via}`)
  }
  const server = lab.start('inet', process.execPath, join(import.meta.dirname, 'rotating-server.ts'), INET)
  for (const host of ['client', 'node1']) lab.start(host, ...ECHO)
  await tapmesh('network create --attachable --ipv6 net')
  await tapmesh(
    'policy create out --egress --from label=app --to fqdn=Api.Shop.Test. --to fqdn=*.wild.test --port 7001',
  )
  await runTask('app', 'app')
  await runTask('twin', 'app')
  await until('the name server is ready', () => server.stdout.includes('ready'))
  for (const host of ['client', 'node1']) await untilListens(lab, host, 7002)
  loops = ['', 'use-vc'].map(options => lab.start('node1', ...client('app', options), 'loop', ...ALLOWED))
  await t.resolves(untilRotated(5))
})

lab.test('an open connection outlasts its address, which another lookup renews', async t => {
  const addresses: string[] = []
  for (const { record } of FAMILIES) {
    addresses.push(await dig('app', 'held.wild.test', record))
    held.push(await hold('app', addresses.at(-1)!))
  }
  const renewed = await dig('twin', 'held.wild.test')
  await dig('twin', nameFor(renewed))
  const later = await dig('twin', 'later.wild.test')
  await until('the address expires', async () => (await reached('twin', later)).length === 0)
  t.same(await reached('app', ...addresses), [])
  const whatIf = async (port: number): Promise<string> =>
    (await lab.run('node1', 'tapmesh', 'trace', '--what-if', `tcp app > ${addresses[0]}:${port}`)).stdout
  await until('a simulation names the cause',
    async () => /lookup of held.wild.test has expired/.test(await whatIf(7001)))
  t.notMatch(await whatIf(7002), /expired/, 'unless another lookup would not help')
  t.same(await reached('twin', renewed), [renewed])
  t.same(await use(held), ['echo', 'echo'])
})

lab.test('a change of the rules or a planned restart interrupts nothing', async t => {
  await tapmesh('policy create unrelated --egress --from label=app --to fqdn=unrelated.test --port 7001')
  await tapmesh(
    'policy update out --egress --to fqdn=api.shop.test --to fqdn=*.wild.test --to fqdn=new.test --port 7001',
  )
  await untilRotated()
  t.equal((await table()).match(/set fqdn-\w+-new4/g)?.length, 2, 'the sets of the old rule are deleted')
  await lab.daemon('node1', 'hand-over')
  await untilRotated()
  await dig('app', nameFor('198.19.1.1'))
  await lab.daemon('node1', 'start')
  await until('the standby exits', async () => (await lab.standbys('node1')).length === 0)
  await untilRotated()
  await Promise.all(loops.map(loop => loop.stop()))
  t.same(await use(held), ['echo', 'echo'])
  const all = (await connections('out')).filter(({ peer, target }) =>
    target.task === 'app' && peer.dnsName !== undefined
    && peer.dnsName !== 'held.wild.test'
  )
  t.same(all.map(({ peer, verdict }) => `${peer.dnsName} ${verdict}`).sort(),
    ['alias.deep.wild.test allowed', 'api.shop.test allowed', 'zero.wild.test allowed'], 'not one packet was denied')
  t.comment(`${all.reduce((sum, { count }) => sum + count, 0)} connections`)
})

lab.test('no other name, address, port or task is allowed', async t => {
  const others = ['other.shop.test', 'sub.api.shop.test', 'wild.test', 'notwild.test', 'api.shop.test/7002',
    ...UNRESOLVED]
  t.same(await reached('app', '198.19.1.1', ...others), ['198.19.1.1'])
  t.same(await reached('twin', '198.19.1.1'), [])
  t.match((await lab.run('node1', 'tapmesh', 'trace', '--what-if', 'tcp app > 198.19.1.1:7001')).stdout,
    /allowed by policy out/)
  t.match((await lab.run('node1', 'tapmesh', 'trace', '--what-if', 'tcp twin > 198.19.1.1:7001')).stdout,
    /denied by policy/)
})

lab.test('a name opens neither the node nor a task', async t => {
  await runTask('free', 'free')
  lab.start('node1/twin', ...ECHO)
  await untilListens(lab, 'node1/twin', 7002)
  const { endpoints } = await lab.task('node1', 'twin')
  const inside = [IPV4.ofNode('node1'), (await lab.status('node1')).wayOut.gateway!, endpoints[0]!.address].map(nameFor)
  t.same(await reached('free', ...inside, ...UNRESOLVED), [...inside, ...UNRESOLVED], 'without a policy')
  t.same(await reached('app', ...inside), [])
})

lab.test('the responses of --dns servers count too', async t => {
  await tapmesh(`policy create dns --egress --from label=dns --to cidr=${INET} --port 53/udp`)
  await runTask('custom', 'app', '--label=dns', `--dns=${INET}`)
  t.same(await reached('custom', 'api.shop.test', 'other.shop.test'), ['api.shop.test'])
})

lab.test('addresses and connections survive kill -9 and a flush of the firewall', async t => {
  await dig('app', nameFor('198.19.1.2'))
  const cached = ['198.19.1.1', '198.19.1.2']
  const check = async (when: string): Promise<void> => {
    await until(`only the resolved addresses connect ${when}`,
      async () => String(await reached('app', ...cached, ...UNRESOLVED)) === String(cached))
    t.same(await use(held), ['echo', 'echo'], when)
  }
  await lab.daemon('node1', 'kill')
  await check('without a daemon')
  await lab.sh('node1', 'nft delete table inet tapmesh_policy')
  await lab.daemon('node1', 'start')
  await check('after the start')
  await lab.sh('node1', 'nft flush ruleset')
  await check('after a flush')
  t.same(await reached('app', 'api.shop.test'), ['api.shop.test'])
  await until('the host matches its plan',
    async () => (await lab.client('node1').hostPlan()).objects.every(({ state }) => state === 'ok'))
  t.notMatch((await lab.run('node1', 'tapmesh', 'doctor')).stdout, /fqdn|tapmesh_policy/)
})

lab.test('at the limit, addresses with open connections are kept', async t => {
  for (let n = 0; n < 10; n++) await dig('app', '+tcp', `many${n}.wild.test`)
  const addresses = new Set((await table()).match(/198\.18\.[\d.]+/g))
  t.ok(addresses.size > TASK_LOOKUPS_MAX / 2 && addresses.size < TASK_LOOKUPS_MAX + 256, `${addresses.size} addresses`)
  t.same(await use(held), ['echo', 'echo'])
  t.same(await reached('app', 'api.shop.test'), ['api.shop.test'])
  t.ok(await lab.count('node1', 'dns.fqdn_evicted') > 0)
  t.equal(await lab.count('node1', 'dns.fqdn_failed'), 0)
})

lab.test('removing the task or the rule revokes', async t => {
  const { device } = (await lab.task('node1', 'twin')).wayOut!
  t.match(await table(), `"${device}" . 198.18.`)
  await lab.client('node1').removeTask('twin', true)
  await until('nothing refers to the task', async () => !(await table()).includes(device))
  await tapmesh('policy update out --egress --to fqdn=api.shop.test --port 7001')
  t.same(await use(held, 1), ['timed out', 'timed out'])
  t.same(await reached('app', 'api.shop.test', 'zero.wild.test'), ['api.shop.test'])
  await tapmesh('policy rm out unrelated')
})

lab.test('flows name the outside peers of a task that no policy selects', async t => {
  const flows = async () => (await lab.client('node1').clusterFlows()).flows
  await flows()
  await t.resolves(until('the flow has the name', async () => {
    await reached('free', 'alias.seen.test')
    return (await flows()).some(({ destination }) => destination.name === 'alias.seen.test')
  }))
})

lab.test('an audit policy records names, and enforcing the suggested rules interrupts nothing', async t => {
  await tapmesh('policy create watch --audit --egress --from label=free --to fqdn=api.shop.test')
  held = [await hold('free', 'api.shop.test'), await hold('free', 'alias.shop.test')]
  const listed = await tapmesh('policy connections watch --format {{.To}}={{.Verdict}}')
  t.same(listed.trim().split('\n').sort(), ['alias.shop.test=audited', 'api.shop.test=allowed'])
  const commands = await tapmesh('policy suggest watch')
  t.match(commands, '--to fqdn=alias.shop.test')
  await lab.sh('node1', commands)
  t.same(await use(held), ['echo', 'echo'])
  t.same(await reached('free', 'alias.shop.test', 'other.shop.test'), ['alias.shop.test'])
})
