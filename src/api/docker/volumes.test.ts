import test from 'ava'
import { dockerLab, filters } from './docker.test-kit.ts'

test('a volume is created, listed, inspected and removed', async t => {
  const { docker, readOnly } = await dockerLab(t)
  t.like(await docker.call('POST', '/volumes/create', { Name: 'data', Driver: null, Labels: { a: 'b' } }),
    { status: 201, body: { Name: 'data', Driver: 'local', Labels: { a: 'b' } } })
  t.is((await docker.post('/volumes/create', {})).Name.length, 64)
  t.is((await docker.call('POST', '/volumes/create', { Name: 'x', Driver: 'rexray' })).status, 400)
  const DriverOpts = { type: 'cifs', device: '//server/share', o: 'username=a,password=hunter2' }
  await docker.post('/volumes/create', { Name: 'share', DriverOpts })
  const { Options } = await docker.get('/volumes/share')
  t.regex(Options.o, /^username=a,password=(?!hunter2)/)
  t.is((await readOnly.get('/volumes/share')).Options, null)
  t.regex((await docker.call('POST', '/volumes/create', { Name: 'copy', Options })).body.message, /specify the password/)
  t.is((await docker.call('POST', '/volumes/create', { DriverOpts: { size: '1g' } })).status, 400)
  const { Volumes } = await readOnly.get(`/volumes?${filters({ label: ['a=b'], dangling: ['true'] })}`)
  t.deepEqual(Volumes, [await readOnly.get('/volumes/data')])
  await docker.delete('/volumes/data')
  t.is((await docker.call('DELETE', '/volumes/data')).status, 404)
  t.is((await docker.call('DELETE', '/volumes/data?force=1')).status, 204)
})
