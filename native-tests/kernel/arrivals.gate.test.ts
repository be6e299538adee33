// Captures arriving packets with the `cap` package, in a separate process.
// job: kernel 7
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { lacking } from '../harness/needs.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

const LOOKS = `
import { createSocket } from 'node:dgram'
import { setTimeout as pause } from 'node:timers/promises'
import { watchArrivals } from '${import.meta.resolve('../../src/kernel/socket/arrivals.ts')}'
for (let n = 0; n < 10; n += 1) {
  const udp = createSocket('udp4')
  const seen = Promise.withResolvers()
  const end = watchArrivals('lo', 'udp port 9', (_, octets) => seen.resolve(octets))
  udp.send('x'.repeat(n + 1), 9, '127.0.0.1')
  console.log(await seen.promise)
  end()
  await pause(5)
  gc()
  await pause(5)
  gc()
  await pause(5)
  udp.close()
  process.report.getReport() // walks over all handles of the event loop
}`
/** Makes glibc overwrite freed memory, so that a use after free crashes every time. */
const SPOILING = ['MALLOC_PERTURB_=165', 'GLIBC_TUNABLES=glibc.malloc.tcache_count=0']
/** Ethernet, IPv4, UDP. */
const HEADERS_OCTETS = 42

t.test('a finished capture leaves no freed handle in the event loop', { skip: lacking({ cap: true }) }, async t => {
  const { code, stderr, stdout } = await exec(['unshare', '--net', 'sh', '-c', 'ip link set dev lo up && exec "$@"', 'sh',
    'env', '-u', 'NODE_OPTIONS', ...SPOILING, process.execPath, '--expose-gc', '--input-type=module', '--eval', LOOKS],
  DEADLINE_MS)
  t.equal(code, 0, stderr)
  t.same(stdout.trim().split('\n').map(Number), Array.from({ length: 10 }, (_, n) => HEADERS_OCTETS + n + 1))
})
