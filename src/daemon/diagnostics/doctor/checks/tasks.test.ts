// Tasks that run, or should, but are of no use.
import test from 'ava'
import { processStart } from '../../../../kernel/process/processes.ts'
import { tasks } from './tasks.ts'

const { signal } = new AbortController()
const clock = { wallMs: () => 100_000 }
const config = { node: { name: 'node1' } }
const RUNNING = { name: 'web.1', complete: true, state: 'running', command: ['app'], error: null, pid: process.pid,
  pidStart: processStart(process.pid), mounts: [] }

async function findings(records: readonly object[], link: object | null = null): Promise<string[]> {
  const state = { link, tasks: { list: () => records, get: () => records[0] } }
  return (await tasks.run({ clock, config, state }, signal)).map(({ text }) => text)
}

test('tasks that cannot be repaired or restarted are reported once for each cause', async t => {
  const container = { isStopped: false, restart: { policy: 'always' } }
  t.deepEqual(await findings([
    RUNNING,
    { ...RUNNING, name: 'a', error: 'no TAP' },
    { ...RUNNING, name: 'b', error: 'no TAP' },
    { ...RUNNING, name: 'c', error: 'no volume', state: 'exited', container },
    { ...RUNNING, name: 'stopped', error: 'no volume', state: 'exited', container: { ...container, isStopped: true } },
    { ...RUNNING, name: 'ended', error: 'out of memory', state: 'exited' },
  ]), ['task a, like 1 more, cannot be repaired: no TAP', 'task c is down until its next restart: no volume'])
})

test('a paused service task is reported, because it counts as running and still gets connections', async t => {
  const paused = { ...RUNNING, paused: true, service: { service: 's' } }
  t.deepEqual(await findings([paused, { ...paused, name: 'web.2' }, { ...paused, name: 'standalone', service: null }]),
    ['service task web.1, like 1 more, is paused: it counts as running, and connections to it hang'])
  t.deepEqual(await findings([{ ...paused, state: 'stopping' }]), [])
})

test('a service task that should listen on a published port by now, and does not, is reported', async t => {
  // This process stands for the task. Nothing listens on port 1.
  const spec = { name: 'web', ports: [{ protocol: 'tcp', target: 1 }] }
  const run = (rowChange = {}, recordChange = {}): Promise<string[]> => {
    const row = { id: 't', node: 'n', service: 's', state: 'running', desired: 'running', stateAt: 0, generation: 2,
      container: 'c', ...rowChange }
    const facts = { tasks: new Map([['t', row]]), services: new Map([['s', { generation: 2, spec }]]) }
    return findings([{ ...RUNNING, ...recordChange }], { nodeId: 'n', records: { facts },
      replica: { may: () => true } })
  }
  t.regex(String(await run()), /^task web.1 does not listen on 1\/tcp, so the published ports of service web refuse /)
  t.deepEqual(await run({ stateAt: 95_000 }), [])
  t.deepEqual(await run({ desired: 'shutdown' }), [])
  t.deepEqual(await run({ generation: 1 }), [])
  t.deepEqual(await run({}, { capAdd: ['CAP_NET_ADMIN'] }), [])
})
