// The daemon's threads under the fake kernel. A packet worker forwards no frames, but delivers tunnel probes.
import { createSocket, type Socket } from 'node:dgram'
import { EventEmitter } from 'node:events'
import { familyOf } from '../../base/ip.ts'
import { COUNT_JOIN_PROBES, GAUGE_GENERATION } from '../../path/counters.ts'
import { TABLE_NAMES } from '../../path/shares/usage.ts'
import { vtepNumber, vtepText } from '../../path/vtep-numbers.ts'
import type { ToWorker, WorkerSpec } from '../../overlay/workers/packet-worker.ts'

const EMPTY_TABLE = { used: 0, capacity: 1024, holder: null, held: 0 }
const USAGE = { tables: Object.fromEntries(TABLE_NAMES.map(name => [name, EMPTY_TABLE])), storm: null, overruns: [] }

/** By underlay address. */
const packetWorkers = new Map<string, FakeWorker>()

/** Delays the messages of a node's packet worker until the returned function is called. */
export function pausePacketWorker(address: string): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  packetWorkers.get(address)!.resumed = promise
  return resolve
}

export class FakeWorker extends EventEmitter {
  resumed = Promise.resolve()
  #address = ''
  #socket: Socket | undefined

  constructor(url: URL, { workerData }: { workerData: WorkerSpec & { sockets: { port: number } } }) {
    super()
    if (url.pathname.endsWith('/mounts-thread.ts')) {
      this.#send({ tasks: [], faults: [] })
      return
    }
    const { counters, nice, sockets: { address, port } } = workerData
    this.#address = address
    packetWorkers.set(address, this)
    counters[GAUGE_GENERATION] = Number.MAX_SAFE_INTEGER // it is never behind
    // A joining node watches this counter for the datagrams with which a manager tests its VXLAN port.
    this.#socket = createSocket(`udp${familyOf(address)}`).on('message', () => void counters[COUNT_JOIN_PROBES]!++)
      .bind(port, address, () => this.#send(
        { type: 'ready', scheduling: { policy: 'normal', nice, refusal: null }, guarded: null, uringFault: null }))
  }

  postMessage(message: ToWorker): void {
    if ('ask' in message) this.#send({ type: 'answer', ask: message.ask, rows: [], usage: USAGE })
    if (message.type === 'probes') {
      const probes = message.contents.map(content => ({ source: vtepNumber(this.#address), content }))
      const peer = packetWorkers.get(vtepText(message.address))
      if (peer !== undefined) peer.#send({ type: 'probes', probes, isFull: false })
    }
    if (message.type !== 'stop') return
    packetWorkers.delete(this.#address)
    this.#socket!.close(() => this.emit('exit', 0))
  }

  #send(message: object): void {
    void this.resumed.then(() => setImmediate(() => this.emit('message', message)))
  }
}
