// The rows of a large cluster, in the layout of release 3c06d54. For each node it has ten services with ten tasks each.
// Twenty services share a /24 network, and every tenth also publishes a port. Tasks are spread evenly over the nodes.
import { createHash } from 'node:crypto'
import { formatIpv4, macOfAddress, parseIpv4 } from '../../src/base/text.ts'
import { VNI_INGRESS } from '../../src/cluster/networks/subnets.ts'
import { serviceIdOf } from '../../src/cluster/services/rows.ts'
import { serviceRow } from '../../src/cluster/services/service-codec.ts'
import { templateOf } from '../../src/cluster/services/templates.ts'
import type { NetworkRecord } from '../../src/daemon/store/state.ts'
import { networkRecord, nodeRow, type Row } from './forwarding-node.ts'

const REPLICAS = 10
const SERVICES_PER_NETWORK = 20
const POLICY = { parallelism: 1, delayMs: 0, order: 'stop-first', failureAction: 'pause', monitorMs: 5000 }

const digest = (text: string): string => createHash('sha256').update(text).digest('hex')
const idOf = (text: string): string => digest(text).slice(0, 25)

/** An address of a service or a slot. */
type Lease = Readonly<{ network: string; address: string }>

export class LargeCluster {
  /** It is drained, as the managers of a large cluster usually are. */
  readonly manager = idOf('node 0')
  readonly networks: NetworkRecord[]
  readonly services: number
  readonly #nodes: number
  /** By service. A task with another hash would start a rolling update. */
  readonly #templates: string[]

  constructor(nodes: number) {
    this.#nodes = nodes
    this.services = 10 * nodes
    this.networks = [{ ...networkRecord(idOf('ingress'), VNI_INGRESS, '10.0.0.0/16', '10.0.0.1'), name: 'ingress' },
      ...Array.from({ length: Math.ceil(this.services / SERVICES_PER_NETWORK) }, (_, n) =>
        networkRecord(idOf(`net ${n}`), VNI_INGRESS + 1 + n, `10.1.${n}.0/24`, `10.1.${n}.1`))]
    this.#templates = Array.from({ length: this.services }, (_, n) => templateOf(serviceRow.parse(this.#service(n))))
  }

  * rows(): Generator<Row> {
    const ingress = this.networks[0]!.id
    for (const network of this.networks) yield { table: 'network', key: network.id, value: network }
    yield { table: 'node-spec', key: this.manager, value: { availability: 'drain', labels: {} } }
    for (let n = 0; n < this.#nodes; n++) {
      const [id, address] = [idOf(`node ${n}`), formatIpv4(parseIpv4('10.0.0.2') + n)]
      yield nodeRow(id, formatIpv4(parseIpv4('192.168.0.1') + n), 4789, n === 0 ? 'manager' : 'worker')
      yield { table: 'lease', key: `${ingress}/node/${id}`, value: { address } }
      if (n > 0) yield endpointRow(`${id}/0`, { network: ingress, address }, 'ingress-endpoint', 'ingress')
    }
    for (let service = 0; service < this.services; service++) {
      const id = serviceIdOf(`s${service}`)
      yield { table: 'service', key: id, value: this.#service(service) }
      for (let slot = 0; slot <= REPLICAS; slot++) {
        for (const { address, network } of this.#leases(service, slot)) {
          yield { table: 'lease', key: slot === 0 ? `${network}/vip/${id}` : `${network}/slot/${id}/${slot}`,
            value: { address } }
        }
        if (slot === 0) continue
        const { endpoints, task } = this.#task(service, slot, 0)
        yield* [task('running'), ...endpoints]
      }
    }
  }

  /** The rows that change, in order, when the first task of a service is replaced by one on another node. */
  replacement(service: number, term: number): Row[] {
    const [old, next] = [this.#task(service, 1, term - 1), this.#task(service, 1, term)]
    return [old.task('draining'), ...old.endpoints.map(row => ({ ...row, value: null })), old.task('shutdown'),
      next.task('starting'), ...next.endpoints, next.task('running'), { ...old.task('shutdown'), value: null }]
  }

  /** Slot 0 stands for the VIP. */
  #leases(service: number, slot: number): Lease[] {
    const at = ({ gateway, id }: NetworkRecord, first: number, n: number): Lease =>
      ({ network: id, address: formatIpv4(parseIpv4(gateway) + first + n * (REPLICAS + 1) + slot) })
    return [at(this.networks[1 + Math.floor(service / SERVICES_PER_NETWORK)]!, 1, service % SERVICES_PER_NETWORK),
      ...service % 10 === 0 ? [at(this.networks[0]!, 1 + this.#nodes, service / 10)] : []]
  }

  #service(n: number): object {
    const networks = this.#leases(n, 0).map(({ network }) => ({ id: network, aliases: [] }))
    const port = { protocol: 'tcp', mode: 'ingress', published: 10_000 + n, target: 80, source: 'node' }
    return { version: 1, generation: 1, createdAt: n + 1, updatedAt: n + 1, spec: {
      name: `s${n}`, labels: {}, mode: 'replicated', replicas: REPLICAS, endpointMode: 'vip', update: POLICY,
      rollback: POLICY,
      ports: n % 10 === 0 ? [port] : [],
      task: { command: ['server'], env: [], workdir: null, user: null, hostname: null, rootfs: null, networks, force: 0,
        stopGraceMs: 10_000, constraints: [], restart: { condition: 'any', delayMs: 5000, maxAttempts: null } },
    } }
  }

  #task(service: number, slot: number, term: number): { task: (state: string) => Row; endpoints: Row[] } {
    const number = service * REPLICAS + slot
    const node = idOf(`node ${1 + (number + 17 * term) % (this.#nodes - 1)}`)
    const id = idOf(`task ${number} ${term}`)
    const container = digest(id)
    const row = { service: serviceIdOf(`s${service}`), slot: String(slot), generation: 1, error: '', exitCode: null,
      term, createdAt: 1 + term, stateAt: 1 + term, template: this.#templates[service] }
    return {
      task: state => ({ table: 'task', key: `${node}/${id}`, value: { ...row, state,
        desired: ['starting', 'running'].includes(state) ? 'running' : 'shutdown',
        container: state === 'starting' ? null : container } }),
      endpoints: this.#leases(service, slot).map((lease, n) =>
        endpointRow(`${node}/${term * 1e6 + 2 * number + n}`, lease, `s${service}.${slot}.${id}`, container)),
    }
  }
}

function endpointRow(key: string, { address, network }: Lease, task: string, taskId: string): Row {
  return { table: 'endpoint', key,
    value: { network, address, mac: macOfAddress(parseIpv4(address)), task, taskId, interface: 'eth0',
      promiscuous: false } }
}
