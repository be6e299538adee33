// What the daemon has set in the namespace of a task that may configure its own network.
//
// Such a task owns its addresses, routes and interface settings: a repair that restored them could send its traffic
// around its VPN. So each setting is applied once, and recorded afterwards. A setup that was interrupted has no record,
// and is completed. The record includes the index of the interface, so an interface that is created again is set up again.
import type { NodeState } from '../../store/node-state.ts'
import type { TaskRecord } from '../../store/state.ts'

const NET_ADMIN = 'CAP_NET_ADMIN'

/**
 * A host program has NET_ADMIN unless it drops it, and so has `exec` in a task without a process. The capabilities of
 * another engine's container are unknown, so it counts as having it.
 */
export function hasNetAdmin({ capAdd = [], capDrop = [], runtime }: TaskRecord): boolean {
  if (capAdd.includes(NET_ADMIN)) return true
  if (capDrop.includes(NET_ADMIN)) return false
  return capAdd.includes('ALL') || (runtime !== 'crun' && !capDrop.includes('ALL'))
}

/** The record of one operation. For a task that cannot configure its network, it stays empty. */
export class Applied {
  readonly isSelfManaged: boolean
  readonly #tasks: NodeState['tasks']
  readonly #task: TaskRecord
  readonly #values: Map<string, string>

  constructor(tasks: NodeState['tasks'], task: TaskRecord) {
    this.isSelfManaged = hasNetAdmin(task) || task.guests === 'configuring'
    this.#tasks = tasks
    this.#task = task
    this.#values = new Map(Object.entries(task.appliedSettings ?? {}))
  }

  /** @param name "INTERFACE SETTING", or one word for a setting of the whole namespace */
  get(name: string): string | undefined {
    return this.#values.get(name)
  }

  set(name: string, value: string): void {
    if (this.isSelfManaged) this.#values.set(name, value)
  }

  forget(name: string): void {
    this.#values.delete(name)
  }

  /** Calls `apply` unless the setting has been applied with this value. */
  async once(name: string, value: string, apply: () => Promise<void>): Promise<void> {
    if (this.get(name) === value) return
    await apply()
    this.set(name, value)
  }

  /** Drops the settings of interfaces that the task no longer has. */
  save(): void {
    if (!this.isSelfManaged) return
    const { endpoints, wayOut } = this.#task
    const devices = new Set([...endpoints, ...wayOut === null ? [] : [wayOut]].map(one => one.interface))
    const kept = [...this.#values].filter(([name]) => !name.includes(' ') || devices.has(name.split(' ')[0]!))
    this.#tasks.update(this.#task, { appliedSettings: Object.fromEntries(kept) })
  }
}

/** Saves what `use` has applied, even if it fails. Call it in the queue of changes, and do not nest it. */
export async function withApplied(state: NodeState, task: TaskRecord,
  use: (applied: Applied) => Promise<void>): Promise<void> {
  const applied = new Applied(state.tasks, task)
  try {
    await use(applied)
  } finally {
    applied.save()
  }
}
