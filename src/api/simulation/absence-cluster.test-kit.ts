// A cluster of five hosts, some of which are away for days or months while the others go on. Unlike `!settle`, the step
// `!progress` ends no fault: it requires that the side with a majority of the managers works as it is.
import { writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { messageOf } from '../../base/errors.ts'
import type { Ended } from '../cli/cli.test-kit.ts'
import { journalOf } from './application.test-kit.ts'
import { Calendar, DAY_MS, HOUR_MS } from './calendar.test-kit.ts'
import type { Outcome } from './cluster.test-kit.ts'
import { cutPower, kill, writeBack } from './disk.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { changedAddresses, split } from './network.test-kit.ts'
import { StateCluster, VOLUME } from './state-cluster.test-kit.ts'

/** The content of every secret and config. */
export const VALUE_FILE = 'value.txt'
const VOTERS_MIN = 3
/** For each condition, in simulated time. */
const PROGRESS_MS = 90_000

type Action = readonly [isPossible: boolean, run: () => unknown]

export class AbsenceCluster extends StateCluster {
  /** The side that has passed `!progress` or `!settle`. It is empty after any step that may interrupt its work. */
  working: readonly Host[] = []
  /** Why the last `!progress` failed. */
  stalled: string | null = null
  /** The IDs of all removed nodes. */
  readonly removed = new Set<string>()
  readonly #calendar = new Calendar(this.hosts)
  /** They reach only each other. */
  #isolated: readonly Host[] = []
  /** The last side that has worked, and its voters. */
  #latest: Readonly<{ side: readonly Host[]; voters: readonly string[] }> = { side: [], voters: [] }
  /** By node ID: where it has last seen other nodes, as "ID ADDRESS". */
  readonly #contacts = new Map<string, Set<string>>()
  readonly #notes: string[] = []

  constructor() {
    super(5)
  }

  override async open(): Promise<void> {
    await super.open()
    writeFileSync(this.pathOf(VALUE_FILE), 'value')
    await this.#noteWorking(this.members)
  }

  override async close(): Promise<void> {
    await super.close()
    changedAddresses.clear()
  }

  isManager(host: Host): boolean {
    return this.nodeOf(host)?.role === 'manager'
  }

  isPossible(line: string): boolean {
    return this.#actionOf(line)[0]
  }

  /** @throws if the step is not possible, so that a written history cannot pass by skipping it */
  override async take(line: string): Promise<Outcome> {
    const [isPossible, run] = this.#actionOf(line)
    if (!isPossible) throw new Error(`the step "${line}" is not possible now`)
    const before = this.view
    for (const host of this.hosts) host.isCurrent = false
    const { code = 0, stderr = '', stdout = '' } = await run() as Ended | undefined ?? {}
    return { ...this.parse(line), code, output: [stdout + stderr, ...this.#notes.splice(0)].join('\n'), before }
  }

  /** Removed hosts start too. */
  override async settle(): Promise<void> {
    this.#isolate([])
    for (const host of this.hosts) if (!host.isUp) await host.start()
    await this.#introduce(this.members)
    await super.settle()
    this.stalled = null
    if (this.unsettled === null) await this.#noteWorking(this.members)
  }

  /** Repeats `check` until it finds no fault. @returns the fault that has remained for too long */
  async lastingFault(check: () => Promise<string | null>): Promise<string | null> {
    let fault: string | null = null
    await this.eventually(async () => (fault = await check().catch(messageOf)) === null, PROGRESS_MS)
    return fault
  }

  #actionOf(line: string): Action {
    const { host, words } = this.parse(line)
    const [verb, ...args] = words
    const interrupting = (run: () => unknown) => (): unknown => {
      this.working = []
      return run()
    }
    const fault = (run: () => unknown) =>
      interrupting(() => {
        this.#calendar.noteFault()
        return run()
      })
    const actions: Readonly<Record<string, Action>> = {
      /** SECONDS */
      '!wait': [true, () => delay(1000 * Number(args[0]))],
      /** NUMBER hours|days [lossy] */
      '!pass': [true, interrupting(async () => {
        await this.eventually(() => this.#hasNoticedFaults(), PROGRESS_MS)
        await this.#calendar.pass(Number(args[0]) * (args[1] === 'days' ? DAY_MS : HOUR_MS), args[2] === 'lossy')
        for (const one of this.hosts) writeBack(one)
      })],
      /** SECONDS that its clock gains in a day */
      '!drift': [true, () => void this.#calendar.drifts.set(host, 1000 * Number(args[0]))],
      '!start': [!host.isUp, interrupting(() => host.start())],
      '!stop': [host.isUp, fault(() => host.stop())],
      '!kill': [host.isUp, fault(() => kill(host))],
      '!power-off': [host.isUp, fault(() => cutPower(host))],
      /** HOST…: the others on its side. */
      '!isolate': [true, fault(() => this.#isolate([host, ...args.map(name => this.hostNamed(name))]))],
      '!heal': [this.#isolated.length > 0, interrupting(() => this.#isolate([]))],
      '!new-address': [!host.isUp, () => {
        host.changeAddress()
        changedAddresses.set(host.name, host.address)
        this.#isolate(this.#isolated)
      }],
      /** ROLE */
      '!join': [
        host.isUp && host.id === '' && this.working.some(one => this.#reaches(host, one)),
        () => this.#join(host, args[0]!),
      ],
      '!progress': [this.#majority !== undefined, () => this.#progress(this.#majority!)],
      '!settle': [true, () => this.settle()],
    }
    return actions[verb!] ?? this.#commandOf(host, words)
  }

  /** Only the managers of a side that works get commands, so every command must succeed. */
  #commandOf(host: Host, words: readonly string[]): Action {
    const mayRun = this.working.includes(host) && this.isManager(host)
    const run = (): Promise<Ended> => host.tapmesh(words.map(word => (word === VALUE_FILE ? this.pathOf(word) : word)))
    if (words[0] !== 'node') return [mayRun, run]
    const target = this.hostNamed(words.at(-1)!)
    const isRemoval = words[1] === 'rm'
    const isAllowed = isRemoval ? this.members.length > 2 && journalOf(target, VOLUME).length === 0
      : this.working.includes(target)
    return [mayRun && isAllowed && target !== host && target.id !== '', async () => {
      const ended = await run()
      if (ended.code !== 0) return ended
      if (isRemoval) {
        this.removed.add(target.id)
        target.id = ''
      }
      await this.#progress(this.working.filter(({ id }) => id !== ''))
      return ended
    }]
  }

  async #join(host: Host, role: string): Promise<Ended> {
    // It may not have heard of its removal.
    if (await host.client.cluster() !== null) await host.tapmesh(['leave', '--force'])
    const manager = this.working.find(one => this.isManager(one))!
    const token = await manager.tapmesh(['join-token', '-q', role])
    if (token.code !== 0) return token
    const ended = await host.tapmesh(['join', '--token', token.stdout.trim(), manager.address])
    if (ended.code !== 0) return ended
    host.id = (await host.client.cluster())!.nodeId
    this.#contacts.set(host.id, new Set([`${manager.id} ${manager.address}`]))
    await this.#progress([...this.working, host])
    return ended
  }

  #isolate(side: readonly Host[]): void {
    this.#isolated = side
    split(side.map(({ address }) => address),
      this.hosts.filter(one => !side.includes(one)).map(({ address }) => address))
  }

  #reaches(one: Host, other: Host): boolean {
    return one.isUp && other.isUp && this.#isolated.includes(one) === this.#isolated.includes(other)
  }

  async #hasNoticedFaults(): Promise<boolean> {
    for (const host of this.members.filter(({ isUp }) => isUp)) {
      const up = (await host.client.nodes()).filter(({ status }) => status !== 'Down')
      if (up.some(({ name }) => !this.#reaches(host, this.hostNamed(name)))) return false
    }
    return true
  }

  /** The side that must work. Without voters it is one whose manager has missed nothing, so no changes conflict. */
  get #majority(): Host[] | undefined {
    const { side: latest, voters } = this.#latest
    const managers = this.members.filter(host => this.isManager(host)).map(({ name }) => name)
    return this.members.map(host => this.members.filter(one => this.#reaches(host, one))).find(side =>
      [managers, voters].every(names =>
        names.length < VOTERS_MIN || 2 * side.filter(({ name }) => names.includes(name)).length > names.length
      ) && (voters.length > 0 || side.some(host => this.isManager(host) && latest.includes(host)))
    )
  }

  /** The operator runs `join ADDRESS` only where no node can know the address of another. */
  async #introduce(side: readonly Host[]): Promise<void> {
    const knows = (one: Host, { address, id }: Host): boolean => this.#contacts.get(one.id)!.has(`${id} ${address}`)
    const manager = side.find(host => this.isManager(host))!
    const found = new Set<Host>()
    for (const host of [manager, ...side]) {
      if (found.has(host)) continue
      if (host !== manager) {
        const { stderr, stdout } = await host.tapmesh(['join', manager.address])
        this.#notes.push(`${host.name} joins ${manager.name} again: ${stdout}${stderr}`)
      }
      for (const one of found.add(host)) {
        for (const other of side) if (knows(one, other) || knows(other, one)) found.add(other)
      }
    }
  }

  /** The nodes find each other, each manager accepts a change, and all nodes get these changes. */
  async #progress(side: readonly Host[]): Promise<void> {
    const startMs = performance.now()
    const progress = String(startMs)
    await this.#introduce(side)
    this.stalled = await this.lastingFault(() => this.#membershipFault(side))
    const managers = side.filter(host => this.isManager(host))
    for (const { client, id, name } of managers) {
      this.stalled ??= await this.lastingFault(() =>
        client.updateNode(id, { labelsAdd: { progress } })
          .then(() => null, error => `${name} refuses changes: ${messageOf(error)}`)
      )
    }
    for (const { client, name } of side) {
      this.stalled ??= await this.lastingFault(async () => {
        const changed = (await client.nodes()).filter(({ labels }) => labels['progress'] === progress)
        return changed.length === managers.length ? null : `${name} does not get changes`
      })
    }
    this.#notes.push(`${side.map(({ name }) => name)} after ${Math.round((performance.now() - startMs) / 1000)} s`)
    if (this.stalled === null) await this.#noteWorking(side)
  }

  async #membershipFault(side: readonly Host[]): Promise<string | null> {
    for (const { client, name } of side) {
      this.view = { nodes: await client.nodes(), services: await client.services() }
      const gone = this.view.nodes.find(({ id }) => this.removed.has(id))
      if (gone !== undefined) return `${name} lists the removed ${gone.name}`
      const { voters } = (await client.cluster())!
      for (const other of side) {
        const { address, pendingRole, role, status = 'unknown' } = this.nodeOf(other) ?? {}
        if (status !== 'Ready') return `${other.name} is ${status} on ${name}`
        if (address !== other.address) return `${name} has an old address of ${other.name}`
        if (pendingRole !== undefined) return `${other.name} has the pending role ${pendingRole} on ${name}`
        if (role === 'manager' && voters?.includes(other.name) === false) return `${other.name} is no voter on ${name}`
      }
    }
    return null
  }

  async #noteWorking(side: readonly Host[]): Promise<void> {
    this.working = side
    this.#latest = { side, voters: (await side[0]!.client.cluster())!.voters ?? [] }
    for (const host of side) {
      this.#contacts.set(host.id, new Set((await host.client.nodes()).map(({ address, id }) => `${id} ${address}`)))
      writeBack(host)
    }
  }
}
