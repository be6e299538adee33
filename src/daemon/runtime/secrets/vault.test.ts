// What a manager stores on disk, and what can be read from those files.
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { createCluster } from '../../../cluster/identity/identity.ts'
import { createIdentity } from '../../../cluster/identity/files.ts'
import { entryOf, removeVault, Vault } from './vault.ts'

const ENTRY = entryOf('a'.repeat(25), '0'.repeat(64))
const CONTENT = Buffer.from('correct horse')
const identity = await createCluster(
  { clusterName: 'lab', insecure: false, nodeName: 'node1', address: '192.0.2.1' }, Date.UTC(2026, 0))

async function stateOf(t: ExecutionContext): Promise<string> {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-vault-'))
  t.teardown(() => rmSync(state, { recursive: true, force: true }))
  await createIdentity(state, identity)
  return state
}

test('stored content survives a restart, and no file reveals it', async t => {
  const state = await stateOf(t)
  await new Vault(state).save(ENTRY, CONTENT)
  const again = new Vault(state)
  t.deepEqual([...again.entries], [ENTRY])
  t.deepEqual(again.read(ENTRY), CONTENT)
  const files = readdirSync(state, { recursive: true, withFileTypes: true }).filter(one => one.isFile())
  t.true(files.length > 6)
  for (const { name, parentPath } of files) {
    const octets = readFileSync(join(parentPath, name))
    t.false(octets.includes(CONTENT) || octets.includes(CONTENT.toString('base64').slice(0, 12)), name)
  }
  again.remove(ENTRY)
  t.deepEqual([[...new Vault(state).entries], again.read(ENTRY)], [[], null])
})

test('a content that cannot be read back is an error', async t => {
  const vault = new Vault(await stateOf(t))
  vault.read = () => null
  await t.throwsAsync(vault.save(ENTRY, CONTENT), { message: /^cannot read .* after writing it/ })
})

test('a damaged file counts as missing, so that it is fetched from another manager', async t => {
  const state = await stateOf(t)
  const vault = new Vault(state)
  await vault.save(ENTRY, CONTENT)
  writeFileSync(`${state}/secrets/${ENTRY}`, '1 abcd\n')
  writeFileSync(`${state}/secrets/${ENTRY}.new`, 'left by a crash')
  t.is(vault.read(ENTRY), null)
  t.deepEqual([...vault.entries], [])
})

test('a key that is damaged, or accessible to others, is reported', async t => {
  const state = await stateOf(t)
  await new Vault(state).save(ENTRY, CONTENT)
  chmodSync(`${state}/identity/sealing.key`, 0o644)
  t.throws(() => new Vault(state).read(ENTRY), { message: /sealing\.key contains a key .*chmod 600/ })
  chmodSync(`${state}/identity/sealing.key`, 0o600)
  writeFileSync(`${state}/identity/sealing.key`, 'abc')
  t.throws(() => new Vault(state).read(ENTRY), { message: /sealing\.key is corrupt/ })
})

test('a node that leaves keeps none of it', async t => {
  const state = await stateOf(t)
  await new Vault(state).save(ENTRY, CONTENT)
  await removeVault(state)
  await removeVault(state)
  t.false(readdirSync(state).includes('secrets'))
})
