// Files are replaced or changed completely, with the requested mode, and leave no temporary file.
import test from 'ava'
import {
  closeSync, mkdirSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { overwriteFile, replaceFile, replaceWith } from './atomic-files.ts'

function folderOf(t: { teardown: (run: () => void) => void }): string {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-files-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  return folder
}

test('a file is replaced, whatever an earlier attempt left behind', t => {
  const folder = folderOf(t)
  writeFileSync(`${folder}/one`, 'before')
  writeFileSync(`${folder}/one.new`, 'half of an attempt'.repeat(9), { mode: 0o644 })
  const held = openSync(`${folder}/one`, 'r')
  replaceFile(folder, { name: 'one', text: 'after', mode: 0o600 })
  t.is(readFileSync(`${folder}/one`, 'utf8'), 'after')
  t.is(statSync(`${folder}/one`).mode & 0o777, 0o600)
  t.is(readFileSync(held, 'utf8'), 'before', 'who reads the old one reads it to its end')
  t.deepEqual(readdirSync(folder), ['one'])
  closeSync(held)
})

test('a failed rename leaves no temporary file', t => {
  const folder = folderOf(t)
  mkdirSync(`${folder}/one/two`, { recursive: true })
  t.throws(() => replaceFile(folder, { name: 'one', text: 'after', mode: 0o600 }),
    { code: 'EISDIR' })
  t.deepEqual(readdirSync(folder), ['one'])
})

test('a failed write leaves no temporary file', t => {
  const folder = folderOf(t)
  writeFileSync(`${folder}/one`, 'before')
  t.throws(() => replaceWith(`${folder}/one`, fresh => {
    writeFileSync(fresh, 'half of')
    throw new Error('no room')
  }), { message: 'no room' })
  t.deepEqual(readdirSync(folder), ['one'])
  t.is(readFileSync(`${folder}/one`, 'utf8'), 'before')
})

const changes: [name: string, before: string | null, after: string][] = [
  ['a new one', null, 'new'],
  ['longer', 'short', 'longer than before'],
  ['shorter', 'longer than before', 'short'],
  ['empty', 'something', ''],
  ['more octets than letters', 'aa', 'éé'],
]
for (const [name, before, after] of changes) {
  test(`a file that others hold open is changed in place: ${name}`, t => {
    const path = `${folderOf(t)}/hosts`
    if (before !== null) writeFileSync(path, before)
    const inode = before === null ? null : statSync(path).ino
    overwriteFile(path, after, 0o644)
    t.is(readFileSync(path, 'utf8'), after)
    if (inode !== null) t.is(statSync(path).ino, inode)
  })
}
