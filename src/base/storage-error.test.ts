// The messages for storage errors, and their remedies.
import test from 'ava'
import { KernelError } from './errors.ts'
import { errnoName, isThere, unwritable } from './storage-error.ts'

const refused = (code: string) => Object.assign(new Error(`${code}: said Node`), { code })

const rows: [error: unknown, message: RegExp, errno: string | null][] = [
  [refused('ENOSPC'), /^disk full: cannot write \/a\/b\/c; free up space in \/a\/b /, 'ENOSPC'],
  [refused('EROFS'), /^read-only file system: cannot write \/a\/b\/c; remount \/a\/b /, 'EROFS'],
  [refused('EACCES'), /^permission denied: /, 'EACCES'],
  [refused('EMFILE'), /^too many open files: .*LimitNOFILE/, 'EMFILE'],
  [new KernelError('mkdir', 28), /^disk full: /, 'ENOSPC'],
  [refused('EISDIR'), /^cannot write \/a\/b\/c: EISDIR$/, 'EISDIR'],
  [refused('ERR_INVALID_ARG_TYPE'), /^cannot write \/a\/b\/c$/, null],
]
for (const [error, message, errno] of rows) {
  test(`storage error: ${errno ?? 'no errno'} of ${(error as Error).name}`, t => {
    t.is(errnoName(error), errno)
    const said = unwritable('/a/b/c', error)
    t.regex(said.message, message)
    t.like(said, { code: 'TM_STORE', facts: { path: '/a/b/c', errno } })
  })
}

test('a path that cannot be checked is not treated as absent', t => {
  t.true(isThere('/proc/self/stat'))
  t.false(isThere('/proc/self/no-such'))
  t.throws(() => isThere(`/${'x'.repeat(300)}`), { code: 'TM_STORE', message: /ENAMETOOLONG/ })
})
