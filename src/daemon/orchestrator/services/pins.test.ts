// Which contents of secrets and configs the row of a service pins.
import test from 'ava'
import { loginSecretName, SCOPE_LABEL } from '../../../cluster/secrets/registry-logins.ts'
import { contentId } from '../../../cluster/secrets/content-id.ts'
import { reversal } from '../../../cluster/services/rollout/changes.ts'
import { bench, input, NOW, WEB } from './services.test-kit.ts'

async function setUp(level?: number, name = 'pw', labels = {}) {
  const { put, records, services } = bench(true, level)
  const id = contentId('secret', name)
  const setSecret = (letter: string | null) =>
    put('secret', id,
      letter === null ? null : { name, digest: letter.repeat(64), octets: 1, labels, createdAt: 0 })
  setSecret('a')
  await services.create(input({ secrets: [{ name }] }))
  const row = () => records.facts.rows.get(WEB)!
  return { row, services, setSecret, pinned: (of = row()) => of.pins?.[id]?.digest[0] }
}

test('a service keeps its content through updates and rollbacks, even after the secret is removed', async t => {
  const { pinned, row, services, setSecret } = await setUp()
  for (const letter of ['b', null]) {
    setSecret(letter)
    await services.update('web', { force: true })
    await services.replace('web', input({ secrets: [{ name: 'pw' }], replicas: 2 }))
    await services.rollback('web')
    t.deepEqual([pinned(), pinned(reversal(row(), WEB, row().spec, NOW, '').row)], ['a', 'a'])
  }
  await t.throwsAsync(services.create(input({ name: 'other', secrets: [{ name: 'pw' }] })), { code: 'TM_NOT_FOUND' })
})

test('a secret that is added again has its present content', async t => {
  const { pinned, services, setSecret } = await setUp()
  await services.update('web', { secretsRemove: ['pw'] })
  t.is(pinned(), undefined)
  setSecret('b')
  await services.update('web', { secretsAdd: [{ name: 'pw' }] })
  t.is(pinned(), 'b')
})

test('nothing is pinned where rows must be small, nor a registry login', async t => {
  t.is((await setUp(2)).pinned(), undefined)
  t.is((await setUp(3)).pinned(), 'a')
  t.is((await setUp(undefined, loginSecretName('a.example'), { [SCOPE_LABEL]: 'a.example' })).pinned(), undefined)
})
