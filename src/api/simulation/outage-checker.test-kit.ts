// `doctor` is never clean during an outage: once the cluster has been short of a specification for two minutes, it names
// the affected object or node on every manager that has this specification. Its steps work in every kind of history:
//   !watch              waits until each shortfall has ended or lasted that long; without any, `doctor` must be clean
//   !break-nft SECONDS  every nftables transaction of this host fails after that time
//   !repair-nft
import { affectedNode } from '../../daemon/diagnostics/doctor/definitions.ts'
import { findingText } from '../../daemon/diagnostics/doctor/findings.ts'
import type { Finding } from '../../daemon/diagnostics/doctor/views.ts'
import type { Cluster, Outcome, Step } from './cluster.test-kit.ts'
import { forgetFirewalls, nftFailuresMs } from './firewall.test-kit.ts'
import type { Checker } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { hasCuts } from './network.test-kit.ts'
import { type Shortfall, Shortfalls } from './shortfalls.test-kit.ts'

const OUTAGE_MS = 120_000
const SAMPLE_MS = 2000
/** For a cluster whose fault has just ended: to meet the specification, or for `doctor` to become clean. */
const RECOVERY_MS = 30_000
/** They report what a history has left behind: older copies, replaced changes, and clocks that it has set. */
const CHECKS_OF_THE_PAST = ['volumes', 'changes', 'clocks']
/** So does this, about a task that three power cuts have killed. */
const LOOP_OF_POWER_CUTS = /keeps restarting: .* non-zero exit \(137\)/

/** In this process: how often `doctor` has named a shortfall of each kind. */
export const verdicts = {
  tasks: 0,
  update: 0,
  address: 0,
  port: 0,
  /** It was clean on every manager of a healthy cluster. */
  healthy: 0,
  /** It did not name an outage that a step had just repaired. */
  repaired: 0,
  /** It was not asked, because the outage ended within the step in which it became two minutes old. */
  unasked: 0,
}
/** For the operators, which choose their steps by what the cluster lacks. */
export const shortfallsOf = new WeakMap<Cluster, Shortfalls>()

/** Its age counts only the time in which daemons run, and not what skipTime() skips. */
type Outage = { shortfall: Shortfall; ageMs: number; dueMs: number }

/** A changed specification has its own two minutes. */
const keyOf = ({ manager, service, text }: Shortfall): string => `${manager.name} ${service.version} ${text}`

function mentions(finding: Finding, name: string): boolean {
  return `${affectedNode(finding) ?? ''} ${finding.text}`.split(/[^\w-]+/).includes(name)
}

/** The others are no false alarm, and do not explain an outage either. */
async function findingsOn({ client }: Host): Promise<Finding[]> {
  // The warnings of `majority` are about the speed of the last five minutes.
  return (await client.doctor()).checks.flatMap(({ findings }) => findings)
    .filter(({ check, severity }) =>
      !CHECKS_OF_THE_PAST.includes(check) && (check !== 'majority' || severity === 'error')
    )
}

const printed = (findings: readonly Finding[]): string => findings.map(findingText).join('\n') || 'nothing'

export class OutageChecker implements Checker {
  readonly #cluster: Cluster
  readonly #shortfalls: Shortfalls
  readonly #timer = setInterval(() => this.#sample(SAMPLE_MS), SAMPLE_MS)
  #outages = new Map<string, Outage>()
  /** When the last step ended that did more than wait. */
  #changedMs = -Infinity

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#shortfalls = new Shortfalls(cluster)
    shortfallsOf.set(cluster, this.#shortfalls)
  }

  close(): void {
    clearInterval(this.#timer)
    this.#shortfalls.close()
    forgetFirewalls()
  }

  take({ host, words: [action, seconds] }: Step): boolean {
    if (action === '!break-nft') nftFailuresMs.set(host.address, 1000 * Number(seconds))
    else if (action === '!repair-nft') nftFailuresMs.delete(host.address)
    else return action === '!watch'
    return true
  }

  async check({ words: [action] }: Outcome, note: (line: string) => void): Promise<string[]> {
    this.#sample(0)
    if (action !== '!watch' && action !== '!wait') this.#changedMs = performance.now()
    if (action === '!watch') {
      await this.#cluster.eventually(() => this.#outages.values().every(({ ageMs }) => ageMs >= OUTAGE_MS))
    }
    const due = [...this.#outages.values()].filter(({ ageMs, dueMs }) => ageMs >= dueMs)
    const byManager = Map.groupBy(due, ({ shortfall }) => shortfall.manager)
    const violations = await Promise.all([...byManager].map(([manager, own]) => this.#checkNamed(manager, own, note)))
    return [...violations.flat(), ...action === '!watch' && this.#isHealthy ? await this.#checkClean(note) : []]
  }

  #sample(elapsedMs: number): void {
    const earlier = this.#outages
    this.#outages = new Map(this.#shortfalls.find().map(shortfall => {
      const outage = earlier.get(keyOf(shortfall))
      if (outage !== undefined) Object.assign(outage, { shortfall, ageMs: outage.ageMs + elapsedMs })
      // Its first interval is not a whole one.
      return [keyOf(shortfall), outage ?? { shortfall, ageMs: elapsedMs - SAMPLE_MS, dueMs: OUTAGE_MS }]
    }))
    for (const [key, { ageMs, dueMs }] of earlier) {
      if (!this.#outages.has(key) && ageMs >= dueMs && dueMs === OUTAGE_MS) verdicts.unasked += 1
    }
  }

  async #checkNamed(manager: Host, outages: readonly Outage[], note: (line: string) => void): Promise<string[]> {
    const patienceMs = this.#changedMs + RECOVERY_MS - performance.now()
    for (const outage of outages) outage.dueMs = outage.ageMs + OUTAGE_MS
    const findings = await findingsOn(manager)
    const unnamed: Outage[] = []
    for (const outage of outages) {
      const { kind, names, text } = outage.shortfall
      const [finding] = names.flatMap(name => findings.filter(one => mentions(one, name)))
      if (finding === undefined) unnamed.push(outage)
      else {
        verdicts[kind] += 1
        note(`${text}; doctor on ${manager.name}: ${findingText(finding).split('\n')[0]}`)
      }
    }
    const lasting = (): Outage[] => unnamed.filter(outage => this.#outages.get(keyOf(outage.shortfall)) === outage)
    await this.#cluster.eventually(() => lasting().length === 0, patienceMs)
    verdicts.repaired += unnamed.length - lasting().length
    return lasting().map(({ shortfall: { names, text } }) =>
      `outage not diagnosed: ${text}, but doctor on ${manager.name} names none of ${names.join(', ')}; it reports `
      + printed(findings)
    )
  }

  /** A paused update needs a decision, even if it has replaced every task. */
  get #isHealthy(): boolean {
    const shortfalls = this.#shortfalls
    return this.#outages.size === 0 && !hasCuts() && shortfalls.managers.length > 0 && shortfalls.paused().length === 0
      && shortfalls.managers.every(manager => shortfalls.faultyNodes(manager).length === 0)
  }

  async #checkClean(note: (line: string) => void): Promise<string[]> {
    const alarms = await Promise.all(this.#shortfalls.managers.map(async manager => {
      let findings: Finding[] = []
      await this.#cluster.eventually(async () => {
        findings = (await findingsOn(manager)).filter(({ text }) => !LOOP_OF_POWER_CUTS.test(text))
        return findings.length === 0
      }, RECOVERY_MS)
      return findings.length === 0 ? []
        : `false alarm: the cluster is healthy, but doctor on ${manager.name} reports ${printed(findings)}`
    }))
    if (alarms.flat().length > 0) return alarms.flat()
    verdicts.healthy += 1
    note('the cluster is healthy, and doctor is clean')
    return []
  }
}
