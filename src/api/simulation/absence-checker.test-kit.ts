// What a user may expect however long nodes are away: a majority works, no object is lost or comes back, every member
// gets the current keys and secrets, and removed nodes stay out. It judges only by the commands and the API.
import type { AbsenceCluster } from './absence-cluster.test-kit.ts'
import { HOUR_MS } from './calendar.test-kit.ts'
import type { Outcome } from './cluster.test-kit.ts'
import type { Checker } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'

/** Keys rotate every 12 hours. */
const KEY_AGE_MS_MAX = 13 * HOUR_MS
const OBJECT_COMMAND = /^(service|network|secret|config) (create|rm) (?:.*--name )?(\S+)/
/** For a few seconds after a removal, the old keys are still in use. */
const KEY_SWITCH_MS = 10_000

/** Each as "KIND NAME". */
async function objectsOn({ client }: Host): Promise<Set<string>> {
  const lists = await Promise.all([client.services(), client.networks(), client.secrets(), client.configs()])
  return new Set(
    ['service', 'network', 'secret', 'config'].flatMap((kind, n) => lists[n]!.map(({ name }) => `${kind} ${name}`)),
  )
}

/** No name may be used twice. */
export class AbsenceChecker implements Checker {
  readonly #cluster: AbsenceCluster
  /** By object: its last command, and the IDs of the nodes that have shown the result. */
  readonly #objects = new Map<string, Readonly<{ exists: boolean; atMs: number; seenBy: Set<string> }>>()
  readonly #removalsMs = new Map<Host, number>()

  constructor(cluster: AbsenceCluster) {
    this.#cluster = cluster
  }

  close(): void {}

  async check({ code, host, output, words }: Outcome): Promise<string[]> {
    const cluster = this.#cluster
    const command = words.join(' ')
    if (code !== 0) return [`command failed: ${command} on ${host.name}: ${output}`]
    const [, kind, verb, name] = OBJECT_COMMAND.exec(command) ?? []
    const atMs = performance.now()
    if (kind !== undefined) this.#objects.set(`${kind} ${name}`, { exists: verb === 'create', atMs, seenBy: new Set() })
    if (command.startsWith('node rm ')) this.#removalsMs.set(cluster.hostNamed(words.at(-1)!), atMs)
    if (words[0] === '!join') this.#removalsMs.delete(host)
    if (!/^(?:!progress|!settle|!pass|!join|node)/.test(command)) return []
    const violations: (string | null)[] = []
    // A node may lag, but never goes back.
    for (const one of cluster.members.filter(({ isUp }) => isUp)) violations.push(await this.#objectFault(one, false))
    if (cluster.stalled !== null) violations.push(`no progress: ${cluster.stalled}`)
    for (const one of cluster.working) {
      if (violations.some(Boolean) || cluster.unsettled !== null) break
      violations.push(
        await cluster.lastingFault(async () =>
          await this.#objectFault(one, true) ?? await this.#removalFault(one)
            ?? (command === '!settle' ? this.#memberFault(one) : null)
        ),
      )
    }
    return [...violations.filter(one => one !== null), ...await this.#leaks()]
  }

  /** @param isCurrent it must have the results of all commands */
  async #objectFault(host: Host, isCurrent: boolean): Promise<string | null> {
    if (await host.client.cluster() === null) return `member lost: ${host.name} has left the cluster`
    const listed = await objectsOn(host)
    const [lost, back]: [string[], string[]] = [[], []]
    for (const [object, { exists, seenBy }] of this.#objects) {
      if (listed.has(object) !== exists) {
        if (isCurrent || seenBy.has(host.id)) (exists ? lost : back).push(object)
      } else if (exists || isCurrent) seenBy.add(host.id)
    }
    return lost.length > 0 ? `object lost: ${host.name} lacks ${lost.join(', ')}`
      : back.length > 0 ? `object came back: ${host.name} has ${back.join(', ')}` : null
  }

  async #removalFault({ client, name }: Host): Promise<string | null> {
    const peers = (await client.peers()).filter(({ state }) => state === 'alive')
    const back = [...await client.nodes(), ...peers].find(({ id }) => this.#cluster.removed.has(id ?? ''))
    return back === undefined ? null : `removed node is back: ${name} lists ${back.name}`
  }

  /** A removed node learns of no later object. */
  async #leaks(): Promise<string[]> {
    const violations: string[] = []
    for (const [host, removedMs] of this.#removalsMs) {
      // The lists fail once it has left.
      for (const object of host.isUp ? await objectsOn(host).catch(() => []) : []) {
        const { atMs = 0, exists = false } = this.#objects.get(object) ?? {}
        if (exists && atMs > removedMs + KEY_SWITCH_MS)
          violations.push(`removed node is informed: ${host.name} has ${object}`)
      }
    }
    return violations
  }

  /** A task of a global service starts only if its node gets the service's secret. */
  async #memberFault({ client, name }: Host): Promise<string | null> {
    const { certificate, keys, onPartition, state } = (await client.cluster())!
    if (onPartition !== 'majority') return `setting lost: ${name} has --on-partition ${onPartition}`
    if (state !== 'current') return `not current: ${name} is ${state}`
    if (Date.now() - Date.parse(keys!.rotatedAt) > KEY_AGE_MS_MAX)
      return `old keys: ${name} has those of ${keys!.rotatedAt}`
    if (Date.parse(certificate.expiresAt) < Date.now()) return `expired certificate: ${name} has not renewed it`
    const running = (await client.tasks()).filter(task => task.state === 'running')
    const missing = (await client.services())
      .find(service =>
        service.spec.mode === 'global' && !running.some(task => task.name.startsWith(`${service.name}.`))
      )
    return missing === undefined ? null : `not running: ${name} has no task of ${missing.name}`
  }
}
