import test from 'ava'
import { filters, swarmLab } from './docker.test-kit.ts'

const Data = btoa('hunter2')

for (const kind of ['secret', 'config']) {
  test(`a ${kind} is created, listed and removed`, async t => {
    const { docker, logged } = await swarmLab(t)
    const create = (spec: object) => docker.call('POST', `/${kind}s/create`, spec)
    const { status, body: { ID } } = await create({ Name: 'key', Labels: { a: 'b' }, Data, Driver: null })
    t.is(status, 201)
    t.is((await create({ Name: 'key', Data })).status, 409)
    for (const spec of [{ Data: '*' }, { Data: '' }, { Data: 'A'.repeat(2 << 20) }, { Data, Driver: { Name: 'vault' } }]) {
      t.is((await create({ Name: 'other', ...spec })).status, 400)
    }
    t.like(await docker.get(`/${kind}s?${filters({ label: ['a=b'], name: ['k'] })}`), [{ ID, Spec: { Data: undefined } }])
    t.deepEqual(await docker.get(`/${kind}s?${filters({ names: ['k'] })}`), [])
    t.is((await docker.call('DELETE', `/${kind}s/${ID}`)).status, 204)
    t.is((await docker.call('GET', `/${kind}s/${ID}`)).status, 404)
    t.false(logged.join().includes(Data))
  })

  test(`an update of a ${kind} changes only its labels`, async t => {
    const { docker } = await swarmLab(t)
    await docker.post(`/${kind}s/create`, { Name: 'key', Data })
    const update = (version: number, spec: object) =>
      docker.call('POST', `/${kind}s/key/update?version=${version}`, { Name: 'key', ...spec })
    t.is((await update(1, { Data })).status, 200)
    t.is((await update(1, { Data, Labels: { a: 'b' } })).status, 200)
    t.like(await docker.get(`/${kind}s/key`), { Version: { Index: 2 }, Spec: { Labels: { a: 'b' } } })
    t.regex((await update(1, {})).body.message, /^update out of sequence/)
    t.regex((await update(2, { Data: btoa('other') })).body.message, /only updates to Labels are allowed/)
    t.is((await update(2, { Name: 'other' })).status, 400)
    t.is((await update(2, {})).status, 200)
    t.deepEqual((await docker.get(`/${kind}s/key`)).Spec.Labels, {})
  })

  test(`a ${kind} that follows a removed one shows the version that an update needs`, async t => {
    const { docker } = await swarmLab(t)
    await docker.post(`/${kind}s/create`, { Name: 'key', Data })
    await docker.call('DELETE', `/${kind}s/key`)
    await docker.post(`/${kind}s/create`, { Name: 'key', Data })
    const update = (version: number) => docker.call('POST', `/${kind}s/key/update?version=${version}`, { Name: 'key' })
    t.regex((await update(1)).body.message, /^update out of sequence/)
    t.is((await update((await docker.get(`/${kind}s/key`)).Version.Index)).status, 200)
  })
}

test('a config has a template driver, which cannot change', async t => {
  const { docker } = await swarmLab(t)
  const create = (Name: string, text: string, name: string) =>
    docker.call('POST', '/configs/create', { Name, Data: btoa(text), Templating: { name } })
  t.regex((await create('a', '{{if}}', 'golang')).body.message, /config "a": invalid template at line 1/)
  t.regex((await create('a', 'x', 'jinja')).body.message, /the only template driver is "golang"/)
  await create('a', '{{.Task.Slot}}', 'golang')
  await create('plain', '{{if}}', '')
  await docker.post('/configs/a/update?version=1', { Name: 'a', Labels: { a: 'b' } })
  t.deepEqual((await docker.get('/configs/a')).Spec.Templating, { Name: 'golang' })
  const changed = { Name: 'plain', Templating: { Name: 'golang' } }
  t.is((await docker.call('POST', '/configs/plain/update?version=1', changed)).status, 400)
})

test('only full access reveals the data of a config, and none that of a secret', async t => {
  const { docker, readOnly } = await swarmLab(t)
  for (const kind of ['secret', 'config']) await docker.post(`/${kind}s/create`, { Name: 'key', Data })
  await docker.post('/configs/key/update?version=1', { Name: 'key', Labels: { a: 'b' } })
  t.is((await docker.get('/configs/key')).Spec.Data, Data)
  const hidden = [readOnly.get('/configs/key'), readOnly.get('/configs'), docker.get('/secrets/key')]
  t.false(JSON.stringify(await Promise.all(hidden)).includes(Data))
})
