// The commands of names.
import test from 'ava'
import { lab } from '../cli.test-kit.ts'

test('dns why tells the steps and the answer', async t => {
  const { run } = await lab(t)
  const { code, stdout } = await run('dns', 'why', '--task', 'web', 'web')
  t.is(code, 0)
  t.is(stdout.replace(/in [\d.]+ ms/, 'in TIME'), [
    'web A, queried by task web: mynet',
    '  1. network mynet: "web" matches task web',
    '  2. resolved to 10.0.1.2',
    'NOERROR in TIME',
    '  A 10.0.1.2 (TTL 600 s)',
    '',
  ].join('\n'))
  const none = await run('dns', 'why', '--type', 'AAAA', 'nobody')
  t.regex(none.stdout, /^nobody AAAA, queried by a task on all networks: .*\nNXDOMAIN in /s)
  t.like(JSON.parse((await run('dns', 'why', '--json', 'web')).stdout), { rcode: 'NOERROR' })
})

test('dns why: words that are wrong', async t => {
  const { run } = await lab(t)
  t.like(await run('dns', 'why', 'a..b'), { code: 2 })
  t.like(await run('dns', 'why', '--type', 'FOO', 'a'), { code: 2 })
  const unknown = await run('dns', 'why', '--task', 'none', 'a')
  t.is(unknown.code, 1)
  t.regex(unknown.stderr, /^tapmesh: task "none" not found.*\n$/)
})

test('dns ls lists names', async t => {
  const { run } = await lab(t)
  t.is((await run('dns', 'ls', '--filter', 'name=web')).stdout, [
    'NETWORK   NAME   KIND   ADDRESSES',
    'mynet     web    task   10.0.1.2',
    '',
  ].join('\n'))
  t.is((await run('dns', 'ls', '--filter', 'kind=service', '--task', 'web', '--format', '{{.Name}}')).stdout, '')
})
