// Entry of the control thread, which runs one OverlayHost for proxy.ts. Gossip, the tunnel probes and the updates of the
// forwarding tables have this thread's event loop, so they continue while the program blocks its own.
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { systemClock } from '../../base/clock.ts'
import { OverlayHost } from './host.ts'
import { type Call, encodeError, type LogEntry, type ThreadData, type ToThread, WORD_HAS_COUNTERS,
  WORD_HAS_ENDED } from './messages.ts'
import { parseSettings } from './options.ts'
import { Outbox } from './outbox.ts'
import type { OverlayOptions } from './types.ts'

assert(parentPort !== null, 'control-thread.ts is started as a worker')
const port = parentPort
const { countersPort, epoch, words } = workerData as ThreadData
const outbox = new Outbox(words, systemClock, message => port.postMessage(message))
let host: OverlayHost | undefined

// The end of a thread closes none of its sockets, TAPs and namespaces, so close them first.
process.on('uncaughtException', error => {
  if (host === undefined) throw error
  host.fail(error)
})

port.on('message', (message: ToThread) => {
  if (message.type === 'exit') return exit()
  if (message.type === 'counters') {
    countersPort.postMessage(host!.counters())
    return raise(WORD_HAS_COUNTERS)
  }
  const { id } = message
  void run(message)
    .then(value => ({ value }), error => ({ error: encodeError(error, 'TM_KERNEL') }))
    .then(outcome => outbox.resolve({ type: 'result', id, ...outcome }))
})

async function run(call: Call): Promise<unknown> {
  if (call.type === 'close') return host?.close()
  if (call.type === 'method') return Reflect.apply(host![call.method], host, call.args)
  const onLog = (entry: LogEntry): void => outbox.notify({ type: 'log', entry })
  const options = call.hasLog ? { ...call.options as object, onLog } : call.options
  host = await OverlayHost.open(parseSettings(options as OverlayOptions), epoch, notice => outbox.notify(notice))
  return undefined
}

/** Ends only this thread. If the overlay is open, earlier listeners delete its namespaces and stop the packet worker. */
function exit(): void {
  countersPort.postMessage(host?.counters())
  process.once('exit', () => raise(WORD_HAS_ENDED))
  process.exit()
}

function raise(word: number): void {
  Atomics.store(words, word, 1)
  Atomics.notify(words, word)
}
