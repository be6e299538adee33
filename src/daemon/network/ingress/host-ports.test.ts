// How a node publishes the ports that other programs of its host hold.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import test from 'ava'
import { LimitError } from '../../../base/errors.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { until } from '../../../base/until.test-kit.ts'
import { VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import { decodeRow, encodeRow, nodeKey, PORTS_TOLD_MAX, portsRow } from '../../store/records/shapes.ts'
import { HostPorts } from './host-ports.ts'

/** A node whose search for the programs on its ports has started, and not yet ended. */
function searchingNode() {
  const [clock, errors, written, ending] = [new FakeClock(), [], [], new AbortController()]
  const link = { nodeId: 'first', records: { ports: new Map() }, write: rows => written.push(...rows) }
  const parts = withLoops({ clock, log: { info() {}, warn: ({ err }) => errors.push(err.message) },
    config: { timers: { reconcileSeconds: 1 } }, plane: { tunnel: { held: new Map() } } })
  let loop
  const loops = { add: (spec, pass) => loop = parts.loops.add(spec, pass) }
  new HostPorts({ ...parts, loops }, link, ending.signal).follow()
  return { clock, ending, errors, link, searched: loop.settled(), written }
}

test('a node writes its ports after the search for programs, unless it has left meanwhile', async t => {
  const [staying, leaving] = [searchingNode(), searchingNode()]
  leaving.ending.abort()
  await Promise.all([staying.searched, leaving.searched])
  t.deepEqual([staying.written.map(({ key }) => key), leaving.written], [[nodeKey('first')], []])
})

test('a refused row is logged once, and written when the tables accept it', async t => {
  const { clock, errors, link, written } = searchingNode()
  const { write } = link
  let refusals = 0
  link.write = rows => {
    if (++refusals <= 2) throw new LimitError('full')
    write(rows)
  }
  await until(() => {
    clock.advance(1000)
    return written.length > 0
  }, 'the ports are written')
  t.deepEqual(errors, ['full'])
})

// Only the lowest ports are published, so it takes the first free one.
const LISTENER = `
  require('fs').writeFileSync('/proc/self/comm', Buffer.alloc(15, Number(process.argv[1])))
  let port = 1024
  const server = require('net').createServer().on('error', () => server.listen(++port, '127.0.0.1'))
  server.listen(port, '127.0.0.1', () => console.log('listening'))`

for (const [what, byte] of [['is not UTF-8', 0xf1], ['consists of control characters', 1]] as const) {
  test.serial(`a row has room for all ports of a program whose name ${what}`, async t => {
    const child = spawn(process.execPath, ['-e', LISTENER, String(byte)], { stdio: ['ignore', 'pipe', 'inherit'] })
    t.teardown(() => child.kill())
    await once(child.stdout, 'data')
    const { link } = searchingNode()
    const value = await new Promise<Uint8Array>(resolve => link.write = ([row]) => resolve(row.value))
    const held = decodeRow(portsRow, value)!.ports.find(({ program }) => program.endsWith(` (pid ${child.pid})`))
    t.truthy(held)
    const ports = Array.from({ length: PORTS_TOLD_MAX }, () => ({ ...held, port: 32_767, family: 4 }))
    t.true(encodeRow({ ports }).length <= VALUE_OCTETS_MAX)
  })
}
