// Rows that another thread replaces while they are read. x86 does not reorder these accesses, so each test replaces the
// row at the atomic operation that orders them on arm64, and fails if there is no such operation.
import test, { type ExecutionContext } from 'ava'
import { payloadOf, udpFrame } from './frames.test-kit.ts'
import { Lab } from './lab.test-kit.ts'
import { addConnection, findConnection, hashKey, KEY_WORDS, makeConnections,
  NO_CONNECTION } from './policy/connections.ts'
import { TraceFilters, TraceReader } from './trace/reader.ts'

/** Runs `action` just before the next call of that function. */
function before(t: ExecutionContext, name: 'load' | 'compareExchange' | 'exchange', action: () => void): void {
  const original = Atomics[name]
  const restore = (): void => void Object.assign(Atomics, { [name]: original })
  t.teardown(restore)
  Object.assign(Atomics, { [name]: (...args: unknown[]) => {
    restore()
    action()
    return Reflect.apply(original, Atomics, args)
  } })
}

/** A host that records every frame between its two tasks. */
function capturing() {
  const lab = new Lab()
  const host = lab.hosts[0]!
  const [a, b] = [host.addEndpoint('10.0.1.2'), host.addEndpoint('10.0.1.3')]
  lab.share()
  const { control, mask, records } = host.plane.trace
  new TraceFilters(control.buffer as SharedArrayBuffer).add({ kind: 'capture' })
  const send = (): void => {
    a.send(udpFrame(a, b, payloadOf(40)))
    lab.run()
    b.takeAll()
  }
  return { send, records, ringRecords: mask + 1, reader: new TraceReader(records.buffer as SharedArrayBuffer, 0) }
}

test.serial('a trace record that is overwritten while it is copied counts as missed', t => {
  const { reader, ringRecords, send } = capturing()
  send()
  before(t, 'compareExchange', () => {
    for (let n = 0; n < ringRecords; n++) send()
  })
  t.deepEqual(reader.read(1), { records: [], missed: 1 })
})

test.serial('the writer of a trace record acquires the row before it changes any field', t => {
  const { records, send } = capturing()
  const empty = records.slice()
  t.plan(1)
  before(t, 'exchange', () => t.deepEqual(records.slice(), empty))
  send()
})

test.serial('a connection whose slot is being replaced is not found', t => {
  const table = makeConnections()
  const key = new Int32Array(KEY_WORDS).fill(7)
  const hash = hashKey(table.seed, key)
  const connection = addConnection(table, key, hash, 0, 1)
  t.is(findConnection(table, key, hash, 1), connection)
  // addConnection() clears the tag first.
  before(t, 'load', () => {
    table.slots[connection] = 0
  })
  t.is(findConnection(table, key, hash, 1), NO_CONNECTION)
})
