// A change of placement gives a service a new template, like any other change of its tasks. But a task that already
// runs where the new placement allows need not be replaced. So the manager that writes the change records which earlier
// templates differ only in their placement, and in which slots a task is misplaced. All other tasks of those templates
// are up to date, and their nodes give them the new ID. The misplaced ones are left to an ordinary rollout.
import type { ClusterFacts, TaskFact } from '../facts.ts'
import { FORMER_IDS_MAX, previousKey, type ServiceRow } from '../rows.ts'
import { compareSlots, isLive, isWantedSlot } from '../slots.ts'
import { fits } from '../spec/constraints.ts'
import { differsOnlyInPlacement, hasSameTasks } from '../spec/effect.ts'
import { idsOf } from '../templates.ts'

type Version = Pick<ServiceRow, 'slots' | 'spec'>

/** The value of `kept` for a version of a service that is being written. `facts` has the version before it. */
export function nextKept(facts: ClusterFacts, id: string, next: Version): ServiceRow['kept'] {
  const before = facts.services.get(id)
  const { task } = next.spec
  if (before === undefined) return undefined
  if (hasSameTasks(task, before.spec.task)) return before.kept
  if (!facts.allows('keptTasks')) return undefined
  // Tasks of the previous version still run if the last update did not complete.
  const alike = [before, facts.rows.get(previousKey(id))].flatMap(row =>
    row !== undefined && differsOnlyInPlacement(task, row.spec.task)
      ? [...idsOf(row.spec.task), ...row.kept?.templates ?? []]
      : []
  )
  const templates = [...new Set(alike)].filter(one => !idsOf(task).includes(one)).slice(0, FORMER_IDS_MAX)
  return templates.length === 0 ? undefined : { templates, misplaced: misplacedSlots(facts, id, next, templates) }
}

/** The slots whose tasks do not meet the constraints, or exceed the limit of their node. */
function misplacedSlots(facts: ClusterFacts, id: string, next: Version, templates: readonly string[]): string[] {
  const { task: template } = next.spec
  const own = idsOf(template)
  const tasks = [...facts.tasksOf(id).values()].filter(task =>
    isLive(task) && !task.isHidden && task.desired === 'running'
    && isWantedSlot(next, task.slot, facts.nodes.get(task.slot)) && [...own, ...templates].includes(task.template)
  )
  const rankOf = (task: TaskFact): number => own.includes(task.template) ? 0 : task.state === 'running' ? 1 : 2
  tasks.sort((a, b) => rankOf(a) - rankOf(b) || compareSlots(a.slot, b.slot))
  const misplaced = [...Map.groupBy(tasks, task => task.node)].flatMap(([nodeId, here]) => {
    const node = facts.nodes.get(nodeId)
    const room = node !== undefined && fits(template, node) ? template.maxReplicasPerNode ?? Infinity : 0
    return [...new Set(here.map(({ slot }) => slot))].slice(room)
  })
  return [...new Set(misplaced)].sort(compareSlots)
}
