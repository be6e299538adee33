// The policy commands in front of a real daemon.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { networkSpecOf } from '../../docker/network-spec.ts'
import { lossNotes } from '../../../cluster/policy/loss-note.ts'
import type { ConnectionView, PartyView } from '../../client.ts'
import { clusterLab } from '../cli.test-kit.ts'
import { commandOf } from '../../values/words.ts'

async function bench(t: ExecutionContext) {
  const daemon = await clusterLab(t)
  const policy = (line: string) => daemon.run('policy', ...commandOf(line))
  const table = async () =>
    (await policy("ls --format '{{.Name}}|{{.Mode}}|{{.Targets}}|{{.Ingress}}|{{.Egress}}'")).stdout.split('\n').slice(0, -1).sort()
  const record = (connections: ConnectionView[], notes: string[] = []): void => {
    daemon.handlers.connections = async () => ({ connections, nodes: [], notes })
  }
  /** A real shell splits the script into words; the commands then run in this process. */
  const runScript = async (script: string): Promise<void> => {
    const calls = execFileSync('sh', ['-c', `tapmesh() { printf '%s\\0' "$@"; echo; }\n${script}`], { encoding: 'utf8' })
    for (const call of calls.split('\0\n').slice(0, -1)) {
      const { code, stderr } = await daemon.run(...call.split('\0'))
      t.is(code, 0, stderr)
    }
  }
  const deploy = (...texts: string[]) => daemon.run('stack', 'deploy', 's', ...texts.flatMap((text, n) => {
    writeFileSync(join(daemon.folder, `${n}.yml`), text)
    return ['-c', join(daemon.folder, `${n}.yml`)]
  }))
  return { ...daemon, deploy, policy, record, runScript, table }
}

test('create, ls, inspect and rm', async t => {
  const { client, policy, run, table } = await bench(t)
  const { code, stderr, stdout } =
    await policy('create db --to service=db --from service=api -p 5432 -p icmp --or --from cidr=10.0.0.1 --from stack=b -l a=b')
  t.deepEqual([code, stdout], [0, `${(await client.policy('db')).id}\n`])
  t.regex(stderr, /service=db/, 'a selector that matches nothing gets a warning')
  await policy('create out --egress --audit --from any --to any --port 53/udp')
  await policy('create closed --to stack=a --to label=b')
  t.deepEqual(await table(), ['closed|enforce|stack=a or label=b|none|',
    'db|enforce|service=db|service=api on 5432/tcp,icmp; cidr=10.0.0.1/32 or stack=b|', 'out|audit|any||any on 53/udp'])
  t.is((await policy('ls -f mode=enforce -f label=a --format {{.Name}}')).stdout, 'db\n')
  t.regex((await policy('inspect --pretty db')).stdout, /\nIngress:\n 1\. from service=api on .*\n 2\. .*\nEgress: +not restricted\n/)
  t.is((await run('inspect', '-f', '{{.spec.audit}}', 'out')).stdout, 'true\n')
  t.like(await policy('create db --to any'), { code: 1 })
  t.like(await policy('create db --append --to any --port 1'), { code: 1 })
  t.like(await policy('rm db none out'), { code: 1, stdout: 'db\nout\n' })
})

test('bad input is refused and creates nothing', async t => {
  const { policy, table } = await bench(t)
  const refusals = { '': /tasks to restrict with --to/, '--egress --to any': /with --from/, '--to db': /service=db/,
    '--to any --port 0': /invalid port/, '--to cidr=10.0.0.0/8': /add --egress/, "--to any --from ''": /invalid selector/,
    '--to any --from any --or': /needs --from/, '--to any --from any --or --to any --from any': /before the first --or/ }
  for (const [words, message] of Object.entries(refusals)) {
    const { code, stderr } = await policy(`create p ${words}`)
    t.is(code, 2, words)
    t.regex(stderr, message)
  }
  t.deepEqual(await table(), [])
})

test('update never widens what it was not given', async t => {
  const { policy, table } = await bench(t)
  await policy('create p --to service=db --from service=a --port 1 --audit')
  const steps: [words: string, result: string | number][] = [
    ['--port 2', 'audit|service=db|service=a on 2/tcp|'],
    ['--from service=b --enforce', 'enforce|service=db|service=b on 2/tcp|'],
    ['--append --from service=c', 'enforce|service=db|service=b on 2/tcp; service=c|'],
    ['--append --from service=c', 'enforce|service=db|service=b on 2/tcp; service=c|'],
    ['--port 3', 2], ['--from service=d', 2], ['--rule-rm 3', 1], ['--egress --to service=x', 1], ['', 2], ['--audit --enforce', 2],
    ['--rule-rm 1 --to stack=s', 'enforce|stack=s|service=c|'],
    ['--egress --append --to cidr=::/0', 'enforce|stack=s|service=c|cidr=::/0'],
    ['--rule-rm all --audit', 'audit|stack=s|none|cidr=::/0'],
  ]
  for (const [words, result] of steps) {
    const { code } = await policy(`update p ${words}`)
    t.is(code || (await table())[0]!.slice(2), result, words)
  }
  t.regex((await policy('update p --from service=a')).stderr, /policy "p" has no ingress rule .* both --from and --port/)
})

test('network create --default-deny', async t => {
  const { client, run } = await bench(t)
  await run('network', 'create', '--default-deny', 'a')
  await run('network', 'create', '--opt', 'default-deny', 'b')
  t.deepEqual((await client.networks()).filter(one => one.defaultDeny).map(({ name }) => name).sort(), ['a', 'b'])
  t.is((await run('network', 'inspect', '-f', '{{json (index .Options "default-deny")}}', 'a')).stdout, '""\n')
  t.like(networkSpecOf({ Name: 'c', Options: { 'default-deny': 'true' } }), { spec: { defaultDeny: true }, warnings: [] })
})

test('completion of policies and selectors, also as bash splits them', async t => {
  const { policy, run, socketPath } = await bench(t)
  await policy('create db --to any')
  const complete = async (line: string) => (await run('__complete', '--', '--socket', socketPath, ...line.split(' '))).stdout
  t.is(await complete('policy rm d'), 'db\t\n')
  t.is(await complete('policy create p --to network=m'), 'network=mynet\t\n')
  t.is(await complete('policy create p --to stack = a --from network = m'), 'mynet\t\n')
})

const party = (more: Partial<PartyView>): PartyView => ({ service: null, stack: null, task: null, labels: {}, address: null, ...more })
const NOW = new Date().toISOString()
const seen = (peer: Partial<PartyView>, service: string, port: number, more: Partial<ConnectionView> = {}): ConnectionView =>
  ({ direction: 'ingress', target: party({ service, stack: 's' }), peer: party(peer), network: 's_default', protocol: 'tcp',
    port, verdict: 'audited', policies: ['audit'], allowedBy: null, count: 1, firstSeen: NOW, lastSeen: NOW, ...more })

const STACK = 'services: {api: {command: app, deploy: {replicas: 0}}, db: {command: app, deploy: {replicas: 0}}}'
const HOSTILE = `it's "$(false)", \`false\` $HOME; *`
const CONNECTIONS = [seen({ service: 's_api' }, 's_db', 5432), seen({ task: 'job', labels: { note: HOSTILE } }, 's_db', 22),
  seen({}, 's_api', 80, { network: 'ingress' }), seen({ service: 'api' }, 's_api', 81)]
const DB_RULES = `"label=note=${HOSTILE.replaceAll('"', '""')}" on 22/tcp; service=s_api on 5432/tcp`
const API_RULES = 'network=ingress on 80/tcp; service=api on 81/tcp'

test('the commands of suggest lead from audit to enforcement, and can run twice', async t => {
  const { deploy, policy, record, runScript, table } = await bench(t)
  await deploy(STACK)
  await policy('create audit --to stack=s --audit')
  record(CONNECTIONS, ['node2 did not respond'])
  const held = await policy('suggest')
  t.regex(held.stderr, /node2 did not respond\n.*--force/)
  await runScript(held.stdout)
  t.deepEqual((await table()).map(line => line.split('|')[1]), ['audit', 'audit', 'audit'])
  record(CONNECTIONS)
  const { stdout } = await policy('suggest')
  for (let round = 0; round < 2; round++) {
    await runScript(stdout)
    t.deepEqual(await table(), ['audit|enforce|stack=s|none|', `to-s_api|enforce|service=s_api|${API_RULES}|`,
      `to-s_db|enforce|service=s_db|${DB_RULES}|`])
  }
  t.like(await policy('suggest'), { code: 0, stdout: '', stderr: 'tapmesh: no new rules are needed\n' })
  t.is((await policy('connections -f to=s_db --format "{{.From}} {{.Port}}"')).stdout, 's_api 5432/tcp\njob 22/tcp\n')
  t.regex((await policy('connections')).stdout, /audited/, 'a script still gets superseded rows')
})

test('suggest reports a peer that has only an address of a network, and enforces nothing', async t => {
  const { client, deploy, policy, record } = await bench(t)
  await deploy(STACK)
  await policy('create audit --to stack=s --audit')
  const { gateway } = await client.network('s_default')
  record([CONNECTIONS[0]!, seen({ address: gateway }, 's_db', 1, { isInternalAddress: false })])
  const { stderr, stdout } = await policy('suggest')
  t.notRegex(stdout, /cidr|--enforce/)
  t.regex(stderr, new RegExp(`ingress of s_db from ${gateway} on 1/tcp: .*may be reused`))
})

test('suggest is held only by losses of the requested tasks', async t => {
  const { deploy, handlers, policy } = await bench(t)
  await deploy(STACK)
  await policy('create db --to service=s_db --audit')
  await policy('create api --to service=s_api --audit')
  const isHeld = async (words: string, service: string | null, policies: string[] | null, isOlder = false) => {
    const target = service === null ? null : party({ service })
    const losses = [{ direction: target && 'ingress' as const, target, policies, count: 1, lastSeen: NOW }]
    const nodes = [{ node: 'n', since: NOW, lost: 1, ...!isOlder && { losses } }]
    handlers.connections = async () => ({ connections: CONNECTIONS, nodes, notes: lossNotes(nodes) })
    const { stderr, stdout } = await policy(`suggest ${words}`)
    t.is(stderr.includes('n did not record 1 connection'), !stdout.includes('--enforce'))
    return !stdout.includes('--enforce')
  }
  t.false(await isHeld('', 'removed', ['removed']))
  t.false(await isHeld('db', 's_api', ['api']))
  t.false(await isHeld('db', null, ['api']))
  t.true(await isHeld('db', 's_db', ['replaced']))
  t.true(await isHeld('db', null, ['api', 'db']))
  t.true(await isHeld('db', null, null))
  t.true(await isHeld('db', null, null, true))
})

test('connections distinguishes the addresses of a task without labels', async t => {
  const { policy, record } = await bench(t)
  record(['10.0.3.2', 'fd00::2'].map(address => seen({ task: 'job', address }, 's_db', 80)))
  t.is((await policy('connections -f from=job --format {{.From}}')).stdout, 'job (10.0.3.2)\njob (fd00::2)\n')
})

test('the YAML of suggest does the same as a second stack file, and keeps earlier rules', async t => {
  const { deploy, policy, record, table } = await bench(t)
  const stack = `${STACK}\nx-tapmesh-policy: {closed: {targets: any, audit: true}}`
  await deploy(stack)
  record(CONNECTIONS)
  t.like(await deploy(stack, (await policy('suggest --format yaml')).stdout), { code: 0 })
  const expected = (more: string) => ['s_closed|enforce|stack=s|none|', `s_to-api|enforce|service=s_api|${API_RULES}|`,
    `s_to-db|enforce|service=s_db|${DB_RULES}${more}|`]
  t.deepEqual(await table(), expected(''))
  record([seen({ address: '10.9.9.9' }, 's_db', 1, { verdict: 'denied', isInternalAddress: false })])
  t.like(await deploy(STACK, (await policy('suggest --format yaml --denied')).stdout), { code: 0 })
  t.deepEqual(await table(), expected('; cidr=10.9.9.9/32 on 1/tcp'))
})

test('a stack writes its policies before its services, and removes them last', async t => {
  const { client, deploy, folder, policy, run, table } = await bench(t)
  const file = (policies: string) => `${STACK}\nnetworks: {default: {driver_opts: {default-deny: ""}}}\nx-tapmesh-policy: {${policies}}`
  const db = (port: number) => `db: {targets: service=db, ingress: [{from: service=api, ports: ${port}}]}`
  t.regex((await deploy(file(`closed: {targets: any}, ${db(1)}`))).stdout,
    /network s_default\nCreating policy s_db\nCreating policy s_closed\nCreating service/)
  t.true((await client.network('s_default')).defaultDeny)
  t.notRegex((await deploy(file(`closed: {targets: any}, ${db(1)}`))).stdout, /policy/)
  t.regex((await deploy(file(db(2)))).stderr, /policy s_closed is no longer in the stack file/)
  t.deepEqual(await table(), ['s_closed|enforce|stack=s|none|', 's_db|enforce|service=s_db|service=s_api on 2/tcp|'])
  const prune = (...words: string[]) => run('stack', 'deploy', '--prune', ...words, '-c', join(folder, '0.yml'), 's')
  t.regex((await prune('--dry-run')).stdout, /Would keep policy s_db\n[^]*Would remove policy s_closed\n$/)
  t.regex((await prune()).stdout, /Removing policy s_closed\n$/)
  await policy('create s_other --to any')
  t.regex((await deploy(file('other: {targets: any}'))).stderr, /0\.yml:3: .*is not part of stack "s"/)
  t.regex((await run('stack', 'rm', 's')).stdout, /Removing network s_default\nRemoving policy s_db\n$/)
  t.deepEqual(await table(), ['s_other|enforce|any|none|'])
})

test('stack deploy reports a closed port once', async t => {
  const { deploy } = await bench(t)
  const { stderr } = await deploy(`services: {db: {command: [sleep, "1000"], ports: ["8080:80"], deploy: {replicas: 0}}}
x-tapmesh-policy: {closed: {targets: any}, db: {targets: service=db}}`)
  t.is(stderr.match(/no policy allows the clients of published port 8080/g)?.length, 1, stderr)
})
