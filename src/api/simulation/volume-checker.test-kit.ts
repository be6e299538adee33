// What a user may expect of volumes. It judges only by the commands, their output, the lists of nodes and services, and
// the files that tasks find. It assumes that one slot at a time mounts a volume of a given name.
import { type FakeProcess, startListeners } from '../../daemon/fake-kernel/processes.test-kit.ts'
import type { ServiceView } from '../client.ts'
import { journalOf, runApplication, type Start, volumesOf } from './application.test-kit.ts'
import type { Cluster, Outcome } from './cluster.test-kit.ts'
import { accepts, fits } from './constraints.test-kit.ts'
import type { Checker } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'

const SERVICE_CHANGE = /^(?:service (?:create|update|rollback)|stack deploy) /
const NODE_CHANGE = /^(?:node (?:update|promote|demote) |init --force-new-cluster)/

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
  /** They are judged after the step, when its output is known. */
  readonly #starts: Start[] = []
  /** The slots that were in violation after the previous step. They are not waited for again. */
  #waiting: readonly string[] = []
  readonly #onStart = (task: FakeProcess): void => {
    const host = this.#cluster.hosts.find(one => one.owns(task))
    if (host !== undefined) this.#starts.push(...runApplication(host, task))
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
      newest.mayGoBack ||= SERVICE_CHANGE.test(outcome.words.join(' ')) && names(outcome.output, volume)
    }
    const violations = [...this.#checkCopies(outcome), ...this.#checkAnnouncement(outcome)]
    let waiting: string[] = []
    await this.#cluster.eventually(async () => {
      violations.push(...this.#starts.splice(0).flatMap(start => this.#checkStart(start, note)))
      if (waiting.length > 0) await this.#cluster.observe()
      waiting = (await Promise.all(this.#slots().map(slot => this.#checkSlot(slot)))).flat()
      return waiting.every(one => this.#waiting.includes(one)) && this.#starts.length === 0
    })
    this.#waiting = waiting
    this.#expirePermissions()
    return [...violations, ...waiting]
  }

  #slots(least = 0): Slot[] {
    return this.#cluster.view.services.flatMap(service => slotsOf(service, least))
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
    for (const [key, { entry, host, volume }] of this.#copies) {
      if (journalOf(host, volume).includes(entry)) continue
      this.#copies.delete(key)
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
    const { entry, found, host, volume, wasCurrent } = start
    const newest = this.#newest.get(volume)
    const isNewest = newest !== undefined && found.includes(newest.entry)
    const state = isNewest ? 'the newest data' : found.length === 0 ? 'an empty volume' : 'an older copy'
    note(`a task starts on ${host.name} with ${state} of ${volume}`)
    this.#copies.set(`${host.name} ${volume}`, start)
    const isAllowed = newest === undefined || isNewest || newest.isGivenUp || (found.length > 0 && newest.mayGoBack)
    const kind = found.length === 0 ? 'empty start' : wasCurrent ? 'older copy' : 'stale restart'
    // What a node writes before it learns that its slot has moved must not displace the slot's data.
    if (kind !== 'stale restart' || newest === undefined || isNewest
      || (isAllowed && this.#cluster.nodeOf(host) !== undefined)) {
      this.#newest.set(volume, { isGivenUp: false, mayGoBack: false, ...isNewest && newest, host, entry })
    }
    return isAllowed ? []
      : [`${kind}: a task started on ${host.name} without the data of ${volume} on ${newest.host.name}`]
  }

  #runsOnNewest(volume: string): boolean {
    return this.#newest.get(volume)?.host.processes.some(task => volumesOf(task).includes(volume)) === true
  }

  /** While all nodes are up, a slot runs if it can, and otherwise names the volume that it waits for. */
  async #checkSlot({ name, service, volumes }: Slot): Promise<string[]> {
    const cluster = this.#cluster
    if (!cluster.isWhole || volumes.some(volume => this.#runsOnNewest(volume))) return []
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
    if (isDue) return [`not running: ${shown}`]
    return volumes.some(volume => names(shown, volume)) ? [] : [`wait not explained: ${shown}`]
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
