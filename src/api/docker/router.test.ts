import test from 'ava'
import { dockerLab } from './docker.test-kit.ts'

test('a ping announces the API version, with or without a prefix', async t => {
  const { docker } = await dockerLab(t)
  t.like(await docker.call('HEAD', '/_ping'), { status: 200, headers: { 'api-version': '1.44' } })
  t.is(await docker.get('/v1.41/_ping'), 'OK')
})
