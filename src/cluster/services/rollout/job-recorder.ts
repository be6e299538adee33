// Copies the outcomes of a job's slots into its rollout row, because task rows disappear with their node. One manager
// per job writes the row. After a partition the row of one side is lost, so every manager remembers what it has seen,
// and adds what no row shows any more. A slot of a global job disappears with its node, and needs no record.
import { rendezvousFirst } from '../../../base/rendezvous.ts'
import type { Write } from '../../tables/events.ts'
import { rolloutWrite } from './changes.ts'
import { type Outcome, type Outcomes, outcomesRow } from '../jobs.ts'
import type { Scene } from './rollout.ts'
import { isWantedSlot } from '../slots.ts'
import { templateOf } from '../templates.ts'

export class JobRecorder {
  readonly #node: string
  /** By service id. */
  readonly #seen = new Map<string, Readonly<{ template: string; outcomes: Map<string, Outcome> }>>()

  constructor(node: string) {
    this.#node = node
  }

  /** Must be called when the rows or plans of a service, or the managers, have changed. */
  step(id: string, { decider, facts }: Scene): Write[] {
    const group = decider.slotsOf(id)
    if (group?.job === undefined || facts.nodes.get(this.#node)?.role !== 'manager') {
      this.#seen.delete(id)
      return []
    }
    const { job } = group
    const service = group.service!
    const template = templateOf(service)
    if (this.#seen.get(id)?.template !== template) this.#seen.set(id, { template, outcomes: new Map() })
    const { outcomes } = this.#seen.get(id)!
    for (const [slot, outcome] of job.outcomes) {
      if (!covers(outcomes, slot, outcome) && isWantedSlot(service, slot, undefined)) outcomes.set(slot, outcome)
    }
    const isWriter = rendezvousFirst(id, facts.managers) === this.#node
    const row = facts.rollouts.get(id)
    const isDue = isWriter
      ? row?.generation !== service.generation || row.job?.template !== template || !coversAll(job.recorded, outcomes)
      : (row?.generation ?? 0) <= service.generation && !coversAll(job.outcomes, outcomes)
    return isDue ? [rolloutWrite(id, outcomesRow(service, outcomes))] : []
  }
}

/** A slot that has failed on one side of a partition and completed on the other is complete. */
function covers(known: Outcomes, slot: string, outcome: Outcome): boolean {
  const found = known.get(slot)
  return found === outcome || found === 'complete'
}

function coversAll(known: Outcomes, outcomes: Outcomes): boolean {
  return [...outcomes].every(([slot, outcome]) => covers(known, slot, outcome))
}
