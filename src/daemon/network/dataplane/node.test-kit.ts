// A node with a publisher and names, whose packet worker is only a copy of the tables.
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { macOfAddress, parseIpv4 } from '../../../base/text.ts'
import { lookUp } from '../../../cluster/dns/names.ts'
import { tombstoneKey } from '../../../cluster/services/removals.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { NameDirectory } from '../dns/directory.ts'
import { Publisher } from './publisher.ts'
import { FakeWorkers } from '../../../overlay/forwarding/workers.test-kit.ts'
import { TrafficTable } from '../../../overlay/workers/traffic.ts'

export * from '../../../overlay/forwarding/workers.test-kit.ts'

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
