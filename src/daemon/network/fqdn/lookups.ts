// Records the outside addresses that tasks resolve, and puts those that an fqdn= rule allows into its sets. The daemon
// and the standby both run it, and share a journal, so it depends on neither the store nor the control plane.
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { familyOf, IpAddress, Prefix } from '../../../base/ip.ts'
import { addressesIn, type Resolved } from '../../../cluster/dns/addresses.ts'
import { patternsMatching } from '../../../cluster/policy/fqdn.ts'
import { openDestinations } from '../../../kernel/firewall/conntrack.ts'
import { type NftSets, openNftSets } from '../../../kernel/firewall/nft-sets.ts'
import { Journal } from './journal.ts'
import { isNeverOutside } from './never-outside.ts'
import { Pacer } from './pacer.ts'
import { elementKey, POLICY_TABLE_NAME, setsOf } from './sets.ts'
import { type Lookup, LookupTable } from './table.ts'

/** Pairs of a name and an address. */
export const TASK_LOOKUPS_MAX = 1024
export const NODE_LOOKUPS_MAX = 32_768
/** The share of a task's lookups that is evicted at a limit. */
const EVICTED_SHARE = 1 / 4
/** Evictions within this time share one dump of the conntrack table. */
const OPEN_REUSE_MS = 10_000

/** A task whose egress a policy restricts, with its egress interface and the IDs of its groups of names. */
export type Grantee = Readonly<{ device: string; addresses: readonly string[]; groups: readonly string[] }>

export type Grants = Readonly<{
  tasks: Readonly<Record<string, Grantee>>
  /** The patterns of each group. */
  groups: Readonly<Record<string, readonly string[]>>
  /** The CIDRs of the node and its networks, which no name opens. */
  inside: readonly string[]
}>

/** `graceMs`: how long after its TTL an address is still allowed. */
export type LookupSettings = Readonly<{ path: string; graceMs: number }>

export type LookupKernel = Readonly<{
  sets: NftSets
  openDestinations: typeof openDestinations
  /** Monotonic, and the same in every process. */
  nowMs(): number
  pause(ms: number): Promise<void>
}>

/** Neighboring releases read each other's entries, and ignore unknown kinds. */
type Entry = Readonly<{ grants?: Grants; lookup?: Lookup; ended?: string }>
type Open = Readonly<{ atMs: number; bySource: ReadonlyMap<string, ReadonlySet<string>> }>

export class Lookups {
  readonly settings: LookupSettings
  readonly sets: NftSets
  readonly counts = { fqdn_evicted: 0, fqdn_failed: 0 }
  /** Whether the lookups of tasks that no policy selects are wanted too. */
  isWatched = (): boolean => false
  readonly #kernel: LookupKernel
  readonly #onError: (error: unknown) => void
  readonly #journal: Journal<Entry>
  readonly #table = new LookupTable()
  readonly #pacer = new Pacer()
  /** What this process has put into the sets. Another one may have been killed before it did. */
  readonly #written = new WeakSet<Lookup>()
  #grants: Grants = { tasks: {}, groups: {}, inside: [] }
  #isJournaled = false
  #groupsByPattern = new Map<string, string[]>()
  #inside: readonly Prefix[] = []
  #open: Open = { atMs: -Infinity, bySource: new Map() }
  #readingOpen: Promise<void> | null = null

  constructor(settings: LookupSettings, onError: (error: unknown) => void, kernel = systemKernel()) {
    this.settings = settings
    this.sets = kernel.sets
    this.#kernel = kernel
    this.#onError = onError
    this.#journal = new Journal<Entry>(settings.path,
      () => [{ grants: this.#grants }, ...this.#all().map(lookup => ({ lookup }))])
    this.#adopt(this.#grants)
    this.#catchUp(true)
  }

  get grants(): Grants {
    return this.#grants
  }

  /** Call it before the task gets the response. It never rejects. */
  async learn(task: string, response: Buffer): Promise<void> {
    if (this.#grants.tasks[task] === undefined && !this.isWatched()) return
    const resolved = addressesIn(response)
    if (resolved.length === 0) return
    const delayMs = resolved.some(one => this.#changesSets(task, one)) ? this.#pacer.delayMs(task, this.#kernel.nowMs())
      : 0
    if (delayMs > 0) await this.#kernel.pause(delayMs)
    this.#catchUp()
    for (let full = this.#fullTask(task); full !== null; full = this.#fullTask(task)) {
      if (this.#grants.tasks[full] !== undefined && this.#kernel.nowMs() - this.#open.atMs > OPEN_REUSE_MS) {
        await (this.#readingOpen ??= this.#readOpen().finally(() => {
          this.#readingOpen = null
        }))
        this.#catchUp()
      }
      if (full === this.#fullTask(task)) this.#evict(full)
    }
    this.#change(task,
      resolved.filter(one => this.#isOutside(one.address)).flatMap(one => this.#renewal(task, one) ?? []))
  }

  /** The name that the task last resolved to this address. @param expiredMs ignores one that expired longer ago */
  nameOf(task: string, address: string, expiredMs = Infinity): string | null {
    this.#catchUp()
    const lookup = this.#table.latest(task, address)
    return lookup === undefined || this.#kernel.nowMs() - lookup.untilMs > expiredMs ? null : lookup.name
  }

  /** The names by which a new connection of the task to this address can match. */
  currentNames(task: string, address: string): string[] {
    this.#catchUp()
    return this.#table.at(task, address).filter(one => one.untilMs > this.#kernel.nowMs()).map(one => one.name)
  }

  /** Removes the elements that are no longer granted. fill() adds those of earlier lookups. */
  setGrants(grants: Grants): void {
    this.#catchUp()
    const before = this.#grants
    if (isDeepStrictEqual(grants, before)) return
    for (const [task, { groups }] of Object.entries(before.tasks)) {
      // The sets of a group without tasks are deleted as a whole.
      const left = groups.filter(id => id in grants.groups && grants.tasks[task]?.groups.includes(id) !== true)
      if (left.length > 0) this.#attempt(() => this.#write(task, this.#table.of(task), left, true))
    }
    const wasJournaled = this.#isJournaled
    this.#adopt(grants)
    if (wasJournaled && !this.#isJournaled) this.#attempt(() => this.#journal.remove())
    this.#append([{ grants }])
    if (isDeepStrictEqual(grants.inside, before.inside)) return
    for (const task of this.#table.tasks()) {
      this.#remove(task, this.#table.of(task).filter(one => !this.#isOutside(IpAddress.tryParse(one.address)!)))
    }
  }

  /** Puts all lookups of a task into the sets of these groups. @returns false if a set is missing @throws KernelError */
  fill(task: string, groups: readonly string[]): boolean {
    this.#catchUp()
    return this.#write(task, this.#table.of(task), groups)
  }

  /** Forgets the tasks that have neither a grant nor an egress interface. */
  prune(hasEgress: (task: string) => boolean): void {
    this.#catchUp()
    const tasks = this.#table.tasks().filter(task => this.#grants.tasks[task] === undefined && !hasEgress(task))
    for (const task of tasks) {
      this.#table.end(task)
      this.#pacer.end(task)
    }
    this.#append(tasks.map(ended => ({ ended })))
  }

  close(): void {
    this.#journal.close()
    this.sets.close()
  }

  #changesSets(task: string, resolved: Resolved): boolean {
    return this.#groupsOf(resolved.name).some(group => this.#grants.tasks[task]?.groups.includes(group))
      && !this.#written.has(this.#lookupOf(task, resolved)) && this.#isOutside(resolved.address)
  }

  /** null: the sets already allow the address for long enough. */
  #renewal(task: string, resolved: Resolved): Lookup | null {
    const lookup = this.#lookupOf(task, resolved)
    this.#table.put(lookup)
    return this.#written.has(lookup) ? null : lookup
  }

  #lookupOf(task: string, { address, name, ttlSeconds }: Resolved): Lookup {
    const { graceMs } = this.settings
    const key = { task, address: String(address), name }
    const known = this.#table.find(key)
    const neededMs = this.#kernel.nowMs() + ttlSeconds * 1000 + graceMs
    // With the extra time, most repeated lookups change nothing.
    return known !== undefined && known.untilMs >= neededMs ? known
      : { ...key, untilMs: neededMs + graceMs / 2 }
  }

  #remove(task: string, lookups: readonly Lookup[]): void {
    const removals = lookups.map(lookup => ({ ...lookup, untilMs: 0 }))
    for (const removal of removals) this.#table.put(removal)
    this.#change(task, removals)
  }

  /** Passes changes of the table on. A set that is missing is filled before any rule refers to it. */
  #change(task: string, lookups: readonly Lookup[]): void {
    this.#append(lookups.map(lookup => ({ lookup })))
    this.#attempt(() => {
      if (!this.#write(task, lookups, this.#grants.tasks[task]?.groups ?? [])) return
      for (const lookup of lookups) this.#written.add(lookup)
    })
  }

  /** Updates the elements that depend on these lookups. @returns false if a set is missing */
  #write(task: string, lookups: readonly Lookup[], groups: readonly string[], isRevoked = false): boolean {
    const nowMs = this.#kernel.nowMs()
    const pairs = lookups.flatMap(({ address, name }) =>
      this.#groupsOf(name).filter(group => groups.includes(group)).map(group => ({ address, group }))
    )
    return [...Map.groupBy(pairs, pair => pair.group)].flatMap(([group, all]) => {
      const elements = [...new Set(all.map(pair => pair.address))].map(address => {
        const names = isRevoked ? []
          : this.#table.at(task, address).filter(one => this.#groupsOf(one.name).includes(group))
        return {
          key: elementKey(this.#grants.tasks[task]!.device, address),
          family: familyOf(address),
          timeoutsMs: { open: names.length > 0 ? Infinity : 0,
            new: Math.max(0, ...names.map(one => one.untilMs - nowMs)) },
        }
      })
      return setsOf(group).map(({ family, kind, name }) =>
        this.sets.put(name,
          elements.filter(one => one.family === family).map(({ key, timeoutsMs }) => ({ key,
            timeoutMs: timeoutsMs[kind] })
          ))
      )
    }).every(Boolean)
  }

  /** The task that has to make room before `task` gets more lookups. */
  #fullTask(task: string): string | null {
    const table = this.#table
    if (table.sizeOf(task) >= TASK_LOOKUPS_MAX) return task
    return table.size < NODE_LOOKUPS_MAX ? null
      : table.tasks().reduce((a, b) => table.sizeOf(b) > table.sizeOf(a) ? b : a)
  }

  /** Allowed addresses that are still needed go last, and among them those with an open connection. */
  #evict(task: string): void {
    const { addresses = [], groups = [] } = this.#grants.tasks[task] ?? {}
    const { atMs, bySource } = this.#open
    const ranked = this.#table.of(task).map(lookup => {
      const isOpen = addresses.some(source => bySource.get(source)?.has(lookup.address))
      const isNeeded = (isOpen || lookup.untilMs > atMs) && this.#groupsOf(lookup.name).some(id => groups.includes(id))
      return { lookup, isNeeded, rank: 2 * Number(isNeeded) + Number(isOpen) }
    }).sort((a, b) => a.rank - b.rank || a.lookup.untilMs - b.lookup.untilMs)
    const share = ranked.slice(0, Math.ceil(ranked.length * EVICTED_SHARE))
    const evicted = share.filter(one => one.rank === share[0]!.rank)
    this.counts.fqdn_evicted += evicted.filter(one => one.isNeeded).length
    this.#remove(task, evicted.map(one => one.lookup))
  }

  async #readOpen(): Promise<void> {
    const atMs = this.#kernel.nowMs()
    const sources = Object.values(this.#grants.tasks).flatMap(task => task.addresses)
    const bySource = await this.#kernel.openDestinations(sources).catch(error => {
      this.#failed(error)
      return this.#open.bySource
    })
    this.#open = { atMs, bySource }
  }

  #adopt(grants: Grants): void {
    this.#grants = grants
    this.#isJournaled = Object.keys(grants.tasks).length > 0
    this.#inside = grants.inside.flatMap(cidr => Prefix.tryParse(cidr) ?? [])
    const index = this.#groupsByPattern = new Map<string, string[]>()
    for (const [group, patterns] of Object.entries(grants.groups)) {
      for (const pattern of patterns) index.set(pattern, [...index.get(pattern) ?? [], group])
    }
  }

  /** Applies what other processes have recorded. */
  #catchUp(isFirst = false): void {
    if (!this.#isJournaled && !isFirst) return
    this.#attempt(() => {
      const entries = this.#journal.read()
      const grants = entries.findLast(entry => entry.grants !== undefined)?.grants
      if (grants !== undefined) this.#adopt(grants)
      for (const { ended, lookup } of entries) {
        if (ended !== undefined) this.#table.end(ended)
        if (lookup !== undefined && lookup.untilMs !== this.#table.find(lookup)?.untilMs) this.#table.put(lookup)
      }
    })
  }

  #append(entries: readonly Entry[]): void {
    if (!this.#isJournaled || entries.length === 0) return
    this.#attempt(() => this.#journal.append(entries))
    this.#catchUp() // or these entries could later override a change that failed to be appended
  }

  #all(): Lookup[] {
    return this.#table.tasks().flatMap(task => this.#table.of(task))
  }

  #groupsOf(name: string): string[] {
    return patternsMatching(name).flatMap(pattern => this.#groupsByPattern.get(pattern) ?? [])
  }

  #isOutside(address: IpAddress): boolean {
    return !isNeverOutside(address) && !this.#inside.some(prefix => prefix.contains(address))
  }

  #attempt(work: () => unknown): void {
    try {
      work()
    } catch (error) {
      this.#failed(error)
    }
  }

  #failed(error: unknown): void {
    this.counts.fqdn_failed += 1
    this.#onError(error)
  }
}

function systemKernel(): LookupKernel {
  return { sets: openNftSets(POLICY_TABLE_NAME), openDestinations, pause,
    nowMs: () => Number(process.hrtime.bigint() / 1_000_000n) }
}
