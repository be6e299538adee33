// The membership of a node changes while it searches for the programs that hold its ports.
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { until } from '../../../base/until.test-kit.ts'
import { nodeKey } from '../../store/records/shapes.ts'
import { HostPorts } from './host-ports.ts'

/** A node whose search for the programs on its ports has started, and not yet ended. */
function searchingNode() {
  const written = []
  const linkOf = nodeId => ({ nodeId, records: { ports: new Map() },
    write: rows => written.push(...rows.map(({ key }) => [nodeId, key])) })
  const state = { link: linkOf('first') }
  const hostPorts = new HostPorts({ state, clock: new FakeClock(), config: { timers: { reconcileSeconds: 1 } },
    plane: { tunnel: { held: new Map() } } })
  hostPorts.follow(state.link)
  return { hostPorts, linkOf, state, written }
}

test('a node that leaves during the search for programs writes nothing', async t => {
  const { state, written } = searchingNode()
  let hasEnded = false
  // The search ends by reading the link again.
  Object.defineProperty(state, 'link', { get() {
    hasEnded = true
    return null
  } })
  await until(() => hasEnded || written.length > 0, 'the search has ended')
  t.deepEqual(written, [])
})

test('a node that joins another cluster during the search for programs writes its ports only there', async t => {
  const { hostPorts, linkOf, state, written } = searchingNode()
  state.link = linkOf('second')
  hostPorts.follow(state.link)
  await until(() => written.length > 0, 'the ports are written')
  t.deepEqual(written, [['second', nodeKey('second')]])
})
