// The kernel modules that this host lacks. They are probed once, because a probe runs nft and loads modules.
import type { Log } from '../../base/log.ts'
import { absenceOfModule, type ModuleId } from '../../base/requirements.ts'
import { probeModules } from '../../kernel/module-probes.ts'

export class KernelModules {
  readonly missing = new Set<ModuleId>()
  readonly #log: Log
  #isComplete = false

  constructor(log: Log) {
    this.#log = log
  }

  /** It does nothing once every probe has had a result. Until nft is installed, its probes have none. */
  async probe(): Promise<void> {
    if (this.#isComplete) return
    const { failure, missing } = await probeModules()
    this.#isComplete = failure === null
    for (const id of missing.filter(one => !this.missing.has(one))) {
      this.missing.add(id)
      this.#log.warn({ reason: absenceOfModule(id).text }, 'kernel module not available')
    }
  }
}
