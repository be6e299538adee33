// The volume commands, and the mount options of services and tasks.
import test from 'ava'
import { clusterLab, lab } from '../cli.test-kit.ts'

test("volumes are created, shown and removed with Docker's commands", async t => {
  const { client, folder, run } = await lab(t)
  t.is((await run('volume', 'create', '--label', 'a=b', 'data')).stdout, 'data\n')
  t.is((await run('volume', 'ls')).stdout, 'DRIVER   VOLUME NAME\nlocal    data\n')
  t.is((await run('volume', 'ls', '-q', '--filter', 'dangling=false')).stdout, '')
  t.is((await run('volume', 'ls', '--format', '{{.Name}} {{.Label "a"}}')).stdout, 'data b\n')
  t.deepEqual(JSON.parse((await run('volume', 'inspect', 'data')).stdout), [{
    CreatedAt: (await client.volume('data')).createdAt, Driver: 'local', Labels: { a: 'b' }, Name: 'data',
    Options: null, Mountpoint: `${folder}/state/volumes/data/_data`, Scope: 'local', UsedBy: [],
  }])
  t.is((await run('inspect', '-f', '{{.Driver}}', 'data')).stdout, 'local\n')
  t.is((await run('volume', 'rm', 'data')).stdout, 'data\n')
  t.like(await run('volume', 'rm', 'data'), { code: 1, stderr: 'tapmesh: no such volume on this node: data\n' })
  t.like(await run('volume', 'rm', '-f', 'data'), { code: 0 })
  await run('volume', 'create', 'old')
  await run('volume', 'create', '--label', 'keep', 'kept')
  t.like(await run('volume', 'prune', '-af', '--filter', 'label!=keep'), { stdout: 'Deleted Volumes:\nold\n' })
})

test('a service gets the requested mounts, and shows them', async t => {
  const { lastInput, run } = await clusterLab(t)
  await run('service', 'create', '-d', '--name', 'web', '--mount', 'source=data,target=/data', '--read-only',
    '--tmpfs', '/tmp:size=1m', 'app')
  const mounts = [{ type: 'volume', source: 'data', target: '/data' }, { type: 'tmpfs', target: '/tmp', sizeOctets: 1 << 20 }]
  t.like(lastInput('createService'), { mounts, readOnly: true })
  const { ContainerSpec } = JSON.parse((await run('service', 'inspect', 'web')).stdout)[0].Spec.TaskTemplate
  t.like(ContainerSpec, { ReadOnly: true, Mounts: [{ Type: 'volume', Source: 'data', Target: '/data' },
    { Type: 'tmpfs', Target: '/tmp', TmpfsOptions: { SizeBytes: 1 << 20 } }] })
  t.regex((await run('service', 'inspect', '--pretty', 'web')).stdout,
    /^Mounts:\n Target:\t\/data\n  Source:\tdata\n  ReadOnly:\tfalse\n  Type:\t\tvolume\n Target:\t\/tmp\n/m)
  await run('service', 'update', '-d', '--mount-rm', '/data', '--mount-add', 'type=bind,src=/a,dst=/b', '--read-only=false', 'web')
  t.deepEqual(lastInput('updateService'),
    { mountsAdd: [{ type: 'bind', source: '/a', target: '/b' }], mountsRemove: ['/data'], readOnly: false })
})

test('a task gets the requested mounts, and is removed with its anonymous volumes', async t => {
  const { client, folder, lastInput, run } = await lab(t)
  const words = ['run', '-d', '--name', 'one', '--network', 'mynet', '-v', `${folder}:/data:ro`, '-v', 'data:/more',
    '-v', '/own', 'app:1']
  t.like(await run(...words), { code: 0, stderr: '' })
  t.like(lastInput('runTask'), { mounts: [
    { type: 'bind', source: folder, target: '/data', readOnly: true, createSource: true },
    { type: 'volume', source: 'data', target: '/more' },
  ] })
  t.regex((await run('ps', '--filter', 'volume=/data', '--no-trunc', '--format', '{{.Names}} {{.Mounts}}')).stdout,
    new RegExp(`^one ${folder},data,[0-9a-f]{64}\n$`))
  await run('rm', '-fv', 'one')
  t.deepEqual((await client.volumes()).map(({ name }) => name), ['data'])
})
