// Which slots a replicated service has after a change of its replicas. The manager that writes the change decides, and
// records the result in the service's row, so that no node has to guess which tasks were running at that time.
//
// The slots of a service with a named volume are listed in the order in which they were added, and the later one goes
// first among equals. So scaling up and down again keeps the slot that had the data, whatever its number. A service
// that is created again resumes the slots of its predecessor in the same way: see former-slots.ts.
import { pinnedContents } from '../../secrets/pins.ts'
import { restartingSlots } from '../crashes.ts'
import type { ClusterFacts, ServiceFact, TaskFact } from '../facts.ts'
import { isJob } from '../jobs.ts'
import type { ServiceRow } from '../rows.ts'
import { isLive, slotNumbers } from '../slots.ts'
import { fits } from '../spec/constraints.ts'
import { type FormerSlot, formerSlots } from './former-slots.ts'
import { Spread } from './spread.ts'
import { volumeOf } from './volume-homes.ts'

type Version = Pick<ServiceRow, 'pins' | 'spec'>

/** A slot, with the task that has it. Those of the lowest `worth` are removed first. */
type Candidate = Readonly<{ slot: number; node: string; worth: number }>

const [NO_TASK, STARTING, UNSTABLE, RUNNING] = [0, 1, 2, 3]

/** The value of `slots` for a version of a service that is being written. `facts` has the version before it. */
export function nextSlots(facts: ClusterFacts, id: string, next: Version, wallMs: number): ServiceRow['slots'] {
  const before = facts.services.get(id)
  const { mode, replicas } = next.spec
  if (mode === 'global' || isJob(next)) return undefined
  if (before === undefined) return listed(firstSlots(facts, id, next))
  const isFree = facts.allows('slotGaps') && !dependsOnSlots(next) && !dependsOnSlots(facts.rows.get(id)!)
  const isOrdered = isFree && volumeOf(next.spec, '') !== null
  const known = before.slots ?? slotNumbers(before)
  let slots = isOrdered ? known : known.toSorted((a, b) => a - b)
  // At 0 replicas the list stays, so that the service returns to the volumes that it had last.
  if (replicas === 0) slots = volumeOf(next.spec, '') === null ? [] : slots
  else if (replicas! >= slots.length) slots = withLowestFree(slots, replicas!)
  else if (!isFree || before.spec.replicas === 0) slots = slots.slice(0, replicas!)
  else slots = survivors(facts, candidatesOf(facts, before, next, slots, wallMs), next)
  if (!isOrdered) slots = slots.toSorted((a, b) => a - b)
  return listed(slots)
}

/** A row omits the slots 1 to N. */
const listed = (slots: number[]): ServiceRow['slots'] => slots.some((slot, n) => slot !== n + 1) ? slots : undefined

function firstSlots(facts: ClusterFacts, id: string, next: Version): number[] {
  if (!facts.allows('slotGaps') || dependsOnSlots(next)) return []
  const { spec } = next
  const former = formerSlots(facts, { id, spec, version: 0, generation: 0 })
  const slots = former.map(({ slot }) => slot)
  if (spec.replicas === 0) return slots
  if (spec.replicas! >= slots.length) return withLowestFree(slots, spec.replicas!)
  const mayReturn = ({ copy }: FormerSlot): boolean => {
    const node = facts.nodes.get(copy?.node ?? '')
    return node !== undefined && fits(spec.task, node)
  }
  const preferred = [...former.filter(mayReturn), ...former.filter(one => !mayReturn(one))]
  return preferred.slice(0, spec.replicas!).map(({ slot }) => slot)
}

/** Whether the number of a slot gives its task a role. The text of a templated secret or config is not known here. */
export function dependsOnSlots(service: Version): boolean {
  const { task: { env, hostname, mounts = [] }, weights } = service.spec
  const texts = [...env, hostname ?? '', ...mounts.map(mount => JSON.stringify(mount))]
  return texts.some(text => text.includes('{{') && /\bSlot\b/.test(text.slice(text.indexOf('{{'))))
    || pinnedContents(service).some(({ templateDriver }) => templateDriver !== undefined)
    || Object.values(weights).some(weight => weight !== 1)
}

function withLowestFree(slots: readonly number[], count: number): number[] {
  const all = new Set(slots)
  for (let slot = 1; all.size < count; slot += 1) all.add(slot)
  return [...all]
}

function candidatesOf(facts: ClusterFacts, before: ServiceFact, { spec }: Version, slots: readonly number[],
  wallMs: number): Candidate[] {
  const tasks = [...facts.tasksOf(before.id).values()]
  const crashing = new Set(restartingSlots(before, tasks, wallMs).map(({ slot }) => slot))
  const worthOf = (task: TaskFact): number => {
    const node = facts.nodes.get(task.node)
    if (task.state !== 'running') return STARTING
    const mayStay = node !== undefined && node.availability !== 'drain' && fits(spec.task, node)
    return mayStay && !crashing.has(task.slot) ? RUNNING : UNSTABLE
  }
  const claims = Map.groupBy(tasks.filter(task => isLive(task) && !task.isHidden && task.desired === 'running'),
    task => Number(task.slot))
  return slots.map(slot =>
    (claims.get(slot) ?? []).reduce<Candidate>(
      (best, task) => worthOf(task) > best.worth ? { slot, node: task.node, worth: worthOf(task) } : best,
      { slot, node: '', worth: NO_TASK },
    )
  )
}

/** Removes one slot at a time: of the least worth, then of the fullest group of nodes, then the last. */
function survivors({ nodes }: ClusterFacts, candidates: readonly Candidate[], { spec }: Version): number[] {
  const byNode = Map.groupBy(candidates, ({ node }) => node)
  const places = [...byNode.keys()].map(id => nodes.get(id) ?? { id, labels: {} })
  const spread = new Spread(spec.task.placementPrefs ?? [], places, node => byNode.get(node)!.length)
  const left = [...candidates]
  while (left.length > spec.replicas!) {
    const least = Math.min(...left.map(({ worth }) => worth))
    const holders = new Set(left.filter(({ worth }) => worth === least).map(({ node }) => node))
    const fullest = new Set(spread.fullest([...holders]))
    const [removed] = left.splice(left.findLastIndex(({ node, worth }) => worth === least && fullest.has(node)), 1)
    spread.removeTask(removed!.node)
  }
  return left.map(({ slot }) => slot)
}
