// Random changes of a node and of its cluster. They draw from few keys and addresses, so that conflicts are common.
import { pick, type Random32 } from '../../../base/prng.ts'
import { macOfAddress, parseIpv4 } from '../../../base/text.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { fakeTap, FakeWorkers, TestNode } from './node.test-kit.ts'

export const NETWORKS = ['red', 'blue', 'ingress']
export const VNIS = [VNI_INGRESS, 5000, 5001, 5002, 5003]
export const ADDRESSES = Array.from({ length: 12 }, (_, n) => `10.0.1.${n + 1}`)
export const SERVICES = ['a', 'b', 'c']
export const PORTS = [80, 81, 82]
const NODES = ['me', 'd1', 'n2', 'n3']
const VTEPS = ['192.168.56.12', '192.168.56.13', '192.168.56.14', '192.168.56.15']
const SLOTS = [0, 1, 2, 3]

export class History {
  readonly node = new TestNode().join()
  readonly taps = []
  readonly #random: Random32
  #portId = 100

  constructor(random: Random32) {
    this.#random = random
  }

  step(): void {
    const steps = [[20, this.#endpoint], [20, this.#task], [8, this.#service], [8, this.#lease], [6, this.#node],
      [6, this.#locality], [6, this.#network], [10, this.#local], [2, this.#vtep], [2, this.#host], [1, this.#rare]]
    this.#of(steps.flatMap(([weight, step]) => Array(weight).fill(step))).call(this)
  }

  #of(list) {
    return list[pick(this.#random, list.length)]
  }

  #oneIn(count: number): boolean {
    return pick(this.#random, count) === 0
  }

  #how() {
    return { hidden: this.#oneIn(10), ...this.#oneIn(3) && { stamp: BigInt(pick(this.#random, 20)) } }
  }

  /** Usually the container of the node's own task with this number. */
  #container(node: string, n: number): string {
    return `${this.#oneIn(12) ? this.#of(NODES) : node}-${n}`
  }

  #endpoint(): void {
    const [node, n, network] = [this.#of(NODES), pick(this.#random, 3), pick(this.#random, 3)]
    const key = `${node}/${3 * n + network}`
    if (this.#oneIn(6)) return this.node.put('endpoint', key, null)
    this.node.endpoint(key, this.#oneIn(8) ? this.#of(NETWORKS) : NETWORKS[network], this.#of(ADDRESSES), {
      task: `x.1.t${n}`, taskId: this.#container(node, n), promiscuous: this.#oneIn(5),
      ...this.#oneIn(6) && { mac: macOfAddress(parseIpv4(this.#of(ADDRESSES))) },
      ...this.#oneIn(3) && { hostname: this.#of(['a', 'Host', 'host.example']) },
    }, this.#how())
  }

  #task(): void {
    const [node, n] = [this.#of(NODES), pick(this.#random, 3)]
    const state = this.#of(['running', 'running', 'running', 'draining', 'starting', 'failed', null])
    if (state === null) return this.node.put('task', `${node}/t${n}`, null)
    this.node.task(`${node}/t${n}`, this.#of(SERVICES), this.#of(['1', '2', '10']), state,
      state === 'starting' ? null : this.#container(node, n), this.#how())
  }

  #service(): void {
    const id = this.#of(SERVICES)
    if (this.#oneIn(4)) return this.node.put('service', this.#of([id, `${id}/removed`, `${id}/removed`]), null)
    const networks = NETWORKS.filter(() => !this.#oneIn(5))
      .map(one => ({ id: one, aliases: this.#oneIn(3) ? ['www'] : [] }))
    const ports = PORTS.filter(() => this.#oneIn(2)).map(published =>
      ({ protocol: 'tcp', published, target: published + 1, source: 'node', mode: this.#of(['ingress', 'host']) }))
    const nearest = this.#of([undefined, 'node', 'node.labels.zone', 'node.labels.zone'])
    this.node.service(id, { networks, ...nearest && { nearest, identity: { id: '0'.repeat(16), level: 7 } } }, {
      ports, name: this.#oneIn(6) ? 'renamed' : id,
      weights: this.#of([{}, { 1: 3 }]),
      scheduler: this.#oneIn(30) ? 'maglev' : this.#of(['rr', 'wrr']), endpointMode: this.#oneIn(8) ? 'dnsrr' : 'vip' },
    { createdAt: this.#of([1, 2]), isRemoved: this.#oneIn(4) })
  }

  #lease(): void {
    this.node.put('lease', `${this.#of(NETWORKS)}/vip/${this.#of(SERVICES)}`,
      this.#oneIn(8) ? null : { address: this.#of(ADDRESSES), freed: this.#oneIn(8) })
  }

  #node(): void {
    const id = this.#of(NODES)
    if (this.#oneIn(10)) return this.node.put('node', `${id}/self`, null)
    this.node.node(id, this.#of(VTEPS), { port: this.#of([4789, 4790]), remoteChecksum: this.#oneIn(2) },
      { hidden: this.#oneIn(8) })
  }

  #locality(): void {
    const id = this.#of(NODES)
    const labels = { zone: this.#of([undefined, 'a', 'a', 'b']) }
    if (this.#oneIn(3)) this.node.state.link.records.doubtful.put(id, id !== 'me' && this.#oneIn(2) || undefined)
    else this.node.put('node-spec', id, { availability: 'active', labels })
  }

  #network(): void {
    const { networks } = this.node.state
    const id = this.#of(NETWORKS)
    const vni = id === 'ingress' ? VNI_INGRESS
      : this.#of(VNIS.slice(1).filter(one => networks.list().every(other => other.id === id || other.vni !== one)))
    if (this.#oneIn(10)) this.node.put('network', id, null)
    else if (this.#oneIn(8) && networks.get(id) !== undefined) networks.delete(networks.get(id))
    else this.node.network(id, vni, { scope: this.#oneIn(8) ? 'local' : 'swarm', encrypted: this.#oneIn(5) })
  }

  #local(): void {
    const { state } = this.node
    const slot = this.#of(SLOTS)
    const found = [...state.endpoints.values()].find(({ endpoint }) => endpoint.slot === slot)
    if (found === undefined) {
      this.node.run(++this.#portId, slot, this.#of(NETWORKS), this.#of(ADDRESSES), { id: `me-${slot}` })
      return this.#oneIn(4) ? undefined : this.#open(this.#portId)
    }
    const { endpoint: { portId }, task } = found
    this.#of([
      () => this.#open(portId),
      () => state.taps.delete(portId),
      () => state.awaited.delete(task.id) || state.awaited.set(task.id, true),
      () => state.tasks.update(task, { name: this.#of(['one', 'a']), hostname: this.#of([null, 'host']) }),
      () => state.updateEndpoint(found, { address: this.#of(ADDRESSES) }),
      () => {
        state.tasks.delete(task)
        if (this.#oneIn(2)) this.node.publisher.publish()
        state.taps.delete(portId)
      },
    ])()
  }

  #open(portId: number): void {
    this.taps.push(fakeTap())
    this.node.state.taps.set(portId, this.taps.at(-1))
  }

  #vtep(): void {
    const { vteps } = this.node.state
    if (vteps.size > 2) return vteps.delete(this.#of(vteps.list()))
    vteps.add({ address: this.#of(VTEPS), port: 9, network: this.#of([null, ...NETWORKS]), remoteChecksum: false })
  }

  #host(): void {
    const { state } = this.node
    const address = this.#of(ADDRESSES)
    if (state.host !== null) state.taps.delete(state.host.portId)
    state.set({ host: this.#oneIn(3) ? null
      : { portId: ++this.#portId, slot: 6, network: 'ingress', address, mac: macOfAddress(parseIpv4(address)) } })
    if (state.host !== null) this.#open(this.#portId)
  }

  #rare(): void {
    const { node } = this
    this.#of([
      () => node.state.set({ pathMtu: this.#of([null, 1400]) }),
      () => {
        node.tunnel.datapath.stop()
        node.tunnel.datapath = new FakeWorkers()
        node.state.taps.clear()
      },
      () => {
        const rows = [...node.rows.values()].filter(() => !this.#oneIn(5))
        node.state.set({ link: null })
        if (this.#oneIn(2)) node.publisher.publish()
        node.join()
        for (const row of rows) node.put(row.table, row.key, row.value, row)
      },
    ])()
  }
}
