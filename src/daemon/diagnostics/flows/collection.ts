// One period in which this node collects flows. It owns everything that collecting costs.
import { putLast } from '../../../base/lru.ts'
import { serviceNamed } from '../../../cluster/dns/answer.ts'
import { DIRECTIONS } from '../../../cluster/policy/spec.ts'
import type { NamedTask } from '../../network/dns/directory.ts'
import type { DnsServers } from '../../network/dns/servers.ts'
import type { Needs } from '../../network/parts.ts'
import type { Connections } from '../../network/policy/connections.ts'
import { AddressBook } from './address-book.ts'
import { LOOKUP } from './ends.ts'
import { FlowLog } from './flow-log.ts'
import { GatewaySource } from './gateway-source.ts'
import { OverlaySource } from './overlay-source.ts'
import type { SourceParts } from './source.ts'
import type { NodeFlowsView } from './views.ts'

/** Both directions of twice as many tasks as a node can have. */
const RESTRICTIONS_MAX = 4096

export type CollectionParts = Needs<'clock' | 'config' | 'plane' | 'state'> & Pick<SourceParts, 'dnsNameOf'> & Readonly<
  { connections: Pick<Connections, 'onLogged' | 'readSources'>; dns: Pick<DnsServers, 'directory' | 'onNoAddress'> }
>

export class Collection {
  readonly #parts: CollectionParts
  readonly #sinceMs: number
  readonly #flows = new FlowLog()
  readonly #book: AddressBook
  readonly #overlay: OverlaySource
  readonly #gateway: GatewaySource
  readonly #stopWatching: () => void

  constructor(parts: CollectionParts) {
    this.#parts = parts
    this.#sinceMs = parts.clock.wallMs()
    this.#book = new AddressBook(parts)
    const restricting = new Map<string, string[]>()
    this.#stopWatching = parts.plane.publisher.policies.selected.watch((id, selection) => {
      for (const direction of DIRECTIONS) {
        const names = selection?.[direction]?.policies.map(({ spec }) => spec.name)
        if (names !== undefined) putLast(restricting, `${id} ${direction}`, names, RESTRICTIONS_MAX)
      }
    })
    const shared: SourceParts = { ...parts, book: this.#book, flows: this.#flows,
      policiesOf: ({ owner }, direction) =>
        parts.plane.publisher.policies.selected.get(owner?.taskId ?? '')?.[direction]?.policies.map(({ spec }) =>
          spec.name
        ) ?? restricting.get(`${owner?.taskId} ${direction}`) ?? [] }
    this.#overlay = new OverlaySource(shared)
    this.#gateway = new GatewaySource(shared)
    parts.dns.onNoAddress = (task, name) => this.#noteLookup(task, name)
    parts.connections.onLogged = ({ attempts, lost }) => {
      this.#flows.lost += lost
      for (const attempt of attempts) this.#gateway.noteLogged(attempt)
    }
  }

  /** Call it at a fixed interval, which sets the pace of the listing of conntrack's table. */
  tick(): void {
    this.#read()
    this.#gateway.list()
  }

  view(): NodeFlowsView {
    const { clock, config } = this.#parts
    this.#read()
    const { problem } = this.#gateway
    const nowMs = clock.wallMs()
    return { node: config.node.name, since: new Date(this.#sinceMs).toISOString(), nowMs,
      notes: problem === null ? [] : [`egress connections are missing on ${config.node.name}: ${problem}`],
      ...this.#flows.list(nowMs, this.#sinceMs) }
  }

  close(): void {
    this.#parts.connections.onLogged = null
    this.#parts.dns.onNoAddress = null
    this.#stopWatching()
    this.#overlay.close()
    this.#gateway.close()
    this.#book.close()
  }

  #read(): void {
    const nowMs = this.#parts.clock.wallMs()
    this.#parts.connections.readSources()
    this.#gateway.read()
    this.#overlay.read()
    this.#flows.age(nowMs)
  }

  #noteLookup(task: NamedTask, name: string): void {
    const { clock, dns, state } = this.#parts
    const service = serviceNamed(dns.directory.askerOf(task), name)
    const network = service && state.networks.get(service.network)
    const endpoint = state.tasks.get(task.id ?? '')?.endpoints.find(one => one.network === network?.id)
    if (service === undefined || network === undefined || endpoint === undefined) return
    this.#flows.add({
      source: this.#book.inNetwork(network, endpoint.address),
      destination: this.#book.serviceEnd(service),
      network: network.name,
      protocol: LOOKUP,
      port: null,
      publishedPort: null,
      verdict: 'refused',
      hasNoBackend: true,
      isAudited: false,
      direction: null,
      policies: [],
      isAtDestination: false,
    }, 1, clock.wallMs())
  }
}
