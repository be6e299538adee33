// The operations on floating addresses. They require a cluster, and only managers change them.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { IpAddress, isLinkLocal, parseIp, Prefix } from '../../../base/ip.ts'
import { until } from '../../../base/until.ts'
import { IMPEDIMENT_TEXTS } from '../../../cluster/floating/fitness.ts'
import { CONSTRAINT_BYTES_MAX, FLOATING_ADDRESSES_MAX, FLOATING_CONSTRAINTS_MAX, FLOATING_SERVICES_MAX, floatingKey,
  type FloatingRow } from '../../../cluster/floating/rows.ts'
import { leaseMs, lifetimeSeconds } from '../../../cluster/floating/timings.ts'
import { shortList } from '../../../cluster/services/placement/minority.ts'
import { SERVICE_NAME_MAX } from '../../../cluster/services/rows.ts'
import { isSameConstraint, meetsAll, parseConstraint, shownConstraint,
  storedConstraint } from '../../../cluster/services/spec/constraints.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { allAddressesOf } from '../../store/records/addresses.ts'
import { nodeFacts, requireFeature, serviceFacts } from '../../store/records/facts.ts'
import { type ClusterLink, notInCluster } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import type { Needs } from '../parts.ts'
import type { FloatingHolder } from './holder.ts'
import { type FloatingProblem, floatingProblems } from './problems.ts'
import { type NodeReport, Survey } from './survey.ts'
import type { FloatingAddressChanged, FloatingAddressView } from './views.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'handlers' | 'state'> & Readonly<{ holder: FloatingHolder }>
type OnPartition = FloatingAddressView['onPartition']
type Wanted = Readonly<{
  constraints: readonly string[]
  services?: readonly string[]
  onPartition?: OnPartition | undefined
}>
type Change = Readonly<{
  constraintsAdd?: readonly string[]
  constraintsRemove?: readonly string[]
  servicesAdd?: readonly string[]
  servicesRemove?: readonly string[]
  onPartition?: OnPartition | undefined
}>
type Ports = ReadonlyMap<string | undefined, FloatingAddressView['ports']>

const NOT_UNICAST = ['0.0.0.0/8', '127.0.0.0/8', '224.0.0.0/3', '::/127', 'ff00::/8']
const POLL_MS = 20
const SERVICE_NAME = new RegExp(`^[\\w.-]{1,${SERVICE_NAME_MAX}}$`)

export class FloatingAddresses {
  readonly #parts: Parts
  readonly #survey: Survey

  constructor(parts: Parts) {
    this.#parts = parts
    this.#survey = new Survey(parts)
  }

  list(): FloatingAddressView[] {
    const { records } = this.#link()
    const ports = portsByAddress(records)
    return [...records.floating].sort(([a], [b]) => parseIp(a).compare(parseIp(b)))
      .map(([address, row]) => this.#view(address, row, ports))
  }

  get(which: string): FloatingAddressView {
    const { records } = this.#link()
    return this.#view(...find(records, which), portsByAddress(records))
  }

  /** How often this daemon has taken the address. */
  takeoversOf(address: string): number {
    return this.#parts.holder.takeovers.get(address) ?? 0
  }

  /** @throws ConflictError if the address is in use, or no node is on its subnet; UsageError, LimitError */
  async create(text: string,
    { constraints: wanted, onPartition = 'cluster', services = [] }: Wanted): Promise<FloatingAddressChanged> {
    const link = this.#managing('create floating addresses')
    const address = checkedAddress(text)
    const constraints = checkedConstraints(wanted)
    checkNew(link.records, address)
    const options = () => ({ ...followed(link.records, services), ...partitionRule(link.records, onPartition) })
    options()
    const reports = await this.#checkUnused(link, address)
    await link.change(() => {
      checkNew(link.records, address)
      const now = this.#parts.clock.wallMs()
      const row = { constraints, ...options(), createdAt: now, updatedAt: now }
      return { writes: [rowWrite(address, row)] }
    })
    this.#parts.log.info({ address }, 'floating address created')
    const { warnings, ...view } = await this.#settled(link, address, reports)
    return { ...view, warnings: [...warnings, ...await this.#checkSeen(link, view, reports)] }
  }

  async update(which: string,
    { constraintsAdd = [], constraintsRemove = [], onPartition, servicesAdd = [], servicesRemove = [] }:
      Change): Promise<FloatingAddressChanged> {
    const link = this.#managing('update floating addresses')
    const address = await link.change(() => {
      const [found, stored] = find(link.records, which)
      const { constraints: before, createdAt, onPartition: ruleBefore, services: named = [] } = stored
      const unknown = servicesRemove.find(name => !named.includes(name))
      if (unknown !== undefined) {
        throw new NotFoundError(
          `floating address ${found} does not name service "${unknown}"; see \`tapmesh address ls\``,
          { address: found },
        )
      }
      const services = followed(link.records, [...named.filter(name => !servicesRemove.includes(name)), ...servicesAdd])
      const removed = checkedConstraints(constraintsRemove)
      const missing = removed.find(one => !before.some(other => isSameConstraint(one, other)))
      if (missing !== undefined) {
        throw new NotFoundError(`floating address ${found} has no constraint "${shownConstraint(missing)}"; `
          + 'see `tapmesh address ls`', { address: found })
      }
      const kept = before.filter(one => !removed.some(other => isSameConstraint(one, other)))
      const constraints = checkedConstraints([...kept, ...constraintsAdd])
      const rule = partitionRule(link.records, onPartition ?? ruleBefore ?? 'cluster')
      const row = { constraints, ...services, ...rule, createdAt, updatedAt: this.#parts.clock.wallMs() }
      const isSame = isDeepStrictEqual(constraints, before) && rule.onPartition === ruleBefore
        && isDeepStrictEqual(services.services ?? [], named)
      return { writes: isSame ? [] : [rowWrite(found, row)], result: () => found }
    })
    const { nodes } = await this.#survey.ofAll(link, { addresses: [address], probes: 'none' })
    return this.#settled(link, address, nodes)
  }

  /** Resolves when the holder has released it. @throws ConflictError if ports are published on it alone */
  async remove(which: string, force: boolean): Promise<void> {
    const link = this.#managing('remove floating addresses')
    const address = await link.change(() => {
      const [found] = find(link.records, which)
      const services = [...new Set(portsByAddress(link.records).get(found)?.map(({ service }) => service))].sort()
      if (services.length > 0 && !force) {
        throw new ConflictError(`services publish ports on floating address ${found}: ${shortList(services)}; `
          + 'remove those ports first, or use --force', { address: found })
      }
      return { writes: [{ table: TABLE_CLUSTER, key: floatingKey(found), value: null }], result: () => found }
    }, { isRemoval: true })
    this.#parts.log.info({ address }, 'floating address removed')
    await this.#until(() => this.#parts.holder.holderOf(address) === null)
  }

  /** Of all addresses. Their holders probe the link for other hosts. */
  async problems(): Promise<FloatingProblem[]> {
    const link = this.#link()
    const addresses = [...link.records.floating.keys()]
    if (addresses.length === 0) return []
    const { nodes } = await this.#survey.ofAll(link, { addresses, probes: 'held' })
    return addresses.flatMap(address => this.#problemsOf(link, address, nodes))
  }

  stop(): void {
    this.#survey.stop()
  }

  async #checkUnused(link: ClusterLink, address: string): Promise<NodeReport[]> {
    const refusal = (why: string): ConflictError =>
      new ConflictError(`cannot create floating address ${address}: ${why}`, { address })
    const { nodes, notes } = await this.#survey.ofAll(link, { addresses: [address], probes: 'none' })
    const obstacles = nodes.map(({ addresses: [entry], id, node }) => ({ id, node, ...entry?.obstacle }))
    const taken = obstacles.find(({ kind }) => kind === 'taken')
    if (taken !== undefined) throw refusal(`${taken.node} ${taken.text}; choose an unused address`)
    const prober = obstacles.find(({ kind }) => kind === undefined)
    if (prober === undefined) {
      const down = obstacles.find(({ kind }) => kind === 'down')
      if (down !== undefined) throw refusal(`${down.node} ${down.text}; repair that interface`)
      const unknown = notes.length > 0 ? ` (${notes[0]})` : ''
      throw refusal(
        `no node has an Ethernet interface in its subnet${unknown}; choose an unused address of the nodes' LAN`,
      )
    }
    const probed = await this.#survey.ofNode(link, prober.id, { addresses: [address], probes: 'all' })
    const entry = probed.nodes[0]?.addresses[0]
    if (entry?.obstacle !== null)
      throw refusal(`${probed.notes[0] ?? `${prober.node} ${entry?.obstacle.text}`}; try again`)
    checkNew(link.records, address) // the holder may have replied, after a concurrent creation
    if (entry.otherHost !== null) {
      throw refusal(`the host with MAC ${entry.otherHost} uses it; choose an unused address`)
    }
    return nodes
  }

  /** One subnet can stand for separate networks, as behind the NAT of each virtual machine. @returns a warning */
  async #checkSeen(link: ClusterLink, { address, node }: FloatingAddressView,
    reports: readonly NodeReport[]): Promise<string[]> {
    const witness = reports.find(({ addresses, id }) => id !== node?.id && addresses[0]?.obstacle === null)
    if (node === null || witness === undefined) return []
    const { nodes } = await this.#survey.ofNode(link, witness.id, { addresses: [address], probes: 'all' })
    if (nodes[0]?.addresses[0]?.otherHost !== null) return []
    return [`${node.name} holds ${address}, but ${witness.node} gets no response for it; the nodes may not share an `
      + 'Ethernet segment in that subnet, or the network filters addresses that it has not assigned']
  }

  /** Waits for a holder that meets the constraints, if a node can be one. */
  async #settled(link: ClusterLink, address: string, reports: readonly NodeReport[]): Promise<FloatingAddressChanged> {
    const { constraints } = this.get(address)
    const able = nodeFacts(link.records).filter(node =>
      meetsAll(constraints.map(storedConstraint), node)
      && reports.some(({ addresses, id }) => id === node.id && addresses[0]?.obstacle === null)
    ).map(({ id }) => id)
    await this.#until(() => (able.length > 0 ? able : [null]).some(id => id === this.#parts.holder.holderOf(address)))
    const warnings = this.#problemsOf(link, address, reports).map(({ advice, text }) => `${text}; ${advice}`)
    return { ...this.get(address), warnings }
  }

  /** At most for two leases: nodes that have just started wait for one. */
  async #until(holds: () => boolean): Promise<void> {
    const { clock, config, state } = this.#parts
    const timeoutMs = 2 * leaseMs(lifetimeSeconds(config.timers.failureDetectionMultiplier))
    await until(clock, () => holds() || state.link === null, { pollMs: POLL_MS, timeoutMs })
  }

  #problemsOf({ records }: ClusterLink, address: string, reports: readonly NodeReport[]): FloatingProblem[] {
    const { holder } = this.#parts
    return floatingProblems(address, { records, reports, holder: holder.holderOf(address),
      holderImpediments: holder.holderImpedimentsOf(address) })
  }

  #view(address: string, { constraints, createdAt, onPartition, services = [], updatedAt }: FloatingRow,
    ports: Ports): FloatingAddressView {
    const id = this.#parts.holder.holderOf(address)
    return {
      address,
      node: id === null ? null : { id, name: this.#link().records.nodes.get(id)?.name ?? id },
      problems: this.#parts.holder.holderImpedimentsOf(address).map(kind => IMPEDIMENT_TEXTS[kind]),
      constraints: constraints.map(shownConstraint),
      services,
      onPartition: onPartition ?? 'cluster',
      ports: ports.get(address) ?? [],
      createdAt: new Date(createdAt).toISOString(),
      updatedAt: new Date(updatedAt).toISOString(),
    }
  }

  #link(): ClusterLink {
    const { link } = this.#parts.state
    if (link === null) throw notInCluster()
    return link
  }

  #managing(what: string): ClusterLink {
    const link = this.#link()
    link.checkManager(what)
    return link
  }
}

function find({ floating }: ClusterRecords, which: string): [address: string, row: FloatingRow] {
  const address = String(IpAddress.tryParse(which))
  const row = floating.get(address)
  if (row !== undefined) return [address, row]
  throw new NotFoundError(`floating address "${which}" not found; see \`tapmesh address ls\``, { which })
}

function portsByAddress(records: ClusterRecords): Ports {
  const ports = new Map<string | undefined, FloatingAddressView['ports']>(
    [...records.floating.keys()].map(one => [one, []]),
  )
  for (const { spec } of ports.size === 0 ? [] : serviceFacts(records)) {
    for (const { hostIp, protocol, published } of spec.ports)
      ports.get(hostIp)?.push({ service: spec.name, protocol, published })
  }
  for (const all of ports.values()) all.sort((a, b) => a.published - b.published)
  return ports
}

/** In canonical form. @throws UsageError */
function checkedAddress(text: string): string {
  if (Prefix.tryParse(text) !== null) {
    throw new UsageError(`invalid floating address "${text}": specify it without a prefix length`)
  }
  const address = parseIp(text)
  if (!isLinkLocal(address) && !NOT_UNICAST.some(cidr => Prefix.tryParse(cidr)!.contains(address)))
    return String(address)
  throw new UsageError(`invalid floating address "${text}": specify an unused unicast address of the nodes' LAN`)
}

/** As they are stored, each once. @throws UsageError, LimitError */
function checkedConstraints(texts: readonly string[]): string[] {
  if (texts.length > FLOATING_CONSTRAINTS_MAX || texts.some(text =>
    JSON.stringify(text).length > CONSTRAINT_BYTES_MAX
    || Buffer.byteLength(text) > CONSTRAINT_BYTES_MAX
  )) {
    throw new LimitError(
      `a floating address can have ${FLOATING_CONSTRAINTS_MAX} constraints of ${CONSTRAINT_BYTES_MAX} `
        + 'bytes each; give the nodes one label instead',
    )
  }
  const all = texts.map(storedConstraint)
  for (const text of all) {
    if (parseConstraint(text).of !== 'ip') continue
    throw new UsageError(`a floating address cannot have the constraint "${text}"; use node.hostname or a label`)
  }
  return all.filter((one, n) => all.findIndex(other => isSameConstraint(one, other)) === n)
}

/** Sorted, each once. A service need not exist yet. @throws UsageError, LimitError, ConflictError */
function followed(records: ClusterRecords, names: readonly string[]): Pick<FloatingRow, 'services'> {
  const services = [...new Set(names)].sort()
  if (services.length === 0) return {}
  if (services.length > FLOATING_SERVICES_MAX) {
    throw new LimitError(`a floating address can name ${FLOATING_SERVICES_MAX} services; name none to follow all`)
  }
  const invalid = services.find(name => !SERVICE_NAME.test(name))
  if (invalid !== undefined) throw new UsageError(`invalid service name "${invalid}"; see \`tapmesh service ls\``)
  requireFeature(records, 'floatingServices', '--service for a floating address')
  return { services }
}

/** @throws ConflictError if an older node would misread it */
function partitionRule(records: ClusterRecords, onPartition: OnPartition): Pick<FloatingRow, 'onPartition'> {
  if (onPartition === 'cluster') return {}
  requireFeature(records, 'floatingWithoutMajority', '--on-partition continue for a floating address')
  return { onPartition }
}

function checkNew(records: ClusterRecords, address: string): void {
  requireFeature(records, 'floatingAddresses', `floating address ${address}`)
  if (records.floating.has(address)) {
    throw new ConflictError(`floating address ${address} already exists; change it with \`tapmesh address update\``, {
      address,
    })
  }
  const node = [...records.nodes.values()].find(one => allAddressesOf(one).includes(address))
  if (node !== undefined) {
    throw new ConflictError(`cannot create floating address ${address}: it is the address of ${node.name}; `
      + 'choose an unused address', { address })
  }
  if (records.floating.size >= FLOATING_ADDRESSES_MAX) {
    throw new LimitError(
      `limit of ${FLOATING_ADDRESSES_MAX} floating addresses reached; remove some with \`tapmesh address rm\``,
    )
  }
}

function rowWrite(address: string, row: FloatingRow): Write {
  return { table: TABLE_CLUSTER, key: floatingKey(address), value: encodeRow(row) }
}
