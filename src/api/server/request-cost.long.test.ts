// What a request can cost the daemon. The requests follow from the route tables and the fields that each route reads,
// so a new route or list is covered, or fails here until body-samples.test-kit.ts has a valid example of it.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import test from 'ava'
import type { Cost } from './request-cost.test-kit.ts'

const HEAP_MIB = 256
/** Each is at least four times the worst request of its kind. */
const CPU_MS_MAX = 2500
const NESTED_CPU_MS_MAX = 15_000
/** Of the whole process, which has two daemons and the client. */
const RESIDENT_BYTES_MAX = 1536 << 20

function cpuMsMax(what: string): number {
  return /many lists|^checkServices \.services:/.test(what) ? NESTED_CPU_MS_MAX : CPU_MS_MAX
}

test('every route refuses or serves a body full of entries within bounds on CPU time and memory', async t => {
  t.timeout(3_600_000)
  const program = fileURLToPath(new URL('./request-cost.test-kit.ts', import.meta.url))
  const child = spawn(process.execPath, [`--max-old-space-size=${HEAP_MIB}`, '--single-threaded-gc', program])
  t.teardown(() => void child.kill('SIGKILL'))
  const [stdout, stderr, [exitCode]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  const costs = stdout.split('\n').slice(0, -1).map((line): Cost => JSON.parse(line))
  t.is(exitCode, 0, `after "${costs.at(-1)?.what}": ${stderr}`)
  t.deepEqual(costs.filter(({ cpuMs, problem, what }) => problem !== undefined || cpuMs > cpuMsMax(what)), [])
  t.is(costs.find(({ peakBytes }) => peakBytes > RESIDENT_BYTES_MAX), undefined)
  // The search reaches nested fields in a schema, in a schema of a Docker route, and in a Docker converter.
  for (
    const field of [
      'createPolicy .egress[].peers[].except:',
      '/networks/create .IPAM.Config[].AuxiliaryAddresses:',
      '/services/:id/update .TaskTemplate.ContainerSpec.Mounts[].VolumeOptions.Labels:',
    ]
  ) t.true(costs.some(({ what }) => what.startsWith(field)), field)
  const [worst] = costs.toSorted((a, b) => b.cpuMs - a.cpuMs)
  t.log(`${costs.length} requests, peak ${costs.at(-1)!.peakBytes >> 20} MiB; ${worst!.cpuMs} ms for ${worst!.what}`)
})
