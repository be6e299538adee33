// The `secret` and `config` commands.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { UsageError } from '../../../base/errors.ts'
import { clusterLab, emptyLab, start } from '../cli.test-kit.ts'
import { contentOf } from '../../values/words.ts'

test('a secret comes from a file, and is shown without its content', async t => {
  const { client, folder, run } = await clusterLab(t)
  const file = join(folder, 'password')
  writeFileSync(file, 'horse')
  const { stdout } = await run('secret', 'create', '-l', 'app=db', 'key', file)
  const secret = await client.secret('key')
  t.is(stdout, `${secret.id}\n`)
  t.like(secret, { labels: { app: 'db' }, octets: 5 })
  t.regex((await run('secret', 'ls')).stdout, /^ID +NAME +DRIVER +CREATED +UPDATED\n\w{25} +key +.* ago/)
  const [shown] = JSON.parse((await run('secret', 'inspect', 'key')).stdout)
  t.deepEqual(shown.Spec, { Name: 'key', Labels: { app: 'db' } })
  t.is((await run('secret', 'rm', 'key')).stdout, 'key\n')
})

test('a config comes from stdin, and is shown with its content', async t => {
  const { run, socketPath } = await clusterLab(t)
  const creating = start(t, ['--socket', socketPath, 'config', 'create', 'site.conf', '-'])
  creating.child.stdin.end('a b\n')
  t.is((await creating.ended).code, 0)
  t.is((await run('config', 'inspect', '-f', '{{.Spec.Data}}', 'site.conf')).stdout, 'YSBiCg==\n')
  t.regex((await run('config', 'inspect', '--pretty', 'site.conf')).stdout, /^Name: +site\.conf$[^]*^Data:\na b\n/m)
  t.regex((await run('config', 'ls')).stdout, /^ID +NAME +CREATED +UPDATED\n/)
})

test('a file that is missing, too long or not specified is refused', async t => {
  const { folder, run } = await emptyLab(t)
  t.like(await run('secret', 'create', 'key', '/none'), { code: 2,
    stderr: "tapmesh: no such file: /none; see 'tapmesh secret create --help'\n" })
  const file = join(folder, 'long')
  writeFileSync(file, Buffer.alloc(512_001))
  t.like(await run('secret', 'create', 'key', file), { code: 1,
    stderr: `tapmesh: ${file} is larger than the limit of 512000 bytes\n` })
  t.regex((await run('secret', 'create', 'key')).stderr, /specify a file, or "-"/)
})

const files: [words: string, file: object][] = [
  ['key', { name: 'key' }],
  ['source=key,target=/etc/key', { name: 'key', target: '/etc/key' }],
  ['src=key,uid=33,gid=0,mode=0400', { name: 'key', uid: 33, gid: 0, mode: 0o400 }],
  ['source=key,mode=440', { name: 'key', mode: 0o440 }],
]
for (const [words, file] of files) test(`--secret ${words}`, t => t.deepEqual(contentOf('--secret', words), file))

const wrong: [words: string, says: RegExp][] = [
  ['target=/a', /has no source; add source=NAME/],
  ['source=key,path=/a', /invalid field "path=\/a"; expected source=, /],
  ['source=key,uid=nobody', /uid must be a number/],
  ['source=key,mode=0x40', /mode must be three octal digits/],
  ['source=key,mode=0888', /mode must be three octal digits/],
]
for (const [words, message] of wrong) {
  test(`refused: --secret ${words}`, t => t.throws(() => contentOf('--secret', words), { instanceOf: UsageError, message }))
}

test('services are created and updated with secrets and configs', async t => {
  const { client, lastInput, run } = await clusterLab(t)
  for (const name of ['key', 'new']) await client.createSecret({ name, data: 'YWJj' })
  await client.createConfig({ name: 'site.conf', data: 'YWJj' })
  await run('service', 'create', '-d', '--name', 'web', '--secret', 'key', '--config', 'source=site.conf,mode=0400',
    'app')
  t.like(lastInput('createService'), { secrets: [{ name: 'key' }], configs: [{ name: 'site.conf', mode: 256 }] })
  t.like(JSON.parse((await run('service', 'inspect', 'web')).stdout)[0].Spec.TaskTemplate.ContainerSpec, {
    Secrets: [{ File: { Name: 'key', UID: '0', GID: '0', Mode: 292 }, SecretName: 'key' }],
    Configs: [{ File: { Name: '/site.conf', UID: '0', GID: '0', Mode: 256 }, ConfigName: 'site.conf' }],
  })
  t.regex((await run('service', 'inspect', '--pretty', 'web')).stdout,
    /\nConfigs:\n Target:\t\/site\.conf\n {2}Source:\tsite\.conf\nSecrets:\n Target:\tkey\n {2}Source:\tkey\nResources:/)
  await run('service', 'update', '-d', '--secret-rm', 'key', '--secret-add', 'source=new,target=key', '--config-rm', 'site.conf', 'web')
  const [updated] = JSON.parse((await run('service', 'inspect', 'web')).stdout)
  const { Secrets, Configs } = updated.Spec.TaskTemplate.ContainerSpec
  t.like(Secrets, [{ File: { Name: 'key' }, SecretName: 'new' }])
  t.deepEqual([Secrets.length, Configs], [1, undefined])
})
