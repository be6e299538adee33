// Checks archives by reading them with tar(1).
import { execFileSync } from 'node:child_process'
import test from 'ava'
import { tarOf, type TarEntry } from './tar.ts'

const LONG = `${'a'.repeat(99)}/${'b'.repeat(99)}/${'c'.repeat(50)}`

/** Lines of `tar -tv`, without the time. */
function listed(entries: TarEntry[]): string[] {
  const words = ['-tvf', '-', '--numeric-owner', '--quoting-style=literal']
  return execFileSync('tar', words, { input: tarOf(entries), encoding: 'utf8' })
    .trimEnd().split('\n').map(line => line.replace(/ +(\d+) \S+ \S+ /, ' $1 '))
}

test('the owner, mode, length and name of each entry are preserved', t => {
  const at = { uid: 0, gid: 0, mode: 0o755, content: null }
  const file = { uid: 33, gid: 4_000_000_000, mode: 0o440, content: Buffer.alloc(513, 'x') }
  t.deepEqual(listed([{ ...at, path: 'run' }, { ...file, path: 'run/ä b' }, { ...file, path: LONG, content: Buffer.from('y') }]), [
    'drwxr-xr-x 0/0 0 run', '-r--r----- 33/4000000000 513 run/ä b', `-r--r----- 33/4000000000 1 ${LONG}`,
  ])
})

test("a file's content is preserved, whatever its length", t => {
  for (const octets of [0, 1, 511, 512, 513, 100_000]) {
    const content = Buffer.alloc(octets, 'abc')
    const archive = tarOf([{ path: 'a', uid: 0, gid: 0, mode: 0o400, content }])
    t.is(archive.length % 512, 0)
    t.deepEqual(execFileSync('tar', ['-xOf', '-', 'a'], { input: archive }), content, String(octets))
  }
})
