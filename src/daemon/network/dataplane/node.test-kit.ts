// A node with a publisher and names, whose packet worker is only a copy of the tables.
import { assert } from '../../../base/assert.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { formatIpv4, macOfAddress, parseIpv4 } from '../../../base/text.ts'
import { lookUp } from '../../../cluster/dns/names.ts'
import { tombstoneKey } from '../../../cluster/services/removals.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { applyPatch } from '../../../path/fib/heap.ts'
import * as image from '../../../path/fib/image.ts'
import { membersOf, slotsOf } from '../../../path/fib/rows.test-kit.ts'
import * as services from '../../../path/fib/services.ts'
import * as read from '../../../path/fib/tables.ts'
import { vtepText } from '../../../path/vtep-numbers.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { NameDirectory } from '../dns/directory.ts'
import { Publisher } from './publisher.ts'
import { TrafficTable } from '../../../overlay/workers/traffic.ts'

/** It fails an assertion where a real worker would misuse a descriptor. */
export class FakeWorkers {
  generation = 0
  tables = read.makeTables(new Int32Array(0))
  /** TAPs by slot. */
  readonly ports = new Map()
  readonly owned = new Set()
  readonly updates = []

  publish(update, { attached, closed, detached }) {
    for (const slot of detached) this.ports.delete(slot)
    for (const tap of closed) {
      assert(this.owned.delete(tap) && ![...this.ports.values()].includes(tap), 'a closed TAP is owned and unused')
      tap.closes += 1
    }
    for (const { slot, tap } of attached) {
      assert(!this.ports.has(slot) && tap.closes === 0, 'the slot is free and the TAP is open')
      this.ports.set(slot, tap)
      this.owned.add(tap)
    }
    this.tables = read.makeTables(applyPatch(this.tables.words, update))
    this.generation = this.tables.generation
    this.updates.push(update)
  }

  stop() {
    for (const tap of this.owned) tap.closes += 1
  }
}

/** It counts how often it is closed, by the workers or by closeTap(). */
export function fakeTap() {
  const tap = { closes: 0, fds: { [Symbol.iterator]: () => { tap.closes += 1; return [].values() } } }
  return tap
}

export class TestNode {
  readonly state = memoryState()
  readonly tunnel = { datapath: new FakeWorkers(), underlay: { address: '192.168.56.11', mtu: 1500 }, traffic: new TrafficTable(1) }
  readonly clock = new FakeClock()
  readonly warnings = []
  readonly writes = []
  /** What the records were given, by table and key. */
  readonly rows = new Map()
  readonly publisher = new Publisher({ state: this.state, tunnel: this.tunnel, remoteChecksum: true, clock: this.clock,
    log: { warn: facts => this.warnings.push(facts) } })
  readonly names = new NameDirectory({ state: this.state, directory: this.publisher.directory })
  #stamp = 0n

  /** Joins a new cluster as node `nodeId`. */
  join(nodeId = 'me') {
    const write = writes => {
      this.writes.push(...writes)
      for (const { key, table, value } of writes) this.put(table, key, value)
    }
    this.rows.clear()
    this.state.set({ link: { nodeId, records: new ClusterRecords(), write,
      sealing: { serve: () => new Map(), tunnels: () => [] } } })
    return this
  }

  put(table, key, value, { hidden = false, stamp = ++this.#stamp } = {}) {
    const row = { table, key, hidden, stamp, writer: '',
      value: value === null || value instanceof Uint8Array ? value : encodeRow(value) }
    if (value === null) this.rows.delete(`${table} ${key}`)
    else this.rows.set(`${table} ${key}`, row)
    this.state.link?.records.apply(row)
  }

  /** A network of this node; unless its scope is local, also a row. */
  network(id, vni, over = {}) {
    const network = { name: id, subnet: '10.0.0.0/8', gateway: '10.0.1.1', vni, mtu: 1450, labels: {}, createdAt: '' }
    this.state.networks.add({ ...network, id, scope: 'swarm', ...over })
    if (over.scope !== 'local') this.put('network', id, { ...network, ...over })
  }

  node(id, address, over = {}, how = {}) {
    this.put('node', `${id}/self`, { name: id, role: 'worker', version: '', address, port: 4789, meshPort: 7946,
      joinedAt: '', remoteChecksum: false, labels: {}, ...over }, how)
  }

  endpoint(key, network, address, over = {}, how = {}) {
    this.put('endpoint', key, { network, address, mac: macOfAddress(parseIpv4(address)), task: 'task', taskId: key,
      interface: 'eth0', promiscuous: false, ...over }, how)
  }

  /** Its name is its id, unless `more` gives another. */
  service(id, task, more = {}, { createdAt = 1, isRemoved = false } = {}) {
    this.put('service', isRemoved ? tombstoneKey(id) : id,
      encodeService({ spec: specOf(id, 1, task, more), version: 1, generation: 1, createdAt, updatedAt: 1 }))
  }

  task(key, service, slot, state, container, how = {}) {
    this.put('task', key, { service, slot, generation: 1, desired: 'running', state, error: '', exitCode: null,
      container, createdAt: 1, stateAt: 1 }, how)
  }

  /** A local task with one endpoint. */
  run(portId, slot, network, address, over = {}) {
    this.state.tasks.add({ id: `local${portId}`, name: `local${portId}`, hostname: null, promiscuous: false,
      labels: {}, service: null, ...over,
      endpoints: [{ portId, slot, network, address, mac: macOfAddress(parseIpv4(address)), interface: 'eth0' }] })
  }

  /** The tables of the worker, after all changes so far. */
  get tables() {
    this.publisher.publish()
    return this.tunnel.datapath.tables
  }

  resolve(network, name, own) {
    return lookUp(this.names.askerOf({ endpoints: [{ network }] }).networks[0], name, own)?.addresses
  }
}

/** "ADDRESS:PORT", then flags: promiscuous, checksums offloaded, marks partial checksums, encrypted. */
export function memberText(tables, row) {
  const word = which => read.memberWord(tables, row, which)
  const flags = { p: image.MEMBER_PROMISCUOUS, c: image.MEMBER_REMOTE_CHECKSUM, m: image.MEMBER_MARKS_PARTIAL,
    e: image.MEMBER_SEALED }
  return [`${vtepText(word(image.MEMBER_ADDRESS))}:${word(image.MEMBER_PORT)}`,
    ...Object.keys(flags).filter(flag => word(flags[flag]) === 1)].join(' ')
}

function placeText(tables, place) {
  if (place >= 0) return `slot ${place}`
  if (place > image.NOWHERE) return memberText(tables, ~place)
  return ['nowhere', 'gateway', 'host'][image.NOWHERE - place] ?? serviceText(tables, image.PLACE_FIRST_SERVICE - place)
}

function backendText(tables, id) {
  const word = which => read.backendWord(tables, id, which)
  return [formatIpv4(word(services.BACKEND_ADDRESS) >>> 0), word(services.BACKEND_WEIGHT),
    word(services.BACKEND_MAC_LOW),
    placeText(tables, word(services.BACKEND_PLACE))].join(' ')
}

export function serviceText(tables, row) {
  const word = which => read.serviceWord(tables, row, which)
  const [turns, maglev] = [word(services.SERVICE_AT_TURNS), word(services.SERVICE_AT_MAGLEV)]
  const ids = [...tables.words.subarray(turns, turns + word(services.SERVICE_TURNS)),
    ...maglev === 0 ? [] : new Uint16Array(tables.words.buffer, maglev * 4, 8)]
  assert(ids.every(id => read.backendWord(tables, id, services.BACKEND_MARK) === word(services.SERVICE_MARK)),
    'own backends')
  return `service ${word(services.SERVICE_SCHEDULER)} [${ids.map(id => backendText(tables, id)).join(', ')}]`
}

/** What the packet path finds in a network, without the row numbers, marks and ids that depend on history. */
export function describeNetwork(tables, vni, addresses = []) {
  const network = read.findNetwork(tables, vni)
  if (network < 0) return null
  const station = row => row < 0 ? null
    : placeText(tables, read.stationWord(tables, row, image.STATION_PLACE))
      + (read.isBalanced(tables, row) ? ' balanced' : '')
  const backend = id => id < 0 ? null : backendText(tables, id)
  const numbers = addresses.map(address => parseIpv4(address) | 0)
  return {
    words: Array.from({ length: image.NETWORK_FIRST_MEMBER }, (_, which) => read.networkWord(tables, network, which)),
    members: membersOf(tables, network).map(row => memberText(tables, row)).sort(),
    ports: slotsOf(tables, network).map(slot =>
      [slot, ...Array.from({ length: image.PORT_WORDS - 1 }, (_, n) => read.portWord(tables, slot, n + 1))].join()),
    byAddress: numbers.map(address => station(read.findStationByAddress(tables, network, address))),
    byMac: numbers.map(address => station(read.findStation(tables, network, 0x0242, address))),
    backends: numbers.map(address => backend(read.findBackendAt(tables, network, address))),
  }
}
