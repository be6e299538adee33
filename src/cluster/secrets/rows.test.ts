import test from 'ava'
import { contentId } from './content-id.ts'
import { CONTENT_NAME, contentFile, fileOf } from './rows.ts'

const places: [name: string, kind: 'secret' | 'config', target: string | undefined, path: string][] = [
  ['a secret', 'secret', undefined, '/run/secrets/key'],
  ['a secret by another name', 'secret', 'db/pass', '/run/secrets/db/pass'],
  ['a secret elsewhere', 'secret', '/etc/app/key', '/etc/app/key'],
  ['a config', 'config', undefined, '/key'],
  ['a config by another name', 'config', 'etc/site.conf', '/etc/site.conf'],
  ['a target is one path, however it is written', 'config', '/etc//a/../site.conf', '/etc/site.conf'],
]
for (const [name, kind, target, path] of places) {
  test(`target: ${name}`, t => {
    const file = target === undefined ? { name: 'key' } : { name: 'key', target }
    t.deepEqual(fileOf(kind, file), { kind, name: 'key', target: path, uid: 0, gid: 0, mode: 0o444 })
  })
}

test('names are those of Docker', t => {
  for (const name of ['a', 'A1', 'db-pass_2.txt', 'x'.repeat(64)]) t.regex(name, CONTENT_NAME)
  for (const name of ['', '-a', 'a.', 'a b', 'a/b', 'ä', 'x'.repeat(65), 'a\n']) t.notRegex(name, CONTENT_NAME)
})

test('a file whose target could break a line is refused', t => {
  t.true(contentFile.safeParse({ name: 'key', target: '/a b' }).success)
  for (const target of ['', 'a\nb', 'a\0', 'x'.repeat(256)]) t.false(contentFile.safeParse({ name: 'key', target }).success)
})

test('ids are those of swarm objects, and differ by kind', t => {
  t.regex(contentId('secret', 'key'), /^[0-9a-z]{25}$/)
  t.not(contentId('secret', 'key'), contentId('config', 'key'))
})
