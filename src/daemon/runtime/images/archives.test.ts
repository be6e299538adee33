// The check for the end of an image's archive, with the real tar.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import test, { type ExecutionContext } from 'ava'
import { tarOf } from '../../../base/tar.ts'
import { Archives, endsAfterEntry, isTruncated } from './archives.ts'

const WHOLE = tarOf(['** End of File **', 'x\nblock 9: ** Block of NULs **']
  .map(path => ({ path, uid: 0, gid: 0, mode: 0o600, content: Buffer.alloc(1024) })))

function scratch(t: ExecutionContext): string {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-archives:`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

test('an archive is truncated unless it has both blocks of its end marker', async t => {
  const path = `${scratch(t)}/image.tar`
  const check = (content: Buffer): Promise<boolean> => {
    writeFileSync(path, content)
    return isTruncated(path)
  }
  t.deepEqual([await check(WHOLE), await check(gzipSync(WHOLE))], [false, false])
  for (let length = 0; length < WHOLE.length; length += 256) t.true(await check(WHOLE.subarray(0, length)), `${length}`)
  t.true(await check(gzipSync(WHOLE.subarray(0, 2560))))
  const large = tarOf([{ path: 'large', uid: 0, gid: 0, mode: 0o600, content: Buffer.alloc(100_000) }])
  t.deepEqual([await check(large), await check(large.subarray(0, 9000))], [false, true], 'tar seeks past the end')
})

test('an upload may end after a whole entry, but not inside one', async t => {
  const path = `${scratch(t)}/image.tar`
  const whole = tarOf(['a', 'b'].map(path => ({ path, uid: 0, gid: 0, mode: 0o600, content: Buffer.alloc(100, 1) })))
  const accepted: number[] = []
  // Each entry has three blocks of headers.
  for (const length of [0, 100, 1024, 1536, 1635, 1636, 2048, 2100, 3072, 3684, 4096, 4200, 4608]) {
    writeFileSync(path, whole.subarray(0, length))
    if (await endsAfterEntry(path)) accepted.push(length)
  }
  t.deepEqual(accepted, [1636, 2048, 3684, 4096, 4608])
})

test('an incomplete archive is not sent', async t => {
  const chunks = new Archives(scratch(t)).send(async path => writeFileSync(path, WHOLE.subarray(0, -512)))
  await t.throwsAsync(buffer(chunks), { message: /incomplete archive .* the disk may be full/ })
})
