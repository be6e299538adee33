// Memory that was freed between blocks in use is returned to the kernel.
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import koffi from 'koffi'
import { startMallocTrim } from './malloc-trim.ts'

const libc = koffi.load('libc.so.6')
const [strdup, free] = [libc.func('void *strdup(const char *)'), libc.func('void free(void *)')]

test('of 120 MB that were freed, more than half go back to the kernel', async t => {
  const text = 'x'.repeat(60_000)
  Array.from({ length: 2200 }, () => strdup(text)).filter((_, n) => n % 11 !== 10).forEach(block => free(block))
  const before = process.memoryUsage.rss()
  const isReturned = () => before - process.memoryUsage.rss() > 60e6
  t.teardown(startMallocTrim(10))
  for (const endMs = performance.now() + 60_000; !isReturned() && performance.now() < endMs;) await delay(10)
  t.true(isReturned())
})
