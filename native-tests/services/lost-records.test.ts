// A node loses state.db while tasks without a network run.
import { useLab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1 })
const STATE = '/var/lib/tapmesh'
const JOURNAL = `${STATE}/journal`
const SERVER = `trap 'sleep 2; echo stop >> ${JOURNAL}; exit' USR1; echo start >> ${JOURNAL}; while :; do sleep 1; done`

lab.test('a service task is stopped before its replacement starts, and a standalone task is only listed', async t => {
  const journal = async () => (await lab.sh('node1', `cat ${JOURNAL} 2>/dev/null || true`)).trim().split('\n')
  await lab.client('node1').initCluster({ name: 'lab' })
  await lab.client('node1').createService({ name: 'db', command: ['sh', '-c', SERVER], stopSignal: 'SIGUSR1',
    stopGraceMs: 60_000, restart: { delayMs: 0 } })
  await untilRunning(lab, 'node1', 'db', 1)
  await until('the server has started', async () => (await journal())[0] === 'start')
  const { pid } = await lab.client('node1').runTask({ name: 'alone', networks: [{ network: 'host' }],
    command: ['sleep', '600'] })
  await lab.daemon('node1', 'stop')
  await lab.sh('node1', `rm -f ${STATE}/state.db* ${STATE}/state.json`)
  await lab.daemon('node1', 'start')
  await until('the server has started again', async () => (await journal()).lastIndexOf('start') > 0)
  t.same(await journal(), ['start', 'stop', 'start'])
  const { stdout } = await lab.run('node1', 'tapmesh', 'doctor')
  t.match(stdout, new RegExp(`still running[^]*\\b${pid}\\b`))
  await lab.sh('node1', `kill -TERM -${pid}`)
})
