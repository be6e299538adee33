// Tasks whose access to the Docker API is not what they need, or more than they were granted.
import { fullAccessWarnings, writeAdvice } from '../../../runtime/tasks/docker-socket.ts'
import { hasEnded } from '../../../store/task-phase.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'
import { hungSourceOf } from './tasks.ts'

const NAME = 'docker-socket'
/** How long a refusal is reported. */
const REFUSAL_REPORT_MS = 3_600_000

export const dockerSocket: Check = {
  ...described(NAME),
  run: async parts => {
    const { clock, config, state } = parts
    const all = state.tasks.list()
    const running = all.filter(task => !hasEnded(task))
    // Resolving the links in such a source would block the daemon. The check of the tasks reports it.
    const resolvable = new Set(await hungSourceOf(running) === null ? running : [])
    const problems = all.flatMap((task): Problem[] => {
      const refusal = state.refusedWrites.get(task.id)
      const isRecent = refusal !== undefined && clock.nowMs() - refusal.atMs < REFUSAL_REPORT_MS
      return [
        ...isRecent
          ? [{ text: `task ${task.name} was refused ${refusal.request}, because its Docker socket is read-only`,
            mend: `if the task may have root access to the cluster, ${writeAdvice(task)}` }] : [],
        ...!resolvable.has(task) ? [] : fullAccessWarnings(config, task)
          .map(({ advice, problem }) => ({ text: `task ${task.name}: ${problem}`, mend: advice })),
      ]
    })
    return findingsOf(NAME, parts, problems)
  },
}
