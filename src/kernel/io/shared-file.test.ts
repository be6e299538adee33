import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import test, { type ExecutionContext } from 'ava'
import { openSharedFile, reserveShared, SHARED_CHUNK_BYTES, type SharedFile, viewShared } from './shared-file.ts'

const OPTIONS = { version: 3, bytes: 100, identity: 'node a' }
const wordsOf = (file: SharedFile): Int32Array => new Int32Array(viewShared(file.memory))

function pathFor(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'shared-file-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return join(directory, 'file')
}

test('a file keeps what another thread wrote, and nothing written after close', async t => {
  const path = pathFor(t)
  const first = openSharedFile(path, OPTIONS)
  t.like(first, { origin: 'created', reason: undefined })
  t.is(statSync(path).mode & 0o777, 0o600)
  const words = wordsOf(first)
  await once(new Worker(`import(${JSON.stringify(import.meta.resolve('./shared-file.ts'))}).then(async file => {
    const { workerData } = await import('node:worker_threads')
    Atomics.store(new Int32Array(file.viewShared(workerData)), 24, 7)
  })`, { eval: true, workerData: first.memory }), 'exit')
  t.is(words[24], 7)
  first.close()
  first.close()
  words[24] = 8
  const second = openSharedFile(path, OPTIONS)
  t.deepEqual([second.origin, wordsOf(second)[24], wordsOf(second).length], ['kept', 7, 25])
  second.close()
})

test('a file that does not match is replaced, with the reason', t => {
  const path = pathFor(t)
  for (const [change, damage, reason] of [
    [{ version: 4 }, () => {}, 'it has version 3, not 4'],
    [{ identity: 'node b' }, () => {}, 'it was written for other settings or another node'],
    [{ bytes: 200 }, () => {}, 'it has a different size'],
    [{ fresh: true }, () => {}, undefined],
    [{}, () => truncateSync(path, 2000), 'it has a different size'],
    [{}, () => writeFileSync(path, ''), 'its header is damaged'],
  ] as const) {
    const old = openSharedFile(path, OPTIONS)
    wordsOf(old)[0] = 1
    old.close()
    damage()
    const file = openSharedFile(path, { ...OPTIONS, ...change })
    t.deepEqual([file.origin, file.reason, wordsOf(file)[0]], ['created', reason, 0])
    file.close()
  }
})

test('memory is private if the file cannot be created', t => {
  const file = openSharedFile(join(pathFor(t), 'missing'), OPTIONS)
  t.is(file.origin, 'private')
  t.regex(file.reason!, /ENOENT/)
  t.is(wordsOf(file).length, 25)
})

test('a range that cannot be reserved becomes private, and the rest is kept', t => {
  const path = pathFor(t)
  const options = { version: 1, bytes: 3 * SHARED_CHUNK_BYTES, reservedBytes: 1 }
  const file = openSharedFile(path, options)
  t.false(reserveShared({ ...file.memory, fd: -1 }, SHARED_CHUNK_BYTES, SHARED_CHUNK_BYTES))
  t.true(reserveShared(file.memory, 2 * SHARED_CHUNK_BYTES, SHARED_CHUNK_BYTES))
  wordsOf(file).fill(1)
  file.close()
  const kept = openSharedFile(path, { ...options, reservedBytes: options.bytes })
  t.deepEqual([0, 1, 2].map(chunk => wordsOf(kept)[chunk * SHARED_CHUNK_BYTES / 4]), [1, 0, 1])
  kept.close()
})
