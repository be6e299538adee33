// The priority of the packet worker under the packaged units, on a machine with one CPU.
import { readFileSync } from 'node:fs'
import t from 'tap'
import type { StatusView } from '../../src/api/client.ts'
import { floodScript, REALTIME_REFUSED, TRY_REALTIME, WORKER_POLICIES } from '../offloads/priority-scripts.ts'
import { Guest, SYSTEMD_ADDRESS, type Target } from './guest.ts'
import { NETWORK, SystemdNode } from './systemd-node.ts'

const DROP_IN = '/etc/systemd/system/tapmesh.service.d/test.conf'

/** @param fallback the policy where real-time scheduling is not available */
export async function testPriority(target: Target, fallback: 'normal' | 'short-slice'): Promise<void> {
  const guest = await Guest.boot(target)
  t.teardown(() => guest.stop())
  const node = new SystemdNode(guest)
  const scheduling = async () => (await node.get<StatusView>('status')).plane.scheduling
  const untilWorker = (line: string) => guest.sh(`until [[ $(${WORKER_POLICIES}) == '${line}' ]]; do sleep 0.1; done`)
  const restart = () => guest.sh('systemctl daemon-reload; systemctl stop tapmesh; systemctl start tapmesh')

  t.before(async () => {
    await guest.write('/etc/tapmesh/tapmesh.yaml', `underlay:\n  address: ${SYSTEMD_ADDRESS}\n`)
    await guest.write('/run/hang-worker.cjs',
      readFileSync(new URL('../offloads/hang-worker.cjs', import.meta.url), 'utf8'))
    await guest.write(DROP_IN, '[Service]\nEnvironment="NODE_OPTIONS=--require /run/hang-worker.cjs"\nLimitRTPRIO=10\n')
    await restart()
    await node.post('networks', { name: NETWORK, subnet: '10.0.1.0/24' })
  })

  t.test('the worker is real-time', async t => {
    t.same(await scheduling(), { policy: 'realtime', realtimePercent: 50, nice: -7, refusal: null })
    await untilWorker('fifo S')
  })

  t.test('a task is not and cannot be, but root can still lower its nice value', async t => {
    t.equal((await node.run(`${TRY_REALTIME}\nnice -n -5 nice`)).output, `${REALTIME_REFUSED}\n-5`)
    t.equal((await node.run(TRY_REALTIME, { user: 'nobody' })).output, REALTIME_REFUSED)
  })

  t.test('the API and a shell respond during a flood', async t => {
    await node.post('tasks', { name: 'sink', networks: [{ network: NETWORK, address: '10.0.1.99' }] })
    const { id } = await node.start(floodScript('10.0.1.99'), {})
    await untilWorker('other R')
    t.has(await scheduling(), { policy: 'realtime' })
    await node.post(`tasks/${id}/stop`, {})
    await untilWorker('fifo S')
  })

  t.test('they also respond while the worker loops forever', async t => {
    const { pid } = await node.get<StatusView>('status')
    // The daemon asks the worker for a reply before each keep-alive to systemd.
    await guest.sh('touch /run/hang')
    await untilWorker('other R')
    t.has(await node.get<StatusView>('status'), { pid })
    await guest.sh('rm /run/hang')
  })

  t.test('if the kernel reserves no time for normal threads, the worker uses the fallback', async t => {
    await guest.sh('sysctl -qw kernel.sched_rt_runtime_us=-1; systemctl kill --kill-whom=main -s KILL tapmesh')
    await restart()
    t.match(await scheduling(), { policy: fallback, nice: -7, refusal: /sched_rt_runtime_us is -1/ })
    await untilWorker('other S')
  })
}
