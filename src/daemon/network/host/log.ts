// What the reconciler logs: changes of the host's own settings, repairs, and failures.
import type { Clock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { FeatureName } from './plan.ts'
import type { Failure, Step } from './step.ts'

/** Another program may undo each repair at once. */
const REPAIR_LINE_GAP_MS = 10_000
const NAMED_MAX = 8

const labelOf = ({ kind, name }: Step): string => `${kind} ${name}`

export class HostLog {
  readonly #log: Log
  readonly #clock: Clock
  /** The contents of what the previous pass left in place, by label. */
  #inPlace = new Map<string, string | undefined>()
  #reasons = new Map<FeatureName, string>()
  #repairs = 0
  #repairLoggedMs = -Infinity

  constructor({ clock, log }: Readonly<{ clock: Clock; log: Log }>) {
    this.#log = log
    this.#clock = clock
  }

  /** @param succeeded all steps of the pass that have not failed */
  changes(changed: readonly Step[], succeeded: readonly Step[]): void {
    const repaired: string[] = []
    for (const step of changed) {
      const [object, { feature, isRemoval, kind }] = [labelOf(step), step]
      if (isRemoval !== true && this.#inPlace.has(object) && this.#inPlace.get(object) === step.contents) {
        repaired.push(object)
      } else if (feature === 'forwarding' && kind === 'sysctl') {
        this.#log.info({ setting: step.name },
          isRemoval === true ? 'released a host setting' : 'changed a host setting')
      } else this.#log.debug({ feature, object }, isRemoval === true ? 'removed from the host' : 'added to the host')
    }
    this.#inPlace = new Map(
      succeeded.filter(step => step.isRemoval !== true).map(step => [labelOf(step), step.contents]),
    )
    if (repaired.length === 0) return
    this.#repairs += 1
    if (this.#clock.nowMs() - this.#repairLoggedMs < REPAIR_LINE_GAP_MS) return
    this.#repairLoggedMs = this.#clock.nowMs()
    this.#log.info({ objects: repaired.slice(0, NAMED_MAX), repairsSinceStart: this.#repairs },
      'restored host configuration that was changed or removed')
  }

  /** Each reason is logged once. */
  failures(failures: readonly Failure[]): void {
    const reasons = new Map<FeatureName, string>()
    for (const [feature, [first]] of Map.groupBy(failures, one => one.feature)) {
      const reason = messageOf(first!.error)
      reasons.set(feature, reason)
      if (this.#reasons.get(feature) === reason) continue
      this.#log.warn({ feature, object: first!.name, reason }, 'failed to configure the host; will retry')
    }
    for (const feature of this.#reasons.keys()) {
      if (!reasons.has(feature)) this.#log.info({ feature }, 'host configuration applied after a failure')
    }
    this.#reasons = reasons
  }
}
