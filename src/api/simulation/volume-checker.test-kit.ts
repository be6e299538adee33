// What a user may expect of volumes. It judges only by the commands, their output, the lists of nodes and services, and
// the files that tasks find. While several slots mount a volume of one name, no copy is the newest.
import { type FakeProcess, startListeners } from '../../daemon/fake-kernel/processes.test-kit.ts'
import type { ServiceView } from '../client.ts'
import { journalOf, runApplication, type Start, volumesOf } from './application.test-kit.ts'
import type { Cluster, Outcome } from './cluster.test-kit.ts'
import { accepts, fits } from './constraints.test-kit.ts'
import type { Checker } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'

const SERVICE_CHANGE = /^(?:service (?:create|update|rollback)|stack deploy) /
const NODE_CHANGE = /^(?:node (?:update|promote|demote) |init --force-new-cluster)/

/** This warning implies that the slot keeps its newest data. */
const OFFERS_OTHER_COPY = /to use the copy on .* instead/

/** The newest data of a volume. */
type Newest = {
  readonly host: Host
  readonly entry: string
  /** A command has announced that its slot continues without it. */
  isGivenUp: boolean
  /** A change of its service has named the volume, which allows an older copy but not an empty one. */
  mayGoBack: boolean
}
type Slot = Readonly<{ service: ServiceView; name: string; volumes: readonly string[] }>

const names = (text: string, name: string): boolean => text.split(/[^\w-]+/).includes(name)

/** With `least`, a service that is scaled to 0 has that many. */
function slotsOf(service: ServiceView, least = 0): Slot[] {
  const sources = (service.spec.mounts ?? []).flatMap(({ source }) => source ?? [])
  const length = Math.max(least, service.spec.replicas ?? 0)
  return (service.slots ?? Array.from({ length }, (_, n) => n + 1)).map(slot => ({
    service,
    name: `${service.name}.${slot}`,
    volumes: sources.map(source => source.replace('{{.Task.Slot}}', String(slot))),
  }))
}

export class VolumeChecker implements Checker {
  readonly #cluster: Cluster
  /** By volume. */
  readonly #newest = new Map<string, Newest>()
  /** The last entry of each copy, by host and volume. */
  readonly #copies = new Map<string, Start>()
  /** The copies that were lost with a disk, by host and volume, until a command gives them up. */
  readonly #lost = new Set<string>()
  /** The copies that a slot has left, as a command had announced; by host and volume. */
  readonly #givenUp = new Set<string>()
  /** The tasks that have started on such a copy while no node was up that could have informed theirs. */
  readonly #uninformed = new Map<FakeProcess, Host>()
  /** The lost volumes that `doctor` has reported. */
  readonly #diagnosed = new Set<string>()
  /** They are judged after the step, when its output is known. */
  readonly #starts: Start[] = []
  /** The slots that were in violation after the previous step. They are not waited for again. */
  #waiting: readonly string[] = []
  readonly #onStart = (task: FakeProcess): void => {
    const host = this.#cluster.hosts.find(one => one.owns(task))
    if (host === undefined) return
    this.#starts.push(...runApplication(host, task))
    const isAlone = !host.isCurrent && this.#cluster.informed.length === 0
    if (isAlone && volumesOf(task).some(volume => this.#givenUp.has(`${host.name} ${volume}`))) {
      this.#uninformed.set(task, host)
    }
  }

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    startListeners.add(this.#onStart)
  }

  close(): void {
    startListeners.delete(this.#onStart)
  }

  async check(outcome: Outcome, note: (line: string) => void): Promise<string[]> {
    for (const [volume, newest] of this.#newest) {
      newest.isGivenUp ||= this.#givesUp(outcome, volume, newest)
      newest.mayGoBack ||= SERVICE_CHANGE.test(outcome.words.join(' '))
        && outcome.output.split('\n').some(line => names(line, volume) && !OFFERS_OTHER_COPY.test(line))
    }
    this.#followSharing()
    const violations = [...this.#checkCopies(outcome), ...this.#checkAnnouncement(outcome)]
    let waiting: string[] = []
    await this.#cluster.eventually(async () => {
      violations.push(...this.#starts.splice(0).flatMap(start => this.#checkStart(start, note)))
      if (waiting.length > 0) await this.#cluster.observe()
      waiting = (await Promise.all(this.#slots().map(slot => this.#checkSlot(slot)))).flat()
      waiting.push(...this.#checkUninformed())
      return waiting.every(one => this.#waiting.includes(one)) && this.#starts.length === 0
    })
    this.#waiting = waiting
    this.#expirePermissions()
    return [...violations, ...waiting]
  }

  #slots(least = 0): Slot[] {
    return this.#cluster.view.services.flatMap(service => slotsOf(service, least))
  }

  #isShared(volume: string): boolean {
    return this.#slots().filter(({ volumes }) => volumes.includes(volume)).length > 1
  }

  /** After scaling down, the copy of the slot that stays is the newest. */
  #followSharing(): void {
    for (const volume of new Set(this.#slots().flatMap(({ volumes }) => volumes))) {
      if (this.#isShared(volume)) this.#newest.delete(volume)
      if (this.#isShared(volume) || this.#newest.has(volume)) continue
      const writers = this.#cluster.hosts.filter(host => host.processes.some(task => volumesOf(task).includes(volume)))
      const start = writers.length === 1 ? this.#copies.get(`${writers[0]!.name} ${volume}`) : undefined
      if (start !== undefined) {
        this.#newest.set(volume, { host: start.host, entry: start.entry, isGivenUp: false, mayGoBack: false })
      }
    }
  }

  #givesUp(outcome: Outcome, volume: string, { host }: Newest): boolean {
    const { output, words } = outcome
    const command = words.join(' ')
    if (SERVICE_CHANGE.test(command)) {
      return output.split('\n').some(line => /warning.*without its data/.test(line) && names(line, volume))
    }
    const isRemoved = command.startsWith('node rm ') ? words.includes(host.name)
      : words[0] === 'leave' && outcome.host === host
    return isRemoved ? outcome.code === 0 && names(output, volume) : this.#deletes(outcome, host, volume)
  }

  #deletes({ code, host, output, words }: Outcome, from: Host, volume: string): boolean {
    return host === from && code === 0 && /^(?:volume (?:rm|prune)|system prune) /.test(words.join(' '))
      && names(output, volume)
  }

  /** No data disappears, not even that of an older copy. */
  *#checkCopies(outcome: Outcome): Iterable<string> {
    for (const key of this.#lost) {
      const [name, volume] = key.split(' ')
      if (this.#deletes(outcome, this.#cluster.hostNamed(name!), volume!)) this.#lost.delete(key)
    }
    for (const [key, { entry, host, volume }] of this.#copies) {
      if (journalOf(host, volume).includes(entry)) continue
      this.#copies.delete(key)
      if (outcome.words[0] === '!new-disk' && outcome.host === host) {
        this.#lost.add(key)
        continue
      }
      const user = this.#slots(1).find(({ volumes }) => volumes.includes(volume))
      if (!this.#deletes(outcome, host, volume)) yield `data lost: ${volume} on ${host.name} is gone`
      else if (outcome.words[1] === 'prune' && user !== undefined && this.#cluster.nodeOf(host) !== undefined) {
        yield `pruned in use: ${volume} on ${host.name} was deleted, although ${user.service.name} mounts it`
      }
    }
  }

  /** A change of a node that makes a slot wait names the service and the volume. */
  *#checkAnnouncement({ before, code, output, words }: Outcome): Iterable<string> {
    if (code !== 0 || !NODE_CHANGE.test(words.join(' '))) return
    for (const { service, volumes } of this.#slots()) {
      for (const volume of volumes) {
        const newest = this.#newest.get(volume)
        if (newest === undefined || newest.isGivenUp) continue
        const [was, is] = [this.#cluster.nodeOf(newest.host, before), this.#cluster.nodeOf(newest.host)]
        if (was === undefined || is === undefined || !accepts(was, service)) continue
        if (fits(is, service) && is.availability !== 'Drain') continue
        if (names(output, service.name) && names(output, volume)) continue
        yield `wait not announced: ${service.name} can no longer use ${volume} on ${is.name}`
      }
    }
  }

  /** A task starts on the newest data, unless that was given up. */
  #checkStart(start: Start, note: (line: string) => void): string[] {
    const { entry, found, host, isSecond, volume, wasCurrent } = start
    const newest = this.#newest.get(volume)
    const isNewest = newest !== undefined && found.includes(newest.entry)
    const state = isNewest ? 'the newest data' : found.length === 0 ? 'an empty volume' : 'an older copy'
    note(`a task starts on ${host.name} with ${state} of ${volume}`)
    this.#copies.set(`${host.name} ${volume}`, start)
    if (this.#isShared(volume)) return []
    // guarantees.md: "A node that boots while it is cut off restarts its slot". The newest data stays where it is.
    if (!isNewest && found.length > 0 && this.#uninformed.keys().some(({ pid }) => `${pid}` === entry)) return []
    const isExclusive = this.#slots().some(({ service, volumes }) =>
      volumes.includes(volume) && service.spec.task.onNodeLoss === 'wait'
    )
    if (isSecond && isExclusive) return [`two writers: a task started on ${host.name} while another had ${volume}`]
    const isAllowed = newest === undefined || isNewest || newest.isGivenUp || (found.length > 0 && newest.mayGoBack)
    const kind = found.length === 0 ? 'empty start' : wasCurrent ? 'older copy' : 'stale restart'
    // What a node writes before it learns that its slot has moved must not displace the slot's data.
    if (kind !== 'stale restart' || newest === undefined || isNewest
      || (isAllowed && this.#cluster.nodeOf(host) !== undefined)) {
      if (isAllowed && newest !== undefined) this.#givenUp.add(`${newest.host.name} ${volume}`)
      this.#givenUp.delete(`${host.name} ${volume}`)
      this.#newest.set(volume, { isGivenUp: false, mayGoBack: false, ...isNewest && newest, host, entry })
    }
    return isAllowed ? []
      : [`${kind}: a task started on ${host.name} without the data of ${volume} on ${newest.host.name}`]
  }

  /** Such a task stops once its node can learn that the slot has moved. */
  #checkUninformed(): string[] {
    if (this.#cluster.managers.length === 0) return []
    return [...this.#uninformed].filter(([task, host]) => host.isUp && host.processes.includes(task))
      .map(([task, { name }]) => `stale task stays: ${name} still writes to its old copy of ${volumesOf(task)}`)
  }

  #runsOnNewest(volume: string): boolean {
    return this.#newest.get(volume)?.host.processes.some(task => volumesOf(task).includes(volume)) === true
  }

  /** While all nodes are up, a slot runs if it can, and otherwise names the volume that it waits for. */
  async #checkSlot({ name, service, volumes }: Slot): Promise<string[]> {
    const cluster = this.#cluster
    if (!cluster.isWhole || volumes.some(volume => this.#runsOnNewest(volume) || this.#isShared(volume))) return []
    const kept = volumes.filter(volume => this.#newest.get(volume)?.isGivenUp === false)
    const homes = [...new Set(kept.map(volume => cluster.nodeOf(this.#newest.get(volume)!.host)))]
    if (homes.includes(undefined)) return []
    const { nodes } = cluster.view
    // A slot whose data was given up may still prefer a node that has some copy.
    const holders = cluster.hosts.filter(host => volumes.some(volume => this.#copies.has(`${host.name} ${volume}`)))
      .flatMap(host => cluster.nodeOf(host) ?? [])
    const isDue = kept.length === volumes.length ? homes.length === 1 && accepts(homes[0]!, service)
      : kept.length === 0 && nodes.some(node => accepts(node, service)) && holders.every(node => accepts(node, service))
    if (!isDue && homes.every(node => accepts(node!, service))) return []
    const { stdout } = await cluster.informed[0]!.tapmesh(['service', 'ps', '--no-trunc', '--format',
      '{{.Name}} {{.Node}} {{.Error}}', service.name])
    const shown = stdout.split('\n').find(line => line.startsWith(`${name} `)) ?? `${name} is not listed`
    const [, lost, node] = /volume "(\S+)" is missing on (\w+);.*`tapmesh volume rm \1`/.exec(shown) ?? []
    if (this.#lost.has(`${node} ${lost}`)) return this.#checkDoctor(service, lost!)
    if (isDue) return [`not running: ${shown}`]
    return volumes.some(volume => names(shown, volume)) ? [] : [`wait not explained: ${shown}`]
  }

  async #checkDoctor({ name }: ServiceView, lost: string): Promise<string[]> {
    const [manager] = this.#cluster.managers
    if (manager === undefined || this.#diagnosed.has(lost)) return []
    const { checks } = await manager.client.doctor()
    const isNamed = checks.some(({ findings }) =>
      findings.some(({ text }) => text.includes(`tapmesh volume rm ${lost}`))
    )
    if (isNamed) this.#diagnosed.add(lost)
    return isNamed ? [] : [`loss not diagnosed: doctor does not report that ${name} waits for ${lost}`]
  }

  /** A warning no longer counts once the slot runs on that data again, on a node that fits. */
  #expirePermissions(): void {
    if (!this.#cluster.isWhole) return
    for (const { service, volumes } of this.#slots()) {
      for (const volume of volumes.filter(one => this.#runsOnNewest(one))) {
        const newest = this.#newest.get(volume)!
        const node = this.#cluster.nodeOf(newest.host)
        if (node !== undefined && accepts(node, service)) newest.isGivenUp = newest.mayGoBack = false
      }
    }
  }
}
