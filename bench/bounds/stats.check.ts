// The CPU time of the daemon while a client streams the stats of 200 containers, each on its own connection.
import { readFileSync } from 'node:fs'
import { get } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { makeRootfs } from '../../native-tests/harness/images.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { statFields, TICKS_PER_SECOND } from '../../src/kernel/process/process-table.ts'
import { checkBound } from './bound.ts'

const lab = useLab({ nodes: 1, timers: false, needs: { tools: ['crun'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const TASKS = 200
const WARM_UP_MS = 15_000
const MEASURE_MS = 30_000

lab.test(`streaming the stats of ${TASKS} containers`, async t => {
  await lab.createNetwork('mynet', [NODE])
  await makeRootfs(lab, NODE, '/run/box')
  const names = Array.from({ length: TASKS }, (_, n) => `box${n}`)
  const waiting = names.values()
  await Promise.all(Array.from({ length: 4 }, async () => {
    for (const name of waiting) {
      await lab.bareTask(NODE, name, 'mynet', { command: ['sleep', '3600'], runtime: 'crun', rootfs: '/run/box' })
    }
  }))
  const statPath = lab.path(NODE, `/proc/${(await lab.status(NODE)).pid}/stat`)
  /** User and system time of all threads. */
  const cpuMs = () =>
    statFields(readFileSync(statPath, 'utf8')).slice(14, 16)
      .reduce((sum, ticks) => sum + Number(ticks) * 1000 / TICKS_PER_SECOND, 0)
  let samples = 0
  const measure = async () => {
    await delay(WARM_UP_MS)
    const before = { cpuMs: cpuMs(), samples, atMs: performance.now() }
    await delay(MEASURE_MS)
    const seconds = (performance.now() - before.atMs) / 1000
    return { cpu: (cpuMs() - before.cpuMs) / seconds, samples: (samples - before.samples) / seconds }
  }

  t.comment(`measured daemon CPU without a client: ${(await measure()).cpu.toFixed(1)} ms/s`)
  const socketPath = lab.path(NODE, '/run/tapmesh/docker.sock')
  const requests = names.map(name =>
    get({ socketPath, path: `/containers/${name}/stats`, agent: false },
      response => response.setEncoding('utf8').on('data', (text: string) => (samples += text.split('\n').length - 1)))
  )
  const streaming = await measure()
  for (const request of requests) request.destroy()
  checkBound(t, 'samples received', streaming.samples, { min: 0.95 * TASKS, unit: 'per second' })
  checkBound(t, 'daemon CPU while streaming, in total', streaming.cpu, { max: 50, unit: 'ms/s' })
})
