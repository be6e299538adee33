// Packet workers that only keep a copy of the tables, and descriptions of what the packet path finds in those.
import { assert } from '../../base/assert.ts'
import { formatIpv4, parseIpv4 } from '../../base/text.ts'
import { applyPatch } from '../../path/fib/heap.ts'
import * as image from '../../path/fib/image.ts'
import { membersOf, slotsOf } from '../../path/fib/rows.test-kit.ts'
import * as services from '../../path/fib/services.ts'
import * as read from '../../path/fib/tables.ts'
import { vtepText } from '../../path/vtep-numbers.ts'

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
  const tap = { closes: 0, fds: { [Symbol.iterator]: () => {
    tap.closes += 1
    return [].values()
  } } }
  return tap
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
  const station = row =>
    row < 0 ? null
      : placeText(tables, read.stationWord(tables, row, image.STATION_PLACE))
        + (read.isBalanced(tables, row) ? ' balanced' : '')
  const backend = id => id < 0 ? null : backendText(tables, id)
  const numbers = addresses.map(address => parseIpv4(address) | 0)
  return {
    words: Array.from({ length: image.NETWORK_FIRST_MEMBER }, (_, which) => read.networkWord(tables, network, which)),
    members: membersOf(tables, network).map(row => memberText(tables, row)).sort(),
    ports: slotsOf(tables, network).map(slot =>
      [slot, ...Array.from({ length: image.PORT_WORDS - 1 }, (_, n) => read.portWord(tables, slot, n + 1))].join()
    ),
    byAddress: numbers.map(address => station(read.findStationByAddress(tables, network, address))),
    byMac: numbers.map(address => station(read.findStation(tables, network, 0x0242, address))),
    backends: numbers.map(address => backend(read.findBackendAt(tables, network, address))),
  }
}
