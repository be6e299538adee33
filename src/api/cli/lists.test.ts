// The ways of every list command.
import test from 'ava'
import { clusterLab, lab } from './cli.test-kit.ts'
import { balancedText } from './lb/ls.ts'
import { LISTING as RULES } from './lb/rules.ts'
import { listText } from './listing.ts'

test('network ls: templates, JSON and filters', async t => {
  const { run } = await lab(t)
  await run('network', 'create', '--label', 'team=blue', 'other')
  t.is((await run('network', 'ls', '--format', '{{.Name}}\\t{{.Subnet}}')).stdout,
    'mynet\t10.0.1.0/24\nother\t10.0.2.0/24\n')
  const lines = (await run('network', 'ls', '--format', 'json', '--filter', 'label=team')).stdout
  t.like(JSON.parse(lines), {
    Name: 'other', Driver: 'overlay', Scope: 'local', IPv6: 'false', Labels: 'team=blue',
  })
  t.is((await run('network', 'ls', '-q', '-f', 'type=builtin')).stdout, '')
  t.deepEqual(JSON.parse((await run('network', 'ls', '--json', '-f', 'name=my')).stdout)
    .map(({ name }: { name: string }) => name), ['mynet'])
})

test('ps: templates and filters', async t => {
  const { client, processOf, run } = await lab(t)
  const { id } = await client.task('web')
  t.is((await run('ps', '--format', '{{.Names}} {{.Name}} {{.Networks}}')).stdout,
    'web web mynet\n')
  t.is((await run('ps', '--no-trunc', '-q')).stdout, `${id}\n`)
  const web = await processOf('web')
  web.exit(3)
  await client.waitTask('web')
  t.is((await run('ps', '-q')).stdout, '')
  t.is((await run('ps', '-q', '-f', 'exited=3')).stdout, `${id.slice(0, 12)}\n`)
  t.is((await run('ps', '-q', '-f', 'status=exited', '-f', 'name=none')).stdout, '')
})

test('ps: labels', async t => {
  const { run } = await lab(t)
  await run('run', '-d', '--network', 'mynet', '-l', 'team=blue', '--name', 'blue', 'app')
  t.is((await run('ps', '--filter', 'label=team=blue', '--format', '{{.Names}} {{.Label "team"}}'))
    .stdout, 'blue blue\n')
  t.is((await run('ps', '-q', '--filter', 'label=team=red')).stdout, '')
})

test('node ls: the mark is no part of an id', async t => {
  const { client, run } = await clusterLab(t)
  const { id } = await client.node('self')
  const format = '{{.ID}}{{if .Self}} self{{end}}'
  t.is((await run('node', 'ls', '--format', format, '-f', 'role=manager')).stdout, `${id} self\n`)
  t.is((await run('node', 'ls', '-q', '--filter', 'name=node1')).stdout, `${id}\n`)
  t.is((await run('node', 'ls', '-q', '--filter', 'role=worker')).stdout, '')
})

test('inspect: templates', async t => {
  const { run } = await lab(t)
  const shown = await run('network', 'inspect', '-f', '{{.Name}} {{json .IPAM.Config}}', 'mynet')
  t.is(shown.stdout, 'mynet [{"Subnet":"10.0.1.0/24","Gateway":"10.0.1.1"}]\n')
  const format = '{{.name}}{{range .endpoints}} {{.address}}{{end}}'
  t.is((await run('inspect', '--format', format, 'web')).stdout, 'web 10.0.1.2\n')
  t.is(JSON.parse((await run('network', 'inspect', '-f', 'json', 'mynet')).stdout)[0].Name, 'mynet')
  t.is((await run('inspect', '-f', 'table {{.name}}\\t{{json .stopGraceMs}}', 'web')).stdout,
    'NAME   STOP GRACE MS\nweb    10000\n')
  t.regex((await run('status', '--format', 'table {{.node}}\\t{{.underlay.port}}')).stdout,
    /^NODE +PORT\n\S+ +4789\n$/)
  const some = await run('network', 'inspect', '-f', '{{.Name}}', 'none', 'mynet')
  t.like(some, { code: 1, stdout: 'mynet\n' })
  t.regex(some.stderr, /^tapmesh: network "none" not found.*\n$/)
})

const wrong: [words: string[], line: RegExp][] = [
  [['network', 'ls', '--format', '{{.Nme}}'], /can't evaluate field \.Nme; available fields: \.ID, \.Name, /],
  [['network', 'ls', '--filter', 'scope=moon'], /scope must be one of: swarm, global, local; see /],
  [['node', 'ls', '--filter', 'colour=red'], /unknown filter "colour"; valid filters: id, name, /],
  [['vtep', 'ls', '--format', '{{.Address'], /unclosed action: missing "\}\}"/],
  [['fdb', 'ls', '--filter', 'mac'], /--filter "mac": expected KEY=VALUE/],
  [['peers', '--filter', 'state=well'], /state must be one of: alive, suspect/],
  [['cluster', 'tables', '--format', '{{.Key}}'], /can't evaluate field \.Key; available fields: \.Table/],
  [['network', 'inspect', '-f', '{{.Nme}}', 'mynet'], /can't evaluate field \.Nme/],
]
for (const [words, line] of wrong) {
  test(`exit 2 and one line: ${words.join(' ')}`, async t => {
    const { run } = await clusterLab(t)
    const { code, stdout, stderr } = await run(...words)
    t.deepEqual([code, stdout, stderr.split('\n').length], [2, '', 2])
    t.regex(stderr, line)
  })
}

test('on a terminal it is said whose a mark is; programs read what ipvsadm prints', t => {
  const web = { mark: 256, service: 'web', network: 'mynet', vip: '10.0.1.2', scheduler: 'rr', backends: [] }
  const rule = { kind: 'vip', network: 'mynet', address: '10.0.1.2', protocols: 'tcp,udp', ports: 'all', mark: 256, service: 'web' }
  t.regex(balancedText([web], null), /^FWM {2}256 rr$/m)
  t.regex(balancedText([web], [rule]), /^FWM {2}256 rr +web: 10\.0\.1\.2 in mynet$/m)
  t.regex(balancedText([web], [rule, { ...rule, kind: 'published', address: '*', ports: '8080', protocols: 'tcp' }]),
    /web: published 8080\/tcp$/m)
  t.regex(balancedText([web], [{ ...rule, kind: 'published', address: '127.0.0.1', ports: '80', protocols: 'tcp' }]),
    /web: published 127\.0\.0\.1:80\/tcp$/m)
})

test('lb rules prints a mark as iptables does, also on a terminal', t => {
  const rule = { kind: 'vip', network: 'mynet', address: '10.0.1.2', protocols: 'tcp', ports: 'all', mark: 256, service: 'web' }
  t.regex(listText(RULES, [rule], {}, { isWhole: false, isCell: true, nowMs: 0, room: 120 }), / 0x100 +web$/)
})
