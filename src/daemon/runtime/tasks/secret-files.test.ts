// Where secrets and configs are in a task's tmpfs, and which mount points the host has for them.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { filesOf, type PlacedFile } from '../../../cluster/secrets/rows.ts'
import { layOut, leavePlaces, makePlaces, missingPlaces, secretMounts } from './secret-files.ts'

const setPlaces = (task: object, places: string[]) => Object.assign(task, { places })

function folderOf(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-secrets-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

const configAt = (target: string): PlacedFile => filesOf({ configs: [{ name: 'site.conf', target }] })[0]!

test('all secrets in their directory are one mount, and each other file is its own', t => {
  const files = filesOf({ secrets: [{ name: 'a' }, { name: 'b', target: 'x/b' }, { name: 'c', target: '/etc/c' }],
    configs: [{ name: 'd' }] })
  t.deepEqual(secretMounts('/t', files).map(({ source, target }) => [source, target]), [
    ['/t/secrets/run', '/run/secrets'], ['/t/secrets/2', '/etc/c'], ['/t/secrets/3', '/d'],
  ])
})

test("the archive has each file at its mount's source, and no content is on disk", t => {
  const folder = folderOf(t)
  const files = filesOf({ secrets: [{ name: 'b', target: 'x/b', uid: 33, mode: 0o400 }], configs: [{ name: 'd' }] })
    .map(file => ({ ...file, content: Buffer.from('horse') }))
  const listed = execFileSync('tar', ['-tvf', '-', '--numeric-owner'], { input: layOut(folder, files), encoding: 'utf8' })
  t.deepEqual(listed.trimEnd().split('\n').map(line => line.split(/ +/)).map(all => [all[0], all[1], all[2], all[5]]), [
    ['drwxr-xr-x', '0/0', '0', 'run'], ['drwxr-xr-x', '0/0', '0', 'run/x'], ['-r--------', '33/0', '5', 'run/x/b'],
    ['-r--r--r--', '0/0', '5', '1'],
  ])
  t.true(statSync(`${folder}/secrets/run`).isDirectory())
  t.is(statSync(`${folder}/secrets/1`).size, 0)
})

test('mount points created on the host are removed with the last task that needs them', t => {
  const folder = folderOf(t)
  const contents = [configAt(`${folder}/etc/app/site.conf`)]
  const one = { contents, places: missingPlaces(contents) }
  t.deepEqual(one.places, [`${folder}/etc`, `${folder}/etc/app`, `${folder}/etc/app/site.conf`])
  makePlaces(one)
  makePlaces(one)
  t.true(statSync(`${folder}/etc/app/site.conf`).isFile())
  const two = { contents, places: missingPlaces(contents) }
  t.deepEqual(two.places, [])
  leavePlaces(one, [two], setPlaces)
  t.deepEqual([one.places, two.places.length, existsSync(`${folder}/etc/app/site.conf`)], [[], 3, true])
  leavePlaces(two, [], setPlaces)
  t.false(existsSync(`${folder}/etc`))
})

test('a mount point that already existed, or is no longer empty, stays', t => {
  const folder = folderOf(t)
  writeFileSync(`${folder}/there`, 'a')
  t.deepEqual(missingPlaces([configAt(`${folder}/there`)]), [])
  const contents = [configAt(`${folder}/made`)]
  const task = { contents, places: missingPlaces(contents) }
  makePlaces(task)
  writeFileSync(`${folder}/made`, 'by somebody')
  leavePlaces(task, [], setPlaces)
  t.true(existsSync(`${folder}/made`))
  mkdirSync(`${folder}/folder`)
  t.throws(() => missingPlaces([configAt(`${folder}/folder`)]), { message: /is a directory on this node/ })
})
