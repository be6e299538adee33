import test from 'ava'
import { dockerLab, filters } from './docker.test-kit.ts'

test('an image is pulled, listed, inspected and removed under its familiar name', async t => {
  const { docker, readOnly } = await dockerLab(t)
  t.is((await docker.call('GET', '/images/alpine:3.10/json')).status, 404)
  await (await docker.open('POST', '/images/create?fromImage=alpine&tag=3.10')).toArray()
  await (await docker.open('POST', '/images/create?fromImage=example.test/team/app')).toArray()
  t.like(await readOnly.get('/images/example.test/team/app/json'), { Config: { Entrypoint: ['/bin/app'] } })
  const tags = async (reference: string) =>
    (await readOnly.get(`/images/json?${filters({ reference: [reference] })}`)).flatMap(({ RepoTags }: any) => RepoTags)
  for (const pattern of ['alpine', 'a*e:3.*', '*']) t.deepEqual(await tags(pattern), ['alpine:3.10'], pattern)
  t.deepEqual(await tags('*/*/app'), ['example.test/team/app:latest'])
  t.deepEqual(await tags('alp*pine'), [])
  t.is((await docker.call('POST', '/images/create?fromImage=alpine&platform=windows')).status, 400)
  t.deepEqual((await docker.delete('/images/alpine:3.10'))[0], { Untagged: 'alpine:3.10' })
  t.deepEqual(await tags('alpine'), [])
})

test('an upload that fails keeps its connection, so that a client that is still sending reads the error', async t => {
  const { docker } = await dockerLab(t)
  const response = await docker.open('POST', '/images/create?fromSrc=-&repo=UPPER', 'start', { 'content-length': 1 << 20 })
  response.destroy()
  t.deepEqual([response.statusCode, response.headers.connection], [400, 'keep-alive'])
})
