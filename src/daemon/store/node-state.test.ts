import test from 'ava'
import { NodeState } from './node-state.ts'
import { memoryState } from './node-state.test-kit.ts'
import { emptyState, type TaskRecord } from './state.ts'

const taskOf = (name: string, ...slots: number[]): TaskRecord => ({ id: `id-${name}`, name, state: 'created',
  endpoints: slots.map(slot => ({ slot, portId: 100 + slot, network: 'net' })) }) as unknown as TaskRecord

test('a record keeps its identity, and watchers see it before and after each change', t => {
  const task = taskOf('web')
  const { tasks } = memoryState()
  const seen: string[] = []
  tasks.watch((_, after, before) => seen.push(`${before?.state} ${after?.state}`))
  tasks.add(task)
  tasks.update(task, { state: 'running' })
  tasks.update(task, { state: 'running' })
  tasks.commit(task, { name: 'renamed', state: 'stopping' })
  t.is(tasks.find('renamed'), task)
  t.is(tasks.find('id-w'), task)
  t.is(tasks.named('web'), undefined)
  tasks.delete(task)
  tasks.update(task, { state: 'exited' })
  t.deepEqual(seen, ['undefined created', 'created running', 'running stopping', 'stopping undefined'])
  t.deepEqual([task.state, tasks.size], ['exited', 0], 'a late change does not bring it back')
})

test('a refused request changes nothing, and a fact writes one row', t => {
  const task = taskOf('web')
  const written: string[] = []
  const state = new NodeState({ ...emptyState(), tasks: [taskOf('other'), task] }, {
    commit: () => { throw new Error('disk full') },
    note: (kind, key) => void written.push(`${kind} ${key}`),
  }, new Map())
  t.throws(() => state.tasks.add(taskOf('new', 0)))
  t.throws(() => state.tasks.commit(task, { name: 'renamed' }))
  t.deepEqual([state.tasks.list().map(({ name }) => name), state.endpoints.size], [['other', 'web'], 0])
  state.tasks.update(task, { state: 'exited' })
  state.set({ pathMtu: 1400, host: { portId: 1, slot: 0, network: 'net', address: '', mac: '' } })
  state.set({ pathMtu: 1400 })
  t.deepEqual(written, ['tasks id-web', 'settings pathMtu'])
})

test('the lowest free slot follows the endpoints of tasks and of the host', t => {
  const task = taskOf('web', 0, 2)
  const state = memoryState({ tasks: [task] })
  t.deepEqual([state.nextPort(), state.nextPort([{ slot: 1 }])], [{ portId: 1, slot: 1 }, { portId: 2, slot: 3 }])
  state.set({ host: { portId: 1, slot: 1, network: 'net', address: '', mac: '' } })
  state.updateEndpoint(state.endpoints.get(100)!, { address: '10.0.0.9' })
  t.is(state.nextPort().slot, 3)
  t.is(state.endpoints.get(100)?.endpoint.address, '10.0.0.9')
  state.tasks.update(task, { endpoints: task.endpoints.slice(0, 1) })
  t.deepEqual([state.nextPort().slot, [...state.endpointsIn('net').keys()]], [2, [100]])
  state.tasks.delete(task)
  t.is(state.nextPort().slot, 0)
})

test('a watcher of a value is called for its changes only, until it stops', t => {
  const state = memoryState()
  const seen = []
  const unwatch = state.watch('link', () => seen.push(state.link))
  const [link, alike] = [{}, {}]
  for (const patch of [{ link }, { link }, { pathMtu: 1400 }, { link: alike }]) state.set(patch)
  unwatch()
  state.set({ link: null })
  t.is(seen.length, 2)
})

test('only complete tasks are awaited after a restart, and an exposure holds its slot', t => {
  const exposure = { network: 'net', portId: 9, slot: 0 }
  const state = memoryState({ exposures: [exposure], tasks: [{ ...taskOf('a'), complete: true }, taskOf('b')] })
  t.deepEqual([[...state.awaited.keys()], state.nextPort().slot], [['id-a'], 1])
  t.deepEqual([state.exposureAt(9), state.exposureAt(1)], [exposure, undefined])
})

test('a record that another has replaced is neither stored nor deleted', t => {
  const [old, written] = [taskOf('web'), []]
  const write = (_kind, _key, value) => void written.push(value?.name)
  const { tasks } = new NodeState({ ...emptyState(), tasks: [old] }, { commit: write, note: write }, new Map())
  tasks.adopt(taskOf('web'))
  tasks.commit(old, { name: 'a' })
  tasks.update(old, { name: 'b' })
  tasks.delete(old)
  t.deepEqual([written, tasks.list().map(({ name }) => name), old.name], [['web'], ['web'], 'b'])
})
