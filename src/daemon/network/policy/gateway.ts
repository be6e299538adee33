// Enforces network policies where traffic bypasses the data plane: on the egress interfaces of tasks, and between routed
// pods and their host. The rules stay in the kernel while no daemon runs.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, messageOf } from '../../../base/errors.ts'
import { type Family, IpAddress, parseIpPrefix } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { putLast } from '../../../base/lru.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import { plural } from '../../../base/text.ts'
import { clusterLevel, FEATURES } from '../../../cluster/features/level.ts'
import { matchesTask } from '../../../cluster/policy/select.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { linkByName, setLink } from '../../../kernel/netlink/link.ts'
import { clusterLevels } from '../../store/records/facts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { SetKeeper } from '../fqdn/keeper.ts'
import type { Lookups } from '../fqdn/lookups.ts'
import type { HostFacts } from '../host/facts.ts'
import { prepareDigests } from '../host/nft-changes.ts'
import type { HostFeature, HostPlan } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import { addressesOnHost } from '../networks/plugs.ts'
import type { Needs } from '../parts.ts'
import { hostPrefix } from '../endpoints/destinations.ts'
import type { Connections } from './connections.ts'
import { partyOf } from './connections-reports.ts'
import { GatewayLog, type LoggedConnection } from './gateway-log.ts'
import { Chains, gatewayRules, type GuardedDevice, isEnforced, kernelTestsOf, type LocalPeers, loggedName,
  POLICY_TABLE } from './gateway-rules.ts'
import { deviceOf, followGatewayTasks, type GatewayTask, specsOf } from './gateway-tasks.ts'
import { ownSubnets } from './own-subnets.ts'
import type { NodePolicies } from '../policy-tables/policies.ts'

export type GatewayParts = Needs<'log' | 'state' | 'host'> & Readonly<{
  reconciler: HostReconciler
  policies: NodePolicies
  lookups: Lookups
  /** While it holds the tables of the previous daemon, the policies may be incomplete. */
  publisher: Readonly<{ isHeld: boolean; released: Promise<void> }>
  connections: Pick<Connections, 'addSource' | 'record' | 'lose'>
}>

/** Two for each task that a node can have. */
const EARLIER_ADDRESSES_MAX = 2048
/** A logged connection is normally read within this time. */
const READ_DELAY_MS = 2000
const DEVICES_PER_TURN = 32

export class GatewayPolicy implements HostFeature {
  readonly name = 'policy'
  readonly #parts: GatewayParts
  readonly #log: GatewayLog
  readonly #sets: SetKeeper
  readonly #tasks: ReadonlyMap<string, GatewayTask>
  readonly #once = new LogOnce()
  /** The selected tasks as of the last write, by the addresses on their veth pairs. */
  #taskAt = new Map<string, GatewayTask>()
  /** The same for earlier writes, whose rules log until the next write is complete. */
  readonly #earlierTaskAt = new Map<string, GatewayTask>()
  /** Of the current pass. */
  #devices: readonly GuardedDevice[] = []
  #chains = new Chains()
  #commands: readonly NftCommand[] = []
  /** The rules of the previous daemon stay until this one runs, or a task needs new ones. */
  #isInCharge = false
  /** It may take charge in the middle of a pass. */
  #isPrepared = false
  /** The policies have changed since the last pass that reached them. */
  #isStale = false
  #isPassDue = false
  #phase: 'starting' | 'running' | 'stopped' = 'starting'

  constructor(parts: GatewayParts) {
    const { connections, policies, state } = this.#parts = parts
    this.#log = new GatewayLog(parts, { record: (...args) => this.#record(...args), lose: n => connections.lose(n) })
    this.#sets = new SetKeeper(parts.lookups)
    connections.addSource(() => this.#log.read())
    this.#tasks = followGatewayTasks(state, policies, affectsRules => this.#touch(affectsRules))
    policies.watchIdentities({
      task: id => { if (this.#devices.length > 0 && state.tasks.get(id)?.routed === true) this.#touch() },
      endpoint() {},
    })
    state.networks.watch(() => { if (this.#devices.some(({ pod }) => pod !== undefined)) this.#touch() })
    state.tasks.watch((_, task, before) => {
      if ((task ?? before)?.routed === true && this.#devices.length > 0) this.#touch()
    })
  }

  /** Start it once the stored rows and the tasks are loaded. */
  start(): void {
    const { publisher } = this.#parts
    const begin = (): void => {
      if (this.#phase === 'stopped') return
      this.#phase = 'running'
      this.#takeCharge()
    }
    if (publisher.isHeld) void publisher.released.then(begin)
    else begin()
  }

  async stop(): Promise<void> {
    this.#phase = 'stopped'
    this.#isInCharge = false
    await this.#parts.reconciler.settled()
    this.#log.close()
  }

  /** Resolves when the kernel has the current policies. @throws as changeNft() */
  async apply(): Promise<void> {
    const { policies, reconciler } = this.#parts
    await policies.settled()
    policies.update()
    this.#takeCharge()
    this.#requestPass()
    await reconciler.settled()
    const error = reconciler.errorOf(this.name, 4)
    if (error !== null) throw error
  }

  /** Call it before the task's veth pair is up. @throws ConflictError if the pair must stay down */
  async protect(task: TaskRecord): Promise<void> {
    const { host, policies } = this.#parts
    policies.update()
    const selection = policies.selected.get(task.id) ?? policies.selectionOf(task)
    const device = deviceOf(task)
    // A pod that no policy selects may be the peer of one.
    if (device === null || (selection === null && (task.routed !== true || this.#taskAt.size === 0))) return
    if (this.#phase !== 'running' && (await linkByName(host, device))?.up === true) return // it has its earlier rules
    const failure = await this.apply().then(() => null, messageOf)
    // While the daemon stops, `selected` is frozen and nothing is written.
    const isMissed = !policies.selected.has(task.id) && policies.selectionOf(task) !== null
    const problem = this.#phase === 'stopped' || isMissed ? 'the daemon is stopping' : failure
    if (problem === null || selection === null || !isEnforced(specsOf(selection))) return
    throw new ConflictError(`cannot enforce the network policies of task "${task.name}" on its interface to the host: `
      + problem, { task: task.name })
  }

  async prepare(host: HostFacts): Promise<void> {
    const { lookups, policies, state } = this.#parts
    // With many tasks, planning the rules takes long enough to need its own turn of the event loop.
    if (policies.selected.size > 0) await nextTurn()
    await policies.settled()
    if (!this.#isInCharge) return
    policies.update()
    const tasks = [...this.#tasks.values()]
    this.#devices = tasks.map(({ device }) => device)
    const taskAt = new Map(tasks.flatMap(one => one.addresses.map(address => [address, one])))
    for (const [address, one] of this.#taskAt) {
      if (!taskAt.has(address)) putLast(this.#earlierTaskAt, address, one, EARLIER_ADDRESSES_MAX)
    }
    this.#taskAt = taskAt
    const restricted = tasks.flatMap(one => one.restricted ?? [])
    const tests = kernelTestsOf(host)
    if (!isDeepStrictEqual(tests, this.#chains.tests)) {
      this.#chains = new Chains(tests)
      this.#isStale = true
    }
    if (this.#isStale) await this.#planRules()
    this.#isPrepared = true
    if (this.#devices.length > 0) await Promise.all([this.#log.open(), nextTurn()])
    lookups.prune(id => state.tasks.get(id)?.wayOut != null)
    await this.#sets.prepare(restricted, [...ownSubnets(state), ...host.addresses.map(one => hostPrefix(one.address))])
  }

  /** One table serves both families. */
  plan(_: HostFacts, family: Family): HostPlan {
    if (family === 6 || !this.#isInCharge || !this.#isPrepared) return {}
    if (this.#devices.length === 0) return { obsolete: { tables: [POLICY_TABLE] } }
    const commands = this.#commands
    const why = `enforces network policies on the veth pairs of ${plural(this.#devices.length, 'task')}`
    return { tables: [{ table: POLICY_TABLE, commands, isIncremental: true, cleanup: this.#sets.cleanup(), why }] }
  }

  async applied(): Promise<void> {
    const { host, log, reconciler } = this.#parts
    if (!this.#isInCharge) return
    const error = reconciler.errorOf(this.name, 4)
    if (error === null) {
      this.#once.forget('write')
      if (this.#devices.length === 0) this.#log.close()
      if (this.#isPrepared) await this.#sets.applied()
      if (this.#devices.length > DEVICES_PER_TURN) await nextTurn() // the next pass may follow at once
      return
    }
    // A pass that could not even read the host has left the rules as they were.
    if (!this.#isStale && !reconciler.failures.some(one => one.feature === this.name && one.kind !== undefined)) return
    const closed = this.#devices.filter(one => isEnforced(one.policies))
    if (this.#once.isNew('write', messageOf(error))) {
      log.error({ reason: messageOf(error), closed: closed.length }, 'failed to apply network policies in nftables; the '
        + 'interfaces between selected tasks and the host stay down until a retry succeeds')
    }
    for (const { name } of closed) if (await linkByName(host, name) !== null) await setLink(host, name, { up: false })
  }

  /** For the state at the time of the call. A change during it requests another pass. */
  async #planRules(): Promise<void> {
    const [devices, localPeers] = [this.#devices, this.#localPeers()]
    this.#isStale = false
    for (let at = 0; at < devices.length; at += DEVICES_PER_TURN) {
      await nextTurn()
      this.#chains.add(devices.slice(at, at + DEVICES_PER_TURN), localPeers)
    }
    if (devices.length > DEVICES_PER_TURN) await nextTurn()
    this.#commands = gatewayRules(devices, localPeers, this.#chains)
    await prepareDigests(this.#commands)
  }

  #takeCharge(): void {
    if (this.#isInCharge || this.#phase === 'stopped') return
    this.#isInCharge = true
    this.#touch()
  }

  #touch(affectsRules = true): void {
    this.#isStale ||= affectsRules
    if (this.#isPassDue) return
    const { policies } = this.#parts
    this.#isPassDue = true
    // A pass would only wait for the backlog, and hold up the other features.
    if (policies.hasBacklog) void policies.settled().then(() => this.#requestPass())
    else this.#requestPass()
  }

  #requestPass(): void {
    if (this.#isPassDue && this.#isInCharge) this.#parts.reconciler.request()
    this.#isPassDue = false
  }

  /** Other tasks reach a pod through its TAP. */
  #localPeers(): LocalPeers {
    const { policies, state } = this.#parts
    const pods = state.tasks.list().filter(({ routed }) => routed === true)
      .map(task => ({ identity: policies.identities.ofTask(task),
        cidrs: (this.#tasks.get(task.id)?.addresses ?? addressesOnHost(state, task)).map(hostPrefix) }))
    return (selector, networkId) => {
      const network = state.networks.get(networkId)
      const { labels = [], service, stack } = selector
      const isWhole = network !== undefined && selector.network === network.name
        && service === undefined && stack === undefined && labels.length === 0
      return [...isWhole ? [network.subnet, network.subnet6 ?? []].flat() : [],
        ...pods.filter(({ identity }) => matchesTask(selector, identity)).flatMap(({ cidrs }) => cidrs)]
    }
  }

  /** `policy suggest` turns the name into an fqdn= peer, so there is none unless such a peer would have matched. */
  #dnsNameOf(task: TaskRecord, address: string): string | null {
    const { lookups, state: { link } } = this.#parts
    const name = lookups.nameOf(task.id, address, READ_DELAY_MS)
    return name !== null && link !== null && clusterLevel(clusterLevels(link.records)) >= FEATURES.fqdn ? name : null
  }

  #record({ task: address, peer, ...connection }: LoggedConnection, count: number): void {
    const { connections, policies, state } = this.#parts
    const { selection, task } = this.#taskAt.get(address) ?? this.#earlierTaskAt.get(address) ?? {}
    if (task === undefined || selection === undefined) return
    const peerAddress = IpAddress.tryParse(peer)!
    const own = task.routed === true ? state.networks.get(task.endpoints[0]?.network ?? '') : undefined
    const isInside = [own?.subnet, own?.subnet6].some(subnet => subnet && parseIpPrefix(subnet).contains(peerAddress))
    const known = isInside ? policies.peerAt(own!.id, peerAddress) : null
    const dnsName = connection.direction === 'egress' ? this.#dnsNameOf(task, peer) : null
    connections.record({
      ...connection, count, network: isInside ? own!.name : null,
      allowedBy: specsOf(selection).find(({ name }) => loggedName(name) === connection.allowedBy)?.name
        ?? connection.allowedBy,
      target: partyOf({ name: task.name, identity: selection.identity }),
      peer: { ...partyOf(known, peer), ...dnsName !== null && { dnsName } },
      policies: selection[connection.direction]?.policies.map(({ spec }) => spec.name) ?? [],
    })
  }
}
