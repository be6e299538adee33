// The one owner of the host's network configuration. A pass collects the plans of all features, compares them with the
// kernel, and applies the difference. Passes follow changes of a feature and the kernel's notifications; a slow timer
// covers what the kernel does not report.
import type { Cancel, Clock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Family } from '../../../base/ip.ts'
import type { Log } from '../../../base/log.ts'
import type { Loop, Loops } from '../../../base/loop.ts'
import type { Config } from '../../common/config.ts'
import { type HostFacts, readHost } from './facts.ts'
import { planForwarding } from './forwarding-plan.ts'
import { followRenames, forwardingSteps } from './forwarding-steps.ts'
import type { HostKernel } from './kernel.ts'
import { HostLog } from './log.ts'
import { isOwnDevice, isTaskDevice } from './names.ts'
import type { FeatureName, HostFeature } from './plan.ts'
import type { HostRecord } from './record.ts'
import { type Failure, STAGES, type Step } from './step.ts'
import { type StepContext, stepsOf } from './steps.ts'
import type { HostObjectView, HostPlanView } from './views.ts'
import type { NetworkChanges } from '../../../kernel/netlink/network-watch.ts'

type Parts = Readonly<{ config: Config; log: Log; clock: Clock; loops: Loops; kernel: HostKernel; record: HostRecord }>

type Planned = Readonly<{
  steps: readonly Step[]
  /** The features that need forwarding. */
  users: Readonly<Record<Family, readonly FeatureName[]>>
  waiting: ReadonlySet<FeatureName>
  failures: readonly Failure[]
}>

const FAMILIES = [4, 6] as const
/** The first delay after a failure. It doubles up to the interval of the timer. */
const RETRY_MS = 300
/**
 * After a pass that no feature has requested, the next such pass waits for this time, or for as long as that one took.
 * So a program that keeps changing the host cannot occupy the daemon.
 */
export const NOTIFICATION_GAP_MS = 100

export class HostReconciler {
  readonly #parts: Parts
  readonly #features: HostFeature[] = []
  readonly #written: StepContext['written'] = new Map()
  readonly #log: HostLog
  readonly #watchers: (() => void)[] = []
  /** As of the last change; null: it has to be read again. */
  #host: Promise<HostFacts> | null = null
  /** The devices that had an address or a route in the last pass. */
  #links: HostFacts['links'] = new Map()
  #users: Planned['users'] = { 4: [], 6: [] }
  #failures: readonly Failure[] = []
  /** The last pass or view, which may still run or wait. */
  #last: Promise<unknown> = Promise.resolve()
  #isRequested = false
  /** Requests the passes that no feature does. */
  readonly #refreshes: Loop
  #isStopped = false
  #unwatch: Cancel | undefined
  #cancelRetry: Cancel | undefined
  #retryMs = RETRY_MS
  #failedMs = -Infinity

  constructor(parts: Parts) {
    this.#parts = parts
    this.#log = new HostLog(parts)
    this.#refreshes = parts.loops.add({
      what: "check the host's network configuration",
      everyMs: parts.config.timers.reconcileSeconds * 1000,
      pauseMs: tookMs => Math.max(NOTIFICATION_GAP_MS, tookMs),
    }, () => this.#refresh())
  }

  /** Within a stage, the steps of features run in this order. */
  add(...features: readonly HostFeature[]): void {
    this.#features.push(...features)
  }

  /**
   * Calls `watcher` when a pass enables forwarding, or adds an address that routes to tasks have as their source.
   * Whatever had removed these has removed the settings and routes of the tasks' devices too. Likewise when the
   * gateway's device gets another MTU.
   */
  watchHostSide(watcher: () => void): void {
    this.#watchers.push(watcher)
  }

  start(): void {
    this.#unwatch = this.#parts.kernel.watch(changes => void this.#notice(changes))
    this.#refreshes.start()
  }

  /** Applies the last plans, in which stopped features have left what must outlive the daemon. */
  async stop(): Promise<void> {
    this.request()
    this.#isStopped = true
    this.#refreshes.stop()
    this.#unwatch?.()
    this.#cancelRetry?.()
    await this.#last
    this.#parts.kernel.close()
  }

  /** A plan has changed. Requests that arrive during a pass share the next one. */
  request(): void {
    if (this.#isRequested || this.#isStopped) return
    this.#isRequested = true
    this.#last = this.#last.then(() => this.#pass())
  }

  /** Resolves when the changes that were requested so far have been applied, or have failed. */
  async settled(): Promise<void> {
    await this.#last
  }

  apply(): Promise<void> {
    this.request()
    return this.settled()
  }

  /** Calls refresh() of every feature and applies the plans, after a delay that grows while failures last. */
  retryLater(): void {
    const { clock, config } = this.#parts
    if (clock.nowMs() - this.#failedMs > 2 * this.#retryMs) this.#retryMs = RETRY_MS
    this.#failedMs = clock.nowMs()
    if (this.#isStopped || this.#cancelRetry !== undefined) return
    if (this.#retryMs > config.timers.reconcileSeconds * 1000) return
    this.#cancelRetry = clock.after(this.#retryMs, () => {
      this.#cancelRetry = undefined
      this.#refreshes.run()
    })
    this.#retryMs *= 2
  }

  /** Of the last pass. */
  get failures(): readonly Failure[] {
    return this.#failures
  }

  /**
   * The first error of the last pass that affects the feature, or null.
   * @param device leaves out the errors of the feature's other devices
   */
  errorOf(feature: FeatureName, family: Family, device?: string): unknown {
    const features = this.#users[family].includes(feature) ? [feature, 'forwarding'] : [feature]
    return this.#failures.find(one =>
      features.includes(one.feature) && (one.family ?? family) === family
      && (device === undefined || (one.device ?? device) === device)
    )?.error ?? null
  }

  /** Compares the plans with the kernel, and changes nothing. */
  view(): Promise<HostPlanView> {
    const view = this.#last.then(() => this.#compare())
    this.#last = view.catch(() => {})
    return view
  }

  /** Tasks come and go all the time, and repair their own devices. No plan depends on one more route of an uplink. */
  async #notice({ changed, routed }: NetworkChanges): Promise<void> {
    const matters = async (index: number | null, isRoute: boolean): Promise<boolean> => {
      if (index === null) return !isRoute
      const known = this.#links.get(index)
      if (known !== undefined) return !isRoute || isOwnDevice(known.name)
      const link = await this.#parts.kernel.link(index).catch(() => null)
      return link !== null && !isTaskDevice(link.name)
    }
    for (const index of changed) if (await matters(index, false)) return this.#refreshes.run()
    for (const index of routed) if (await matters(index, true)) return this.#refreshes.run()
  }

  #refresh(): Promise<void> {
    for (const feature of this.#features) feature.refresh?.()
    return this.apply()
  }

  #readHost(): Promise<HostFacts> {
    return this.#host ??= readHost(this.#parts.kernel)
  }

  /** Never rejects. */
  async #pass(): Promise<void> {
    this.#isRequested = false
    this.#host = null
    const failures: Failure[] = []
    try {
      await this.#parts.kernel.probeModules()
      await followRenames(this.#parts)
      const host = await this.#readHost()
      this.#links = host.links
      for (const feature of this.#features) {
        await attempt(() => feature.prepare?.(host), error => failures.push(ofWhole(feature, error)))
      }
      const planned = this.#plan(host)
      this.#users = planned.users
      failures.push(...planned.failures, ...await this.#run(planned.steps))
      await followRenames(this.#parts)
    } catch (error) {
      failures.push(...this.#features.map(feature => ofWhole(feature, error)))
    }
    this.#log.failures(failures)
    this.#failures = failures
    if (failures.length > 0) this.retryLater()
    for (const feature of this.#features) {
      await attempt(() => feature.applied?.(),
        err => this.#parts.log.error({ err }, `failed to update ${feature.name}`))
    }
  }

  #plan(host: HostFacts): Planned {
    const { kernel, record } = this.#parts
    const context = { kernel, record, written: this.#written, host: () => this.#readHost() }
    const planned = { steps: [] as Step[], waiting: new Set<FeatureName>(), failures: [] as Failure[] }
    const users: Record<Family, FeatureName[]> = { 4: [], 6: [] }
    for (const family of FAMILIES) {
      const [steps, filters]: [Step[], Step[]] = [[], []]
      let isUnknown = false
      for (const feature of this.#features) {
        try {
          const plan = feature.plan(host, family)
          if (plan === null) planned.waiting.add(feature.name)
          isUnknown ||= plan === null
          if (plan?.needsForwarding === true) users[family].push(feature.name)
          const own = stepsOf(context, { feature: feature.name, family }, plan ?? {})
          steps.push(...own.steps)
          filters.push(...own.filters)
        } catch (error) {
          isUnknown = true
          planned.failures.push({ feature: feature.name, family, error })
        }
      }
      const demand = users[family].length > 0 ? 'needed' : isUnknown ? 'unknown' : 'none'
      const plan = planForwarding(host, family, record.value, demand)
      const why = users[family].join(', ') || 'the previous daemon'
      planned.steps.push(...forwardingSteps(context, host, family, plan, filters, why), ...steps)
    }
    const steps = planned.steps.toSorted((a, b) => STAGES.indexOf(a.stage) - STAGES.indexOf(b.stage))
    return { ...planned, steps, users }
  }

  async #run(steps: readonly Step[]): Promise<Failure[]> {
    const errors = new Map<Step, unknown>()
    const changed: Step[] = []
    for (const step of steps) {
      await attempt(async () => {
        const blocker = step.after.find(earlier => errors.has(earlier))
        if (await step.isDone() && (blocker === undefined || step.isRemoval === true)) return
        if (blocker !== undefined) throw errors.get(blocker)
        try {
          await step.run()
          changed.push(step)
        } finally {
          if (step.kind !== 'table') this.#host = null
        }
      }, error => errors.set(step, error))
    }
    this.#log.changes(changed, steps.filter(step => !errors.has(step)))
    if (changed.some(affectsTasks)) { for (const watcher of this.#watchers) watcher() }
    return [...errors].map(([{ device, family, feature, kind, name }, error]) => ({ feature, family, kind, name, error,
      ...device !== undefined && { device } })
    )
  }

  async #compare(): Promise<HostPlanView> {
    this.#host = null
    const host = await this.#readHost()
    const { steps, waiting } = this.#plan(host)
    const objects: HostObjectView[] = []
    for (const step of steps) {
      const { family, feature, isRemoval, kind, name, why } = step
      const isDone = await step.isDone()
      if (isDone && isRemoval === true) continue
      const failure = this.#failures.find(one => one.kind === kind && one.name === name && one.family === family)
      const state = isDone ? 'ok' : isRemoval === true ? 'obsolete' : 'differs'
      const error = isDone || failure === undefined ? null : messageOf(failure.error)
      objects.push({ feature, family, kind, name, why, state, error })
    }
    for (const feature of this.#features) {
      for (const { name, why } of feature.taskDevices?.() ?? []) {
        const state = host.deviceNames.has(name) ? 'ok' : 'differs'
        objects.push({ feature: feature.name, family: null, kind: 'device', name, why, state, error: null })
      }
      for (const { isPresent, ...object } of await feature.listed?.() ?? []) {
        objects.push({ feature: feature.name, ...object, state: isPresent ? 'ok' : 'differs', error: null })
      }
    }
    // The plans of both families may remove one device.
    return { objects: [...new Map(objects.map(one => [JSON.stringify(one), one])).values()], waiting: [...waiting] }
  }
}

function affectsTasks({ feature, kind, stage }: Step): boolean {
  return stage === 'open' || (kind === 'device' && feature === 'egress')
    || (kind === 'address' && (feature === 'egress' || feature === 'host access'))
}

function ofWhole({ name }: HostFeature, error: unknown): Failure {
  return { feature: name, family: null, error }
}

async function attempt(run: () => unknown, onError: (error: unknown) => unknown): Promise<void> {
  try {
    await run()
  } catch (error) {
    onError(error)
  }
}
