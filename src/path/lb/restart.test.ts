// Flows when a new control plane replaces the tables: its backends have other ids, and some may be missing at first.
import test from 'ava'
import { parseIpv4 } from '../../base/text.ts'
import { ORPHAN_SECONDS } from '../conntrack/memory.ts'
import { flowsOfBackend } from '../conntrack/rows.ts'
import { buildTables } from '../fib/image.test-kit.ts'
import type { ServiceRow } from '../fib/rows.ts'
import type { LabHost } from '../lab.test-kit.ts'
import { adoptTables } from '../plane.ts'
import { ACK, connect, got, serviceLab, serviceRow, tcpFrame, used, VIP } from './services.test-kit.ts'

const BACKENDS = [{ id: 0, address: '10.0.1.3' }, { id: 1, address: '10.0.1.9' }, { id: 2, address: '10.0.1.10' }]
const WORKS = [['10.0.1.2:5000 > 10.0.1.3:80'], ['10.0.1.2:5001 > 10.0.1.9:80'],
  ['10.0.1.100:80 > 10.0.1.2:5000', '10.0.1.100:80 > 10.0.1.2:5001']]

function replace(host: LabHost, ...services: ServiceRow[]): void {
  host.rows.services = services
  adoptTables(host.plane, buildTables(host.rows), { networks: [0], members: [0], hasLostBackends: true, isWhole: true })
}

/** With a connection to a local backend and one to a remote backend. */
function connected() {
  const parts = serviceLab(BACKENDS)
  const { client, here, lab, there } = parts
  for (const port of [5000, 5001]) connect(lab, client, [here, there], port)
  /** Sends a segment in each direction of both, and returns what the backends and the client get. */
  const exchange = (): string[][] => {
    for (const [n, backend] of [here, there].entries()) {
      client.send(tcpFrame(client, VIP, [5000 + n, 80], ACK))
      lab.run()
      backend.send(tcpFrame(backend, client, [80, 5000 + n], ACK))
      lab.run()
    }
    return [here, there, client].map(got)
  }
  return { ...parts, exchange }
}

test('flows, counts and the turn follow their backends to other ids and rows', t => {
  const { beyond, client, exchange, here, lab, one, there } = connected()
  replace(one, serviceRow([{ id: 0, address: '10.0.1.9' }], 'rr', { mark: 999, address: parseIpv4('10.0.1.101') }),
    serviceRow(BACKENDS.map(({ address, id }) => ({ address, id: id + 1 }))))
  t.deepEqual([0, 1, 2, 3].map(id => flowsOfBackend(one.plane.flows.shards, id).active), [0, 1, 1, 0])
  t.deepEqual(exchange(), WORKS)
  t.is(connect(lab, client, [here, there, beyond], 5002), beyond)
})

test('while the tables are incomplete, a flow is not reset, rejected or moved, and its replies are translated', t => {
  const { exchange, one, serve } = connected()
  for (const services of [[], [serviceRow([])], [serviceRow(BACKENDS.slice(2))]]) {
    replace(one, ...services)
    t.deepEqual(exchange(), [[], [], WORKS[2]])
  }
  serve(serviceRow(BACKENDS))
  t.deepEqual(exchange(), WORKS)
})

test('a flow whose backend does not return is removed, and at once if it returns and leaves again', t => {
  const { lab, one, serve } = connected()
  replace(one)
  for (const backends of [BACKENDS.slice(0, 1), []]) {
    serve(serviceRow(backends))
    lab.advance(0)
  }
  t.is(used(one), 1)
  lab.advance(ORPHAN_SECONDS * 1000)
  t.is(used(one), 0)
})
