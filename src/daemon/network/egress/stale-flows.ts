// Deletes the host's conntrack entries that would misdirect traffic. NAT rules apply only to the first packet of a flow,
// and a peer that keeps sending keeps its entry alive.
//
// Each pass reads the whole table, so it serves all tasks that have stopped since the previous one.
import { type IpAddress, parseIp, parsePrefix, Prefix } from '../../../base/ip.ts'
import type { Loop } from '../../../base/loop.ts'
import { Turns } from '../../../base/turns.ts'
import type { Index } from '../../../base/watched-map.ts'
import { deleteFlows, type Flow, type Tuple } from '../../../kernel/firewall/conntrack.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import type { BoundPort } from '../../store/container-record.ts'
import type { PlugRecord, TaskRecord } from '../../store/state.ts'
import type { HostAddress } from '../host/facts.ts'
import { isOwnDevice } from '../host/names.ts'
import type { Needs } from '../parts.ts'
import { addressesOnHost } from '../networks/plugs.ts'

type Parts =
  & Needs<'clock' | 'loops' | 'modules' | 'state'>
  & Readonly<{ reconciler: Readonly<{ settled(): Promise<void> }>; hostAddresses: () => readonly HostAddress[] }>

export type ServicePort = Pick<BoundPort, 'protocol' | 'published'>

/** The pause after a pass is this long, or PAUSE_FACTOR times as long as the pass, unless a task waits for the next. */
export const PAUSE_MS_MIN = 1000
const PAUSE_FACTOR = 10
/** While passes fail, only so many of the newest addresses and ports wait for the next one. */
export const RETRIED_MAX = 1024
const LOOPBACK = parsePrefix('127.0.0.0/8')

export class StaleFlows {
  readonly #parts: Parts
  /** Addresses that tasks have released. They are stored, so that the next daemon finishes the work. */
  readonly #freed: Set<string>
  /** Ports that may have flows from before their rules, by the egress interface of that run of the container. */
  readonly #publishing = new Map<PlugRecord, readonly BoundPort[]>()
  /** Published ports of services that may have flows from before their rules. */
  readonly #steered = new Set<ServicePort>()
  readonly #usersOf: Index<TaskRecord>
  readonly #turns = new Turns(1)
  readonly #loop: Loop
  #phase: 'created' | 'running' | 'stopped' = 'created'
  #pausedUntilMs = 0

  constructor(parts: Parts) {
    this.#parts = parts
    this.#freed = new Set(parts.state.wayOut?.freedAddresses)
    this.#usersOf = parts.state.tasks.index(({ wayOut }) => wayOut?.address ?? null)
    this.#loop = parts.loops.add({ what: 'delete stale conntrack entries', severity: 'warning' },
      () => this.#turns.run(() => this.#passUnlessPaused()))
    parts.state.tasks.watch((_, after, before) => this.#notice(after, before))
  }

  /** Call it when the rules of the adopted tasks are in place. */
  start(): void {
    if (this.#phase === 'created') this.#phase = 'running'
    this.#schedule()
  }

  stop(): void {
    this.#phase = 'stopped'
    this.#loop.stop()
  }

  /**
   * Call it before the task can send. Later, its own entries could not be distinguished from those of the last owner.
   */
  async clearFor(task: TaskRecord): Promise<void> {
    // TCP retransmits, so its ports can wait for the next pass.
    const isNeeded = (): boolean =>
      (!task.complete && task.wayOut !== null
        && this.#publishing.get(task.wayOut)?.some(({ protocol }) => protocol === 'udp') === true)
      || (this.#freed.size > 0 && addressesOnHost(this.#parts.state, task).some(address => this.#freed.has(address)))
    if (!isNeeded()) return
    await this.#turns.run(async () => {
      try {
        if (isNeeded()) await this.#pass()
      } catch (error) {
        // The task starts nevertheless, so a retry would delete its own entries.
        for (const address of addressesOnHost(this.#parts.state, task)) this.#freed.delete(address)
        this.#save()
        this.#loop.fail(error)
      }
    })
  }

  /** Call it when the host has started to route these ports to the ingress device. */
  notePublished(ports: readonly ServicePort[]): void {
    if (this.#parts.state.wayOut === null) return
    for (const port of ports) this.#steered.add(port)
    this.#schedule()
  }

  #notice(after: TaskRecord | undefined, before: TaskRecord | undefined): void {
    if (after?.wayOut === before?.wayOut && after?.endpoints === before?.endpoints) return
    if (after?.boundPorts !== undefined && after.wayOut !== null && before?.wayOut == null) {
      this.#publishing.set(after.wayOut, after.boundPorts)
    }
    if (before !== undefined) {
      const kept = after === undefined ? [] : addressesOnHost(this.#parts.state, after)
      for (const address of addressesOnHost(this.#parts.state, before))
        if (!kept.includes(address)) this.#freed.add(address)
      this.#save()
    }
    this.#schedule()
  }

  #save(): void {
    const { state } = this.#parts
    if (state.wayOut === null) return
    state.set({ wayOut: { ...state.wayOut, freedAddresses: this.#freed.size === 0 ? undefined : [...this.#freed] } })
  }

  #schedule(): void {
    if (this.#phase !== 'running' || this.#freed.size + this.#publishing.size + this.#steered.size === 0) return
    this.#loop.request(Math.max(0, this.#pausedUntilMs - this.#parts.clock.nowMs()))
  }

  /** Another pass may have started a pause since this one was requested. */
  async #passUnlessPaused(): Promise<void> {
    if (this.#parts.clock.nowMs() < this.#pausedUntilMs) this.#schedule()
    else await this.#pass()
  }

  async #pass(): Promise<void> {
    const { clock, modules, reconciler } = this.#parts
    const [freed, publishing, steered] = [[...this.#freed], [...this.#publishing], [...this.#steered]]
    if (freed.length + publishing.length + steered.length === 0) return
    await reconciler.settled() // or the old rules would create the same entries again
    const beganMs = clock.nowMs()
    try {
      const tests = [this.#testOfAddresses(freed), this.#testOfPorts(publishing.flatMap(([, ports]) => ports)),
        this.#testOfSteered(steered)]
      await deleteFlows(flow => this.#phase !== 'stopped' && tests.some(isStale => isStale(flow)))
    } catch (error) {
      for (const work of [this.#freed, this.#publishing, this.#steered]) keepNewest(work, RETRIED_MAX)
      // A missing module is reported by itself, and no retry helps.
      if (!modules.missing.has('conntrack')) throw error
    }
    if (this.#phase === 'stopped') return
    for (const address of freed) this.#freed.delete(address)
    for (const [plug] of publishing) this.#publishing.delete(plug)
    for (const port of steered) this.#steered.delete(port)
    this.#save()
    this.#pausedUntilMs = clock.nowMs() + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (clock.nowMs() - beganMs))
    this.#schedule()
  }

  /** The two sources are the real ends of a flow, whatever NAT it has. */
  #testOfAddresses(freed: readonly string[]): (flow: Flow) => boolean {
    // While no daemon ran, another program such as Docker may have taken the subnet.
    const foreign = foreignSubnets(this.#parts.hostAddresses())
    const values = new Set(freed.map(parseIp).filter(address => !foreign.some(subnet => subnet.contains(address)))
      .map(({ value }) => value))
    return ({ original, reply }) => values.has(original.source.value) || values.has(reply.source.value)
  }

  /**
   * A task's flow to its own host is masqueraded only if the port was published at its first packet. Otherwise a backend
   * that sees the client's address replies through its own egress interface, which drops the reply.
   */
  #testOfSteered(steered: readonly ServicePort[]): (flow: Flow) => boolean {
    const { hostAddresses, state } = this.#parts
    if (steered.length === 0) return () => false
    const ports = Map.groupBy(steered, ({ published }) => published)
    const own = new Set(hostAddresses().map(({ address }) => address))
    const clients = new Set(state.tasks.list().filter(({ wayOut }) => wayOut !== null)
      .flatMap(task => addressesOnHost(this.#parts.state, task)).map(address => parseIp(address).value))
    return ({ hasReply, original: { destination, destinationPort: published, source }, protocol, reply }) =>
      (protocol === PROTOCOL_UDP || (protocol === PROTOCOL_TCP && !hasReply))
      && ports.get(published)?.some(port => port.protocol === (protocol === PROTOCOL_UDP ? 'udp' : 'tcp')) === true
      && clients.has(source.value) && reply.destination.value === source.value && own.has(String(destination))
  }

  /**
   * A flow is stale if its packets to a published port end at the host, or at an address that no task has. A TCP
   * connection with replies is not: a program of the host may still serve it after closing its listener.
   */
  #testOfPorts(bound: readonly BoundPort[]): (flow: Flow) => boolean {
    const { hostAddresses, state } = this.#parts
    if (bound.length === 0) return () => false
    const ports = Map.groupBy(bound, ({ published }) => published)
    const own = new Set(hostAddresses().map(({ address }) => address))
    const subnets = [state.wayOut!, ...state.networks.list().filter(({ bridge }) => bridge)].map(one =>
      parsePrefix(one.subnet)
    )
    const isLocal = (address: IpAddress): boolean => LOOPBACK.contains(address) || own.has(String(address))
    const isUnused = (address: IpAddress): boolean =>
      subnets.some(subnet => subnet.contains(address)) && this.#usersOf(String(address)).size === 0
    const isLost = (protocol: BoundPort['protocol'], to: Tuple, receiver: IpAddress): boolean => {
      const isPublished = ({ hostIp = '0.0.0.0', ...port }: BoundPort): boolean =>
        port.protocol === protocol
        && (hostIp === '0.0.0.0' ? isLocal(to.destination) : hostIp === String(to.destination))
      return receiver.family === 4 && ports.get(to.destinationPort)?.some(isPublished) === true
        && (isLocal(receiver) || isUnused(receiver))
    }
    return ({ hasReply, original, protocol, reply }) =>
      protocol === PROTOCOL_UDP
        ? isLost('udp', original, reply.source) || isLost('udp', reply, original.source)
        : protocol === PROTOCOL_TCP && !hasReply && isLost('tcp', original, reply.source)
  }
}

/** Those in which the host has an address that tapmesh did not give it. */
export function foreignSubnets(addresses: readonly HostAddress[]): Prefix[] {
  return addresses.filter(({ device }) => !isOwnDevice(device))
    .flatMap(({ address, prefix }) => Prefix.tryParse(`${address}/${prefix}`) ?? [])
}

function keepNewest(all: Set<unknown> | Map<unknown, unknown>, count: number): void {
  for (const key of [...all.keys()].slice(0, -count)) all.delete(key)
}
