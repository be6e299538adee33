// The image commands, and when `run` and `service create` treat an argument as an image.
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import test from 'ava'
import { ConflictError } from '../../../base/errors.ts'
import { makeClient } from '../../client.ts'
import { clusterLab, emptyLab, stubLab } from '../cli.test-kit.ts'

test("images are pulled, shown and removed with Docker's commands", async t => {
  const { run } = await emptyLab(t)
  t.is((await run('pull', 'nginx')).stdout, 'docker.io/library/nginx:latest\n')
  t.regex((await run('images')).stdout,
    /^REPOSITORY +TAG +IMAGE ID +CREATED +SIZE\ndocker\.io\/library\/nginx +latest +[0-9a-f]{12} +.* ago +3MiB\n$/)
  t.is((await run('image', 'ls', '--format', '{{.Repository}}:{{.Tag}}')).stdout, 'docker.io/library/nginx:latest\n')
  t.regex((await run('rmi', 'nginx')).stdout,
    /^Untagged: docker\.io\/library\/nginx:latest\nDeleted: sha256:[0-9a-f]{64}/)
  t.like(await run('rmi', 'nginx'), { code: 1, stderr: 'tapmesh: No such image: nginx:latest\n' })
  t.is((await run('image', 'load', '-i', '/srv/app.tar')).stdout, 'Loaded image: localhost/app:1\n')
  t.is((await run('image', 'prune', '-f')).stdout, 'Total reclaimed space: 0B\n')
  t.regex((await run('image', 'prune', '-af')).stdout, /localhost\/app:1\n[^]*Total reclaimed space: 3MiB\n$/)
})

test('images are tagged, saved, imported, measured and pruned by filter', async t => {
  const { folder, run } = await emptyLab(t)
  const archive = join(folder, 'saved.tar')
  await run('pull', 'nginx')
  t.like(await run('tag', 'nginx', 'web:1'), { code: 0, stdout: '' })
  t.regex((await run('history', 'web:1')).stdout, /^IMAGE +CREATED +CREATED BY +SIZE +COMMENT\n\w{12} .* COPY app \/bin +3MiB\n$/)
  await run('save', '-o', archive, 'web')
  t.is((await run('load', '-i', archive)).stdout, 'Loaded image: docker.io/library/web:1\n')
  t.regex((await run('import', archive, 'root:1')).stdout, /^sha256:\w{64}\n$/)
  await run('network', 'create', 'mynet')
  await run('run', '-d', '--network', 'mynet', '--name', 'one', 'root:1')
  t.regex((await run('system', 'df')).stdout, /\nImages +2 +1 +6MiB +3MiB \(50%\)\nTasks +1 +1 /)
  t.regex((await run('system', 'df', '-v')).stdout, /\nImage +\w{12} +docker.io\/library\/root:1 +yes +3MiB\n/)
  t.is((await run('image', 'prune', '-af', '--filter', 'until=2020-01-01')).stdout, 'Total reclaimed space: 0B\n')
  t.regex((await run('system', 'prune')).stderr, /nothing was removed/)
  t.regex((await run('system', 'prune', '-f', '--volumes', '--filter', 'until=1h')).stderr, /cannot be pruned by age/)
  t.is((await run('system', 'prune', '-f')).stdout, 'Total reclaimed space: 0B\n')
  await run('stop', 'one')
  t.regex((await run('system', 'prune', '-af')).stdout,
    /^Deleted Tasks:\n\w{64}\n\nDeleted Networks:\nmynet\n\nDeleted Images:\n[^]*space: 6MiB\n$/)
})

const words: [words: string, asked: object][] = [
  ['nginx', { command: ['nginx'], orImage: true }],
  ['nginx:1 -g x', { command: ['-g', 'x'], image: 'nginx:1' }],
  ['quay.io/app', { command: [], image: 'quay.io/app' }],
  ['/bin/sleep 9', { command: ['/bin/sleep', '9'] }],
  ['-- nginx:1', { command: ['nginx:1'] }],
  ['-- sleep -- 9', { command: ['sleep', '--', '9'] }],
  ['sleep -- 9', { command: ['sleep', '--', '9'], orImage: true }],
  ['--image nginx', { command: [], image: 'nginx' }],
  ['--image nginx --entrypoint=sh -- -c x', { command: ['-c', 'x'], image: 'nginx', entrypoint: ['sh'] }],
  ['--entrypoint sh busybox -c x', { command: ['-c', 'x'], image: 'busybox', entrypoint: ['sh'] }],
  ['--no-healthcheck nginx:1', { command: [], image: 'nginx:1', noHealthcheck: true }],
  ['--rootfs /srv sh', { command: ['sh'] }],
]
for (const [line, expected] of words) {
  test(`image or program: ${line}`, async t => {
    const refuse = () => Promise.reject(new ConflictError('seen'))
    const { lastInput, run } = await stubLab(t, { createService: refuse, runTask: refuse })
    for (const [first, ...begin] of [['createService', 'service', 'create', '-d', '--name', 'web'],
      ['runTask', 'run', '-d', '--network', 'mynet']] as const) {
      t.is((await run(...begin, ...line.split(' '))).stderr, 'tapmesh: seen\n')
      const { command, entrypoint, image, noHealthcheck, orImage } = lastInput(first)
      t.deepEqual(JSON.parse(JSON.stringify({ command, entrypoint, image, noHealthcheck, orImage })), expected, first)
    }
  })
}

test('--entrypoint without an image causes a warning', async t => {
  const refuse = () => Promise.reject(new ConflictError('seen'))
  const { run } = await stubLab(t, { createService: refuse, runTask: refuse })
  for (const begin of ['service create -d --name web', 'run -d --network mynet']) {
    for (const program of ['-- busybox', '/bin/busybox', '--rootfs /srv busybox']) {
      const { stderr } = await run(...`${begin} --entrypoint sh ${program}`.split(' '))
      t.regex(stderr, /^tapmesh: warning: --entrypoint is ignored without an image; .*\ntapmesh: seen\n$/)
    }
  }
})

test('--with-registry-auth shares the login first, and warns if there is none', async t => {
  const { client, lastInput, run } = await clusterLab(t)
  await client.logIn({ registry: 'a.example', username: 'joe', password: 'x' })
  const create = (name: string, image: string) =>
    run('service', 'create', '-d', '--name', name, '--with-registry-auth', image)
  t.like(await create('web', 'a.example/app:1'), { code: 0, stderr: '' })
  t.deepEqual(lastInput('shareLogin'), { image: 'a.example/app:1' })
  t.regex((await create('other', 'b.example/app:1')).stderr, /no login for b\.example\/app:1/)
  await run('service', 'update', '-d', '--with-registry-auth', '--image', 'a.example/app:2', 'web')
  t.deepEqual(lastInput('shareLogin'), { image: 'a.example/app:2' })
})

test('a daemon from before an upgrade treats the argument as a program', async t => {
  const bodies: Record<string, unknown>[] = []
  const directory = await mkdtemp(join(tmpdir(), 'tapmesh-old-'))
  t.teardown(() => rm(directory, { recursive: true }))
  const socketPath = join(directory, 'socket')
  const server = createServer(async (request, response) => {
    const body = await json(request) as Record<string, unknown>
    bodies.push(body)
    const isKnown = !('orImage' in body)
    response.writeHead(isKnown ? 201 : 400, { 'content-type': 'application/json' })
    response.end(JSON.stringify(isKnown ? { id: 'ab' }
      : { error: { code: 'TM_USAGE', message: 'Unrecognized key: "orImage"', facts: {} } }))
  }).listen(socketPath)
  t.teardown(() => server.close())
  t.like(await makeClient({ socketPath }).runTask({ networks: [], command: ['sleep', '9'], orImage: true }), { id: 'ab' })
  t.deepEqual(bodies, [{ networks: [], command: ['sleep', '9'], orImage: true }, { networks: [], command: ['sleep', '9'] }])
})
