// The forms in which listings print a task, and which tasks such a name refers to.

/** Listings print this many digits of an ID. A shorter prefix could be a mistyped name. */
const ID_DIGITS_MIN = 12

export type NameableTask = Readonly<{
  /** "web.1.<task ID>", or the name of a standalone task. */
  fullName: string
  /** The ID that its node gave it, as in `ps`; empty if it has none yet. */
  id: string
  /** The name of its node. */
  node: string
}>

/** The slot of a global service is the ID of a node. */
type NameParts = Readonly<{ service: string; slot: string; taskId: string }>

/** Reverses taskName(). Returns null for the name of a standalone task. */
export function parseTaskName(fullName: string): NameParts | null {
  const [, service, slot, taskId] = /^(.+)\.(\d+|[0-9a-z]{25})\.([0-9a-z]{25})$/.exec(fullName) ?? []
  return service === undefined ? null : { service, slot: slot!, taskId: taskId! }
}

/** "web.1", or "agent.node2" for a global service. */
export function shortTaskName({ fullName, node }: Omit<NameableTask, 'id'>): string {
  const parts = parseTaskName(fullName)
  return parts === null ? fullName : `${parts.service}.${parts.slot.length === 25 ? node : parts.slot}`
}

export function isShortId(word: string, id: string): boolean {
  return word.length >= ID_DIGITS_MIN && id.startsWith(word)
}

/** The tasks with this full name, or else those that `word` abbreviates. A slot's name refers to all of its tasks. */
export function tasksNamed<T extends NameableTask>(tasks: readonly T[], word: string): T[] {
  const exact = tasks.filter(({ fullName }) => fullName === word)
  return exact.length > 0 ? exact : tasks.filter(task => abbreviates(word, task))
}

/** `service logs` prints "web.1.yf5uqm1kzx6d@node1", and a narrow terminal has "web.1.yf5uq…". */
function abbreviates(word: string, task: NameableTask): boolean {
  const [name = '', node = task.node, ...rest] = word.split('@')
  if (node !== task.node || rest.length > 0) return false
  if (name === shortTaskName(task) || isShortId(name, task.id)) return true
  const parts = parseTaskName(task.fullName)
  if (parts === null) return false
  const slot = `${parts.service}.${parts.slot}`
  const start = name.replace(/…$/, '')
  // "web.1…" may have been web.12, but the ID of a node differs from the others long before its end.
  const isLongEnough = start.length > slot.length + 1 || isShortId(start.slice(parts.service.length + 1), parts.slot)
  return name === slot || isShortId(name, parts.taskId) || (isLongEnough && task.fullName.startsWith(start))
}
