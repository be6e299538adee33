import { tmpdir } from 'node:os'
import { Readable } from 'node:stream'
import test from 'ava'
import { writeArchive } from './archive-files.ts'

test('an output path that cannot be a file is explained', async t => {
  await t.throwsAsync(writeArchive(Readable.from([]), '/nonexistent/x'), {
    message: /directory \/nonexistent does not exist$/,
  })
  await t.throwsAsync(writeArchive(Readable.from([]), tmpdir()), { message: /it is a directory; specify a file$/ })
})
