// How soon tasks stop, how much CPU a limited task gets, and that a flood of output does not stall the daemon.
import { join } from 'node:path'
import { makeRootfs } from '../../native-tests/harness/images.ts'
import { ROOT, useLab } from '../../native-tests/harness/lab.ts'
import { taskOutput } from '../../native-tests/harness/services.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { cpuShare } from '../../native-tests/tasks/cpu-share.ts'
import { checkBound, durationMs } from './bound.ts'

const lab = useLab({ nodes: 1, timers: false, needs: { tools: ['crun', 'python3'], files: ['/bin/busybox'] } })
const NODE = 'node1'

lab.test('stop kills a task that ignores SIGTERM after its grace period', async t => {
  await lab.createNetwork('mynet', [NODE])
  const command = ['sh', '-c', 'trap "" TERM; echo ready; while :; do sleep 0.05; done']
  for (const [stopGraceMs, ...words] of [[1500], [1000], [3_600_000, '-t', '0']] as const) {
    await lab.bareTask(NODE, 'deaf', 'mynet', { command, stopGraceMs })
    await until('the task is ready', async () => await taskOutput(lab, NODE, 'deaf') === 'ready')
    checkBound(t, `${['stop', ...words].join(' ')} with a grace period of ${stopGraceMs} ms`,
      await durationMs(() => lab.tapmesh(NODE, 'stop', ...words, 'deaf')), { max: 9000, unit: 'ms' })
    await lab.client(NODE).removeTask('deaf')
  }
})

lab.test('a task limited to half a CPU gets half a CPU', async t => {
  await makeRootfs(lab, NODE, '/var/lib/box')
  const busy = { command: ['sh', '-c', 'while :; do :; done'], resources: { limitNanoCpus: 500_000_000 } }
  await lab.bareTask(NODE, 'plain', 'mynet', busy)
  await lab.bareTask(NODE, 'boxed', 'mynet', { ...busy, runtime: 'crun', rootfs: '/var/lib/box' })
  await Promise.all(['plain', 'boxed'].map(async name => {
    checkBound(t, `CPU share of the ${name} task`, await cpuShare(lab, NODE, name, 10),
      { min: 0.45, max: 0.55, unit: 'CPUs' })
    await lab.client(NODE).removeTask(name, true)
  }))
}, { limits: ['cpu'] })

lab.test('the daemon responds while a task floods its terminal', async t => {
  const timed = 'began=$(date +%s%3N); tapmesh status; echo $(($(date +%s%3N) - began)) >/run/status-ms'
  const steps = [['see', 'many words\r\nmany words'], ['run', timed], ['type', '\u0003'], ['end']]
  await lab.out(NODE, 'python3', join(ROOT, 'native-tests/harness/at-terminal.py'), '33', '101', JSON.stringify(steps),
    'tapmesh', 'run', '-it', '--rm', '--network', 'mynet', '--', 'yes', 'many words')
  checkBound(t, 'tapmesh status during a flood of output', Number(await lab.out(NODE, 'cat', '/run/status-ms')),
    { max: 5000, unit: 'ms' })
})
