// The states in which a Swarm service cannot move, whatever its specification.
import { isRenumbered } from '../completed.ts'
import { hasLocalData, isRunning, isWanted, type SwarmService } from '../engine.ts'
import type { Member } from '../member.ts'
import { hasTemplate, outdatedTasks } from '../outdated.ts'
import { currentTasks, runningSlotsOf } from '../record.ts'
import { type Swarm, usesSlot } from '../swarm.ts'
import { failingSlots, stuckTask } from '../unsettled.ts'

/** @param mayMove more than one node could run it @returns the first cause, with its fix */
export function stateProblem(member: Member, swarm: Swarm, mayMove: boolean): string | undefined {
  if (!member.isFresh) return resumeProblem(member)
  return updateProblem(member.swarm, swarm) ?? taskProblem(member, swarm, mayMove)
    ?? (usesSlot(member.spec, swarm) ? numberingProblem(member, swarm) : undefined)
}

function resumeProblem({ isRestarted, record: { phase }, spec: { Name } }: Member): string | undefined {
  if (phase === 'returning' || phase === 'restoring') {
    return `its rollback was interrupted; finish it with \`tapmesh migrate --rollback ${Name}\``
  }
  if (!isRestarted) return undefined
  const keep = phase === 'moved' ? `, or keep it in tapmesh with \`docker service rm ${Name}\`` : ''
  return 'it was started again in Swarm after the migration had stopped it, so its copies are outdated; run '
    + `\`tapmesh migrate --rollback ${Name}\` first${keep}`
}

/** Swarm has no previous specification after an automatic rollback. */
const orRollBack = ({ PreviousSpec, Spec }: SwarmService): string =>
  PreviousSpec === undefined ? '' : `, or run \`docker service rollback ${Spec.Name}\``

function updateProblem(service: SwarmService, { tasks }: Swarm): string | undefined {
  const state = service.UpdateStatus?.State ?? ''
  const wanted = tasks.filter(task => task.ServiceID === service.ID && isWanted(task))
  const isOutdated = outdatedTasks(service, wanted).length > 0
  // An update that has replaced all tasks only watches them.
  if (!isOutdated && wanted.every(task => isRunning(task) && hasTemplate(task.Spec, service.Spec))) return undefined
  if (state === 'updating') return `Swarm is updating it; wait until that has finished${orRollBack(service)}`
  // A second rollback would deploy the version that the first one removes.
  if (state === 'rollback_started') return 'Swarm is rolling it back; wait until that has finished'
  if (!isOutdated) return undefined
  const cause = state.endsWith('paused') ? ', because Swarm has paused an update' : ''
  return `running tasks differ from its specification${cause}, and neither system could start them again; update it to `
    + `a version that works${orRollBack(service)}`
}

function taskProblem({ spec, swarm: service }: Member, { nodes, tasks }: Swarm, mayMove: boolean): string | undefined {
  const stuck = stuckTask(service, tasks)
  if (stuck !== undefined) {
    const node = nodes.find(({ ID }) => ID === stuck.NodeID)?.Description.Hostname ?? stuck.NodeID
    return `Swarm has shut down its task ${stuck.ID}, and still lists it as ${stuck.Status.State}; restart Docker on ${node}`
  }
  const [failing] = hasLocalData(spec) && mayMove ? failingSlots(service, tasks) : []
  if (failing === undefined) return undefined
  return `slot ${failing} keeps failing, and Swarm may start it on another node each time, away from its data; fix it `
    + `and wait a minute, or scale it to 0${orRollBack(service)}`
}

/** For a service that uses {{.Task.Slot}}. */
function numberingProblem(member: Member, { tasks }: Swarm): string | undefined {
  const { record, spec, swarm: service } = member
  if (isRenumbered(spec, record)) {
    return 'some of its slots have completed, and after a rollback, later ones would get their numbers; wait until all '
      + `have completed, or run them again with \`docker service update --force ${spec.Name}\``
  }
  const waiting = record.idle?.find(slot =>
    runningSlotsOf(member).some(later => Number(later) > Number(slot))
    && tasks.some(task => task.ServiceID === service.ID && String(task.Slot) === slot && isWanted(task) && !task.NodeID)
  )
  if (waiting !== undefined && hasLocalData(spec)) {
    return `it uses {{.Task.Slot}}, and its slot ${waiting} waits for a node, so after a rollback it would take that of `
      + 'a later slot; make room for it in Swarm first, for example with another node'
  }
  const slots = currentTasks(service, tasks).flatMap(({ Slot }) => Slot ?? [])
  if (slots.every((slot, n) => slot === n + 1)) return undefined
  return `it uses {{.Task.Slot}} and has the slots ${
    slots.join(', ')
  }, but would get 1 to ${slots.length}; scale it to `
    + `${slots.at(-1)} in Swarm first`
}
